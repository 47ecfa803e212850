//! `explore-report`: compares guided searches with plain seeds, from the same roots and with the same CPU time.
//!
//! A search ends with a run whose first failure is a catch, in the sense of `mutants`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use clap::{Args, value_parser};
use raft_async::Mutant;
use serde::Serialize;
use serde_json::json;
use sim_cli::files::{Kind, Outputs, write_json};
use sim_cli::out::Out;
use sim_cli::searches::explore;
use sim_cli::seeds::duration;
use sim_cli::tabular::{left, print, right, table};
use sim_cli::{Error, ResultFile, Status, Workers, say};
use sim_io::Scenario;
use sim_io::simulation::Core;
use sim_runner::explore::{Exploration, Settings};
use sim_runtime::verdict::Failure;

use super::Features;
use super::failures::{defects, selected};
use crate::mutants::cpu::process_cpu_ms;
use crate::mutants::raft::entry;
use crate::mutants::search::catch;
use crate::mutants::statistics::Spread;
use crate::mutants::{Mutants, prepare};
use crate::raft::Profile;

/// The distance between the first seeds of two searches.
const ROOT_DISTANCE: u64 = 1_000_000;

#[derive(Args, Debug)]
pub(crate) struct ExploreReport {
    /// Names of defects, or parts of the catalogue.
    #[arg(long, value_delimiter = ',', default_value = "figure8,stale_vote,ack_before_fsync", value_parser = defects)]
    only: Vec<Mutants>,
    /// Number of searches of each kind for each defect.
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u64).range(1..=1_000))]
    repeat: u64,
    /// CPU time for each search.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = duration)]
    budget: Duration,
    /// Number of runs started from a state each time it is selected.
    #[arg(long, default_value_t = Exploration::default().branching_factor, value_parser = value_parser!(u32).range(1..))]
    branching: u32,
    /// Profile of the runs.
    #[arg(long, default_value_t)]
    profile: Profile,
    #[command(flatten)]
    features: Features,
    /// No longer supported.
    #[arg(long, value_name = "JSON")]
    policy: Option<String>,
    #[command(flatten)]
    pub(super) result: ResultFile,
}

/// The cost of one search.
#[derive(Serialize)]
struct Cost {
    runs: u64,
    cpu_ms: u64,
    caught: bool,
}

impl ExploreReport {
    pub(super) fn run(&self, out: &mut Out) -> Result<Status, Error> {
        if self.policy.as_ref().is_some_and(|policy| policy != "{}") {
            return Err(super::removed("--policy", "the search has only one policy"));
        }
        self.features.check(self.profile)?;
        super::warn("explore-report");
        let stop = prepare(Workers { jobs: None })?.stop;
        let file = Outputs::default().open(self.result.json.as_deref(), Kind::Result)?;
        let budget_ms = self.budget.as_millis() as u64;
        let (mut table, mut rows) =
            (table(&["defect", "plain", "runs", "CPU ms", "explore", "runs", "CPU ms"]), Vec::new());
        for (mutant, raft) in selected(&self.only, self.profile) {
            let raft = Arc::new(raft.simulation_without(self.features.without()).into_core());
            let searches = Searches { raft, mutant, budget_ms, stop: &stop };
            let (plain, guided): (Vec<_>, Vec<_>) = (0..self.repeat)
                .map(|number| number * ROOT_DISTANCE + 1)
                .map(|root| (searches.plain(root), searches.guided(root, self.branching)))
                .take_while(|_| !stop.load(Ordering::Relaxed))
                .unzip();
            let cells = cells(&plain).into_iter().chain(cells(&guided)).map(right);
            table.add_row([left(mutant.name())].into_iter().chain(cells));
            rows.push(json!({ "name": mutant.name(), "plain": plain, "explore": guided }));
        }
        say!(out, "searches with a catch within {budget_ms} ms of CPU time, and their median cost");
        print(table, out);
        write_json(file, &json!({ "budget_cpu_ms": budget_ms, "roots": self.repeat, "mutants": rows }))?;
        Ok(if stop.load(Ordering::Relaxed) { Status::NotAPass } else { Status::Clean })
    }
}

fn cells(costs: &[Cost]) -> [String; 3] {
    let median = |value: fn(&Cost) -> u64| {
        let spread = Spread::of(costs.iter().map(|cost| cost.caught.then(|| value(cost))));
        spread.median().map_or("> budget".to_owned(), |median| median.to_string())
    };
    let caught = costs.iter().filter(|cost| cost.caught).count();
    [format!("{caught}/{}", costs.len()), median(|cost| cost.runs), median(|cost| cost.cpu_ms)]
}

/// The searches for one defect.
struct Searches<'a> {
    raft: Arc<Core>,
    mutant: Mutant,
    budget_ms: u64,
    stop: &'a AtomicBool,
}

impl Searches<'_> {
    fn is_catch(&self, failure: &Failure) -> bool {
        catch(entry(self.mutant), std::slice::from_ref(failure), 0).is_some()
    }

    fn is_over(&self, started_ms: u64) -> bool {
        process_cpu_ms() - started_ms >= self.budget_ms || self.stop.load(Ordering::Relaxed)
    }

    fn plain(&self, root: u64) -> Cost {
        let (started_ms, mut runs, mut caught) = (process_cpu_ms(), 0, false);
        while !caught && !self.is_over(started_ms) {
            caught =
                self.raft.run_seed(root + runs).findings.first().is_some_and(|first| self.is_catch(first));
            runs += 1;
        }
        Cost { runs, cpu_ms: process_cpu_ms() - started_ms, caught }
    }

    fn guided(&self, first_root: u64, branching_factor: u32) -> Cost {
        let settings = Settings {
            exploration: Exploration { workers: 1, branching_factor, ..Exploration::default() },
            first_root,
            max_roots: ROOT_DISTANCE,
            plateau_roots: u64::MAX,
            max_runs: u64::MAX,
            ..Settings::default()
        };
        let started_ms = process_cpu_ms();
        let explored = explore(&self.raft, &settings, &mut |so_far| {
            let caught = so_far.findings.iter().any(|finding| self.is_catch(&finding.failure));
            settings.stop.fetch_or(caught || self.is_over(started_ms), Ordering::Relaxed);
        });
        let catch = explored.findings.iter().find(|finding| self.is_catch(&finding.failure));
        let runs = catch.map_or(explored.runs, |finding| finding.runs_before + 1);
        Cost { runs, cpu_ms: process_cpu_ms() - started_ms, caught: catch.is_some() }
    }
}
