//! Against Go's own packages: what is taken for YAML, what it says, and where each value stands.
#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

mod lab;

use std::io::Write;
use std::process::{Command, Stdio};

use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use yaml::{Content, Node, Problem, Typing, Value, parse_documents};

/// How many texts of each kind are made; `PROPTEST_RNG_SEED` leads to others.
const CASES: usize = 20_000;

/// Against the rules of YAML 1.2, and found in charts and in what people write.
const LOOSE: [&str; 8] = [
    "spec:\n  args: [\n    \"a\",\n  \"b\"\n]\n",
    "data:\n  config: {\n  \"a\": 1,\n\t\"b\": [2]\n  }\n  next: x\n",
    "data:\n  key: \"one\ntwo\n\nthree\"\n  other: 'a\nb'\n",
    "image: \"a\"# the tag\nlist: [a]# more\n",
    "a:\tb\nc:\t[d,\te]\n",
    "script:\n|\n  echo\n",
    "args: [-, -x, a:b, c::1]\n",
    "a: &x 1\nb: {*x: c, d: *x}\n",
];

/// All of the grammar, as it should be written.
const STRICT: [&str; 10] = [
    "# head\na:\n  b: 1 # line\n  c:\n  - d\n  - e: f\n    g: h\n\n# foot\ni: ~\n",
    "- - a\n  - b\n-\n  c: d\n- \n- e\n  f\n\n  g\n",
    "a: |\n  b\n   c\n\nd: >-\n  e\n  f\n\n   g\n  h\ni: |+2\n    j\n\n",
    "- >\n\n  a\n  b\n- |1-\n  c\n- |\n- d\n",
    "a: \"b\\n\\x41\\u00e9\\\n  c \\\" d\"\n'e''f': 'g\n\n  h'\n",
    "{a: [b, {c: d}, e: f], ? g : h, \"i\":j, k, l: }\n",
    "? a\n: - b\n? |\n  c\n: d: e\n? f\n",
    "a: &x\n  &y b: !!str 1\nc: !t &z [*y, *x]\nd:\n  <<: *x\n  e: !<u:v> w\n",
    "%YAML 1.1\n%TAG !e! tag:yaml.org,2002:\n--- !e!str 1\n...\n---\n--- &x a\n---\nb: c\n",
    "a: http://b/c?d#e\r\nf: g - h\r\n  é\r\n",
];

const PIECES: [&str; 52] = [
    "a", "b", "1", "é", " ", " ", "  ", "\n", "\n", "\n ", "\n  ", "\t", "\r\n", "\r", "\u{85}", "\u{2028}",
    "\u{1}", "- ", "-", ": ", ":", "k: ", "? ", "?", ",", ", ", "[", "]", "{", "}", "#", " # c", "'", "\"",
    "\\", "/", "|", ">", "+", "&x ", "&", "*x", "*", "!", "!!str ", "%", "@", ".", "---", "\n---\n",
    "\n...\n", "''",
];

#[test]
fn takes_what_go_takes_beyond_the_standard() {
    let texts: Vec<String> = LOOSE.iter().chain(&STRICT).map(ToString::to_string).collect();
    assert_eq!(taken_alike(&texts), texts.len());
}

#[test]
fn texts_with_slips_of_the_hand_are_read_or_refused_as_by_go() {
    let slips =
        prop::collection::vec((any::<Index>(), 0..3_usize, prop::option::of(select(&PIECES[..]))), 1..4);
    let texts = (select([&LOOSE[..], &STRICT].concat()), slips).prop_map(|(text, slips)| {
        let mut letters: Vec<char> = text.chars().collect();
        for (at, lost, piece) in slips {
            let at = at.index(letters.len());
            letters.splice(at..letters.len().min(at + lost), piece.unwrap_or_default().chars());
        }
        letters.into_iter().collect()
    });
    assert!((CASES / 5..CASES * 4 / 5).contains(&taken_alike(&made(&texts))));
}

#[test]
fn signs_in_any_order_are_read_or_refused_as_by_go() {
    let texts = prop::collection::vec(select(&PIECES[..]), 1..9).prop_map(|pieces| pieces.concat());
    assert!((CASES / 5..CASES * 4 / 5).contains(&taken_alike(&made(&texts))));
}

fn made(texts: &impl Strategy<Value = String>) -> Vec<String> {
    let mut runner = TestRunner::default();
    (0..CASES).map(|_| texts.new_tree(&mut runner).unwrap().current()).collect()
}

/// Fails where a text is read otherwise than by one of Go's packages. Answers how many all of these take.
fn taken_alike(texts: &[String]) -> usize {
    let answers = judged(texts);
    assert_eq!(answers.len(), 3 * texts.len());
    let mut differences = Vec::new();
    for (text, answers) in texts.iter().zip(answers.chunks(3)).filter(|(text, _)| !lacks_a_key(text)) {
        for (typing, theirs) in [Typing::V2, Typing::V3, Typing::V4].into_iter().zip(answers) {
            if let Some(ours) = read(text, typing).filter(|ours| ours != theirs) {
                differences.push(format!("{typing:?} {text:?}\n   ours {ours}\n theirs {theirs}"));
            }
        }
    }
    differences.sort_by_key(String::len);
    let shortest = differences[..differences.len().min(20)].join("\n");
    assert!(differences.is_empty(), "{} differ:\n{shortest}", differences.len());
    answers.chunks(3).filter(|answers| answers.iter().all(|answer| answer != "refused")).count()
}

/// Where a key is left out within brackets, Go's packages lose the next sign or take an earlier key. Nothing reads such a key.
fn lacks_a_key(text: &str) -> bool {
    let signs: String = text.split_whitespace().collect();
    signs.contains(['[', '{'])
        && ["{:", "[:", "?:", "?,", "?]"].iter().any(|lack| signs.replace("[::", "").contains(lack))
}

fn judged(texts: &[String]) -> Vec<String> {
    let mut judge =
        Command::new(lab::program("go-yaml")).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let (mut input, lines) =
        (judge.stdin.take().unwrap(), texts.iter().map(|text| hexadecimal(text) + "\n").collect::<String>());
    std::thread::spawn(move || input.write_all(lines.as_bytes()));
    String::from_utf8(judge.wait_with_output().unwrap().stdout).unwrap().lines().map(str::to_owned).collect()
}

/// As the judge writes it. None for what the later packages do only behind the nodes that it shows: merging, keys, tags.
fn read(text: &str, typing: Typing) -> Option<String> {
    let show = |root: Node| if typing == Typing::V2 { typed(&root.into_value()) } else { placed(&root) };
    match parse_documents(text, typing) {
        Ok(_) if typing == Typing::V3 && text.contains("<<") => None,
        Ok(documents) => Some(documents.into_iter().map(|document| show(document.root) + ";").collect()),
        Err(error) => (typing == Typing::V2 || matches!(error.problem, Problem::Syntax(_)))
            .then(|| "refused".to_owned()),
    }
}

fn typed(value: &Value) -> String {
    match value {
        Value::Null => "<nil>".to_owned(),
        Value::Bool(value) => value.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Uint(number) => number.to_string(),
        Value::Float(number) => format!("{number:.6}"),
        Value::String(text) | Value::Timestamp(text) => format!("'{}'", hexadecimal(text)),
        Value::Sequence(items) => format!("[{}]", items.iter().map(typed).collect::<Vec<_>>().join(" ")),
        Value::Mapping(pairs) => {
            let mut pairs: Vec<_> =
                pairs.iter().map(|(key, value)| format!("{}={}", typed(key), typed(value))).collect();
            pairs.sort();
            format!("{{{}}}", pairs.join(" "))
        }
    }
}

fn placed(node: &Node) -> String {
    let content = match &node.content {
        Content::Scalar(scalar) if scalar.text.is_empty() => return "''".to_owned(),
        Content::Scalar(scalar) => format!("'{}'", hexadecimal(&scalar.text)),
        Content::Sequence(items) => format!("[{}]", items.iter().map(placed).collect::<Vec<_>>().join(" ")),
        Content::Mapping(pairs) => {
            let nodes: Vec<_> = pairs.iter().flat_map(|(key, value)| [placed(key), placed(value)]).collect();
            format!("{{{}}}", nodes.join(" "))
        }
    };
    format!("{}:{}{content}", node.line, node.column)
}

fn hexadecimal(text: &str) -> String {
    text.bytes().map(|byte| format!("{byte:02x}")).collect()
}
