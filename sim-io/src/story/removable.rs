//! Removable: the faults and conditions of a timeline, each with the timeline that lacks it.
//!
//! A power loss is removed in steps, so that the first one without the failure names what it needs:
//!
//! | step | the failure needs |
//! |---|---|
//! | the disks keep their unsynced data | the lost data |
//! | the processes are killed instead | that the other ends of connections are not told |
//! | it is left out | the restart |

use sim_runner::scenario::Timeline;
use sim_runner::shrink::disable_conditions;
use sim_runtime::NodeId;
use sim_runtime::condition::{Override, Set};
use sim_runtime::decision::DecisionKind;
use sim_world::fs::{FATE, NAME_FATE, PowerLossDetails};
use sim_world::net::{DUPLICATION, LOSS, REORDERING, SLOWNESS};
use sim_world::records::SectorRotted;

use super::causal_slice::FEW_FAULTS;
use super::devices::millis;
use super::tape::Tape;
use crate::net::NetConfig;
use crate::plan::faults::{Kill, PowerOff};
use crate::plan::{self, Action, Fault, Plan, ids};
use crate::records::{ConnectionEnded, Ended, FaultBegan, FsyncFailed};

/// A fault or condition, and timelines without it.
#[derive(Clone, PartialEq, Debug)]
pub struct Removable<T> {
    /// What it does, with the time when it took effect.
    pub fault: String,
    /// Whether it is a condition of the whole run.
    pub(crate) is_condition: bool,
    /// How it is left out, in words, and the timeline; the one that differs least first.
    pub without: Vec<(&'static str, T)>,
}

const WITHOUT_IT: &str = "without it";
const DATA_KEPT: &str = "if no unsynced data is lost";
const KILL_INSTEAD: &str = "with a kill instead of the power loss";
const KILL_CLOSES: &str = "with a kill instead of the power loss (a kill closes connections)";

/// Everything that can be left out of a timeline whose run was recorded: faults, conditions of the links, and `others`.
/// Nothing where there are too many faults to try each.
/// Only the faults before the record `end` count.
pub(crate) fn all_before<C: Clone>(
    timeline: &Timeline<C, Plan>,
    network: &NetConfig,
    others: Vec<Removable<Timeline<C, Plan>>>,
    end: u64,
    tape: &Tape,
    name: &dyn Fn(NodeId) -> String,
) -> Vec<Removable<Timeline<C, Plan>>> {
    let before = tape.records.iter().take(end as usize);
    let began = before.filter_map(|record| Some((record.time_ns, record.get::<FaultBegan>()?.id)));
    let sentences = tape.fault_sentences(name);
    let struck = began.filter_map(|(at_ns, id)| {
        Some((u32::try_from(id).ok()?, at_ns, format!("{}: {}", millis(at_ns), sentences.get(&id)?)))
    });
    let struck: Vec<_> = struck.collect();
    if struck.len() > FEW_FAULTS {
        return Vec::new();
    }
    let struck = struck.into_iter().filter_map(|(id, at_ns, sentence)| match id {
        ids::FIRST_SCRIPTED.. => without_scripted(timeline, id, sentence),
        // The entry of the comparison stands for these.
        ids::FIRST_OF_MINORITY.. => None,
        _ => Some(without_fault(timeline, tape, (id, at_ns), sentence)),
    });
    struck.chain(others).chain(of_network(timeline, network)).collect()
}

/// A condition of the whole run.
pub fn condition<T>(what: &str, without: T) -> Removable<T> {
    Removable {
        fault: format!("throughout: {what}"),
        is_condition: true,
        without: vec![(WITHOUT_IT, without)],
    }
}

/// `None` unless shrinking has found that the test does not rely on its scripted faults.
fn without_scripted<C: Clone>(
    timeline: &Timeline<C, Plan>,
    id: u32,
    fault: String,
) -> Option<Removable<Timeline<C, Plan>>> {
    let kept = DecisionKind::ScriptedFault.pinned_in(&timeline.overrides)?;
    let mut without = timeline.clone();
    DecisionKind::ScriptedFault
        .pin(&mut without.overrides, kept.into_iter().filter(|it| it.key != u64::from(id)));
    Some(Removable { fault, is_condition: false, without: vec![(WITHOUT_IT, without)] })
}

fn without_fault<C: Clone>(
    timeline: &Timeline<C, Plan>,
    tape: &Tape,
    (id, at_ns): (u32, u64),
    fault: String,
) -> Removable<Timeline<C, Plan>> {
    let mut without = Vec::new();
    let struck = tape.faults.iter().find(|fault| fault.id == id).map(|fault| &fault.action);
    if let Some(Action::BuiltIn(Fault::PowerOff(PowerOff { target }))) = struck {
        without.extend(keeping_data(timeline, tape, at_ns).map(|kept| (DATA_KEPT, kept)));
        let mut plan = timeline.plan.clone();
        for planned in plan.faults.iter_mut().filter(|planned| planned.id == id) {
            planned.action = Action::built_in(Kill { target: target.clone() });
        }
        let words = if only_cuts_connections(tape, at_ns) { KILL_CLOSES } else { KILL_INSTEAD };
        without.push((words, timeline.with_plan(plan)));
    }
    without.push((WITHOUT_IT, timeline.with_plan(timeline.plan.without(id))));
    Removable { fault, is_condition: false, without }
}

/// The details of the power losses at this time.
fn power_losses(tape: &Tape, at_ns: u64) -> impl Iterator<Item = &PowerLossDetails> {
    let all = tape.contents.disks.power_losses.iter();
    all.filter(move |((_, next), _)| tape.records[*next as usize - 1].time_ns == at_ns)
        .map(|(_, details)| details)
}

/// The timeline in which a power loss at this time keeps everything, if it lost something.
fn keeping_data<C: Clone>(
    timeline: &Timeline<C, Plan>,
    tape: &Tape,
    at_ns: u64,
) -> Option<Timeline<C, Plan>> {
    power_losses(tape, at_ns).find(|details| !details.undone.is_empty() || !details.files.is_empty())?;
    let keep = [FATE, NAME_FATE].map(|fate| Override {
        condition: fate.name().to_owned(),
        key: None,
        from_ns: at_ns,
        to_ns: at_ns + 1,
        set: Set::Disabled,
    });
    let mut kept = timeline.clone();
    kept.overrides.extend(keep.into_iter().filter(|edit| !timeline.overrides.contains(edit)));
    (kept.overrides.len() > timeline.overrides.len()).then_some(kept)
}

/// Whether connections are all that a power loss destroys when it keeps unsynced data.
fn only_cuts_connections(tape: &Tape, at_ns: u64) -> bool {
    let until = || tape.records.iter().take_while(|record| record.time_ns <= at_ns);
    let is_damaged =
        until().any(|record| record.get::<SectorRotted>().is_some() || record.get::<FsyncFailed>().is_some());
    let mut ends =
        until().filter(|record| record.time_ns == at_ns).filter_map(|record| record.get::<ConnectionEnded>());
    !is_damaged
        && !power_losses(tape, at_ns).any(|details| details.is_emptied)
        && ends.any(|end| end.how == Ended::PowerLost)
}

/// What the links do throughout a run.
fn of_network<C: Clone>(
    timeline: &Timeline<C, Plan>,
    network: &NetConfig,
) -> Vec<Removable<Timeline<C, Plan>>> {
    let conditions = [
        (LOSS.name(), network.loss_per_million, "are lost"),
        (DUPLICATION.name(), network.duplicate_per_million, "arrive twice if they are datagrams"),
        (REORDERING.name(), network.reorder_per_million, "are overtaken by later ones"),
        (SLOWNESS.name(), network.slow_per_million, "are slow"),
    ];
    let present = conditions.into_iter().filter(|(_, per_million, _)| *per_million > 0);
    let removable = |(field, per_million, what): (&str, u32, &str)| {
        let calm = disable_conditions(timeline, &[field]).pop()?;
        Some(condition(&format!("{} of the messages {what}", plan::percent(per_million)), calm))
    };
    present.filter_map(removable).collect()
}
