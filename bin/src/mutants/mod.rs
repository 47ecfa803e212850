//! `mutants`: measures how much searching it takes to catch each planted defect.
//!
//! ```text
//!   defects x ranges of seeds ──► Search (a range ends with its first catch) ──► Spread, Rate ──► table, JSON
//! ```
//!
//! A catch is a violation found by an *outcome* oracle. Premises, fidelity and panics are reported, but do not count.

use std::io::IsTerminal;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use sim_runner::campaign::Settings;
use sim_runtime::words::counted;

mod raft;
pub(crate) mod example;
mod search;
mod report;
mod statistics;
mod cpu;

use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use raft_async::Planted;
use raft_simulation::{Profile, Raft};
use sim_cli::internal::app::OwnCommand;
use sim_cli::internal::files::{Kind, Outputs, write_json};
use sim_cli::internal::out::{Out, print_error};
use sim_cli::internal::{Error, ResultFile, Status, Workers, say, signals};

use crate::catalogue::{CONTROL, Entry, Measurement, Runner};
use report::Report;
use search::{Defect, Search};

/// The command `mutants`, with the arguments that it has for one protocol.
fn command<A: Args + 'static>(
    result: fn(&A) -> Vec<&Path>,
    run: fn(&A, &mut Out) -> Result<Status, Error>,
) -> OwnCommand {
    const ABOUT: &str =
        "Measure for each planted defect the number of seeds and the CPU time until it is caught";
    const STATUS: &str = "Exit status: 0 if all defects were caught; 1 if a control raised an alarm; 3 if a defect was not \
        caught in any range, or the search was interrupted.";
    OwnCommand::new("mutants", ABOUT, result, run)
        .adjusted(|command| command.long_about(format!("{ABOUT}.\n\n{STATUS}")))
}

/// `mutants` for Raft.
pub(crate) fn of_raft() -> OwnCommand {
    command(|args: &MutantsArgs| written(&args.result), MutantsArgs::run)
}

/// The file that a command writes, if any.
fn written(result: &ResultFile) -> Vec<&Path> {
    result.json.as_deref().into_iter().collect()
}

/// `mutants`
#[derive(Args, Clone, Debug)]
struct MutantsArgs {
    /// Number of seeds in each range; a control has one range.
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u64).range(1..=1_000_000_000))]
    budget: u64,
    /// Number of separate ranges of seeds for each defect.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    repeat: u64,
    /// Names of defects and controls, or parts of the catalogue (a, b, c, e, f, g, h, async, controls) [default: all]
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(names()).map(|name| mutants(&name)))]
    only: Vec<Mutants>,
    /// Profile of the runs.
    #[arg(long, default_value_t)]
    profile: Profile,
    /// Count a catch only if it comes from an oracle that the catalogue lists for the defect.
    #[arg(long)]
    expected: bool,
    /// Number of threads.
    #[command(flatten)]
    workers: Workers,
    /// File for the result.
    #[command(flatten)]
    result: ResultFile,
}

/// The defects that one name selects.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Mutants(Vec<Planted>);

impl MutantsArgs {
    fn run(&self, out: &mut Out) -> Result<Status, Error> {
        measure(&self.measurement(), self.runners(), self.workers, &self.result, out)
    }

    fn selects(&self, planted: Planted) -> bool {
        self.only.is_empty() || self.only.iter().any(|Mutants(named)| named.contains(&planted))
    }

    fn measurement(&self) -> Measurement {
        let mut flags = Vec::new();
        if self.profile != Profile::default() {
            flags.extend(["--profile".to_owned(), self.profile.to_string()]);
        }
        Measurement {
            protocol: raft::NAME,
            profile: self.profile.to_string(),
            flags,
            properties: raft::properties,
            budget: self.budget,
            repeat: self.repeat,
            until_expected: self.expected,
        }
    }

    fn runners(&self) -> Vec<(Entry, Runner)> {
        let selected = raft::catalogue().filter(|(_, planted)| self.selects(*planted));
        raft::runners(Raft::of(self.profile).simulation(), selected)
    }
}

/// What `--only` accepts.
fn names() -> impl Iterator<Item = PossibleValue> {
    let parts = [("a", "A"), ("b", "B"), ("c", "C"), ("e", "E"), ("f", "F"), ("g", "G"), ("h", "H")]
        .map(|(name, alias)| PossibleValue::new(name).alias(alias));
    let defects = raft::catalogue().map(|(entry, _)| entry.name);
    parts.into_iter().chain([raft::ASYNC, "controls"].into_iter().chain(defects).map(PossibleValue::new))
}

/// The defects that `text` names, or those of that part.
fn mutants(text: &str) -> Mutants {
    let part = if text == "controls" { CONTROL } else { text };
    let is_meant = |entry: &Entry| entry.name == text || entry.part.eq_ignore_ascii_case(part);
    Mutants(raft::catalogue().filter(|(entry, _)| is_meant(entry)).map(|(_, planted)| planted).collect())
}

/// Checks that defects can be planted, and returns settings that a signal stops.
fn prepare(workers: Workers) -> Result<Settings, Error> {
    if !cfg!(feature = "mutants") {
        return Err(Error::new("this binary was built without the feature `mutants`"));
    }
    let settings = Settings { jobs: workers.count(), ..Settings::default() };
    signals::install(&settings.stop)?;
    Ok(settings)
}

#[expect(clippy::disallowed_methods, reason = "the duration is real time")]
fn measure(
    measurement: &Measurement,
    runners: Vec<(Entry, Runner)>,
    workers: Workers,
    result: &ResultFile,
    out: &mut Out,
) -> Result<Status, Error> {
    let settings = prepare(workers)?;
    let file = Outputs::default().open(result.json.as_deref(), Kind::Result)?;
    let started = Instant::now();
    let Searched { defects, interrupted } = search(measurement, runners, &settings);
    let report = Report::of(measurement, &defects);
    report.print(out);
    let runs: u64 = defects.iter().flat_map(|defect| &defect.ranges).map(|range| range.runs).sum();
    let seconds = started.elapsed().as_secs_f64();
    let threads = counted(settings.jobs as u64, "thread");
    say!(out, "{} in {seconds:.0} s on {threads}", counted(runs, "run"));
    if interrupted {
        say!(out, "interrupted: some ranges are incomplete");
    }

    let status = status(&defects, interrupted);
    status.note();
    write_json(file, || report.to_json())?;
    Ok(status)
}

/// An alarm in a control is a failure; a defect that no range caught is not a pass.
fn status(defects: &[Defect], interrupted: bool) -> Status {
    let of = |controls: bool| defects.iter().filter(move |defect| defect.is_control() == controls);
    let is_alarm = of(true).flat_map(|control| &control.ranges).any(|range| range.failed > 0);
    let is_missed = of(false).any(|defect| defect.ranges.iter().all(|range| range.catch.is_none()));
    if is_alarm {
        Status::Failed
    } else if interrupted || is_missed {
        Status::NotAPass
    } else {
        Status::Clean
    }
}

/// The results of a search, and whether it was interrupted.
struct Searched {
    defects: Vec<Defect>,
    interrupted: bool,
}

/// Searches for the defects of `runners`.
#[expect(clippy::disallowed_methods, reason = "progress is reported in real time")]
fn search(measurement: &Measurement, runners: Vec<(Entry, Runner)>, settings: &Settings) -> Searched {
    let search = Search::new(runners, measurement.budget, measurement.repeat);
    let search = Arc::new(search.until_expected(measurement.until_expected));
    let started = Instant::now();
    let mut told = started;
    let (defects, interrupted) = search.run(settings, |done| {
        if !std::io::stderr().is_terminal() && told.elapsed() < Duration::from_secs(30) {
            return;
        }
        if told.elapsed() >= Duration::from_secs(1) {
            told = Instant::now();
            print_error(&format!(
                "{} finished after {} s",
                counted(done as u64, "range"),
                started.elapsed().as_secs()
            ));
        }
    });
    Searched { defects, interrupted }
}
