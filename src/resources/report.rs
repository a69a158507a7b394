//! From errors to diagnostics: the one place where chains of causes are joined.

use std::error::Error;

use crate::clients::inventory::InventoryError;
use crate::plugin::{Diagnostic, Diagnostics};

/// An error and its causes in one line, each told once.
pub(crate) fn chain(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(next) = cause {
        let said = next.to_string();
        if !text.ends_with(&said) {
            text.push_str(": ");
            text.push_str(&said);
        }
        cause = next.source();
    }
    text
}

/// The first lines of a text, and how many more there are: a plan is read by people.
fn cut(text: &str, most: usize) -> String {
    let lines: Vec<&str> = text.lines().collect();
    let shown = lines.iter().take(most).copied().collect::<Vec<_>>().join("\n");
    match lines.len().saturating_sub(most) {
        0 => shown,
        more => format!("{shown}\n… and {more} more lines"),
    }
}

/// The same, as a part of a longer text.
pub(super) fn indented(text: &str, most: usize) -> String {
    cut(text, most).lines().map(|line| format!("  {line}")).collect::<Vec<_>>().join("\n")
}

/// The inventory failed: `what` names the object, as in `kontinuum_instance "a"`.
pub(super) fn inventory_failed(what: &str, error: &InventoryError) -> Diagnostics {
    let detail = match error {
        InventoryError::Held { .. } => {
            "Two applies never work on the same thing at once. Nothing was changed."
        }
        InventoryError::Automation { .. } => "Nothing was changed.",
        InventoryError::NewerFile { .. }
        | InventoryError::NewerNamespace { .. }
        | InventoryError::NewerRecord { .. } => {
            "Nothing was changed: an older provider never writes what a newer one wrote."
        }
        InventoryError::Damaged { .. } => {
            "Nothing was changed. Put a backup in its place, or move it away, with the files beside it that begin with its \
             name, and apply again: what the states own is then written again from them."
        }
        InventoryError::Conflict { .. }
        | InventoryError::Body { .. }
        | InventoryError::NoHome
        | InventoryError::Folder { .. }
        | InventoryError::NoFile { .. }
        | InventoryError::NotWritable { .. }
        | InventoryError::Storage { .. }
        | InventoryError::Forbidden { .. }
        | InventoryError::Credentials { .. }
        | InventoryError::NoNamespace { .. }
        | InventoryError::Kubernetes(_)
        | InventoryError::Thread => {
            "The inventory holds what must outlive this process, so nothing is done without it. Apply again once it \
             can be read and written."
        }
    };
    Diagnostics::error(format!("{what}: {}", chain(error)), detail)
}

/// The operation was asked to end.
pub(super) fn stopped(what: &str) -> Diagnostic {
    Diagnostic::error(
        format!("{what}: stopped before it was done"),
        "The stop was asked for (Ctrl-C, or the client went away). What was done is remembered in the inventory; apply \
         again to go on from there.",
    )
}

/// The same, with sentences on what stands.
pub(super) fn stopped_at(what: &str, stands: &str) -> Diagnostics {
    let stopped = stopped(what);
    Diagnostic { detail: format!("{}\n\n{stands}", stopped.detail), ..stopped }.into()
}
