//! `shrink-report`: shrinks the first failures of each planted defect, and reports their sizes.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use clap::{Args, value_parser};
use oracles::Recorder;
use raft_async::Mutant;
use serde::Serialize;
use serde_json::json;
use sim_cli::files::{Kind, Outputs, save, write_json};
use sim_cli::out::Out;
use sim_cli::searches::{file_text, shrink};
use sim_cli::tabular::{left, print, right, table};
use sim_cli::{Error, ResultFile, Status, Workers, say};
use sim_io::Scenario;
use sim_io::simulation::Core;
use sim_runner::shrink::Settings;
use sim_runtime::condition::Set;

use super::failures::{Failures, selected, shrinking};
use crate::mutants::cpu::process_cpu_ms;
use crate::mutants::prepare;
use crate::mutants::statistics::Spread;
use crate::raft::Profile;

#[derive(Args, Debug)]
pub(crate) struct ShrinkReport {
    /// Number of failing seeds to shrink for each defect.
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u16).range(1..=1_000))]
    seeds: u16,
    /// Profile of the runs.
    #[arg(long, default_value_t)]
    profile: Profile,
    /// Save the shrunk timelines in this folder, as DEFECT-SEED.json; existing files are kept.
    #[arg(long, value_name = "FOLDER")]
    out: Option<PathBuf>,
    #[command(flatten)]
    failures: Failures,
    #[command(flatten)]
    workers: Workers,
    #[command(flatten)]
    pub(super) result: ResultFile,
}

/// The size of a shrunk failure, and the cost of shrinking it.
#[derive(Serialize)]
struct Measurement {
    seed: u64,
    property: String,
    /// Whether another run of the result has the same failure.
    fails_alike: bool,
    nodes: u16,
    clients: u16,
    /// Operations that clients have begun.
    operations: u64,
    faults: u64,
    /// Overrides that do more than disable a condition.
    overrides: u64,
    duration_ms: u64,
    runs: u64,
    wall_ms: u64,
    cpu_ms: u64,
}

type Column = (&'static str, fn(&Measurement) -> u64);

const COLUMNS: [Column; 7] = [
    ("faults", |one| one.faults + one.overrides),
    ("operations", |one| one.operations),
    ("servers", |one| one.nodes.into()),
    ("clients", |one| one.clients.into()),
    ("ms", |one| one.duration_ms),
    ("runs", |one| one.runs),
    ("CPU ms", |one| one.cpu_ms),
];

impl ShrinkReport {
    pub(super) fn run(&self, out: &mut Out) -> Result<Status, Error> {
        super::warn("shrink-report");
        let settings = prepare(self.workers)?;
        let file = Outputs::default().open(self.result.json.as_deref(), Kind::Result)?;
        if let Some(folder) = &self.out {
            std::fs::create_dir_all(folder).map_err(|error| Error::Write(folder.clone(), error))?;
        }
        let mut table = table(&[&["defect", "shrunk"][..], &COLUMNS.map(|(title, _)| title)].concat());
        let (mut defects, mut is_complete) = (Vec::new(), true);
        for (mutant, raft) in selected(&self.failures.only, self.profile) {
            let raft = Arc::new(raft.simulation().into_core());
            let mut shrunk = Vec::new();
            for seed in self.failures.seeds(&raft, self.seeds, &settings) {
                shrunk.extend(self.measure(&raft, mutant, seed, &shrinking(&settings))?);
            }
            let alike = shrunk.iter().filter(|one| one.fails_alike).count();
            is_complete &= alike == usize::from(self.seeds);
            let cells = COLUMNS.map(|(_, value)| {
                let spread = Spread::of(shrunk.iter().map(value).map(Some));
                right(
                    spread
                        .median()
                        .zip(spread.p90())
                        .map_or("-".to_owned(), |(median, p90)| format!("{median} ({p90})")),
                )
            });
            table.add_row(
                [left(mutant.name()), right(format!("{alike}/{}", self.seeds))].into_iter().chain(cells),
            );
            defects.push(json!({ "name": mutant.name(), "shrunk": shrunk }));
        }
        say!(out, "{} profile: median (90th percentile) of the shrunk failures", self.profile);
        print(table, out);
        write_json(file, &json!({ "seeds": self.seeds, "defects": defects }))?;
        Ok(if is_complete { Status::Clean } else { Status::NotAPass })
    }

    /// Returns `None` if shrinking is interrupted.
    #[expect(clippy::disallowed_methods, reason = "the duration is real time")]
    fn measure(
        &self,
        raft: &Core,
        mutant: Mutant,
        seed: u64,
        settings: &Settings,
    ) -> Result<Option<Measurement>, Error> {
        let (started, before_ms) = (Instant::now(), process_cpu_ms());
        let shrunk = shrink(raft, raft.timeline(seed), settings);
        let (wall_ms, cpu_ms) = (started.elapsed().as_millis() as u64, process_cpu_ms() - before_ms);
        let Some(shrunk) = shrunk.filter(|shrunk| !shrunk.interrupted) else { return Ok(None) };
        let timeline = shrunk.timeline;
        let path = self.out.as_ref().map(|folder| folder.join(format!("{mutant}-{seed}.json")));
        if let Some(path) = path.filter(|path| !path.exists()) {
            let flags =
                ["--profile", &self.profile.to_string(), "--mutant", mutant.name()].map(str::to_owned);
            save(&path, Kind::Timeline, &file_text(raft, &flags, timeline.clone()))?;
        }
        let (report, operations) = raft
            .record(&timeline, |again| (again.report, again.run.shared::<Recorder>().history().len() as u64));
        Ok(Some(Measurement {
            seed,
            fails_alike: report
                .findings
                .first()
                .is_some_and(|again| again.fingerprint() == shrunk.failure.fingerprint()),
            property: shrunk.failure.property,
            nodes: timeline.config.processes,
            clients: timeline.config.workloads,
            operations,
            faults: timeline.plan.faults.len() as u64,
            overrides: timeline.overrides.iter().filter(|edit| edit.set != Set::Disabled).count() as u64,
            duration_ms: timeline.plan.heal_at_ns / 1_000_000,
            runs: shrunk.tried,
            wall_ms,
            cpu_ms,
        }))
    }
}
