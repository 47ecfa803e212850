//! A search within the body of a test with `#[sim_tokio::test]`.
//!
//! The simulator runs the body once for each of its seeds, and answers its requests for time and random bytes. So all that this
//! crate needs to know is that the body runs in a node. The sequences of a seed share the node's runtime, whose tasks the seed orders.

use std::env;
use std::hash::{BuildHasher, RandomState};
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use tokio::runtime::{Handle, RuntimeFlavor};

use super::campaign::Campaign;
use super::failure::Failure;
use super::report::Report;
use super::runner::{Budget, Runner};
use super::shrink::MOST_TRIES;
use super::{Search, totals};
use crate::alarm::Rule;
use crate::counts::Counts;
use crate::sequence::{Care, Plan, Sequence};
use crate::story::{Change, Listener};

/// The attribute sets it.
const IN_NODE: &str = "SIM_TOKIO_IN_NODE";

/// This crate links none of the simulator's, so it makes a request by reading a variable. After this one, time does not skip ahead and no
/// thread is late. The oracles rely on that: they take a millisecond without an event to mean that all threads wait.
const EXACT_TIME: &str = "SIM_TOKIO_EXACT_TIME";

/// With one sequence in a seed, the start of its node would take 30 times as long as that sequence.
const SEQUENCES: u64 = 100;

/// One seed in a hundred can check too little by chance, which would fail the test. So such a seed goes on, up to this number.
const SEQUENCES_FOR_GAP: u64 = 3_000;

/// A seed has one policy for its switches, and the search for a race runs it some hundred times. So with threads, many short seeds are best.
const SEQUENCES_ON_THREADS: u64 = 10;

/// The oracles that hold whatever the switches were. The others need to know the order of calls.
const RULES_ON_THREADS: [Rule; 7] = [
    Rule::LostWakeUp,
    Rule::SecondCall,
    Rule::NoRest,
    Rule::Hung,
    Rule::Panic,
    Rule::DroppedTwice,
    Rule::Leaked,
];

impl IntoFuture for Search {
    type Output = ();
    type IntoFuture = Pin<Box<dyn Future<Output = ()>>>;

    /// Runs the search in the simulator, if the test has `#[sim_tokio::test]` and this machine has nodes. Otherwise it is the same as
    /// [`Search::run`].
    fn into_future(mut self) -> Self::IntoFuture {
        Box::pin(async move {
            if env::var_os(IN_NODE).is_none() || Handle::try_current().is_err() {
                return self.run();
            }

            _ = env::var_os(EXACT_TIME);
            #[cfg(feature = "stores")]
            crate::parts::BEFORE_SEARCH.get().inspect(|prepare| prepare());
            self.setup.most_parks = Budget::Shrinking as u64;
            // They are simulated, so they run whenever time passes.
            self.setup.time_for_threads = || Duration::ZERO;
            // Each call stands for a task, so they must not share the budget of one.
            let report = tokio::task::unconstrained(Box::pin(run(&self))).await;
            let report = report.unwrap_or_else(|error| Report::of_error(&error));
            if let Some(error) = report.error {
                panic!("{error}");
            }
            print!("{}", report.summary);
            report.warnings.iter().for_each(|warning| eprintln!("in this seed: {warning}"));
        })
    }
}

async fn run(search: &Search) -> Result<Report, String> {
    let stories = search.check()?;
    let has_threads = Handle::current().runtime_flavor() != RuntimeFlavor::CurrentThread;
    let (crew, sequences) =
        if has_threads { (Some(Rc::default()), SEQUENCES_ON_THREADS) } else { (None, SEQUENCES) };

    let known = if stories.is_empty() { &search.options.known } else { &[][..] };
    // Each printed line is a step at which threads can switch, so with a log the seed would give another run.
    let listener = if has_threads { None } else { listener() };
    let mut campaign = Campaign::new(Runner::Node(&search.setup, listener, crew), known, true);
    let mut report = if stories.is_empty() {
        search_seed(&mut campaign, search.options.sequences.unwrap_or(sequences)).await?
    } else {
        super::replay(&mut campaign, &stories).await?
    };

    let footer = if has_threads { oracles_on_threads(search) } else { String::new() };
    let is_generated_pass = stories.is_empty() && report.error.is_none();
    if is_generated_pass && totals::note_pass(&campaign, search.options.place, &footer) {
        return Ok(Report { error: None, summary: String::new(), warnings: Vec::new() });
    }

    report.summary += &footer;
    if has_threads {
        // The simulator finds a race by comparing panics. With its story, a panic would also depend on switches that are harmless.
        if let Some(failure) = campaign.new_failures().next() {
            report.error.iter().for_each(|error| eprintln!("{error}"));
            report.error = Some(format!("failure: {}: {}", failure.kind, failure.alarm.evidence));
        }
    } else if let Some(failure) = campaign.new_failures().next() {
        wait_as_in(failure, search).await;
    }
    Ok(report)
}

fn oracles_on_threads(search: &Search) -> String {
    let applied = Vec::from_iter(
        RULES_ON_THREADS.into_iter().filter(|rule| search.setup.checks(*rule)).map(Rule::name),
    );
    format!(
        "  oracles on threads: {}\n  not on threads: {}, {}\n",
        [&applied[..], &["and your own `must_end`, checks and limit"]].concat().join(", "),
        Rule::LostToken.name(),
        Rule::Order.name()
    )
}

async fn search_seed(campaign: &mut Campaign<'_>, sequences: u64) -> Result<Report, String> {
    // The keys of a hash map follow from the simulator's seed.
    let mut first = RandomState::new().hash_one(0) / 2;
    loop {
        let last = first.saturating_add(sequences - 1);
        campaign.search(first..=last).await?;
        first = last.saturating_add(1);

        let report = Report::of(campaign, None);
        let has_gap = report.error.is_some() && campaign.new_failures().next().is_none();
        if !has_gap || campaign.counts.sequences >= SEQUENCES_FOR_GAP || !campaign.can_go_on() {
            return Ok(report);
        }
    }
}

/// Brings an object into the state of `failure`, so that the simulator can tell where its calls and tasks wait.
async fn wait_as_in(failure: &Failure, search: &Search) {
    let has_waiting_call = matches!(failure.alarm.rule, Rule::NeverEnds | Rule::SecondCall | Rule::Check);
    if !has_waiting_call && !failure.alarm.is_hung_declaration() {
        return;
    }
    let steps = failure.attempt.steps();
    for _ in 0..3 * MOST_TRIES {
        let counts = &mut Counts::default();
        let mut sequence =
            Sequence { setup: &search.setup, counts, listener: None, shows_waits: true, crew: None };
        if sequence.run(Plan::Steps(&steps, Care::AllTimers)).await.alarm.is_some() {
            return;
        }
    }
}

/// A hang or a crash ends the whole seed, so only a log can name its sequence.
fn listener() -> Option<Listener> {
    env::var_os("SIM_LOGS").filter(|value| !value.is_empty())?;
    Some(|change| match change {
        Change::Cut(0) => println!("a new sequence:"),
        Change::Line(_, line) => println!("    {line}"),
        Change::Cut(_) | Change::Subject(_) => {}
    })
}
