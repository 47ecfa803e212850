//! The history of operations in an export, and the commands that check it.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use histories::export::Promise;
use sim_io::NodeId;
use sim_io::checks::histories::write;
use sim_io::checks::recorded_history_of_clients;
use sim_io::story::Tape;

use super::export::{folder_names, in_folder};
use crate::files::{Kind, save};
use crate::out::{escaped, print_error};
use crate::status::Error;

const EDN: &str = "history.edn";
const JSON: &str = "history.json";
/// The folder with the history of each key, as in Jepsen's results.
const KEYS: &str = "independent";
pub(super) const NAMES: [&str; 3] = [EDN, JSON, KEYS];

/// Writes the operations that clients have reported for `checks::history`. Returns lines for the README; none if there are no
/// operations. Without the `promise`, no command is suggested: one with other options could accuse a correct system.
pub(super) fn write_history(
    folder: &Path,
    tape: &Tape,
    node_names: BTreeMap<NodeId, String>,
    promise: Option<&Promise>,
) -> Result<Vec<String>, Error> {
    let recorded = recorded_history_of_clients(tape, node_names).unwrap_or_else(|error| {
        print_error(&escaped(&format!("warning: the history of operations is not exported: {error}")));
        Vec::new()
    });
    if recorded.is_empty() {
        return Ok(Vec::new());
    }
    let form = promise.cloned().or_else(|| Promise::infer(&recorded));
    let history = form.as_ref().map_or(recorded[..].into(), |form| form.in_jepsen_form(&recorded));
    save(&folder.join(EDN), Kind::Export, &write::edn(&history))?;
    save(&folder.join(JSON), Kind::Export, &write::json(&history))?;
    let mut lines = vec![format!("operations of the whole run, in Jepsen's form: {EDN}, {JSON}")];

    let keys = form.map(|form| form.by_key(&history)).unwrap_or_default();
    for ((_, events), name) in keys.iter().zip(folder_names(keys.iter().map(|(key, _)| key.clone()))) {
        let of_key = folder.join(KEYS).join(name);
        in_folder(&of_key, fs::create_dir_all(&of_key))?;
        save(&of_key.join(EDN), Kind::Export, &write::edn(events))?;
    }
    let mut objects = EDN.to_owned();
    if !keys.is_empty() {
        lines.push(format!("operations of each key, for Knossos and elle-cli: {KEYS}/KEY/{EDN}"));
        objects = format!("{KEYS}/*/{EDN}");
    }
    if let Some(promise) = promise {
        lines.push(format!(
            "check them in this folder: faultrun check-history {} {EDN}",
            promise.check_history_flags()
        ));
        lines.extend(
            promise
                .elle_cli_flags()
                .map(|flags| format!("or with Jepsen's checker: elle-cli {flags} {objects}")),
        );
    }
    Ok(lines)
}
