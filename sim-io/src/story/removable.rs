//! Removable: the faults and conditions of a timeline, each with the timeline that lacks it.
//!
//! A power loss is removed in two steps. First the processes are killed instead, and their disks keep everything: what
//! differs then is due to lost data, and not to the restart.

use sim_runner::scenario::Timeline;
use sim_runner::shrink::disable_conditions;
use sim_runtime::NodeId;
use sim_runtime::verdict::RunReport;

use super::causal_slice::FEW_FAULTS;
use super::devices::millis;
use super::tape::Tape;
use crate::nemesis::faults::{Kill, PowerOff};
use crate::nemesis::{self, Fault, FullPlan, Plan};
use crate::net::{DUPLICATION, LOSS, NetConfig, REORDERING, SLOWNESS};
use crate::records::FaultBegan;

/// A fault or condition, and timelines without it.
#[derive(Clone, PartialEq, Debug)]
pub struct Removable<T> {
    /// What it does, with the time when it struck.
    pub fault: String,
    /// Whether it is a condition of the whole run.
    pub is_condition: bool,
    /// How it is left out, in words, and the timeline; the one that differs least first.
    pub without: Vec<(&'static str, T)>,
}

const WITHOUT_IT: &str = "without it";
const KILL_INSTEAD: &str = "with a kill instead of the power loss (no data lost)";

/// Everything that can be left out of a timeline whose run was recorded: faults, conditions of the links, and `others`.
/// Nothing where there are too many faults to try each.
pub fn all<C: Clone>(
    timeline: &Timeline<C, Plan>,
    network: &NetConfig,
    others: Vec<Removable<Timeline<C, Plan>>>,
    report: &RunReport,
    tape: &Tape,
    name: impl Fn(NodeId) -> String,
) -> Vec<Removable<Timeline<C, Plan>>> {
    let Some(failure) = report.findings.first() else { return Vec::new() };
    let before = tape.records.iter().take(failure.record as usize);
    let began = before.filter_map(|record| Some((record.time_ns, record.get::<FaultBegan>()?.id)));
    let sentences = tape.fault_sentences(name);
    let struck = began.filter_map(|(at_ns, id)| {
        Some((u32::try_from(id).ok()?, format!("{}: {}", millis(at_ns), sentences.get(&id)?)))
    });
    let struck: Vec<_> = struck.collect();
    if struck.len() > FEW_FAULTS {
        return Vec::new();
    }
    let struck = struck.into_iter().map(|(id, sentence)| without_fault(timeline, tape, id, sentence));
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

fn without_fault<C: Clone>(
    timeline: &Timeline<C, Plan>,
    tape: &Tape,
    id: u32,
    fault: String,
) -> Removable<Timeline<C, Plan>> {
    let with = |plan| Timeline { plan, ..timeline.clone() };
    let mut without = Vec::new();
    let struck = tape.faults.iter().find(|fault| fault.id == id).map(|fault| &fault.what);
    if let Some(Fault::PowerOff(PowerOff { target })) = struck {
        let mut plan = timeline.plan.clone();
        for planned in plan.faults.iter_mut().filter(|planned| planned.id == id) {
            planned.what = Kill { target: target.clone() }.into();
        }
        without.push((KILL_INSTEAD, with(plan)));
    }
    without.push((WITHOUT_IT, FullPlan::of(timeline).without(id).put_in(timeline)));
    Removable { fault, is_condition: false, without }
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
        Some(condition(&format!("{} of the messages {what}", nemesis::percent(per_million)), calm))
    };
    present.filter_map(removable).collect()
}
