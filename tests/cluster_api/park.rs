//! The machines' owner: declares the hosts to the inventory, from which the modules take theirs.

use crate::hosts;

/// A host, by the last number of its address, and the zone that it stands in.
pub(crate) type Place = (&'static str, u8, Option<&'static str>);

/// Three hosts in as many zones.
pub(crate) const ZONES: [Place; 3] =
    [("linux-1", 11, Some("a")), ("linux-2", 12, Some("b")), ("linux-3", 13, Some("c"))];

/// Hosts for three machines, and one more while they are replaced or when one has died.
pub(crate) const SPARE: [Place; 4] =
    [("linux-1", 11, None), ("linux-2", 12, None), ("linux-3", 13, None), ("linux-4", 14, None)];

/// The root module that declares them.
pub(crate) fn module(places: &[Place]) -> String {
    let mut module = "terraform {
  required_providers {
    kontinuum = {
      source = \"registry.terraform.io/kontinuum/kontinuum\"
    }
  }
}
"
    .to_owned();
    for (name, number, zone) in places {
        let zone = zone.map(|zone| format!(", \"topology.kubernetes.io/zone\" = \"{zone}\""));
        module += &format!(
            r#"
resource "kontinuum_instance" "{name}" {{
  name       = "{name}"
  interfaces = ["{}"]
  labels     = {{ cluster-api = "linux"{} }}
  ssh        = {{}}
}}
"#,
            hosts::address(*number),
            zone.unwrap_or_default(),
        );
    }
    module
}
