//! Changes of a plan after a moment of a run, for a guided search. Times in a change are relative to the moment.
//!
//! Invariants: what begins up to the moment stays as it is; only kinds that the plan's configuration has are put in.
//! Not here: which moments (`sim_runner::explore`).

use serde::{Deserialize, Serialize};
use sim_ordered::CompactSort;
use sim_runtime::NodeId;
use sim_runtime::rng::{Stream, mix};

use super::fault::FaultDraws;
use super::kind::DrawnKind;
use super::sequences::plain_plan;
use crate::plan::{Entry, Plan, PlanConfig, Table, Target};

/// A change of a plan after a moment on a node. The recipes of a search hold it as JSON.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum PlanEdit {
    /// One fault more. Its time counts from the moment. Unless it is aimed, [`Target::Hit`] is the moment's node.
    Insert(Entry),
    /// Removes a fault that begins after the moment.
    Remove {
        /// Which of them, from 0.
        nth: usize,
    },
    /// Moves a fault that begins after the moment.
    Move {
        /// Which of them, from 0.
        nth: usize,
        /// Its new distance from the moment.
        delay_us: u64,
    },
    /// Draws all faults after the moment anew.
    Redraw {
        /// The seed of these draws.
        seed: u64,
    },
}

impl PlanEdit {
    /// Draws an edit that `plan`, derived from `config`, allows after a moment on `node` at `at_ns`. Returns `None` if there is
    /// nothing to change.
    pub fn draw(
        plan: &Plan,
        config: &PlanConfig,
        table: &Table,
        node: NodeId,
        at_ns: u64,
        stream: &mut Stream,
    ) -> Option<Self> {
        let kinds: Vec<_> = DrawnKind::enabled(config, table).into_iter().map(|(kind, _)| kind).collect();
        let later = plan.later_than(at_ns).len() as u64;
        match stream.below(100) {
            0..25 if !kinds.is_empty() => Some(Self::Redraw { seed: stream.range(0, u64::MAX - 1) }),
            25..80 if !kinds.is_empty() => {
                // Harm comes of what goes down more than of anything else.
                let down: Vec<_> = kinds.iter().copied().filter(|kind| kind.takes_down()).collect();
                let takes_down = !down.is_empty() && stream.chance(500_000);
                let kind = *stream.pick(if takes_down { &down } else { &kinds });
                Some(Self::Insert(inserted(config, kind, node, stream)))
            }
            80..90 if later > 0 => Some(Self::Remove { nth: stream.below(later) as usize }),
            90..100 if later > 0 => {
                Some(Self::Move { nth: stream.below(later) as usize, delay_us: soon_us(stream) })
            }
            _ => None,
        }
    }

    /// Returns `plan` with this change after a moment on `node` at `at_ns`, or `None` if there is no such fault.
    pub fn apply(
        &self,
        plan: &Plan,
        config: &PlanConfig,
        table: &Table,
        node: NodeId,
        at_ns: u64,
    ) -> Option<Plan> {
        let mut edited = plan.clone();
        // What begins with the moment itself is before it.
        let after_ns = at_ns + 1;
        match self {
            Self::Insert(fault) => {
                table.check(&fault.action).ok()?;
                let from_ns = after_ns.saturating_add(fault.from_ns);
                let mut fault = Entry { from_ns, ..copied(fault.clone(), plan.free_id()) };
                if !fault.trigger.is_aimed() {
                    fault.action.replace_targets(|target| *target == Target::Hit, &Target::Nodes(vec![node]));
                }
                edited.faults.push(fault);
            }
            Self::Remove { nth } => {
                edited.faults.remove(*plan.later_than(at_ns).get(*nth)?);
            }
            Self::Move { nth, delay_us } => {
                let at = *plan.later_than(at_ns).get(*nth)?;
                edited.faults[at].from_ns = after_ns.saturating_add(delay_us.saturating_mul(1_000));
            }
            Self::Redraw { seed } => {
                edited.faults.retain(|fault| fault.from_ns <= at_ns);
                let others = plain_plan(mix(*seed, 1), config, table).faults.into_iter();
                let later = others.filter(|fault| fault.from_ns > at_ns);
                let renamed = (edited.free_id()..).zip(later).map(|(id, fault)| copied(fault, id));
                edited.faults.extend(renamed);
            }
        }
        edited.put_built_in_first();
        Some(edited)
    }
}

/// `fault` for another plan, in which it is no step of a deploy.
fn copied(fault: Entry, id: u32) -> Entry {
    Entry { id, action: fault.action.abrupt(), ..fault }
}

/// Soon after a moment, heavy-tailed: a microsecond to a quarter of a second.
fn soon_us(stream: &mut Stream) -> u64 {
    let low = 1 << stream.below(17);
    stream.range(low, low * 2)
}

fn inserted(config: &PlanConfig, kind: DrawnKind<'_>, node: NodeId, stream: &mut Stream) -> Entry {
    let own = Stream::derive(stream.range(0, u64::MAX - 1), "inserted fault");
    let delay_ns = soon_us(stream) * 1_000;
    let mut fault = kind.fault(FaultDraws::new(config, own), 0, delay_ns);
    let struck = config.servers
        + if config.clients_struck_per_million > 0 || config.servers == 0 { config.clients } else { 0 };
    if !fault.trigger.is_aimed() && (1..=struck).contains(&node.0) && stream.chance(500_000) {
        let mut is_first = true;
        fault.action.replace_targets(|_| std::mem::take(&mut is_first), &Target::Hit);
    }
    fault
}

impl Plan {
    /// The places of the faults that begin after `at_ns`, in the order of time.
    fn later_than(&self, at_ns: u64) -> Vec<usize> {
        let begins = |at: &usize| (self.faults[*at].from_ns, self.faults[*at].id);
        let mut places: Vec<usize> = (0..self.faults.len()).filter(|at| begins(at).0 > at_ns).collect();
        places.compact_sort_by_key(begins);
        places
    }
}
