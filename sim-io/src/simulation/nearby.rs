//! Timelines near a given one. The search around a stored failure (`recurrence`) begins with them.
//!
//! Invariant: a nearby timeline has the same configuration, except for a pinned order of tasks, and the same faults, with the same targets and durations. Faults that
//! begin together still do, and none passes another.

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::decision::DecisionKind;
use sim_runtime::rng::{Stream, mix};
use sim_runtime::schedule::Schedule;
use sim_world::circumstances::Circumstances;
use sim_world::holds;

use super::{
    Core, CoreTimeline, MS, Parameters, Simulation, SimulationTimeline, erase_timeline, typed_timeline,
};
use crate::plan::{Action, Entry};

/// The greatest shift of a fault, by turns. A failure may need a fault within microseconds of its place, and another build of the
/// program may reach that place milliseconds later.
const SHIFTS_NS: [u64; 5] = [0, MS / 10, MS, 10 * MS, 50 * MS];

impl<P: Parameters> Simulation<P> {
    /// The nearby timeline with this number: it has another seed for delays, losses and scheduling, and its faults begin up to
    /// 50 ms earlier or later.
    pub fn nearby(&self, timeline: &SimulationTimeline<P>, number: u64) -> SimulationTimeline<P> {
        typed_timeline(&self.core.nearby(&erase_timeline(timeline), number))
    }
}

impl Core {
    /// See [`Simulation::nearby`].
    pub fn nearby(&self, timeline: &CoreTimeline, number: u64) -> CoreTimeline {
        let mut stream = Stream::derive(mix(timeline.seed, number), "nearby");
        let seed = stream.below(1 << 63);
        let most_ns = SHIFTS_NS[(number % SHIFTS_NS.len() as u64) as usize];
        let mut plan = timeline.plan.clone();
        let times: OrderedSet<u64> = plan.faults.iter().map(|fault| fault.from_ns).collect();
        let mut shifts = OrderedMap::new();
        for &at_ns in times.range(..plan.heal_at_ns) {
            let before_ns = times.range(..at_ns).next_back().copied().unwrap_or(0);
            let after_ns =
                times.range(at_ns + 1..).next().map_or(plan.heal_at_ns, |ns| plan.heal_at_ns.min(*ns));
            // Less than half of the way to each neighbour.
            let [earlier_ns, later_ns] =
                [at_ns - before_ns, after_ns - at_ns].map(|gap_ns| most_ns.min(gap_ns.saturating_sub(1) / 2));
            shifts.insert(at_ns, stream.below(earlier_ns + later_ns + 1) as i64 - earlier_ns as i64);
        }
        // A test command can be over within microseconds.
        let holds_from_start = |fault: &Entry| {
            fault.from_ns == 0
                && matches!(&fault.action, Action::Custom(it) if it.name == holds::HOLD_THREADS)
        };
        if plan.faults.iter().any(holds_from_start) {
            shifts.insert(0, 0);
        }
        for fault in &mut plan.faults {
            fault.from_ns =
                fault.from_ns.saturating_add_signed(shifts.get(&fault.from_ns).copied().unwrap_or(0));
        }
        let mut nearby = SimulationTimeline { seed, ..timeline.with_plan(plan) };
        nearby.overrides.retain(|edit| !holds::is_selection(edit));
        unpin(&mut nearby);
        Circumstances::change(&mut nearby.overrides, |circumstances| circumstances.move_nearby(seed));
        nearby
    }
}

/// Lets the seed order the tasks and drop futures again, if the failure needs that. A pin names one step of one task, and after an edit
/// of the program it may name none. The same fail points stay enabled, and fire at other calls.
fn unpin(timeline: &mut CoreTimeline) {
    timeline.overrides.retain(|edit| !DecisionKind::Firing.has(edit));
    for kind in
        [DecisionKind::Cancellation, DecisionKind::Freedom, DecisionKind::Order, DecisionKind::TokioOrder]
    {
        if kind.pinned_in(&timeline.overrides).is_none_or(|kept| kept.is_empty()) {
            continue;
        }

        // With a pinned order of tokio's tasks, a seed takes no freedom. And after a wrong fix, an order may need one.
        let of_tokio = [DecisionKind::Freedom, DecisionKind::TokioOrder];
        let kinds = if of_tokio.contains(&kind) { &of_tokio[..] } else { &[kind] };
        timeline.overrides.retain(|edit| !kinds.iter().any(|kind| kind.has(edit)));
        if kind != DecisionKind::Cancellation {
            timeline.config.schedule = Schedule::Shuffled;
        }
    }
}

#[cfg(test)]
mod tests {
    use sim_runner::scenario::Scenario;
    use sim_runtime::decision::Decision;

    use super::*;
    use crate::nemesis::PlanConfig;

    #[test]
    fn an_order_of_tokio_tasks_is_varied_together_with_their_freedoms() {
        let simulation = Simulation::new("any").processes(1, |_| async {});
        let mut shrunk = simulation.timeline(2);
        DecisionKind::Freedom.pin(&mut shrunk.overrides, []);
        DecisionKind::TokioOrder.pin(&mut shrunk.overrides, [Decision { key: 1, value: 2 }]);

        assert_eq!(simulation.nearby(&shrunk, 0).overrides, simulation.timeline(2).overrides);
    }

    #[test]
    fn nearby_timelines_have_the_same_faults_in_the_same_order() {
        let simulation = Simulation::new("any").processes(3, |_| async {}).faults(PlanConfig::all());
        let (mut seeds, mut greatest_ns) = (OrderedSet::new(), 0);
        for number in 0..50 {
            let timeline = simulation.timeline(number / 5);
            let nearby = simulation.nearby(&timeline, number);
            assert!(seeds.insert(nearby.seed) && nearby == simulation.nearby(&timeline, number));
            assert_eq!((simulation.check(&nearby), &nearby.config), (Ok(()), &timeline.config));
            let pairs = || timeline.plan.faults.iter().zip(&nearby.plan.faults);
            let time = |fault: &Entry| fault.from_ns;
            assert_eq!(timeline.plan.faults.len(), nearby.plan.faults.len());
            for (was, is) in pairs() {
                assert_eq!(*was, Entry { from_ns: was.from_ns, ..is.clone() });
                assert!(
                    pairs().all(|(other, moved)| time(was).cmp(&time(other)) == time(is).cmp(&time(moved)))
                );
                greatest_ns = greatest_ns.max(time(was).abs_diff(time(is)));
            }
        }
        assert!((10 * MS..=50 * MS).contains(&greatest_ns), "{greatest_ns}");
    }
}
