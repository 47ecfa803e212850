//! `check-determinism`: checks that all runs of a seed are the same, and names the cause if they are not.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use clap::Args;
use serde_json::{Value, json};
use sim_runner::determinism::{
    self, Checked, Divergence, Fresh, KnownCause, Perturbation, Settings, Side, Step,
};
use sim_runner::scenario::Scenario;
use sim_runtime::ambient::GuardSupport;
use sim_runtime::verdict::{Category, Failure};
use sim_runtime::words::{counted, listed};

use super::options::{HungAfter, ResultFile, Workers, heading};
use crate::background::unless_interrupted;
use crate::configured::Configured;
use crate::files::{Kind, Outputs, write_json};
use crate::invocation::command_line;
use crate::out::Out;
use crate::progress::Progress;
use crate::seeds::Seeds;
use crate::status::{Error, Status};
use crate::{say, signals, watch};

/// The options of `check-determinism`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub(crate) struct CheckDeterminismOptions {
    /// Seeds to run: a number N for seeds 1 to N, or a range A..B for seeds A to B-1.
    #[arg(long, default_value = "20")]
    pub(crate) seeds: Seeds,
    /// Ignore this known cause of differences. `CAUSE: TEXT` ignores it only in code, variables and files with TEXT in
    /// their name, for example "std::time::SystemTime: hyper". May be repeated.
    #[arg(long, value_name = "CAUSE")]
    pub(crate) accept: Vec<KnownCause>,
    /// Only run each seed twice, and compare the runs. By default, each is run 14 times under different conditions.
    #[arg(id = "yielding:twice", long = "twice")]
    is_twice: bool,
    #[command(flatten)]
    hung_after: HungAfter,
    #[command(flatten)]
    pub(crate) workers: Workers,
    #[command(flatten)]
    pub(crate) result: ResultFile,
    /// Print differences only.
    #[arg(long, help_heading = heading::OUTPUT)]
    pub(crate) quiet: bool,
}

impl CheckDeterminismOptions {
    /// Checks the seeds and prints differences.
    ///
    /// # Errors
    /// When a file cannot be written, or signal handlers cannot be installed.
    pub(crate) fn run(&self, program: &Configured<'_>, out: &mut Out) -> Result<Status, Error> {
        self.hung_after.apply();
        watch::set_quiet(self.quiet);
        let mut outputs = Outputs::default();
        let file = outputs.open(self.result.json.as_deref(), Kind::Result)?;
        // The fresh process runs this command too; it receives its task through a file.
        let mut words: Vec<OsString> = ["check-determinism", "--seeds", "1"].map(Into::into).to_vec();
        words.extend(program.words.iter().map(Into::into));
        words.extend(self.hung_after.seconds.map(|seconds| format!("--hung-after-s={seconds}").into()));
        let settings = Settings {
            perturbations: if self.is_twice { vec![Perturbation::Again] } else { Perturbation::ALL.to_vec() },
            shrink: !self.is_twice,
            jobs: self.workers.count(),
            fresh: Fresh::Command(words),
            accept: self.accept.clone(),
            ..Settings::default()
        };
        if program.recipe.runs_executables() {
            determinism::keep_variables();
        }
        signals::install(&settings.stop)?;
        let (status, value) =
            check(program.build_for_seeds(&mut outputs)?, self, &program.words, settings, out)?;
        status.note();
        write_json(file, || value)?;
        Ok(status)
    }
}

#[expect(clippy::disallowed_methods, reason = "the duration is real time")]
fn check<S: Scenario<Config: PartialEq, Plan: PartialEq> + Send + 'static>(
    scenario: S,
    args: &CheckDeterminismOptions,
    flags: &[String],
    settings: Settings,
    out: &mut Out,
) -> Result<(Status, Value), Error> {
    let (started, total) = (Instant::now(), args.seeds.count());
    let progress = Arc::new(Mutex::new((Progress::of_seeds(total, args.quiet), 0)));
    let shown = progress.clone();
    let show = move |step| {
        let (progress, done) = &mut *shown.lock().unwrap_or_else(PoisonError::into_inner);
        let doing = match step {
            Step::Comparing { seed, perturbation, number, count } => {
                format!("seed {seed}: run {} of {} ({perturbation})", number + 1, count + 1)
            }
            Step::Explaining { seed } => format!("seed {seed}: its runs differ; looking for the cause"),
            Step::Finished { seeds } => return *done = seeds,
        };
        let line = || format!("{done} of {} checked; {doing}", counted(total, "seed"));
        progress.show(*done, || doing.clone(), line);
    };
    let result = Arc::new(Mutex::new(Checked { interrupted: true, ..Checked::default() }));
    let (seeds, so_far) = (args.seeds.iter(false).collect(), result.clone());
    let work = move || determinism::check_in_steps(&scenario, seeds, &settings, &so_far, &show);
    watch::until_interrupted("check-determinism", || unless_interrupted(work))?;
    let checked = result.lock().unwrap_or_else(PoisonError::into_inner).clone();
    progress.lock().unwrap_or_else(PoisonError::into_inner).0.finish();
    let wall_ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
    if !args.quiet || checked.interrupted || !checked.divergences.is_empty() {
        say!(out, "{}", checked.to_string().trim_end());
        if let Some(line) = not_explained(&checked.divergences) {
            say!(out, "{line}");
        }
        if let Some(first) = checked.divergences.first() {
            out.command(format_args!("  reproduce: {}", reproduce(flags, first.seed)));
        }
        say!(out, "in {}.{} s", wall_ms / 1_000, wall_ms / 100 % 10);
        if checked.interrupted {
            say!(out, "interrupted: {} of {} checked", checked.seeds, counted(total, "seed"));
        }
    }
    Ok((status(&checked), to_json(flags, &checked, wall_ms)))
}

fn status(checked: &Checked) -> Status {
    if !checked.divergences.is_empty() {
        Status::Failed
    } else if checked.interrupted || !checked.skipped.is_empty() {
        Status::NotAPass
    } else {
        Status::Clean
    }
}

/// Numbers of seeds on one line.
const SHOWN: usize = 10;

/// The seeds whose divergences are only counted: finding a cause takes time, and most have the same.
fn not_explained(divergences: &[Divergence]) -> Option<String> {
    let seeds = |is_wanted: &dyn Fn(&Divergence) -> bool| -> BTreeSet<u64> {
        divergences.iter().filter(|found| is_wanted(found)).map(|found| found.seed).collect()
    };
    let explained = seeds(&|found| found.is_explained);
    let others = seeds(&|found| !explained.contains(&found.seed));
    let shown = listed(others.iter().map(u64::to_string), SHOWN);
    (!others.is_empty())
        .then(|| format!("also nondeterministic, not explained here: {shown}; `--json FILE` lists all"))
}

fn reproduce(flags: &[String], seed: u64) -> String {
    let seeds = format!("{seed}..{}", seed + 1);
    command_line(&["check-determinism", "--seeds", &seeds], flags)
}

fn to_json(flags: &[String], checked: &Checked, wall_ms: u64) -> Value {
    let names: Vec<_> = checked.perturbations.iter().map(|perturbation| perturbation.name()).collect();
    let skipped: Vec<_> = (checked.skipped.iter())
        .map(|(perturbation, why)| json!({"perturbation": perturbation.name(), "why": why}))
        .collect();
    let divergence = |divergence: &Divergence| {
        json!({
            "seed": divergence.seed,
            "verdict": divergence.failure().category.name(),
            "perturbation": divergence.perturbation.name(),
            "record": divergence.record,
            "cause": divergence.cause.kind.name(),
            "place": divergence.cause.place,
            "evidence": divergence.cause.to_string(),
            "timeline": divergence.timeline,
            "first": side(&divergence.first),
            "second": side(&divergence.second),
            "reproduce": reproduce(flags, divergence.seed),
        })
    };
    let accepted: Vec<_> = (checked.accepted.iter())
        .map(|(known, count)| json!({"cause": known.to_string(), "count": count}))
        .collect();
    let verdict = match checked.category() {
        Category::Pass if checked.interrupted => Category::Undecided,
        verdict => verdict,
    };
    json!({
        "seeds": checked.seeds,
        "runs": checked.runs,
        "wall_ms": wall_ms,
        "verdict": verdict.name(),
        "interrupted": checked.interrupted,
        "perturbations": names,
        "guard": GuardSupport::here().caveat().unwrap_or("tested on this platform"),
        "skipped": skipped,
        "accepted": accepted,
        "divergences": checked.divergences.iter().map(divergence).collect::<Vec<_>>(),
    })
}

/// One of two runs: its verdict, all that was found wrong in it, and how it goes on where they part.
fn side(side: &Side) -> Value {
    let failure = |failure: &Failure| {
        let Failure { category, property, evidence, .. } = failure;
        json!({"verdict": category, "property": property, "evidence": evidence})
    };
    json!({
        "verdict": side.verdict,
        "failures": side.failures.iter().map(failure).collect::<Vec<_>>(),
        "entries": side.entries,
        "differs": side.differing().map(|line| line.to_string()),
    })
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use sim_runner::scenario::Timeline;
    use sim_runtime::observer::RunContext;
    use sim_runtime::verdict::RunReport;
    use sim_runtime::{Handle, Options};

    use super::*;
    use crate::command::options::parsed;

    /// Violates a property that has the number of the run in its name.
    #[derive(Default)]
    struct Counted(AtomicU64);

    impl Scenario for Counted {
        type Config = ();
        type Plan = ();

        fn config(&self, _seed: u64) {}

        fn plan(&self, _seed: u64, _config: &()) {}

        fn run(&self, timeline: &Timeline<(), ()>, context: &RunContext) -> RunReport {
            let runs = self.0.fetch_add(1, Ordering::Relaxed);
            let mut world = context.world(timeline.seed, Options::default());
            let main = async move {
                Handle::current().fail(Category::Invariant, &format!("property {runs}"), "", String::new());
            };
            world.run(main);
            world.report()
        }
    }

    #[test]
    fn a_divergence_is_a_failure_and_the_failures_of_both_runs_are_written() {
        let args = parsed::<CheckDeterminismOptions>("--seeds 2 --quiet");
        let perturbations = vec![Perturbation::Again];
        let settings = Settings { perturbations, fresh: Fresh::Never, ..Settings::default() };
        let (status, value) =
            check(Counted::default(), &args, &[], settings, &mut Out::default()).expect("it runs");
        assert_eq!(status, Status::Failed);
        assert_eq!((&value["seeds"], &value["verdict"]), (&json!(2), &json!("nondeterministic")));
        let first = &value["divergences"][0];
        assert_eq!((&first["seed"], &first["perturbation"]), (&json!(1), &json!("repeating the seed")));
        assert_eq!((&first["cause"], &first["record"]), (&json!("surviving state"), &json!(0)));
        let property = |run: &str| first[run]["failures"][0]["property"].clone();
        assert_eq!((property("first"), property("second")), (json!("property 0"), json!("property 1")));
    }

    #[test]
    fn seeds_that_are_not_explained_are_named() {
        let settings =
            Settings { perturbations: vec![Perturbation::Again], fresh: Fresh::Never, ..Settings::default() };
        let checked = determinism::check(&Counted::default(), 1..=5, &settings, |_| {});
        let line = not_explained(&checked.divergences).expect("three of five are explained");
        let seeds = line.trim_end_matches("; `--json FILE` lists all").rsplit(": ").next();
        assert_eq!(seeds.map(|seeds| seeds.split(", ").count()), Some(2), "{line}");
        assert_eq!(not_explained(&[]), None);
    }
}
