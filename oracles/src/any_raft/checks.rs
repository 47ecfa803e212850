//! The checks of a Raft that reports facts. A check whose facts are missing says which.

use sim_ordered::OrderedSet;
use sim_runtime::Handle;
use sim_runtime::check::{Reason, Why};
use sim_runtime::invariant::View;
use sim_runtime::verdict::{Category, Findings};

use super::progress::{Lag, Standing, Step, Waited};
use crate::checks::{self, Topic};
use crate::fact::Function;
use crate::judge::reported::Reported;
use crate::property::{Names, Property};
use crate::state_machine_safety::STATES_DIFFER;

/// The topics of every Raft, each with the facts that it needs.
const NEEDS: &[(Topic, &[Function])] = &[
    (Topic::Leaders, &[]),
    (Topic::Votes, &[Function::Vote]),
    (Topic::Logs, &[Function::Term, Function::Append]),
    (Topic::Acknowledgements, &[Function::Acknowledge, Function::Matched]),
    (Topic::Commits, &[Function::Append, Function::Commit]),
    (Topic::StateMachines, &[Function::Apply]),
    (Topic::Durability, &[Function::Recover, Function::PersistVote, Function::PersistLog]),
    (Topic::Sessions, &[Function::Execute]),
];

pub(super) fn declare(world: &Handle, disabled: Names) {
    for (topic, _) in NEEDS {
        topic.declare(&world.check(topic.name()), disabled);
    }
    Topic::Progress.declare(&world.check(Topic::Progress.name()), disabled);
}

pub(super) fn conclude(reported: &Reported, disabled: Names, view: &View<'_>, found: &mut Findings) {
    for &(topic, needs) in NEEDS.iter().filter(|(topic, _)| !topic.is_off(disabled)) {
        let check = view.check(topic.name());
        let needs_leader =
            matches!(topic, Topic::Votes | Topic::Logs | Topic::Acknowledgements | Topic::Commits);
        let needs_logs = matches!(topic, Topic::Logs | Topic::Commits);

        if reported.has_mistake {
            check.not_applicable("a server has made a wrong report");
        } else if let Some(why) = missing(needs, &reported.called) {
            check.not_applicable(why);
        } else if needs_leader && reported.judged().of(Topic::Leaders) == 0 {
            check.not_applicable("no server has reported that it leads");
        } else if needs_logs && reported.has_lost_track {
            let text = "a server has restarted without a report of its log";
            let help = "call `facts::recover` first at each start";
            check.undecided(Reason::Incomplete, Why::with_help(text, help));
        } else {
            reported.judged().conclude(topic, &check);
        }
    }
    conclude_members(reported, disabled, view);
    conclude_snapshots(reported, disabled, view, found);
    checks::assign_losses(view, found);

    if reported.called.is_empty() {
        let evidence = "no server called a function of `oracles::facts`, so nothing was checked";
        view.check(Topic::Leaders.name()).reports("idle");
        found.failure(Category::Idle, "idle", "no fact was reported", evidence.to_owned());
    }
}

/// Only a Raft that reports its members has this check.
fn conclude_members(reported: &Reported, disabled: Names, view: &View<'_>) {
    if !reported.called.contains(&Function::Members) {
        return;
    }
    let check = view.check(Topic::Members.name());
    Topic::Members.declare(&check, disabled);

    match reported.judged().of(Topic::Members) {
        _ if Topic::Members.is_off(disabled) => {}
        0 => check.not_applicable("no entry has changed the voters, as `facts::members_of_entry` reports it"),
        _ => reported.judged().conclude(Topic::Members, &check),
    }
}

/// Only a Raft that reports snapshots or states has this check.
fn conclude_snapshots(reported: &Reported, disabled: Names, view: &View<'_>, found: &Findings) {
    let has_snapshots = [Function::Snapshot, Function::State].iter().any(|it| reported.called.contains(it));
    if !has_snapshots || Topic::StateMachines.is_off(disabled) {
        return;
    }
    let check = view.check("Raft snapshots");
    check.scope("they have the whole state, with its sessions");
    if found.failures.iter().any(|failure| failure.shape == STATES_DIFFER) {
        check.reports(Property::StateMachineSafety.name());
    }

    match (missing(&[Function::State], &reported.called), reported.compared_states) {
        (Some(why), _) => check.not_applicable(why),
        (None, 0) => check.not_applicable("no two states were reported for the same entry"),
        (None, states) => check.held(states, "state"),
    }
}

pub(super) fn conclude_progress(
    reported: &Reported,
    waited: Option<&Waited>,
    view: &View<'_>,
    found: &mut Findings,
) {
    let check = view.check(Topic::Progress.name());
    let Some(Waited { standing, time, was_advancing }) = waited else {
        return check.not_applicable("the run has failed, or has ended before its workloads");
    };

    let (shape, complaint) = match standing {
        Standing::CaughtUp(voters) => return check.held(*voters, "voter"),
        Standing::Exempt(why) => return check.not_applicable(*why),
        Standing::NoLeader => ("no leader", "no server leads".to_owned()),
        Standing::Behind(Lag { node, leader, step, reached, target }) => {
            let (shape, verb) = match step {
                Step::Commit => ("a voter does not commit", "committed"),
                Step::Apply => ("a voter does not apply", "applied"),
            };
            (
                shape,
                format!(
                    "{node} has {verb} up to entry {reached}, but its leader {leader} has committed entry {target}"
                ),
            )
        }
    };

    let sentence = format!("{} s after the faults and the workloads have ended, {complaint}", time.as_secs());
    if *was_advancing {
        let help = "it was still catching up; give the simulation a longer `grace`";
        return check.undecided(Reason::Incomplete, Why::with_help(sentence, help));
    }
    let evidence = [vec![sentence], super::servers::lines(reported)].concat().join("\n");
    found.failure(Category::Stuck, Property::Liveness.name(), shape, evidence);
}

/// Names the functions among `needs` that no server has called.
fn missing(needs: &[Function], called: &OrderedSet<Function>) -> Option<String> {
    let missing = needs.iter().filter(|function| !called.contains(*function));
    let names: Vec<String> = missing.map(ToString::to_string).collect();
    (!names.is_empty()).then(|| format!("no server called {}", names.join(" or ")))
}
