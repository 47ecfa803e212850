//! `replay --export`: the logs and disks of all nodes, and the history of operations, as real files.
//!
//! ```text
//!   FOLDER/README.txt                  which moment and which side of the disks, and the state of each node then
//!   FOLDER/NODE/log.txt, NODE/disk/
//!   FOLDER/history.edn, history.json, independent/KEY/history.edn
//! ```
//!
//! Invariants: nothing is replaced, and nothing is written outside the folder, whatever the nodes are called.
//! Not here: the files of a disk ([`DiskSnapshot`](sim_world::fs::DiskSnapshot)), the history (`export_history`).

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use clap::Args;
use histories::export::Promise;
use serde_json::{Value, json};
use sim_io::fs::Side;
use sim_io::simulation::{Core, CoreTimeline};
use sim_io::story::{LineKind, Log, Tape};
use sim_runner::isolation::as_repeat;
use sim_runtime::NodeId;
use sim_runtime::trace::{Down, NodeDown, NodeUp, Record};
use sim_runtime::words::millis;

use super::export_history::{self, write_history};
use crate::files::kind::{EXPORT_LAYOUT, EXPORT_README as README};
use crate::files::{Kind, Outputs, resolved, save};
use crate::out::{Out, escaped};
use crate::say;
use crate::seed_or_file::SeedOrFile;
use crate::status::Error;

const HEADING: &str = "Export";
/// In a log, it stands where the output of a program has its stream.
const CHANGE: &str = "------";

/// Options of `replay` for an export.
#[derive(Args, Clone, Default, Debug)]
pub(crate) struct ExportArgs {
    /// Write the log and the disk of each node, and the history of operations, to this folder; it must be empty or new.
    #[arg(long, value_name = "FOLDER", conflicts_with = "plan", help_heading = HEADING)]
    export: Option<PathBuf>,
    /// Export the disks at this virtual time, for example 2503.1ms [default: the end of the run]
    #[arg(long, value_name = "TIME", requires = "export", value_parser = virtual_time_ns, help_heading = HEADING)]
    export_at: Option<u64>,
    /// Export only the durable contents of the disks, instead of what a process would read.
    #[arg(long, requires = "export", help_heading = HEADING)]
    export_durable: bool,
}

/// Unlike a duration, a time can be 0 and counts in nanoseconds.
pub(crate) fn virtual_time_ns(text: &str) -> Result<u64, String> {
    let time = humantime::parse_duration(text)
        .map_err(|_| "expected a number and a unit (ns, us, ms, s, m, h), for example 2503.1ms")?;
    Ok(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX))
}

impl ExportArgs {
    /// Checks the folder, before the work begins.
    pub(crate) fn check(&self, outputs: &mut Outputs) -> Result<(), Error> {
        let Some(folder) = &self.export else { return Ok(()) };
        match fs::read_dir(resolved(folder)).map(|mut entries| entries.next().is_some()) {
            Ok(true) => {
                let cause = format!("cannot export to {}: the folder is not empty", folder.display());
                return Err(Error::new(cause).with_help("name a new folder, or remove this one first"));
            }
            Err(error) if error.kind() != ErrorKind::NotFound => {
                return Err(Error::Write(folder.clone(), error));
            }
            _ => outputs.folder(folder)?,
        }
        export_history::NAMES.iter().chain([&README]).try_for_each(|name| outputs.reserve(&folder.join(name)))
    }

    /// Runs `timeline` and exports it, if that was asked for. Returns a description as data.
    ///
    /// # Errors
    /// When a file cannot be written.
    pub(crate) fn write(
        &self,
        simulation: &Core,
        timeline: &CoreTimeline,
        what: &SeedOrFile,
        out: &mut Out,
    ) -> Result<Option<Value>, Error> {
        let Some(folder) = &self.export else { return Ok(None) };
        let side = if self.export_durable { Side::Durable } else { Side::Visible };
        let snapshot = simulation.snapshot(timeline, self.export_at, side);
        let nodes: Vec<NodeId> = snapshot.disks.iter().map(|(node, _)| *node).collect();
        let (tape, log, names, promise, node_names) = as_repeat(|| {
            simulation.record_log(timeline, None, |recorded, log| {
                let names = folder_names(nodes.iter().map(|node| recorded.run.node_name(*node)));
                let promise = recorded.run.shared::<OnceCell<Promise>>().get().cloned();
                (recorded.tape, log, names, promise, recorded.run.node_names().clone())
            })
        });
        let end_ns = log.end_ns;
        let at_ns = self.export_at.map_or(end_ns, |at_ns| at_ns.min(end_ns));
        let moment =
            format!("{} ms{}", millis(at_ns), if at_ns == end_ns { " (the end of the run)" } else { "" });
        let contents = match side {
            Side::Visible => "what a process would read, including data that is not synced",
            Side::Durable => {
                "only what is durable, as if a power loss had undone everything that is not synced"
            }
        };
        let mut lines = vec![format!("disks at {moment}: {contents}")];

        in_folder(folder, fs::create_dir_all(folder))?;
        let (mut logs, mut states) = (logs(&log, at_ns), BTreeMap::new());
        for ((node, disk), name) in snapshot.disks.iter().zip(&names) {
            let (of_node, state) = (folder.join(name), state(&tape, *node, snapshot.records));
            in_folder(
                &of_node,
                fs::create_dir(&of_node).and_then(|()| disk.write_to(&of_node.join("disk"))),
            )?;
            save(&of_node.join("log.txt"), Kind::Export, &logs.remove(node).unwrap_or_default())?;
            lines.push(format!("{name}: {state}"));
            states.insert(name, state);
        }
        let of_history = write_history(folder, &tape, node_names, promise.as_ref())?;
        let has_history = !of_history.is_empty();
        lines.push(EXPORT_LAYOUT.to_owned());
        lines.extend(of_history);
        let readme = format!("{}, {what}\n{}\n", simulation.name(), lines.join("\n"));
        save(&folder.join(README), Kind::Export, &readme)?;

        say!(out, "exported to {}", escaped(&folder.display().to_string()));
        lines.iter().for_each(|line| say!(out, "  {line}"));
        Ok(Some(json!({
            "folder": folder.display().to_string(),
            "at_ns": at_ns,
            "disks": if self.export_durable { "durable" } else { "visible" },
            "nodes": states,
            "history": has_history,
        })))
    }
}

pub(super) fn in_folder(folder: &Path, written: io::Result<()>) -> Result<(), Error> {
    written.map_err(|error| Error::Write(folder.to_owned(), error))
}

/// One plain name for each node, all different, also where case does not count.
pub(super) fn folder_names(names: impl Iterator<Item = String>) -> Vec<String> {
    let mut taken: BTreeSet<String> =
        export_history::NAMES.iter().chain([&README]).map(|name| name.to_lowercase()).collect();
    let free = |name: String| {
        let is_plain = |c: char| c.is_alphanumeric() || "._-".contains(c);
        let plain: String = name.chars().take(60).map(|c| if is_plain(c) { c } else { '_' }).collect();
        let plain = if plain.is_empty() || plain.starts_with('.') { format!("_{plain}") } else { plain };
        let mut names =
            std::iter::once(plain.clone()).chain((2_u64..).map(|number| format!("{plain}_{number}")));
        names.find(|name| taken.insert(name.to_lowercase())).expect("there are more numbers than nodes")
    };
    names.map(free).collect()
}

/// The state of a node after so many records.
fn state(tape: &Tape, node: NodeId, records: u64) -> &'static str {
    let state = |record: &Record| match record.get::<NodeDown>().map(|down| down.how) {
        Some(Down::PowerOff) => Some("down after a power loss, so its disk has only what survived that"),
        Some(Down::Kill) => Some("down after a kill"),
        Some(Down::Exit) => Some("down after an exit"),
        None => record.get::<NodeUp>().map(|_| "up"),
    };
    let before = tape.records.iter().take(records as usize).rev();
    before.filter(|record| record.node == node).find_map(state).unwrap_or("not started")
}

/// The log of each node. A line marks the moment of the disks.
fn logs(log: &Log, at_ns: u64) -> BTreeMap<NodeId, String> {
    let written =
        |time_ns: u64, label: &str, text: &str| format!("{:>12} ms  {label:<6}  {text}\n", millis(time_ns));
    let mut logs = BTreeMap::<NodeId, String>::new();
    let mut mark = Some(written(at_ns, CHANGE, "the disk was exported here"));
    for line in &log.lines {
        if let Some(mark) = mark.take_if(|_| line.time_ns > at_ns) {
            logs.values_mut().for_each(|log| *log += &mark);
        }
        let is_change = matches!(line.kind, LineKind::Node | LineKind::Exit);
        let label = if is_change { CHANGE } else { line.kind.label() };
        *logs.entry(line.node).or_default() += &written(line.time_ns, label, &line.printable_text());
    }
    logs
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    #[test]
    fn times_are_read_as_explanations_print_them() {
        for (text, ns) in
            [("0s", 0), ("2503.112ms", 2_503_112_000), ("2503.1 ms", 2_503_100_000), ("1.5m", 90_000_000_000)]
        {
            assert_eq!(virtual_time_ns(text), Ok(ns), "{text}");
        }
        for text in ["", "5", "ms", "-1s", "1.2.3s", "1e3s", "5 laps"] {
            assert!(virtual_time_ns(text).is_err(), "{text}");
        }
    }

    #[test]
    fn any_text_is_a_time_or_an_error_and_names_a_folder_of_its_own() {
        let mut stream = Stream::derive(1, "texts");
        let pieces =
            ["9", ".", "..", "/", "ms", "µ", " ", "\0", "A", "a", "README.txt", "99999999999999999999"];
        let mut text = || (0..stream.below(5)).map(|_| *stream.pick(&pieces)).collect::<String>();
        let texts: Vec<String> = (0..500).map(|_| text()).collect();
        assert!(texts.iter().all(|text| virtual_time_ns(text).is_err() || text.trim_end().ends_with("ms")));
        let names = folder_names(texts.into_iter());
        assert!(
            names.iter().all(|name| Path::new(name).file_name() == Some(name.as_ref()) && name != README)
        );
        assert_eq!(names.iter().map(|name| name.to_lowercase()).collect::<BTreeSet<_>>().len(), names.len());
    }
}
