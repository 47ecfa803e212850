//! Faults that a program defines, through the public API.

mod applied;
mod drawn;
mod manual;
mod refused;
mod searched;

use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_io::simulation::SimulationTimeline;
use sim_io::time::{Duration, sleep};
use sim_io::{CustomFault, FaultName, NodeId, Scenario, Simulation};
use sim_runner::shrink::{Settings, shrink};

const STALE: FaultName = FaultName::new("stale_reads");
const MS: u64 = 1_000_000;

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn stale() -> CustomFault {
    CustomFault::new(STALE).parameter("lag", 1..=20)
}

/// Three processes that do nothing, for two seconds.
fn idle() -> Simulation {
    Simulation::new("idle").processes(3, |_| std::future::pending::<()>()).duration(ms(2_000))
}

/// Three processes that call `step` every 10 ms, from 5 ms on.
fn stepping(step: fn(&sim_io::Node)) -> Simulation {
    idle().processes(3, move |me| async move {
        sleep(ms(5)).await;
        for _ in 0..300 {
            step(&me);
            sleep(ms(10)).await;
        }
    })
}

fn nodes(numbers: &[u16]) -> Target {
    Target::Nodes(numbers.iter().copied().map(NodeId).collect())
}

fn stale_at(at_ms: u64, struck: &[u16], lasts_ms: u64) -> PlannedCustomFault {
    PlannedCustomFault::new(STALE, When::At { at_ns: at_ms * MS }, nodes(struck), ms(lasts_ms))
}

/// A timeline whose only custom faults are these.
fn scripted(simulation: &Simulation, faults: &[PlannedCustomFault]) -> SimulationTimeline {
    let mut timeline = simulation.timeline(1);
    timeline.config.long_hold_per_million = 0;
    PlannedCustomFault::take_from(&mut timeline);
    faults.iter().for_each(|fault| fault.clone().add_to(&mut timeline));
    timeline
}

fn custom(timeline: &SimulationTimeline) -> Vec<PlannedCustomFault> {
    PlannedCustomFault::all_in(timeline)
}

fn shrunk(simulation: &Simulation, timeline: SimulationTimeline) -> SimulationTimeline {
    let settings = Settings { jobs: 1, seeds: 1, many_seeds: 1, ..Settings::default() };
    shrink(simulation, timeline, &settings, |_| {}).expect("the timeline fails").timeline
}
