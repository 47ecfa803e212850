//! `stability`: removes from a failing seed one fault that shrinking does not need, and counts the failures that survive.
//!
//! The edits `operation` and `message` needed support in clients and servers. The JSON reports that none was made.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use clap::{Args, value_parser};
use serde_json::json;
use sim_cli::files::{Kind, Outputs, write_json};
use sim_cli::out::Out;
use sim_cli::searches::shrink;
use sim_cli::tabular::{left, print, right, table};
use sim_cli::timeline_file::{TimelineFile, Unreadable};
use sim_cli::{Error, ResultFile, Status, Workers, say};
use sim_io::Scenario;
use sim_io::nemesis::Plan;
use sim_io::simulation::Core;
use sim_runner::shrink::Settings;

use super::failures::{Failures, selected, shrinking};
use crate::mutants::prepare;
use crate::raft::{Parameters, Profile};

#[derive(Args, Debug)]
pub(crate) struct Stability {
    /// Number of failing seeds to edit for each defect.
    #[arg(long, default_value_t = 10, value_parser = value_parser!(u16).range(1..=1_000))]
    files: u16,
    /// No longer supported.
    #[arg(long)]
    compared: Option<u64>,
    /// Stop shrinking a failure after this number of reductions.
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    most: Option<u64>,
    /// Use the timelines that `shrink-report --out` has saved in this folder.
    #[arg(long, value_name = "FOLDER")]
    from: Option<PathBuf>,
    #[command(flatten)]
    failures: Failures,
    #[command(flatten)]
    workers: Workers,
    #[command(flatten)]
    pub(super) result: ResultFile,
}

impl Stability {
    pub(super) fn run(&self, out: &mut Out) -> Result<Status, Error> {
        if self.compared.is_some() {
            return Err(super::removed("--compared", "conditions have only one source"));
        }
        super::warn("stability");
        if let Some(folder) = &self.from {
            std::fs::read_dir(folder).map_err(|error| Error::Read(folder.clone(), error))?;
        }
        let search = prepare(self.workers)?;
        let settings = Settings { most: self.most.unwrap_or(u64::MAX), ..shrinking(&search) };
        let file = Outputs::default().open(self.result.json.as_deref(), Kind::Result)?;
        let (mut table, mut rows) = (table(&["defect", "edited", "same failure"]), Vec::new());
        for (mutant, raft) in selected(&self.failures.only, Profile::Swarm) {
            let raft = Arc::new(raft.simulation().into_core());
            let mut results = Vec::new();
            for seed in self.failures.seeds(&raft, self.files, &search) {
                let path = self.from.as_ref().map(|folder| folder.join(format!("{mutant}-{seed}.json")));
                let saved =
                    path.filter(|path| path.exists()).map(|path| read(&path, out)).transpose()?.flatten();
                let shrunk =
                    saved.or_else(|| Some(shrink(&raft, raft.timeline(seed), &settings)?.timeline.plan));
                results.extend(shrunk.and_then(|shrunk| survives(&raft, seed, &shrunk)));
            }
            let (made, survived) = (results.len(), results.iter().filter(|survived| **survived).count());
            table.add_row([left(mutant.name()), right(made.to_string()), right(survived.to_string())]);
            let none = json!({ "made": 0, "survived": 0 });
            let edits = json!({ "operation": none, "message": none, "fault": { "made": made, "survived": survived } });
            rows.push(json!({ "chance": "fields", "defect": mutant.name(), "edits": edits }));
        }
        say!(
            out,
            "failing seeds without one unrelated fault; additional operations and messages are no longer measured"
        );
        print(table, out);
        write_json(file, &json!({ "files": self.files, "compared": null, "most": self.most, "rows": rows }))?;
        Ok(if search.stop.load(Ordering::Relaxed) { Status::NotAPass } else { Status::Clean })
    }
}

/// Reads the shrunk plan of a seed, unless the seed had other faults when the file was written.
fn read(path: &Path, out: &mut Out) -> Result<Option<Plan>, Error> {
    let text = std::fs::read_to_string(path).map_err(|error| Error::Read(path.to_owned(), error))?;
    match TimelineFile::<Parameters>::parse(&text) {
        Ok(saved) => Ok(Some(saved.timeline().plan)),
        Err(Unreadable::Format(1)) => {
            say!(out, "{path:?} is not used: its seed has other faults in this release");
            Ok(None)
        }
        Err(why) => Err(Error::Timeline(path.to_owned(), why)),
    }
}

/// Removes the middle one of the faults that precede the failure and that `shrunk` lacks. Returns `None` if there is none.
fn survives(raft: &Core, seed: u64, shrunk: &Plan) -> Option<bool> {
    let mut timeline = raft.timeline(seed);
    let failure = raft.replay(&timeline).findings.first()?.clone();
    let mut unrelated: Vec<_> =
        timeline.plan.faults.iter().map(|fault| (fault.when.earliest_ns(), fault.id)).collect();
    unrelated.retain(|(at_ns, id)| {
        *at_ns < failure.time_ns && shrunk.faults.iter().all(|needed| needed.id != *id)
    });
    unrelated.sort_unstable();
    timeline.plan = timeline.plan.without(unrelated.get(unrelated.len() / 2)?.1);
    Some(
        raft.replay(&timeline)
            .findings
            .first()
            .is_some_and(|again| again.fingerprint() == failure.fingerprint()),
    )
}
