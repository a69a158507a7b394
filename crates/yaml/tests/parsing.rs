//! Reading: places, aliases, merges, limits, and that no text makes the reader panic.
#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

use proptest::prelude::*;
use yaml::{Document, Problem, Typing, Value, parse_document, parse_documents};

fn value(text: &str, typing: Typing) -> Value {
    parse_document(text, typing).unwrap().unwrap().root.into_value()
}

fn problem(text: &str, typing: Typing) -> (usize, usize, Problem) {
    let error = parse_documents(text, typing).unwrap_err();
    (error.line, error.column, error.problem)
}

#[test]
fn knows_the_line_and_column_of_each_node() {
    let text = "# comment\nmachine:\n    type: worker\n    certSANs:\n        - a\n---\nkind: X\n";
    let documents: Vec<Document> = parse_documents(text, Typing::V4).unwrap();
    assert_eq!(documents.iter().map(|document| document.line).collect::<Vec<_>>(), [2, 7]);
    let machine = documents[0].root.field("machine").unwrap();
    let kind = machine.field("type").unwrap();
    assert_eq!((kind.line, kind.column, kind.text()), (3, 11, Some("worker")));
    let item = &machine.field("certSANs").unwrap().as_sequence().unwrap()[0];
    assert_eq!((item.line, item.column), (5, 11));
}

#[test]
fn keeps_the_text_of_what_is_no_text() {
    let document = parse_document("a: 010\nb: '010'\nc: !!str 010\n", Typing::V2).unwrap().unwrap();
    let scalars: Vec<_> = ["a", "b", "c"]
        .iter()
        .map(|key| document.root.field(key).unwrap().as_scalar().unwrap())
        .map(|scalar| (scalar.value.clone(), scalar.text.as_str(), scalar.plain))
        .collect();
    assert_eq!(
        scalars,
        [
            (Value::Int(8), "010", true),
            (Value::string("010"), "010", false),
            (Value::string("010"), "010", false)
        ]
    );
}

#[test]
fn reads_only_the_first_document_when_asked_for_one() {
    let text = "a: 1\n---\n{broken\n";
    assert_eq!(value(text, Typing::V2), Value::mapping([("a", Value::Int(1))]));
    assert!(parse_documents(text, Typing::V2).is_err());
    assert_eq!(parse_document("", Typing::V2).unwrap(), None);
    assert_eq!(parse_documents("# nothing\n", Typing::V2).unwrap(), []);
}

#[test]
fn a_repeated_key_is_an_error_but_in_v2_the_later_value() {
    let text = "a: 1\nb: 2\na: 3\n";
    let expected = Problem::DuplicateKey { key: "a".into(), first_line: 1 };
    assert_eq!(problem(text, Typing::V3), (3, 1, expected));
    assert_eq!(value(text, Typing::V2), Value::mapping([("a", Value::Int(3)), ("b", Value::Int(2))]));
}

#[test]
fn merges_as_each_version_does() {
    let text = "x: &x {a: 1, b: 2}\nz: {a: 0, <<: *x, b: 3}\n";
    let merged = |typing| value(text, typing).field("z").cloned().unwrap();
    // v2 lets what is merged replace what stands before it.
    assert_eq!(merged(Typing::V2), Value::mapping([("a", Value::Int(1)), ("b", Value::Int(3))]));
    assert_eq!(merged(Typing::V3), Value::mapping([("a", Value::Int(0)), ("b", Value::Int(3))]));
    assert!(merged(Typing::V4).field("<<").is_some());
    let several = "{<<: [{a: 1}, {a: 2, b: 2}]}";
    for typing in [Typing::V2, Typing::V3] {
        assert_eq!(value(several, typing).field("a"), Some(&Value::Int(1)), "{typing:?}");
        assert_eq!(problem("{<<: 1}", typing).2, Problem::MergeOfNoMapping);
    }
}

#[test]
fn refuses_what_is_too_deep_too_large_or_recursive() {
    for level in ["[", "{a: ", "- ", "? ", "[a: "] {
        assert_eq!(problem(&level.repeat(5000), Typing::V2).2, Problem::TooDeep(256), "{level}");
    }
    let stairs: String = (0..300).map(|level| format!("{}a:\n", " ".repeat(level))).collect();
    assert_eq!(problem(&stairs, Typing::V2).2, Problem::TooDeep(256));
    let within = |inner: &str| format!("{}{inner}{}", "[".repeat(200), "]".repeat(200));
    let by_alias = format!("a: &a {}\nb: {}", within("x"), within("*a"));
    assert_eq!(problem(&by_alias, Typing::V2).2, Problem::TooDeep(256));
    let nested = format!("{}{}", "[".repeat(200), "]".repeat(200));
    assert!(parse_documents(&nested, Typing::V2).is_ok());
    assert!(matches!(problem("&a [*a]", Typing::V2).2, Problem::Recursive));
    let mut bomb = "a0: &a0 [x,x,x,x,x,x,x,x,x]\n".to_owned();
    for level in 1..9 {
        let aliases = vec![format!("*a{}", level - 1); 9].join(",");
        bomb.push_str(&format!("a{level}: &a{level} [{aliases}]\n"));
    }
    assert!(matches!(problem(&bomb, Typing::V2).2, Problem::TooManyAliases(_)));
}

#[test]
fn a_long_text_is_not_copied_without_end() {
    let copies = |count| format!("a: &a {}\nb: [{}]", "x".repeat(1 << 20), "*a,".repeat(count));
    assert!(parse_documents(&copies(3), Typing::V2).is_ok());
    assert!(matches!(problem(&copies(100), Typing::V2).2, Problem::TooManyAliases(_)));
}

#[test]
fn anchors_around_anchors_take_no_more_memory_than_is_allowed() {
    let anchors: String = (0..200).map(|level| format!("&a{level} [")).collect();
    let text = format!("{anchors}{}{}", "x,".repeat(30_000), "]".repeat(200));
    assert!(matches!(problem(&text, Typing::V4).2, Problem::TooManyValues(_)));
    let one = format!("&a [{}]", "x,".repeat(30_000));
    assert!(parse_documents(&one, Typing::V4).is_ok());
}

#[test]
fn many_keys_that_are_no_texts_become_texts_in_no_time() {
    let text: String = (0..300_000).map(|key| format!("{key}: a\n")).collect();
    let read = value(&text, Typing::V2);
    let started = std::time::Instant::now();
    let keys = read.with_string_keys().unwrap();
    assert_eq!(keys.as_mapping().map(<[_]>::len), Some(300_000));
    assert!(started.elapsed().as_secs() < 20, "{:?}", started.elapsed());
}

#[test]
fn explicit_tags_must_fit() {
    assert_eq!(value("!!int '5'", Typing::V3), Value::Int(5));
    assert_eq!(value("!!float 5", Typing::V3), Value::Float(5.0));
    assert_eq!(value("!!binary aGk=", Typing::V3), Value::string("hi"));
    assert_eq!(value("!custom 5", Typing::V3), Value::string("5"));
    assert!(matches!(problem("!!int five", Typing::V3).2, Problem::Tag { .. }));
    assert!(matches!(problem("!!binary a", Typing::V3).2, Problem::Tag { .. }));
}

#[test]
fn keys_become_texts_as_on_the_way_to_json() {
    let keys = value("{1: a, true: b, 1.5: c, x: d}", Typing::V2).with_string_keys().unwrap();
    let names: Vec<_> = keys.as_mapping().unwrap().iter().map(|(key, _)| key.as_str().unwrap()).collect();
    assert_eq!(names, ["1", "true", "1.5", "x"]);
    assert!(value("{~: a}", Typing::V2).with_string_keys().is_err());
}

#[test]
fn takes_carriage_returns_marks_and_json() {
    assert_eq!(value("\u{feff}a: 1\r\nb: 2\r\n", Typing::V4).field("b"), Some(&Value::Int(2)));
    assert_eq!(value("{\"a\": [1, null]}", Typing::V4).field("a").unwrap().as_sequence().unwrap().len(), 2);
}

proptest! {
    #[test]
    fn no_text_makes_the_reader_panic(text in any::<String>()) {
        for typing in [Typing::V2, Typing::V3, Typing::V4] {
            let _ = parse_documents(&text, typing);
        }
    }

    #[test]
    fn no_yaml_like_text_makes_the_reader_panic(text in "([a-z]|- |: |\n|  |\\[|\\]|\\{|\\}|,|&a |\\*a|!!int |!x |\\||>|'|\"|#|---\n|\\.\\.\\.\n|<<: |\\? |%|@|\t|\r){0,40}") {
        for typing in [Typing::V2, Typing::V3, Typing::V4] {
            let _ = parse_documents(&text, typing);
        }
    }
}
