//! Tells the reader of a failed test which unusual behaviour of tokio its seed needs.
//!
//! This takes a few runs, so that the failure is shown at once. The story of the seed searches for the single decisions.

use sim_ordered::OrderedSet;
use sim_runtime::decision::{Decision, DecisionKind};
use sim_runtime::freedom::Freedom;
use sim_runtime::verdict::{Category, Failure};

use crate::campaign::FailedRun;
use crate::isolation::as_repeat;
use crate::scenario::Scenario;
use crate::shrink::log_of;

const ORDER: &str = "
  note: this seed has an unusual order of tasks, and passes with tokio's own. tokio promises no order, and has others with several threads";

const HELP_FOR_ORDER: &str = "
  help: if the test may rely on the usual order, call `sim_tokio::keep_task_order()` at its start";

const HELP_FOR_FREEDOMS: &str = "
  help: this can also happen in production. If the test may rely on what tokio usually does, call `sim_tokio::keep_task_order()` at its start";

const HELP_FOR_BUG: &str = "
  help: this can also happen in production. To see the decisions that it needs, run the command below with `SIM_SHRINK=1`";

/// Empty if the seed also fails when tokio does what it usually does. `test_file` is the source of the test.
pub(crate) fn note<S: Scenario>(scenario: &S, run: &FailedRun, test_file: &str) -> String {
    if matches!(run.first.category, Category::Hung | Category::Nondeterministic) {
        return String::new();
    }

    let passes_with = |kind: DecisionKind, kept: Vec<Decision>| {
        let mut timeline = scenario.timeline(run.seed);
        kind.pin(&mut timeline.overrides, kept);
        as_repeat(|| scenario.replay(&timeline)).findings.category() == Category::Pass
    };
    if !passes_with(DecisionKind::TokioOrder, Vec::new()) {
        return String::new();
    }

    let log = as_repeat(|| log_of(scenario, &scenario.timeline(run.seed))).unwrap_or_default();
    let taken = log.until(DecisionKind::Freedom, run.first.time_ns);
    let freedom_of = |decision: &Decision| Freedom::of(*decision).map(|(freedom, _)| freedom);

    let mut needed = OrderedSet::from_iter(taken.iter().filter_map(freedom_of));
    for freedom in needed.clone() {
        needed.remove(&freedom);
        let others = taken.iter().filter(|it| freedom_of(it).is_some_and(|other| needed.contains(&other)));
        if passes_with(DecisionKind::Freedom, others.copied().collect()) {
            needed.insert(freedom);
        }
    }

    let help =
        |for_assumption| if may_be_assumption(&run.first, test_file) { for_assumption } else { HELP_FOR_BUG };
    if needed.is_empty() {
        return format!("{ORDER}{}", help(HELP_FOR_ORDER));
    }

    let line = |freedom: &Freedom| {
        format!("\n  note: this seed fails only if {}, which tokio allows", freedom.need())
    };
    // A test that asks for threads has them in every run on tokio too.
    let help = if needed.contains(&Freedom::Switches) { "" } else { help(HELP_FOR_FREEDOMS) };
    String::from_iter(needed.iter().map(line)) + help
}

/// A test can assume an order in its own assertions. A hang, or a panic in the code that it tests, is no such assumption.
fn may_be_assumption(failure: &Failure, test_file: &str) -> bool {
    let is_of_test = |place: &str| {
        let file = place.split(':').next().unwrap_or_default();
        // A helper of the tests may be in another file.
        file == test_file
            || file.split(['/', '\\']).any(|part| part.starts_with("test") || part.ends_with("tests.rs"))
    };
    let places =
        ["panicked at ", "the panic before it was at "].map(|words| failure.evidence.split_once(words));
    !failure.category.is_about_progress() && places.into_iter().flatten().all(|(_, place)| is_of_test(place))
}
