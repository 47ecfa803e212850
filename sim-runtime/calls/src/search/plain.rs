//! A search in a plain test.

use std::cell::Cell;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::ops::RangeInclusive;
use std::panic::resume_unwind;
use std::path::Path;
use std::{env, thread};

use super::campaign::Campaign;
use super::parent::{WORKER_OF, Workers};
use super::report::{Report, Test};
use super::runner::Runner;
use super::time_limit::{self, TimeLimit};
use super::variables::Variables;
use super::{Search, search_thread, worker};
use crate::alarm::Rule;
use crate::counts::{Counts, OperationRow};
use crate::park::block_on;

const SEQUENCES: u64 = 10_000;

/// So many seeds show whether a worker has the same object as its parent.
const SAMPLE: u64 = 250;

thread_local! {
    /// Those that this test has begun.
    static SEARCHES: Cell<usize> = const { Cell::new(0) };
}

pub(super) fn run(search: Search) {
    let test = Test::at(search.options.place);

    let earlier = SEARCHES.replace(SEARCHES.get() + 1);
    let identity = format!("{:?} {earlier} {}", test.name, test.place);
    if let Some(wanted) = env::var_os(WORKER_OF) {
        if wanted == *identity {
            worker::serve(search.setup);
        }
        // The parent runs this one by itself.
        return;
    }

    let variables = Variables::read();
    let report = thread::scope(|scope| {
        let run = || block_on(Box::pin(run_with(&search, variables.as_ref()?, &test, &identity)));
        let thread = search_thread().spawn_scoped(scope, run).expect("a thread can be started");
        thread.join().unwrap_or_else(|panic| resume_unwind(panic))
    });
    conclude(report, &test, variables.ok());
}

/// Prints `report`, and ends the test unless it is a pass.
pub(super) fn conclude(report: Result<Report, String>, test: &Test, variables: Option<Variables>) {
    let report = report.unwrap_or_else(|error| Report::of_error(&error));

    let name = test.name.as_deref().unwrap_or("search");
    print!("{}", report.summary);
    for warning in &report.warnings {
        // Unlike `eprintln!`, this is not captured.
        let _ = io::stderr().write_all(format!("{name}: {warning}\n").as_bytes());
    }

    let Some(error) = report.error else { return };
    eprintln!("{error}");
    if let Some(file) = variables.and_then(|variables| variables.summary)
        && let Err(failure) = add_to_summary(&file, name, &error)
    {
        eprintln!("cannot write {}: {failure}", file.display());
    }
    // As a panic, but without a second copy of the report, or a backtrace of this file.
    resume_unwind(Box::new(error))
}

async fn run_with(
    search: &Search,
    variables: &Variables,
    test: &Test,
    identity: &str,
) -> Result<Report, String> {
    let seeds = variables.seed.map(|seed| seed..=seed).or(variables.seeds.clone());
    let names_seeds = seeds.is_some() || search.options.sequences.is_some();
    let time = variables.search_time.or(search.options.time_limit);
    let seeds = seeds.unwrap_or(1..=search.options.sequences.unwrap_or(SEQUENCES));
    let stories = search.check()?;
    // One seed or story is run to look at its failure, even if that is known.
    let known = if variables.seed.is_some() || !stories.is_empty() { &[][..] } else { &search.options.known };
    let run = async |runner| {
        let mut campaign = Campaign::new(runner, known, search.setup.checks(Rule::Hung));
        campaign.use_real_time(TimeLimit::begin(time_limit::OF_OBJECT, time, names_seeds), test);
        let report = if stories.is_empty() {
            campaign.search(seeds.clone()).await?;
            Report::of(&campaign, Some(test))
        } else {
            super::replay(&mut campaign, &stories).await?
        };
        // The sample runs twice, and must not take longer than the search was allowed to.
        let sample = if campaign.reached_limit().is_some() {
            SAMPLE.min(campaign.counts.sequences / 4)
        } else {
            SAMPLE
        };
        Ok::<_, String>((report, campaign.may_be_fatal(), sample.max(1)))
    };
    let run_here = async |reason: &str| {
        println!(
            "note: {reason}, so the sequences run in this process, where a hang or a crash gets no report"
        );
        Ok(run(Runner::Here(&search.setup)).await?.0)
    };

    let Some(name) = test.name.as_deref().filter(|_| !is_debugged()) else {
        return run_here("this is no test's own thread, or it has a debugger").await;
    };
    let start = || Workers::start(name, identity, variables.hung_after).map(Box::new).map(Runner::Workers);
    let Some(workers) = start() else {
        return run_here("a second run of the test does not reach this search").await;
    };
    let (report, may_be_fatal, sample) = run(workers).await?;
    if report.error.is_some() || may_be_fatal || !search.options.has_captures {
        return Ok(report);
    }

    // The worker's closure may have captured other values, as in a loop over a `HashMap`. Then its pass says nothing about this one.
    if !stories.is_empty() {
        return Ok(run(Runner::Here(&search.setup)).await?.0);
    }
    let sample = *seeds.start()..=seeds.start().saturating_add(sample - 1).min(*seeds.end());
    if let Some(workers) = start()
        && results_of(workers, sample.clone()).await == results_of(Runner::Here(&search.setup), sample).await
    {
        return Ok(report);
    }
    run_here("a second run of the test gets other results").await
}

/// The seeds that fail, and the calls of each operation.
async fn results_of(mut runner: Runner<'_>, mut seeds: RangeInclusive<u64>) -> (Vec<u64>, Vec<OperationRow>) {
    let mut counts = Counts::default();
    let mut failed = Vec::new();
    while !seeds.is_empty() {
        failed.extend(runner.search(&mut seeds, &mut counts).await.iter().map(|failure| failure.0));
    }
    (failed, counts.operations)
}

/// A debugger would not follow the test into another process.
fn is_debugged() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    status.lines().any(|line| line.strip_prefix("TracerPid:").is_some_and(|id| id.trim() != "0"))
}

/// Writes it at once, as Markdown: other tests may add theirs to the same file.
fn add_to_summary(file: &Path, test: &str, error: &str) -> io::Result<()> {
    let most_backticks = error.split(|letter| letter != '`').map(str::len).max().unwrap_or_default();
    let fence = "`".repeat(most_backticks.max(2) + 1);
    let text = format!("**`{test}` fails**\n\n{fence}text\n{error}\n{fence}\n\n");
    OpenOptions::new().create(true).append(true).open(file)?.write_all(text.as_bytes())
}
