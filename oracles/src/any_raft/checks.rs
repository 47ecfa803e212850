//! The checks of a Raft that reports facts. A check whose facts are missing says which.

use sim_ordered::OrderedSet;
use sim_runtime::Handle;
use sim_runtime::check::{Reason, Why};
use sim_runtime::invariant::View;
use sim_runtime::verdict::{Category, Findings};

use crate::checks::{self, Topic};
use crate::facts::Function;
use crate::judge::reported::Reported;
use crate::property::Names;

/// The topics of every Raft, each with the facts that it needs.
const NEEDS: &[(Topic, &[Function])] = &[
    (Topic::Leaders, &[]),
    (Topic::Votes, &[Function::Vote]),
    (Topic::Logs, &[Function::Term, Function::Append]),
    (Topic::Commits, &[Function::Append, Function::Commit]),
    (Topic::StateMachines, &[Function::Apply]),
    (Topic::Durability, &[Function::Recover, Function::PersistVote, Function::PersistLog]),
];

pub(super) fn declare(world: &Handle, disabled: Names) {
    for (topic, _) in NEEDS {
        topic.declare(&world.check(topic.name()), disabled);
    }
}

pub(super) fn conclude(reported: &Reported, disabled: Names, view: &View<'_>, found: &mut Findings) {
    for &(topic, needs) in NEEDS.iter().filter(|(topic, _)| !topic.is_off(disabled)) {
        let check = view.check(topic.name());
        let needs_leader = matches!(topic, Topic::Votes | Topic::Logs | Topic::Commits);
        let needs_logs = matches!(topic, Topic::Logs | Topic::Commits);

        if let Some(why) = missing(needs, &reported.called) {
            check.not_applicable(why);
        } else if needs_leader && reported.judged().of(Topic::Leaders) == 0 {
            check.not_applicable("no server has reported that it leads");
        } else if needs_logs && reported.has_lost_track {
            let text = "a server has restarted without a report of its log";
            let help = "call `facts::recover` first at each start";
            check.undecided(Reason::Inconclusive, Why::with_help(text, help));
        } else {
            reported.judged().conclude(topic, &check);
        }
    }
    checks::assign_losses(view, found);

    if reported.called.is_empty() {
        let evidence = "no server called a function of `oracles::facts`, so nothing was checked";
        view.check(Topic::Leaders.name()).reports("idle");
        found.failure(Category::Idle, "idle", "no fact was reported", evidence.to_owned());
    }
}

/// Names the functions among `needs` that no server has called.
fn missing(needs: &[Function], called: &OrderedSet<Function>) -> Option<String> {
    let missing = needs.iter().filter(|function| !called.contains(*function));
    let names: Vec<String> = missing.map(ToString::to_string).collect();
    (!names.is_empty()).then(|| format!("no server called {}", names.join(" or ")))
}
