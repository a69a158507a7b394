//! Every module keeps the rules of CAPTF's linter and ours, and every rule finds what breaks it.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use libtest_mimic::{Failed, Trial};
use serde_json::{Value, json};

use crate::contract::Role;
use crate::draft::{Content, Draft};
use crate::images::{modules, released};
use crate::lab;

pub(crate) fn cases() -> Vec<Trial> {
    let images = Trial::test("the_released_images_keep_every_rule", released_images);
    let missing = released().is_none();
    let why = if missing { "no images: make captf-check builds them" } else { "images" };
    vec![
        Trial::test("the_contracts_examples_are_judged_as_their_names_say", examples),
        Trial::test("every_module_keeps_every_rule", every_module),
        Trial::test("each_rule_finds_a_wrong_module", wrong_modules),
        Trial::test("each_rule_for_images_finds_a_wrong_one", wrong_images),
        Trial::test("the_machine_modules_differ_in_their_defaults_alone", same_machines),
        Trial::test("the_modules_want_the_provider_that_they_are_released_with", versions),
        images.with_kind(why).with_ignored_flag(missing),
    ]
}

/// Each module, with its role.
const MODULES: [(&str, &str); 3] =
    [("cluster", "cluster"), ("machine", "machine"), ("machine-talos", "machine")];

fn examples() -> Result<(), Failed> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/captf/contract/examples");
    for role in [Role::Cluster, Role::Machine] {
        let read = |what: &str| -> Result<Value, Failed> {
            let file = folder.join(format!("{}-{what}.json", role.name()));
            Ok(serde_json::from_str(&std::fs::read_to_string(file)?)?)
        };
        role.accepts_inputs(&read("inputs.valid")?)?;
        role.accepts_outputs(&read("outputs.valid")?)?;
        let refused = [
            role.accepts_inputs(&read("inputs.invalid")?).is_err(),
            role.accepts_outputs(&read("outputs.invalid")?).is_err(),
        ];
        assert_eq!(refused, [true, true], "{role:?}");
    }
    Ok(())
}

fn every_module() -> Result<(), Failed> {
    for (module, role) in MODULES {
        let (code, said) = judge("module", role, &modules().join(module))?;
        if code != 0 || !said.is_empty() {
            return Err(format!("{module} breaks rules:\n{said}").into());
        }
    }
    Ok(())
}

fn released_images() -> Result<(), Failed> {
    let images = released().ok_or("there are no images")?;
    for (module, role) in MODULES {
        let (code, said) = judge("image", role, &images.join(module))?;
        if code != 0 {
            return Err(format!("the image of {module} breaks rules:\n{said}").into());
        }
    }
    Ok(())
}

fn same_machines() -> Result<(), Failed> {
    // A default may be another one, and so may the words that tell of it.
    let is_own = |line: &str| {
        let line = line.trim_start();
        line.starts_with("default ") || line.starts_with("description ")
    };
    let read = |module: &str| -> Result<BTreeMap<String, String>, Failed> {
        let mut files = BTreeMap::new();
        for file in modules().join(module).read_dir()? {
            let file = file?;
            let (name, mut text) =
                (file.file_name().to_string_lossy().into_owned(), std::fs::read_to_string(file.path())?);
            if name == "variables.tf" {
                text = text.lines().filter(|line| !is_own(line)).collect();
            }
            files.insert(name, text);
        }
        Ok(files)
    };
    let (linux, talos) = (read("machine")?, read("machine-talos")?);
    match linux.keys().chain(talos.keys()).find(|name| linux.get(*name) != talos.get(*name)) {
        None => Ok(()),
        Some(name) => Err(format!("{name} differs: machine and machine-talos have it in common").into()),
    }
}

fn versions() -> Result<(), Failed> {
    let pinned = format!("version = \"{}\"", env!("CARGO_PKG_VERSION"));
    for (module, _) in MODULES {
        let file = modules().join(module).join("versions.tf");
        if !std::fs::read_to_string(&file)?.contains(&pinned) {
            return Err(format!("expected `{pinned}` in {}", file.display()).into());
        }
    }
    Ok(())
}

/// How a good module becomes a wrong one.
enum Edit {
    /// In this file, the first text becomes the second one.
    Change(&'static str, &'static str, &'static str),
    /// A further file.
    Add(&'static str, &'static str),
}
use Edit::{Add, Change};

const POOL_LIST: &str = "sort([for member in local.members : member.id])";

/// The rule, the module, and what is wrong with it.
const WRONG: &[(&str, &str, Edit)] = &[
    ("input/required", "machine", Change("inputs.tf", "\"machine_name\"", "\"machine_title\"")),
    ("input/tags-declared", "machine", Change("inputs.tf", "\"captf_tags\"", "\"labels\"")),
    ("input/type", "machine", Change("inputs.tf", "= bool", "= string")),
    ("input/type", "cluster", Change("inputs.tf", "name = string, namespace", "uid = string, namespace")),
    (
        "input/default",
        "machine",
        Change("inputs.tf", "\"The Machine.\"", "\"The Machine.\"\n  default = \"a\""),
    ),
    ("input/sensitive", "machine", Change("inputs.tf", "sensitive   = true", "sensitive   = false")),
    ("input/reserved", "machine", Add("more.tf", "variable \"captf_more\" {\n  default = 1\n}\n")),
    ("input/user-variable-default", "machine", Add("more.tf", "variable \"more\" {}\n")),
    ("input/tags-unused", "machine", Change("main.tf", "var.captf_tags", "{}")),
    ("output/required", "machine", Change("outputs.tf", "\"interruptible\"", "\"spot\"")),
    ("output/health", "cluster", Change("outputs.tf", "\"health\"", "\"wellness\"")),
    ("output/reserved", "cluster", Add("more.tf", "output \"captf_more\" {\n  value = 1\n}\n")),
    (
        "output/endpoint-never-set",
        "cluster",
        Change("outputs.tf", "value       = one(terraform_data.endpoint[*].output)", "value       = null"),
    ),
    ("output/provider-id-list-shape", "machinepool", Change("main.tf", "\"provider_id_list\"", "\"ids\"")),
    ("output/provider-id-list-shape", "machinepool", Change("main.tf", POOL_LIST, "local.members[*].id")),
    (
        "output/provider-id-list-shape",
        "machinepool",
        Change("main.tf", "member.id]", "member.id if member.state == \"running\"]"),
    ),
    ("pool/autoscaling-ignore-changes", "machinepool", Change("main.tf", "[target_size]", "[input]")),
    ("module/backend", "machine", Add("more.tf", "terraform {\n  backend \"local\" {}\n}\n")),
    ("module/cloud", "machine", Add("more.tf", "terraform {\n  cloud {}\n}\n")),
    ("module/source-escape", "machine", Add("more.tf", "module \"more\" {\n  source = \"../cluster\"\n}\n")),
    ("module/provider-config", "machine", Add("more.tf", "provider \"other\" {\n  token = \"a\"\n}\n")),
    ("module/tofu-shadow", "machine", Add("main.tofu", "locals {}\n")),
    ("module/version", "machine", Change("versions.tf", "required_version", "experiments")),
    (
        "house/validation",
        "machine",
        Add(
            "more.tf",
            "variable \"more\" {\n  default = 1\n  validation {\n    condition     = var.more > 0\n    \
             error_message = \"No.\"\n  }\n}\n",
        ),
    ),
    ("house/counted", "machine", Add("more.tf", "resource \"terraform_data\" \"more\" {}\n")),
    (
        "house/provisioner",
        "machine",
        Add(
            "more.tf",
            "resource \"terraform_data\" \"more\" {\n  count = 1\n  provisioner \"local-exec\" {}\n}\n",
        ),
    ),
    (
        "house/prevent-destroy",
        "cluster",
        Change("main.tf", "ignore_changes = [input]", "ignore_changes = [input]\n    prevent_destroy = true"),
    ),
    ("house/data-source", "machine", Add("more.tf", "data \"kontinuum_instance\" \"more\" {}\n")),
    (
        "house/index",
        "machine",
        Add("more.tf", "locals {\n  more = kontinuum_machine_bootstrap.node[0].health\n}\n"),
    ),
    ("house/pinned", "machine", Change("versions.tf", "      version = \"", "      version = \">= ")),
];

fn wrong_modules() -> Result<(), Failed> {
    let folder = tempfile::tempdir()?;
    for (number, (rule, module, edit)) in WRONG.iter().enumerate() {
        let wrong = folder.path().join(number.to_string());
        let good = match *module {
            "machinepool" => Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/captf/pool"),
            module => modules().join(module),
        };
        std::fs::create_dir(&wrong)?;
        for file in good.read_dir()? {
            let file = file?;
            std::fs::copy(file.path(), wrong.join(file.file_name()))?;
        }
        let (before, _) = judge("module", module, &wrong)?;
        match *edit {
            Add(name, text) => std::fs::write(wrong.join(name), text)?,
            Change(name, from, to) => {
                let text = std::fs::read_to_string(wrong.join(name))?;
                if !text.contains(from) {
                    return Err(
                        format!("{module}/{name} no longer holds {from:?}, which shows {rule}").into()
                    );
                }
                std::fs::write(wrong.join(name), text.replacen(from, to, 1))?;
            }
        }
        let (after, said) = judge("module", module, &wrong)?;
        // That there is no version is information alone.
        let fails = i32::from(*rule != "module/version");
        if (before, after) != (0, fails) || !said.contains(&format!(" {rule} ")) {
            return Err(
                format!("expected {rule} to find module {number} ({module}), but got:\n{said}").into()
            );
        }
    }
    Ok(())
}

type Mistake = fn(&mut Draft);

fn text(text: &str) -> Content {
    Content::Text(text.to_owned())
}

const PROVIDERS: &str = "captf/providers/registry.terraform.io/kontinuum/kontinuum";

/// The rule, whether it only informs, and what is wrong with the image.
const WRONG_IMAGES: &[(&str, bool, Mistake)] = &[
    ("image/module-present", false, |image| image.without("captf/module")),
    ("image/runtime-present", false, |image| image.without("captf/runtime")),
    ("image/runtime-present", false, |image| image.put("captf/runtime", 0o644, text(""))),
    ("image/runtime-version", false, |image| {
        image.put("captf/runtime", 0o777, Content::Link("../bin/terraform"));
        image.put("bin/terraform", 0o755, text(""));
    }),
    ("image/providers-layout", false, |image| image.put("captf/providers/provider.zip", 0o644, text(""))),
    ("image/providers-complete", false, |image| {
        image.without(PROVIDERS);
        let other = format!("{PROVIDERS}/terraform-provider-kontinuum_0.1.0_linux_arm64.zip");
        image.put(&other, 0o644, text(""));
    }),
    ("image/providers-absent", true, |image| image.without(PROVIDERS)),
    ("image/reserved-paths", false, |image| image.put("captf/work/a", 0o644, text(""))),
    ("image/label-role", false, |image| image.labels["io.captf.role"] = json!("cluster")),
    ("image/label-contract", false, |image| image.labels["io.captf.contract"] = json!("v1")),
    ("image/label-capacity", false, |image| image.labels["io.captf.capacity"] = json!("{}")),
    ("image/user-root", false, |image| image.user = "0"),
    ("image/user-unresolved", false, |image| image.user = "nonroot"),
    ("image/module-readable", false, |image| image.put("captf/module/more.tf", 0o600, text("locals {}\n"))),
    ("image/module-link", false, |image| {
        image.put("captf/module/a.txt", 0o777, Content::Link("../../etc/a"))
    }),
    ("image/entrypoint", true, |image| image.entrypoint = json!(["/captf/runtime"])),
    ("image/platform", false, |image| image.architecture = "riscv64"),
];

fn wrong_images() -> Result<(), Failed> {
    let folder = tempfile::tempdir()?;
    let write = |name: &str, draft: &Draft| draft.write(&folder.path().join(name));
    write("good", &Draft::new()?)?;
    let (code, said) = judge("image", "machine", &folder.path().join("good"))?;
    if code != 0 || said.contains("image/providers") {
        return Err(format!("nothing is wrong with this image, but got:\n{said}").into());
    }
    for (number, (rule, only_informs, mistake)) in WRONG_IMAGES.iter().enumerate() {
        let mut draft = Draft::new()?;
        mistake(&mut draft);
        write(&number.to_string(), &draft)?;
        let (code, said) = judge("image", "machine", &folder.path().join(number.to_string()))?;
        if code != i32::from(!only_informs) || !said.contains(&format!(" {rule} ")) {
            return Err(format!("expected {rule} to find image {number}, but got:\n{said}").into());
        }
    }
    Ok(())
}

/// What the judge says of a module or an image, and its exit code.
fn judge(what: &str, role: &str, path: &Path) -> Result<(i32, String), Failed> {
    let ended = Command::new(lab::program("captf-lint")?).args([what, role]).arg(path).output()?;
    let said = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
    match ended.status.code() {
        Some(code @ (0 | 1)) => Ok((code, said)),
        Some(_) | None => Err(format!("captf-lint could not judge {}: {said}", path.display()).into()),
    }
}
