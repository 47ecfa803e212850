//! Simpler plans for shrinking: fewer faults, two merged into one, milder, earlier and shorter ones.
//!
//! Invariant: each plan has fewer faults, a milder or shorter one, or ends earlier, so shrinking ends.
//! Not here: what a milder fault is, and one fault for two (`milder.rs`).

use sim_ordered::CompactSort;

use super::entry::Entry;
use super::table::Table;
use super::{Plan, ids};

/// With more faults than this, only built-in ones are made milder: each parameter adds several copies of the plan.
const FEW_FAULTS: usize = 32;

/// With more faults than this, no two are made one.
const FEW: usize = 16;

/// Faults that last no longer are brief enough.
const BRIEF_US: u64 = 2_000;

/// Faults are not moved by less.
const LEAST_SHIFT_NS: u64 = 1_000_000;

#[doc(hidden)]
impl Plan {
    /// Plans that are one step simpler, the most promising first: without half of the faults, without a quarter, without one;
    /// then with two in one; then with milder faults; then healed earlier.
    pub fn simpler(&self, table: &Table) -> Vec<Self> {
        let mut plans = Vec::new();
        let total = self.faults.len();
        let mut chunk = total.div_ceil(2);
        while chunk > 0 {
            for from in (0..total).step_by(chunk).rev() {
                let mut plan = self.clone();
                plan.faults.drain(from..(from + chunk).min(total));
                plans.push(plan);
            }
            chunk = if chunk == 1 { 0 } else { chunk.div_ceil(2) };
        }
        plans.extend(self.merged(table));
        for (at, fault) in self.faults.iter().enumerate() {
            if total > FEW_FAULTS && !fault.action.is_built_in() {
                continue;
            }
            plans.extend(fault.action.milder(self.servers, table).into_iter().map(|action| {
                let mut plan = self.clone();
                // A step of a deploy can have been merged with a power loss. As a kill it is such a step again, also in a file.
                plan.faults[at].action = if ids::is_of_deploy(fault.id) { action.graceful() } else { action };
                plan
            }));
        }
        let last_end_ns = self.faults.iter().map(Entry::earliest_end_ns).max().unwrap_or(0).max(1_000_000);
        if last_end_ns < self.heal_at_ns {
            plans.push(Self { heal_at_ns: last_end_ns, ..self.clone() });
        }
        plans
    }

    /// Plans in which two faults are one: at the time of the first, or at that of the second, until both are over.
    ///
    /// None where there are many: what does not matter goes first, and pairs of what is left are few.
    fn merged(&self, table: &Table) -> Vec<Self> {
        let mut plans = Vec::new();
        if self.faults.len() > FEW {
            return plans;
        }
        for (at, second) in self.faults.iter().enumerate() {
            for (place, first) in self.faults[..at].iter().enumerate() {
                if first.trigger.is_aimed() || second.trigger.is_aimed() {
                    continue;
                }
                let Some(action) = first.action.with(&second.action, table) else { continue };
                let (early, late) = (first.from_ns.min(second.from_ns), first.from_ns.max(second.from_ns));
                let end_ns = first.earliest_end_ns().max(second.earliest_end_ns());
                for begin_ns in [early, late] {
                    let lasts_us = end_ns.saturating_sub(begin_ns) / 1_000;
                    if !table.kind_of(&action).durations_us().contains(&lasts_us) {
                        continue;
                    }
                    let both = Entry { from_ns: begin_ns, action: action.clone(), lasts_us, ..*first };
                    let mut plan = self.clone();
                    plan.faults[place] = both;
                    plan.faults.remove(at);
                    plans.push(plan);
                }
            }
        }
        plans
    }

    /// Plans in which a fault, all later ones and the end of the faults come earlier: by most, half and a quarter of the time since
    /// the fault before.
    pub fn sooner(&self) -> Vec<Self> {
        let mut times: Vec<u64> = self.faults.iter().map(|fault| fault.from_ns).collect();
        times.compact_sort();
        times.dedup();
        let before = [0].into_iter().chain(times.iter().copied());
        let gaps: Vec<(u64, u64)> =
            times.iter().copied().zip(before).map(|(at, before)| (at, at - before)).collect();
        let shifts = gaps.into_iter().flat_map(|(from_ns, gap_ns)| {
            [gap_ns / 8 * 7, gap_ns / 2, gap_ns / 4].map(|by_ns| (from_ns, by_ns))
        });
        let shifts = shifts.filter(|(_, by_ns)| *by_ns >= LEAST_SHIFT_NS);
        shifts
            .map(|(from_ns, by_ns)| {
                let mut plan = self.clone();
                let later = plan.faults.iter_mut().filter(|fault| fault.from_ns >= from_ns);
                later.for_each(|fault| fault.from_ns -= by_ns);
                plan.heal_at_ns = plan.heal_at_ns.saturating_sub(by_ns);
                plan
            })
            .collect()
    }

    /// Plans in which one fault lasts half as long, or as briefly as its kind allows.
    pub fn briefer(&self, table: &Table) -> Vec<Self> {
        let halve = |(at, fault): (usize, &Entry)| {
            let least_us = *table.kind_of(&fault.action).durations_us().start();
            (fault.lasts_us > BRIEF_US.max(least_us)).then(|| {
                let mut briefer = self.clone();
                briefer.faults[at].lasts_us = (fault.lasts_us / 2).max(least_us);
                briefer
            })
        };
        self.faults.iter().enumerate().filter_map(halve).collect()
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::NodeId;

    use super::*;
    use crate::plan::faults::{Fault, Isolate, Kill, PowerOff};
    use crate::plan::{Action, Target, Trigger};

    fn fault(id: u32, at_ms: u64, what: impl Into<Fault>, lasts_ms: u64) -> Entry {
        let (from_ns, lasts_us) = (at_ms * 1_000_000, lasts_ms * 1_000);
        Entry { id, from_ns, trigger: Trigger::Time, action: Action::built_in(what), lasts_us }
    }

    fn nodes(numbers: &[u16]) -> Target {
        Target::Nodes(numbers.iter().map(|n| NodeId(*n)).collect())
    }

    fn plan() -> Plan {
        let faults = vec![
            fault(1, 100, Kill { target: nodes(&[1]) }, 50),
            fault(2, 120, PowerOff { target: nodes(&[3, 1]) }, 10),
            fault(3, 300, Isolate { target: nodes(&[2]) }, 10),
        ];
        Plan { servers: 3, faults, heal_at_ns: 1_000_000_000, ..Plan::default() }
    }

    #[test]
    fn two_faults_become_one_that_does_what_both_did() {
        let both = |at_ms, lasts_ms| fault(1, at_ms, PowerOff { target: nodes(&[1, 3]) }, lasts_ms);
        let plans = plan().merged(&Table::default());
        let merged: Vec<_> = plans.iter().map(|plan| plan.faults[0].clone()).collect();
        assert_eq!(merged, [both(100, 50), both(120, 30)]);
        assert!(plans.iter().all(|plan| plan.faults.len() == 2));
    }

    #[test]
    fn a_stop_and_a_kill_become_the_first_of_them() {
        let stop = |numbers| Action::GracefulStop(nodes(numbers));
        let merged = |first: Action, second: Action| first.with(&second, &Table::default());
        assert_eq!(merged(stop(&[1]), stop(&[2]).abrupt()), Some(stop(&[1, 2])));
        assert_eq!(merged(stop(&[1]).abrupt(), stop(&[2])), Some(stop(&[1, 2]).abrupt()));
    }

    #[test]
    fn a_fault_comes_sooner_with_all_that_follow() {
        let times =
            |plan: &Plan| -> Vec<u64> { plan.faults.iter().map(|fault| fault.from_ns / 1_000_000).collect() };
        let sooner: Vec<_> = plan().sooner().iter().map(times).collect();
        let expected: [[u64; 3]; 9] = [
            [12, 32, 212],
            [50, 70, 250],
            [75, 95, 275],
            [100, 102, 282],
            [100, 110, 290],
            [100, 115, 295],
            [100, 120, 142],
            [100, 120, 210],
            [100, 120, 255],
        ];
        assert_eq!(sooner, expected);
        let until_end = |plan: &Plan| plan.heal_at_ns - plan.faults[2].from_ns;
        assert!(plan().sooner().iter().all(|sooner| until_end(sooner) == until_end(&plan())));
    }
}
