//! How often each fault struck, by the names that the user knows.
//!
//! Probes and idle time are in the plan, and are no faults. A fault at an automatic moment counts as the kind that enables it.

use sim_io::FaultKind;
use sim_io::simulation::{IDLE, PROBING};
use sim_runtime::counter::Counter;
use sim_runtime::device::Coverage;
use sim_world::holds::{self, HOLD_THREADS};
use sim_world::nemesis::DEPLOY_STOPS;

/// Each enabled fault with its count, which may be 0. `enabled` has the names, where the user chooses faults by name.
pub(crate) fn counts<'a>(coverage: &'a Coverage, enabled: Option<&'a [String]>) -> Vec<(&'a str, u64)> {
    match enabled {
        Some(names) => names.iter().map(|name| (name.as_str(), named(coverage, name))).collect(),
        None => counted(coverage),
    }
}

/// The number of faults that began.
pub(crate) fn total(coverage: &Coverage) -> u64 {
    counted(coverage).iter().map(|(_, count)| count).sum()
}

/// For a name of [`Simulation::enabled_faults`](sim_io::Simulation::enabled_faults).
fn named(coverage: &Coverage, name: &str) -> u64 {
    let custom = |name| coverage.get(&Counter::CustomFault(name).stored_name());
    match FaultKind::ALL.into_iter().find(|kind| kind.name() == name) {
        Some(kind) => of_kind(coverage, kind),
        None if name == "rolling_deploy" => coverage.get(DEPLOY_STOPS),
        // A fault that has held no thread has tested nothing.
        None if name == HOLD_THREADS.as_str() => custom(name).min(coverage.get(holds::COUNTER)),
        None if name == "long_outage" => custom(IDLE.as_str()),
        None => custom(name),
    }
}

/// The faults that have a counter.
fn counted(coverage: &Coverage) -> Vec<(&str, u64)> {
    let is_own = |name: &str| {
        ![IDLE, PROBING].iter().any(|steering| steering.as_str() == name)
            && !FaultKind::ALL.iter().any(|kind| kind.at_moments().any(|moment| moment.as_str() == name))
    };
    let custom = coverage.counters().filter_map(|(counter, count)| match counter {
        Counter::CustomFault(name) if is_own(name) => Some((name, count)),
        _ => None,
    });
    let is_enabled = |kind: &FaultKind| coverage.iter().any(|(name, _)| kind.counters().contains(&name));
    let kinds = FaultKind::ALL.into_iter().map(|kind| (kind, of_kind(coverage, kind)));
    let kinds = kinds
        .filter(|(kind, count)| *count > 0 || is_enabled(kind))
        .map(|(kind, count)| (kind.total_name(), count));
    let stops = Some(("stops by a deploy", coverage.get(DEPLOY_STOPS))).filter(|(_, count)| *count > 0);
    custom.chain(kinds).chain(stops).collect()
}

fn of_kind(coverage: &Coverage, kind: FaultKind) -> u64 {
    let whole: u64 = kind.counters().iter().map(|counter| coverage.get(counter)).sum();
    let single: u64 =
        kind.at_moments().map(|name| coverage.get(&Counter::CustomFault(name.as_str()).stored_name())).sum();
    // The counters of kills include the steps of a deploy, each of which stops one server.
    let stops = if kind == FaultKind::Kill { coverage.get(DEPLOY_STOPS) } else { 0 };
    whole.saturating_sub(stops) + single
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deploys_are_no_crashes_probes_are_no_faults_and_a_moment_counts_as_its_kind() {
        let mut coverage = Coverage::default();
        coverage.add("crashes: one", 5);
        coverage.add(DEPLOY_STOPS, 3);
        coverage.add("custom fault: probing", 4);
        coverage.add("custom fault: idle", 1);
        coverage.add("custom fault: moment: caller gives up", 2);
        coverage.add("custom fault: bounce", 0);
        let expected =
            [("bounce", 0), ("crashes", 2), ("failovers of a load balancer", 2), ("stops by a deploy", 3)];
        assert_eq!(counted(&coverage), expected);
        let names = ["kill", "rolling_deploy", "reset_connections", "long_outage", "bounce"];
        assert_eq!(names.map(|name| named(&coverage, name)), [2, 3, 2, 1, 0]);
    }
}
