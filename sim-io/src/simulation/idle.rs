//! Detects runs that test nothing: there are no nodes, or clients called the servers and never got an answer.
//!
//! Such a run passes all invariants. A wrong port is the usual reason for the second.

use sim_runtime::check::{Check, Need, State};
use sim_runtime::counter::Counter;
use sim_runtime::verdict::{Category, Failure, RunReport};

/// Turns the verdict of a passing run without any communication into `idle`.
pub(super) fn judge(report: &mut RunReport, nodes: u16) {
    if nodes == 0 {
        return add(report, "nodes", "there are no processes and no workloads".to_owned());
    }
    // A single node has no server to miss.
    if nodes == 1 {
        return;
    }
    let count = |name: &str| report.coverage.get(name);
    let (refused, unbound) =
        (count("connections refused"), count("datagrams to a port that nobody had bound"));
    let succeeded = count("connections opened") + count("datagrams delivered");
    if report.findings.category() != Category::Pass || refused + unbound == 0 || succeeded > 0 {
        return;
    }
    // A run that lists what it has not checked claims no more. In services without clients, only health checks may call.
    let is_left_out =
        |check: &Check| check.need == Need::Optional && matches!(check.state, State::NotApplicable(_));
    if report.findings.checks().iter().any(is_left_out)
        || report
            .coverage
            .iter()
            .any(|(name, _)| matches!(Counter::of_stored_name(name), Counter::NotChecked(_)))
    {
        return;
    }
    let evidence = format!(
        "no connection and no datagram reached its destination: {refused} connections were refused, {unbound} \
         datagrams were sent to unused ports"
    );
    add(report, "communication", evidence);
}

fn add(report: &mut RunReport, property: &str, evidence: String) {
    let failure = Failure::new(Category::Idle, property, "", evidence);
    report.findings.failures.push(failure.at(report.virtual_ns, report.records));
}
