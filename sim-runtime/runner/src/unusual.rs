//! Tells the reader of a failed test which unusual behaviour of tokio its seed needs, and where that can happen.
//!
//! This takes a few runs, so that the failure is shown at once. The story of the seed searches for the single decisions.

use sim_ordered::OrderedSet;
use sim_runtime::decision::{Decision, DecisionKind};
use sim_runtime::freedom::{Freedom, Occurrence};
use sim_runtime::verdict::{Category, Failure};

use crate::campaign::FailedRun;
use crate::empty_budget::{self, Need, Review, Trial};
use crate::isolation::as_repeat;
use crate::scenario::{Scenario, Timeline};
use crate::shrink::log_of;

const ORDER: &str = "
  note: this seed has an unusual order of tasks, and passes with tokio's own. tokio promises no order, and has others with several threads";

const HELP_FOR_ORDER: &str = "
  help: if the test may rely on the usual order, call `sim_tokio::keep_task_order()` at its start";

const HELP_FOR_FREEDOMS: &str = "
  help: this can also happen in production. If the test may rely on what tokio usually does, call `sim_tokio::keep_task_order()` at its start";

const HELP_FOR_BUG: &str = "
  help: this can also happen in production. To see the decisions that it needs, run the command below with `SIM_SHRINK=1`";

const HELP_FOR_EMPTY_BUDGET: &str = "
  help: if the test may rely on what tokio does today, call `sim_tokio::keep_task_order()` at its start";

pub(crate) fn line(occurrence: Occurrence) -> String {
    format!("\n  can happen: {occurrence}")
}

/// Examines a failure of a run that is one test.
pub(crate) fn need_of_empty_budget<S: Scenario>(
    scenario: &S,
    timeline: &Timeline<S::Config, S::Plan>,
    failure: &Failure,
) -> Need {
    empty_budget::need(scenario, timeline, &|timeline| {
        Trial::of(&as_repeat(|| scenario.replay(timeline)), failure)
    })
}

/// `None` if the seed also fails when tokio does what it usually does. `test_file` is the source of the test.
pub(crate) fn note<S: Scenario>(
    scenario: &S,
    run: &FailedRun,
    review: &Review,
    test_file: &str,
) -> Option<String> {
    let passes_with = |timeline: &Timeline<_, _>, kind: DecisionKind, kept: Vec<Decision>| {
        let mut timeline = timeline.clone();
        kind.pin(&mut timeline.overrides, kept);
        as_repeat(|| scenario.replay(&timeline)).findings.category() == Category::Pass
    };
    let of_seed = scenario.timeline(run.seed);
    if !passes_with(&of_seed, DecisionKind::TokioOrder, Vec::new()) {
        return None;
    }

    let reviewed = review.kind_of(&run.first).filter(|kind| kind.seed == run.seed);
    let need =
        reviewed.map_or_else(|| need_of_empty_budget(scenario, &of_seed, &run.first), |kind| kind.need);
    let timeline = match need {
        Need::No => empty_budget::control(&of_seed, None),
        Need::NotInDraw(draw) => empty_budget::control(&of_seed, Some(draw)),
        Need::Unsure => of_seed,
        Need::Yes => return Some(line(Occurrence::NotOnTokio) + HELP_FOR_EMPTY_BUDGET),
    };

    // Another draw can fail later than the seed.
    let end_ns = if matches!(need, Need::NotInDraw(_)) { u64::MAX } else { run.first.time_ns };
    let log = as_repeat(|| log_of(scenario, &timeline)).unwrap_or_default();
    let taken = log.until(DecisionKind::Freedom, end_ns);
    let freedom_of = |decision: &Decision| Freedom::of(*decision).map(|(freedom, _)| freedom);
    let only = |freedoms: &OrderedSet<Freedom>| {
        let is_kept = |decision: &Decision| freedom_of(decision).is_some_and(|it| freedoms.contains(&it));
        Vec::from_iter(taken.iter().copied().filter(is_kept))
    };

    // One freedom can stand in for another. Those that are rarer in production are left out first.
    let mut needed = OrderedSet::from_iter(taken.iter().filter_map(freedom_of));
    let mut candidates = Vec::from_iter(needed.iter().copied());
    candidates.sort_by_key(|freedom| std::cmp::Reverse(freedom.occurrence()));
    for freedom in candidates {
        needed.remove(&freedom);
        if passes_with(&timeline, DecisionKind::Freedom, only(&needed)) {
            needed.insert(freedom);
        }
    }

    let help =
        |for_assumption| if may_be_assumption(&run.first, test_file) { for_assumption } else { HELP_FOR_BUG };
    let Some(mut occurrence) = needed.iter().map(|freedom| freedom.occurrence()).max() else {
        return Some(format!("{ORDER}{}{}", line(Occurrence::WithOtherOrder), help(HELP_FOR_ORDER)));
    };

    if need == Need::Unsure && needed.contains(&Freedom::Budget) {
        occurrence = Occurrence::Unknown;
    }

    // A test that asks for threads has them in every run on tokio too.
    let has_threads = needed.contains(&Freedom::Switches);
    if occurrence == Occurrence::AsItIs && !has_threads {
        let mut in_own_order = timeline.clone();
        DecisionKind::TokioOrder.pin(&mut in_own_order.overrides, []);
        if passes_with(&in_own_order, DecisionKind::Freedom, only(&needed)) {
            occurrence = Occurrence::WithOtherOrder;
        }
    }

    let of_freedom = |freedom: &Freedom| {
        format!("\n  note: this seed fails only if {}, which tokio allows", freedom.need())
    };
    let help = if has_threads { "" } else { help(HELP_FOR_FREEDOMS) };
    Some(String::from_iter(needed.iter().map(of_freedom)) + &line(occurrence) + help)
}

/// A test can assume an order in its own assertions. A hang, or a panic in the code that it tests, is no such assumption.
fn may_be_assumption(failure: &Failure, test_file: &str) -> bool {
    let is_of_test = |place: &str| {
        let file = place.split(':').next().unwrap_or_default();
        // A helper of the tests may be in another file.
        file == test_file
            || file.split(['/', '\\']).any(|part| part.starts_with("test") || part.ends_with("tests.rs"))
    };
    let panics = failure.details().panic.iter();
    let mut places = panics.flat_map(|panic| panic.earlier_place.iter().chain([&panic.place]));
    !failure.category.is_about_progress() && places.all(|place| is_of_test(place))
}
