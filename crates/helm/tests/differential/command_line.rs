//! The example `template` is `helm template`: the same flags, output and exit code.

#[path = "../../examples/template/command.rs"]
mod command;
#[path = "../../examples/template/flags.rs"]
mod flags;
#[path = "../../examples/template/sources.rs"]
mod sources;

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};

use crate::lab::{lab, own};

/// What both read from the standard input.
const INPUT: &str = "size: 7\nlist: [from input]\n";

/// Command lines; `@` is the folder with the chart `app`, its archive, and files of values, `%` the URL that serves it.
const LINES: &[&str] = &[
    // The name may be left out.
    "@/app",
    "my-app @/app",
    "my-app @/app.tgz",
    "",
    "a @/app more",
    "Upper @/app",
    "a..b @/app",
    "a.b-c.0 @/app",
    "-- my-app @/app",
    "@/missing",
    "@/first.yaml",
    "a @/app --unknown",
    "a @/app -x",
    // Namespaces.
    "a @/app --namespace space",
    "a @/app --namespace=space",
    "a @/app -n space",
    "a @/app -nspace",
    "a -n=space @/app",
    "a @/app --namespace=",
    "a @/app --namespace one --namespace two",
    "a @/app -n",
    "a @/app --namespace",
    // Files of values, in their order.
    "a @/app --values @/first.yaml",
    "a @/app -f @/first.yaml -f @/second.yaml",
    "a @/app --values=@/second.yaml,@/first.yaml",
    "a @/app -f@/first.yaml",
    "a @/app -f \"@/odd,name.yaml\"",
    "a @/app -f \"@/odd,name.yaml",
    "a @/app -f @/missing.yaml",
    "a @/app -f @/broken.yaml",
    "a @/app -f @/first.yaml,",
    "a @/app -f -",
    "a @/app --values=- -f @/second.yaml",
    "a @/app -f @/second.yaml,-",
    "a @/app -f %/first.yaml --values %/second.yaml",
    "a @/app -f %/missing.yaml",
    // What a schema refers to.
    "a @/judged",
    "a @/judged --set size=3",
    "a @/judged --set size=many",
    "a @/lost",
    "a @/neighbour",
    // Expressions go over files, texts over guesses, whatever their order.
    "a @/app --set size=3",
    "a @/app --set size=3,list[1]=x --set=size=4",
    "a @/app --set-string size=3 --set size=4",
    "a @/app --set size=4 --set-string=size=3",
    "a @/app --set size=4 -f @/first.yaml",
    "a @/app --set size=null",
    "a @/app --set size",
    "a @/app --set {",
    "a @/app --set-string list={1,true,null}",
    "a @/app --set list={1,true,null}",
    // Custom resource definitions and hooks.
    "a @/app --include-crds",
    "a @/app --include-crds=false",
    "a @/app --include-crds=T --no-hooks",
    "a @/app --include-crds=maybe",
    "a @/app --no-hooks",
    "a @/app --no-hooks=0",
    // The cluster.
    "a @/app --kube-version 1.33",
    "a @/app --kube-version v1.34.2-gke.7",
    "a @/app --kube-version=1.20.0",
    "a @/app --kube-version 1.34.02.7+x",
    "a @/app --kube-version 01.34",
    "a @/app --kube-version x",
    "a @/app --kube-version=",
    "a @/app --api-versions example.org/v1",
    "a @/app -a example.org/v1,example.org/v2 --api-versions=other/v1",
    "a @/app -a=example.org/v2 --is-upgrade",
    "a @/app --is-upgrade=true",
    "a @/app --is-upgrade false",
    // Single templates.
    "a @/app --show-only templates/a.yaml",
    "a @/app --show-only=templates/hook.yaml",
    "a @/app -s templates/hook.yaml --no-hooks",
    "a @/app -s templates/a.yaml -s templates/a.yaml",
    "a @/app -s templates/*",
    "a @/app -s templates/*/*.yaml -s templates/[a-b].yaml",
    "a @/app -s templates/?.yaml",
    "a @/app -s *",
    "a @/app -s templates",
    "a @/app -s templates/[",
    "a @/app -s templates/missing.yaml",
    "a @/app -s templates/a.yaml -s templates/missing.yaml",
    "a @/app -s charts/sub/templates/s.yaml",
    "a @/app -s charts/*/templates/*",
    "a @/app -s templates/empty.yaml",
    "a @/app -s templates/NOTES.txt",
    "a @/app -s crds/c.yaml",
    "a @/app -s crds/c.yaml --include-crds",
    "a @/app -s app/templates/a.yaml",
    "a @/app -s",
    // A template that fails.
    "a @/app --set fail=true",
    "a @/app --set fail=true -s templates/a.yaml",
    "a @/app --set broken=true",
];

/// What helm searches a short flag's letters for, whatever the flag: its namespace, its help, and its log's verbosity.
const SEARCHED: &[char] = &['n', 'h', 'v'];

#[test]
fn the_example_prints_and_exits_as_helm_does() {
    let folder = folder_without(SEARCHED);
    let root = folder.path();
    pack(&own("app"), &root.join("app.tgz"));
    copy(&own("app"), &root.join("app"));
    std::fs::create_dir(root.join("schemas")).expect("a folder");
    for (name, text) in [
        ("first.yaml", "size: 1\nlist: [a]\nsub: {text: first}\n"),
        ("second.yaml", "size: 2\nmap: {b: null}\n"),
        ("odd,name.yaml", "size: 9\n"),
        ("broken.yaml", "a: b: c\n"),
        (
            "schemas/one.json",
            r#"{"definitions": {"values": {"properties": {"size": {"$ref": "two.json#/definitions/size"}}}}}"#,
        ),
        ("schemas/two.json", r#"{"definitions": {"size": {"type": "integer", "maximum": 5}}}"#),
    ] {
        std::fs::write(root.join(name), text).expect("a file of values");
    }
    let served = serve(root);
    for (name, reference) in [
        ("judged", format!("{served}/schemas/one.json#/definitions/values")),
        ("lost", format!("{served}/missing.json")),
        ("neighbour", "schemas/two.json".to_owned()),
    ] {
        copy(&own("app"), &root.join(name));
        let schema =
            format!(r#"{{"$schema": "http://json-schema.org/draft-07/schema#", "$ref": "{reference}"}}"#);
        std::fs::write(root.join(name).join("values.schema.json"), schema).expect("a schema");
    }
    let mut refused = 0;
    for line in LINES {
        let line = line.replace('@', &root.to_string_lossy()).replace('%', &served);
        let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        let theirs = theirs(&arguments, root);
        match command::run(arguments.into_iter(), &mut INPUT.as_bytes()) {
            Ok(text) => assert_eq!(Some(text), theirs, "{line}"),
            Err(error) => {
                refused += 1;
                assert!(!error.is_empty());
                assert_eq!(theirs, None, "{line}: we refuse: {error}");
            }
        }
    }
    assert!(refused < LINES.len() / 2, "most lines are taken, but {refused} were not");
}

/// Helm looks for `-n` once before it reads the command line, and in all letters of a short flag that it does not know
/// by then: a value that is written without a space after `-f`, `-a` or `-s` names a namespace by what follows its first
/// `n`, unless an `h` (for help) or a `v` (for the log's verbosity) comes before. We take the value as it stands.
#[test]
fn a_short_flag_s_value_names_no_namespace_as_it_does_in_helm() {
    let folder = folder_without(SEARCHED);
    let root = folder.path();
    copy(&own("app"), &root.join("app"));
    std::fs::write(root.join("one.yaml"), "size: 1\n").expect("a file of values");
    let file = root.join("one.yaml");
    let chart = root.join("app").to_string_lossy().into_owned();
    let apart = ["a".to_owned(), chart.clone(), "-f".to_owned(), file.to_string_lossy().into_owned()];
    let together = ["a".to_owned(), chart, format!("-f{}", file.display())];
    let expected = theirs(&apart, root).expect("helm takes the file");
    assert_eq!(command::run(together.clone().into_iter(), &mut INPUT.as_bytes()).as_ref(), Ok(&expected));
    assert_eq!(theirs(&together, root), Some(expected.replace("release: a default", "release: a e.yaml")));
}

/// A temporary folder whose name lacks the letters.
fn folder_without(letters: &[char]) -> tempfile::TempDir {
    std::iter::repeat_with(|| tempfile::Builder::new().prefix("app-").rand_bytes(4).tempdir())
        .take(1_000)
        .map(|folder| folder.expect("a temporary folder"))
        .find(|folder| !folder.path().to_string_lossy().contains(letters))
        .expect("the folder of temporary files has such a name")
}

/// What helm prints; nothing when it fails.
fn theirs(arguments: &[String], home: &Path) -> Option<String> {
    let mut helm = Command::new(lab().join("bin/helm"))
        .arg("template")
        .args(arguments)
        .env_clear()
        .env("GOGC", "400")
        .env("HOME", home)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("helm is run");
    if let Some(mut input) = helm.stdin.take() {
        // Helm may end without reading it.
        let _ = input.write_all(INPUT.as_bytes());
    }
    let output = helm.wait_with_output().expect("helm ends");
    if output.status.success() {
        return Some(String::from_utf8(output.stdout).expect("UTF-8"));
    }
    assert!(output.stdout.is_empty() && !output.stderr.is_empty());
    None
}

/// Serves the files of a folder on this machine, for as long as the test runs; says at which URL.
fn serve(folder: &Path) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address");
    let folder = folder.to_owned();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            // Who hung up is none of our concern.
            let _ = answer(&stream, &folder);
            let _ = stream.shutdown(Shutdown::Both);
        }
    });
    format!("http://{address}")
}

fn answer(mut stream: &TcpStream, folder: &Path) -> std::io::Result<()> {
    let mut lines = BufReader::new(stream).lines();
    let first = lines.next().transpose()?.unwrap_or_default();
    // The request is read to its end, or the answer might be lost with the connection.
    while lines.next().transpose()?.is_some_and(|line| !line.is_empty()) {}
    let path = first.split(' ').nth(1).unwrap_or_default();
    let found = std::fs::read(folder.join(path.trim_start_matches('/')));
    let status = if found.is_ok() { "200 OK" } else { "404 Not Found" };
    let body = found.unwrap_or_default();
    write!(stream, "HTTP/1.1 {status}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", body.len())?;
    stream.write_all(&body)
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("a folder");
    for entry in std::fs::read_dir(from).expect("a folder") {
        let entry = entry.expect("an entry");
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).expect("a copy");
        }
    }
}

fn pack(chart: &Path, archive: &Path) {
    let file = std::fs::File::create(archive).expect("an archive");
    let mut builder = tar::Builder::new(flate2::write::GzEncoder::new(file, flate2::Compression::fast()));
    builder.append_dir_all("app", chart).expect("the chart is packed");
    builder.into_inner().expect("the archive ends").finish().expect("it is written");
}
