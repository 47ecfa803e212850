//! `sweep`: tries every single fault at every moment of one run.
//!
//! The first failure of each kind is saved as a timeline, for `replay` and `shrink`.
//!
//! Not here: moments, faults and the table (`sim_io::sweep`).

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use serde_json::json;
use sim_io::simulation::{AnyParameters, Core, CoreTimeline};
use sim_io::sweep::{Sweep, SweepFault, SweepProgress, SweepReport};
use sim_runner::known;
use sim_runtime::verdict::Category;

use super::finds::Finds;
use super::options::{ResultFile, Workers, heading};
use super::shrinking;
use super::time_limit::{self, Deadline};
use crate::configured::Configured;
use crate::files::sweep_result::Setup;
use crate::files::timeline::{Origin, program_version};
use crate::files::{Kind, Outputs, write_json, write_text};
use crate::invocation::reproduce_file;
use crate::numbers::grouped;
use crate::out::{Out, escaped};
use crate::progress::Progress;
use crate::report::checks;
use crate::report::run::tell_briefly;
use crate::seed_or_file::SeedOrFile;
use crate::seeds::duration;
use crate::shard::{Scheduler, Shard};
use crate::shortcut::Shortcut;
use crate::status::{Error, Status};
use crate::{say, signals, watch};

const FAULTS: &str = "Faults";

/// The rows of the table without `--coverage`.
const ROWS: usize = 20;

/// The options of `sweep`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub(crate) struct SweepOptions {
    /// Seed, or timeline file.
    #[arg(value_name = "SEED|FILE.json")]
    what: SeedOrFile,
    /// Faults to try, separated by commas [default: those that the simulation enables]
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', value_parser = fault_parser(), help_heading = FAULTS)]
    strike: Vec<SweepFault>,
    /// How long a node is down, paused or isolated, and a message held back [default: down for 10ms, otherwise as long as the
    /// longest fault of the plan]
    #[arg(long, value_name = "DURATION", value_parser = fault_duration, help_heading = FAULTS)]
    strike_for: Option<Duration>,
    /// Skip the points before this virtual time, for example 500ms.
    #[arg(long, value_name = "DURATION", value_parser = start_time, help_heading = FAULTS)]
    strike_from: Option<Duration>,
    /// Remove the faults that the run has by itself, so that each run has one fault.
    #[arg(long, help_heading = FAULTS)]
    no_planned_faults: bool,
    /// Make only the first RUNS runs, of all shards together; they begin with the rarest classes of points.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..), help_heading = heading::SEARCH)]
    runs: Option<u64>,
    /// End the whole command after about this time, for example 10m; an unfinished sweep has the exit status 3.
    #[arg(long, value_name = "DURATION", value_parser = duration, help_heading = heading::SEARCH)]
    time: Option<Duration>,
    /// Make part I of N equal parts of the runs, for example 2/3; `auto` takes both numbers from Slurm or Kubernetes.
    #[arg(long, value_name = "I/N", help_heading = heading::MACHINES)]
    shard: Option<Shard>,
    #[command(flatten)]
    workers: Workers,
    /// Stop at the first failure.
    #[arg(long, help_heading = heading::SEARCH)]
    fail_fast: bool,
    /// Save the first failure of each kind as a timeline in this folder; existing files are kept.
    #[arg(long, value_name = "FOLDER", default_value = "swept", help_heading = heading::FAILURES)]
    out: PathBuf,
    /// Shrink and explain each of them, and save it as *-shrunk.json in the same folder.
    #[arg(long, help_heading = heading::FAILURES)]
    shrink: bool,
    /// Print every row of the table of classes against faults.
    #[arg(long, conflicts_with = "quiet", help_heading = heading::OUTPUT)]
    coverage: bool,
    /// Write the table and the failures as an HTML page; `-` is standard output.
    #[arg(long, value_name = "FILE", help_heading = heading::OUTPUT)]
    pub(crate) html: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) result: ResultFile,
    /// Print only failures and totals.
    #[arg(long, help_heading = heading::OUTPUT)]
    quiet: bool,
}

fn fault_parser() -> impl TypedValueParser<Value = SweepFault> {
    PossibleValuesParser::new(SweepFault::ALL.iter().map(|fault| fault.name())).try_map(|name| name.parse())
}

fn fault_duration(text: &str) -> Result<Duration, String> {
    let lasts = duration(text)?;
    if lasts <= Duration::from_secs(12 * 3_600) { Ok(lasts) } else { Err("must be at most 12h".to_owned()) }
}

fn start_time(text: &str) -> Result<Duration, String> {
    if ["0", "0ms", "0s"].contains(&text) { Ok(Duration::ZERO) } else { duration(text) }
}

impl SweepOptions {
    /// Sweeps, saves the failures and prints the result.
    pub(crate) fn run(&self, program: &Configured<'_>, out: &mut Out) -> Result<Status, Error> {
        watch::set_quiet(self.quiet);
        let mut outputs = Outputs::default();
        let file = outputs.open(self.result.json.as_deref(), Kind::Result)?;
        let page = outputs.open(self.html.as_deref(), Kind::Page)?;
        outputs.folder(&self.out)?;
        let mut deadline = Deadline::begin(self.time)?;
        let (simulation, saved, origin) = program.timeline_of(&self.what, &mut outputs)?;
        program.check_preparation_of(&self.what)?;
        let (simulation, stop) = (Arc::new(simulation), Arc::default());
        signals::install_stop(&stop)?;
        deadline.end_preparation();

        let mut progress = Progress::endless(self.quiet);
        let sweep = self.sweep(simulation.clone(), saved.timeline()).stop_on(stop.clone());
        let mut on_run = |SweepProgress { runs, planned, failed, .. }| {
            let line =
                || format!("{} of {} runs, {} failed", grouped(runs), grouped(planned), grouped(failed));
            progress.show(runs, line, line);
        };
        let mut finds = Finds::new(&simulation, &origin, &self.out);
        let mut report =
            sweep.run_observed(&|pilot| watch::before_seeds(pilot), &mut on_run, &mut |timeline, found| {
                finds.add("the sweep", timeline, found)
            });
        progress.finish();
        let conclusion = report.conclusion(true);
        Status::of(conclusion.ending).note();

        if !self.quiet {
            report
                .table(if self.coverage { usize::MAX } else { ROWS })
                .iter()
                .for_each(|line| out.verbatim(line));
        }
        let mut paths = Vec::new();
        for finding in &mut report.findings {
            let name = format!("{:016x}-{}.json", finding.failure.fingerprint(), finding.timeline.seed);
            let path = finds.keep(&name, &finding.timeline, &finding.failure)?;

            // The command is set afterwards, since a terminal needs other line breaks in it than in sentences.
            finding.lines().iter().for_each(|line| say!(out, "{line}"));
            let command = finding.reproduce.insert(reproduce_file(&path));
            out.command(format_args!("  reproduce: {}", escaped(command)));

            program.print_offer(&simulation, &finding.failure, out);
            if let Some(advice) = program.conventions.advice(&finding.failure).filter(|_| !finding.is_known) {
                say!(out, "{}", known::advice_line(&advice));
            }
            paths.push(path);
        }
        finds.finish();
        let shard = self.shard.unwrap_or(Shard::WHOLE);
        let part = self.shard.map(|shard| format!(", shard {shard}")).unwrap_or_default();
        write_text(page, || report.page(&format!("{}, sweep of {}{part}", simulation.name(), self.what)))?;
        let mut value = report.to_json();
        (value["shard"], value["timelines"]) = (json!(shard.to_string()), json!(paths));
        if file.is_some() {
            value["scheduler"] = json!(self.shard.and_then(|_| Scheduler::current()));
            value["setup"] = json!(self.setup(&origin));
        }
        write_json(file, || value)?;
        if self.shrink {
            self.shrink_findings(
                &report,
                &paths,
                (&simulation, &origin),
                program.conventions.shortcut,
                stop,
                out,
            )?;
        }
        if self.no_planned_faults && report.classes.is_empty() && report.pilot_failure.is_none() {
            for fault in saved.timeline().plan.faults.iter().filter(|fault| !fault.action.is_built_in()) {
                say!(out, "note: `--no-planned-faults` has also removed `{}`", fault.action.name());
            }
        }
        if !self.quiet {
            checks::print_table(&report.checks, out);
        }
        program.explanation(&simulation, &conclusion).iter().for_each(|line| say!(out, "{line}"));
        report.summary().iter().for_each(|line| say!(out, "{line}"));
        if report.pilot_failure.is_some() {
            self.reproduce_pilot(&simulation, &origin, &program.words, saved.timeline(), out)?;
        }
        Ok(Status::of(conclusion.ending))
    }

    fn setup(&self, origin: &Origin) -> Setup {
        Setup {
            program: program_version().to_owned(),
            flags: origin.arguments.clone(),
            inputs: origin.inputs.clone(),
            strike_for: self.strike_for,
            strike_from: self.strike_from,
            runs: self.runs,
        }
    }

    fn sweep(&self, simulation: Arc<Core>, timeline: CoreTimeline) -> Sweep<AnyParameters> {
        let Shard { number, of } = self.shard.unwrap_or(Shard::WHOLE);
        let mut sweep = simulation.sweep(timeline).jobs(self.workers.count()).shard(number, of);
        sweep = sweep.max_runs(self.runs.unwrap_or(u64::MAX));
        if !self.strike.is_empty() {
            sweep = sweep.faults(self.strike.iter().copied());
        }
        if let Some(lasts) = self.strike_for {
            sweep = sweep.lasts(lasts);
        }
        if let Some(from) = self.strike_from {
            sweep = sweep.start_at(from);
        }
        if let Some(time) = time_limit::time_left() {
            sweep = sweep.max_time(time);
        }
        if self.no_planned_faults {
            sweep = sweep.without_planned_faults();
        }
        if self.fail_fast { sweep.fail_fast() } else { sweep }
    }

    /// Prints the command for a pilot run that does not pass. Without its planned faults, it needs a file of its own.
    fn reproduce_pilot(
        &self,
        simulation: &Core,
        origin: &Origin,
        given: &[String],
        mut timeline: CoreTimeline,
        out: &mut Out,
    ) -> Result<(), Error> {
        let (run, flags): (_, &[String]) = match &self.what {
            _ if self.no_planned_faults => {
                timeline.plan.faults.clear();
                let name = format!("pilot-{}.json", timeline.seed);
                let finds = Finds::new(simulation, origin, &self.out);
                (SeedOrFile::File(finds.save(&name, &origin.file(simulation, timeline))?), &[])
            }
            SeedOrFile::Seed(_) => (self.what.clone(), &origin.arguments),
            SeedOrFile::File(_) => (self.what.clone(), given),
        };
        crate::report::run::print_reproduction(&run, flags, out);
        Ok(())
    }

    fn shrink_findings(
        &self,
        report: &SweepReport<AnyParameters>,
        paths: &[PathBuf],
        (simulation, origin): (&Arc<Core>, &Origin),
        shortcut: Option<Shortcut>,
        stop: Arc<AtomicBool>,
        out: &mut Out,
    ) -> Result<(), Error> {
        let settings = sim_runner::shrink::Settings { stop, ..shrinking::settings(self.workers.jobs, None) };
        for (finding, path) in report.findings.iter().zip(paths) {
            if finding.failure.category == Category::Hung
                || finding.is_known
                || settings.stop.load(Ordering::Relaxed)
            {
                continue;
            }
            let start = shrinking::Start { timeline: &finding.timeline, origin, shortcut };
            let file = shrinking::Target::Beside(path);
            let shrunk = shrinking::shrink_to(simulation, start, &settings, None, file, self.quiet, out)?;
            if let Some(story) = shrunk.ok().and_then(|shrunk| shrunk.story).filter(|_| !self.quiet) {
                tell_briefly(&story, out);
            }
        }
        Ok(())
    }
}
