//! Several states, workspaces and inventories over the same machines: the second owner never touches the first one's.

use libtest_mimic::{Failed, Trial};
use serde_json::{Value, json};

use crate::cases::cluster::{ready, requests, settled};
use crate::cases::machine_configuration::{GIVEN, imported, secrets};
use crate::cases::{cases_of, part};
use crate::cluster::{Cluster, RESOURCE};
use crate::rig::{QUICK, Rig};

pub(crate) fn cases() -> Vec<Trial> {
    cases_of(&[
        ("a_second_workspace_of_one_configuration_is_refused_what_the_first_one_has", workspaces),
        ("a_cluster_belongs_to_the_inventory_that_made_it_and_to_every_state_that_imports_it", inventories),
        ("a_machine_that_is_to_be_made_before_it_is_destroyed_is_refused_and_stays", made_before_destroyed),
        ("one_machine_under_two_names_is_refused_and_both_are_named", two_names),
        ("what_becomes_of_claims_is_in_the_plan", claims_in_the_plan),
    ])
}

fn simulate(rig: &mut Rig, names: &[&str]) -> Result<(), Failed> {
    let addresses: Vec<_> = names.iter().zip(11..).map(|(name, host)| (name, rig.address(host))).collect();
    let world: Vec<Value> =
        addresses.iter().map(|(name, address)| json!({ "name": name, "addresses": [address] })).collect();
    rig.simulate(&world)?;
    Ok(())
}

fn workspaces(rig: &mut Rig) -> Result<(), Failed> {
    simulate(rig, &["a"])?;
    let module = format!(
        r#"
        resource "kontinuum_instance" "a" {{
          name       = "a"
          interfaces = ["{}"]
        }}
        resource "kontinuum_instance_pool" "pool" {{
          name      = "pool"
          instances = {{ a = kontinuum_instance.a }}
          replicas  = 1
        }}
        "#,
        rig.address(11)
    );
    rig.module(&module)?;
    rig.apply(&[])?.expect_code(0)?;
    let first = rig.attributes("kontinuum_instance_pool.pool")?;
    // At once: no refresh has told the inventory yet that a state has them.
    rig.command(QUICK, &["workspace", "new", "second"])?.expect_code(0)?;
    let refused = rig.apply(&[])?.expect_code(1)?;
    for words in
        ["kontinuum_instance \"a\" exists already", "workspace \"default\" made it", "choose another name"]
    {
        assert!(refused.said().contains(words), "{words}: {}", refused.said());
    }
    rig.destroy(&[])?.expect_code(0)?;
    rig.command(QUICK, &["workspace", "select", "default"])?.expect_code(0)?;
    rig.is_settled()?;
    assert_eq!(rig.attributes("kontinuum_instance_pool.pool")?, first);
    Ok(())
}

/// Both find the machine in maintenance mode and claim it, each in an inventory of its own. One makes its cluster.
fn inventories(rig: &mut Rig) -> Result<(), Failed> {
    let theirs = Cluster::bare(1, 0);
    let bundle = secrets(rig)?;
    let ours = Cluster { arguments: GIVEN.to_owned(), ..theirs.clone() };
    ours.simulate(rig)?;
    let (own, other) = (rig.inventory(), rig.folder().join("other/inventory.db"));
    let state = "-state=other.tfstate";
    part("of two inventories that know nothing of each other the first one keeps its machines", || {
        rig.environment("KONTINUUM_INVENTORY", other.to_str());
        rig.module(&theirs.module(rig))?;
        rig.apply(&[state, "-target=kontinuum_instance_pool.control-plane"])?.expect_code(0)?;

        rig.environment("KONTINUUM_INVENTORY", own.to_str());
        ours.apply(rig)?;
        ready(rig)?;
        let configured = requests(rig, "ApplyConfiguration")?;

        rig.environment("KONTINUUM_INVENTORY", other.to_str());
        rig.module(&theirs.module(rig))?;
        let refused = rig.apply(&[state])?.expect_code(1)?;
        for words in ["machine \"cp-1\" is configured by somebody else", "Reset it"] {
            assert!(refused.said().contains(words), "{words}: {}", refused.said());
        }
        // Giving up what it has touches nothing either: it never configured the machine.
        rig.destroy(&[state])?.expect_code(0)?;
        assert_eq!((requests(rig, "ApplyConfiguration")?, requests(rig, "Reset")?), (configured, 0));
        rig.environment("KONTINUUM_INVENTORY", own.to_str());
        rig.module(&ours.module(rig))?;
        settled(rig)
    })?;
    part("a cluster or a pool that is to be made before it is destroyed is refused and stays", || {
        let downstream = format!(
            "resource \"terraform_data\" \"downstream\" {{\n  input = {RESOURCE}.uid\n  lifecycle {{ create_before_destroy = true }}\n}}"
        );
        rig.module(&format!("{}{downstream}", ours.module(rig)))?;
        for (resource, words) in [
            (RESOURCE, "create_before_destroy is not supported"),
            ("kontinuum_instance_pool.control-plane", "Change the pool in place"),
        ] {
            let said = rig.apply(&[&format!("-replace={resource}")])?.expect_code(1)?.said();
            assert!(said.contains(words), "{said}");
        }
        ours.apply(rig)?;
        assert_eq!(requests(rig, "Reset")?, 0);
        ready(rig)
    })?;
    part("secrets that are given are used, and none are made anew after an import", || {
        assert!(rig.attributes(RESOURCE)?["machine_secrets"] == bundle, "it has other secrets");
        imported(rig, &theirs, &bundle)
    })
}

/// Whoever depends on the machine and is made before it is destroyed forces the same on the machine.
fn made_before_destroyed(rig: &mut Rig) -> Result<(), Failed> {
    simulate(rig, &["a"])?;
    rig.module(&format!(
        r#"
        resource "kontinuum_instance" "a" {{
          name       = "a"
          interfaces = ["{}"]
        }}
        resource "terraform_data" "downstream" {{
          input = kontinuum_instance.a.uid
          lifecycle {{
            create_before_destroy = true
          }}
        }}
        "#,
        rig.address(11)
    ))?;
    rig.apply(&[])?.expect_code(0)?;
    let before = rig.attributes("kontinuum_instance.a")?;
    let refused = rig.apply(&["-replace=kontinuum_instance.a"])?.expect_code(1)?;
    for words in ["kontinuum_instance \"a\" exists already", "create_before_destroy is not supported"] {
        assert!(refused.said().contains(words), "{words}: {}", refused.said());
    }
    assert_eq!(rig.attributes("kontinuum_instance.a")?, before);
    rig.is_settled()
}

fn two_names(rig: &mut Rig) -> Result<(), Failed> {
    simulate(rig, &["a"])?;
    let instance = |name: &str| {
        format!(
            "resource \"kontinuum_instance\" \"{name}\" {{\n  name = \"{name}\"\n  interfaces = [\"{}\"]\n}}\n",
            rig.address(11)
        )
    };
    rig.module(&instance("a"))?;
    rig.apply(&[])?.expect_code(0)?;
    rig.module(&format!("{}{}", instance("a"), instance("b")))?;
    let refused = rig.apply(&[])?.expect_code(1)?;
    let words = "kontinuum_instance \"b\" is the same machine as instance \"a\"";
    assert!(refused.said().contains(words), "{}", refused.said());
    rig.module(&format!("{}data \"kontinuum_instances\" \"all\" {{}}", instance("a")))?;
    rig.apply(&[])?.expect_code(0)?;
    let known = rig.attributes("data.kontinuum_instances.all")?["instances"].as_array().map(Vec::len);
    assert_eq!(known, Some(1), "no pool may find the machine by the name that was refused");
    rig.is_settled()
}

fn claims_in_the_plan(rig: &mut Rig) -> Result<(), Failed> {
    simulate(rig, &["m-1", "m-2", "m-3"])?;
    let module = |roles: [&str; 3], selected: &str, replicas: u8| {
        let instances: String = roles
            .iter()
            .zip(1..)
            .map(|(role, number)| {
                format!(
                    "resource \"kontinuum_instance\" \"m-{number}\" {{\n  name = \"m-{number}\"\n  interfaces = \
                     [\"{}\"]\n  labels = {{ role = \"{role}\" }}\n}}\n",
                    rig.address(10 + number)
                )
            })
            .collect();
        format!(
            "{instances}resource \"kontinuum_instance_pool\" \"pool\" {{\n  name = \"pool\"\n  replicas = {replicas}\n  \
             selector = {{ match_labels = {{ role = \"{selected}\" }} }}\n  depends_on = [kontinuum_instance.m-1, \
             kontinuum_instance.m-2, kontinuum_instance.m-3]\n}}\n"
        )
    };
    rig.module(&module(["x", "x", "y"], "x", 2))?;
    rig.apply(&[])?.expect_code(0)?;
    let claimed = rig.attributes("kontinuum_instance_pool.pool")?["members"].clone();

    // Other labels, and another selector: the claims stay, and the plan says so by not changing the members.
    for changed in [module(["y", "y", "y"], "x", 2), module(["y", "y", "y"], "z", 2)] {
        rig.module(&changed)?;
        let planned = rig.plan(&[])?.expect_code(2)?;
        assert!(!planned.said().contains("members"), "{}", planned.said());
        rig.apply(&[])?.expect_code(0)?;
        assert_eq!(rig.attributes("kontinuum_instance_pool.pool")?["members"], claimed);
        rig.is_settled()?;
    }
    // Fewer: who goes is named.
    rig.module(&module(["y", "y", "y"], "z", 1))?;
    let planned = rig.plan(&[])?.expect_code(2)?;
    let gone: Vec<&str> =
        planned.stdout.lines().map(str::trim).filter(|line| line.starts_with("- name")).collect();
    assert!(gone.len() == 1 && gone[0].contains("\"m-2\""), "{gone:?}\n{}", planned.stdout);
    rig.apply(&[])?.expect_code(0)?;
    assert_eq!(rig.attributes("kontinuum_instance_pool.pool")?["members"].as_array().map(Vec::len), Some(1));
    rig.is_settled()
}
