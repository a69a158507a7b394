//! What helm makes of programs, and whether we make the same of them.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, Output};

use helm::{Capabilities, Chart, Environment, NoCluster, Printing, Release, Values};

use super::pools::VALUES;
use super::statement::Program;
use crate::lab::lab;

/// Programs that are judged together.
pub(super) struct Batch {
    programs: Vec<Program>,
    folder: tempfile::TempDir,
}

/// What became of programs.
#[derive(Default)]
pub(super) struct Tally {
    rendered: usize,
    refused: usize,
    /// Refused at the same place, by a function that has its own words for it.
    other_words: usize,
    /// Not the same in two runs of helm.
    masked: usize,
    differences: Vec<String>,
}

impl Tally {
    /// All programs are accounted for, and none differs.
    pub(super) fn conclude(self, count: usize) {
        eprintln!(
            "{} rendered alike ({} masked), {} refused alike ({} in other words), {} differ",
            self.rendered,
            self.masked,
            self.refused,
            self.other_words,
            self.differences.len()
        );
        if let Some(path) = std::env::var_os("HELM_PROGRAMS_REPORT") {
            std::fs::write(path, self.differences.join("\n\n")).expect("the report is written");
        }
        let shown = &self.differences[..self.differences.len().min(10)];
        assert!(shown.is_empty(), "{} programs differ:\n{}", self.differences.len(), shown.join("\n\n"));
        assert_eq!(self.rendered + self.refused, count, "every program is judged");
        assert!(self.rendered > count / 2 && self.refused > count / 20, "programs of both kinds are judged");
        assert!(self.masked < count / 40, "few programs show something random");
    }
}

impl Batch {
    pub(super) fn new(programs: Vec<Program>) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        for program in &programs {
            for (name, data) in files(program) {
                write(&folder.path().join("charts").join(&program.name).join(name), &data);
            }
        }
        write(&folder.path().join("Chart.yaml"), b"apiVersion: v2\nname: batch\nversion: 1.0.0\n");
        Self { programs, folder }
    }

    pub(super) fn judge(self, tally: &mut Tally) {
        let refusals = self.refusals();
        let mut accepted = Vec::new();
        for program in &self.programs {
            let ours = render(files(program));
            match (refusals.get(&program.name), ours) {
                (Some(theirs), Err(ours)) => {
                    match alike(&ours, theirs) {
                        Some(true) => tally.refused += 1,
                        Some(false) => {
                            tally.refused += 1;
                            tally.other_words += 1;
                        }
                        None => tally
                            .differences
                            .push(report(program, &format!("we refuse: {ours}\nhelm:      {theirs}"))),
                    }
                    self.remove(program);
                }
                (Some(theirs), Ok(ours)) => {
                    tally
                        .differences
                        .push(report(program, &format!("helm refuses: {theirs}\nwe render: {ours}")));
                    self.remove(program);
                }
                (None, Err(ours)) => {
                    tally.differences.push(report(program, &format!("we refuse: {ours}\nhelm renders it")));
                    self.remove(program);
                }
                (None, Ok(_)) => accepted.push(program),
            }
        }
        self.compare(&accepted, tally);
    }

    fn remove(&self, program: &Program) {
        std::fs::remove_dir_all(self.folder.path().join("charts").join(&program.name))
            .expect("the program's chart is removed");
    }

    /// What helm says against programs, by their names.
    fn refusals(&self) -> BTreeMap<String, String> {
        let charts =
            self.programs.iter().map(|program| self.folder.path().join("charts").join(&program.name));
        let output = helm(self.folder.path()).arg("lint").args(charts).output().expect("helm is run");
        let text = String::from_utf8_lossy(&output.stdout);
        let mut refusals = BTreeMap::new();
        let sections: Vec<&str> = text.split("==> Linting ").skip(1).collect();
        let error = String::from_utf8_lossy(&output.stderr);
        let error: String = error.chars().take(2_000).collect();
        assert_eq!(sections.len(), self.programs.len(), "helm judges every program: {error}");
        for section in sections {
            let (path, verdict) = section.split_once('\n').expect("a line with the chart's path");
            let name = path.rsplit('/').next().unwrap_or_default();
            const MARK: &str = "[ERROR] templates/: ";
            if let Some(start) = verdict.find(MARK) {
                let rest = &verdict[start + MARK.len()..];
                let end = ["\n[ERROR] ", "\n[WARNING] ", "\n[INFO] "]
                    .iter()
                    .filter_map(|mark| rest.find(mark))
                    .min();
                refusals.insert(name.to_owned(), rest[..end.unwrap_or(rest.len())].trim_end().to_owned());
            }
        }
        // Lint lets `fail` and `required` pass.
        for program in &self.programs {
            if program.template.contains("fail ") || program.template.contains("required ") {
                refusals.remove(&program.name);
                let chart = self.folder.path().join("charts").join(&program.name);
                let output = template(self.folder.path(), &chart);
                if !output.status.success() {
                    let error = String::from_utf8_lossy(&output.stderr).into_owned();
                    let error = error.rsplit_once("Error: ").map_or(&*error, |(_, error)| error);
                    let error =
                        error.trim_end().trim_end_matches("\n\nUse --debug flag to render out invalid YAML");
                    refusals.insert(program.name.clone(), error.to_owned());
                }
            }
        }
        refusals
    }

    /// Programs that both take, rendered together.
    fn compare(&self, accepted: &[&Program], tally: &mut Tally) {
        let rendered = || {
            let output = template(self.folder.path(), self.folder.path());
            let error = String::from_utf8_lossy(&output.stderr);
            assert!(output.status.success(), "helm renders what it took one by one: {error}");
            String::from_utf8(output.stdout).expect("UTF-8")
        };
        let theirs = rendered();
        let mut all = BTreeMap::from([(
            "Chart.yaml".to_owned(),
            b"apiVersion: v2\nname: batch\nversion: 1.0.0\n".to_vec(),
        )]);
        for program in accepted {
            all.extend(
                files(program)
                    .into_iter()
                    .map(|(name, data)| (format!("charts/{}/{name}", program.name), data)),
            );
        }
        let ours = render(all).expect("what is rendered one by one is rendered together");
        if ours == theirs {
            tally.rendered += accepted.len();
            return;
        }
        let (ours, theirs, again) = (by_program(&ours), by_program(&theirs), by_program(&rendered()));
        for program in accepted {
            let find = |of: &BTreeMap<String, String>| of.get(&program.name).cloned().unwrap_or_default();
            let (ours, theirs, again) = (find(&ours), find(&theirs), find(&again));
            let differing = |left: &str, right: &str| -> Vec<usize> {
                let (left, right): (Vec<&str>, Vec<&str>) = (left.lines().collect(), right.lines().collect());
                (0..left.len().max(right.len())).filter(|&line| left.get(line) != right.get(line)).collect()
            };
            let random = differing(&theirs, &again);
            let wrong: Vec<usize> =
                differing(&ours, &theirs).into_iter().filter(|line| !random.contains(line)).collect();
            if !random.is_empty() {
                tally.masked += 1;
            }
            if wrong.is_empty() {
                tally.rendered += 1;
            } else {
                let mut text = String::new();
                for line in wrong {
                    let of = |text: &str| text.lines().nth(line).unwrap_or("<none>").to_owned();
                    write!(text, "ours: {}\nhelm: {}\n", of(&ours), of(&theirs)).expect("a text");
                }
                tally.differences.push(report(program, text.trim_end()));
            }
        }
    }
}

fn files(program: &Program) -> BTreeMap<String, Vec<u8>> {
    BTreeMap::from([
        (
            "Chart.yaml".to_owned(),
            format!("apiVersion: v2\nname: {}\nversion: 0.1.0\nappVersion: \"7\"\n", program.name)
                .into_bytes(),
        ),
        ("values.yaml".to_owned(), VALUES.as_bytes().to_vec()),
        ("data/a.txt".to_owned(), b"one\ntwo\n".to_vec()),
        ("templates/p.yaml".to_owned(), program.template.clone().into_bytes()),
    ])
}

fn write(path: &Path, data: &[u8]) {
    std::fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
    std::fs::write(path, data).expect("a file");
}

fn helm(home: &Path) -> Command {
    let mut command = Command::new(lab().join("bin/helm"));
    command.env_clear().env("GOGC", "400").env("TZ", "UTC").env("HOME", home.join("home"));
    command
}

fn template(home: &Path, chart: &Path) -> Output {
    helm(home).arg("template").arg("test-release").arg(chart).output().expect("helm is run")
}

fn render(files: BTreeMap<String, Vec<u8>>) -> Result<String, String> {
    let chart = Chart::from_files(files).map_err(|error| error.to_string())?;
    let release = Release {
        name: "test-release".to_owned(),
        namespace: "default".to_owned(),
        revision: 1,
        is_upgrade: false,
    };
    let environment = Environment { now: jiff::Timestamp::now(), seed: [7; 32] };
    helm::render(&chart, &Values::new(), &release, &Capabilities::offline(), &NoCluster, &environment)
        .map(|rendered| rendered.printed(Printing { crds: true, hooks: true }))
        .map_err(|error| error.to_string())
}

/// Whether two refusals are at the same place, and if so, whether they are in the same words: they must be, unless
/// a function has words of its own.
fn alike(ours: &str, theirs: &str) -> Option<bool> {
    if ours == theirs {
        return Some(true);
    }
    let place = |text: &str| {
        let call = text.rfind("error calling ")?;
        let end = text[call..].find(':')?;
        Some(text[..call + end].to_owned())
    };
    (place(ours)? == place(theirs)?).then_some(false)
}

/// The documents of each program.
fn by_program(text: &str) -> BTreeMap<String, String> {
    const MARK: &str = "# Source: batch/charts/";
    let mut found: BTreeMap<String, String> = BTreeMap::new();
    for document in text.split("---\n").filter(|document| document.starts_with(MARK)) {
        let name = document[MARK.len()..].split('/').next().unwrap_or_default();
        found.entry(name.to_owned()).or_default().push_str(document);
    }
    found
}

fn report(program: &Program, verdict: &str) -> String {
    format!("=== {}\n{}\n--- {verdict}", program.name, program.template)
}
