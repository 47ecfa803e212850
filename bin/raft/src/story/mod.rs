//! Stories of Raft: describes records and messages, and finds the evidence of failures.
//!
//! | module | contents |
//! |---|---|
//! | `words` | names of operations, values and messages |
//! | `history` | the records that changed the state of a node |
//! | `beliefs` | configurations, leases and pre-votes as causes |
//! | `announcement` | which record has announced a message |
//! | `stalled` | what is known of a stall |
//! | `describer`, `logs`, `snapshots`, `messages`, `reads`, `restarts` | text and causes of records and messages |
//! | `inputs` | text of the records that only oracles read |
//! | `evidence` | votes, losses and operations that explain a failure |
//! | `states` | the servers at the end of a stall |
//! | `stuck` | the one among them that is at fault |
//!
//! Messages are decoded from the bytes that were sent; the state of disks comes from records of the devices. The planted
//! defect is never read.
//!
//! Not here: selection and layout (`sim_io::story`).

mod words;
mod beliefs;
mod history;
mod announcement;
mod stalled;
mod describer;
mod logs;
mod snapshots;
mod messages;
mod reads;
mod restarts;
mod inputs;
mod evidence;
mod states;
mod stuck;

use linearizability::{Options, Verdict};
use oracles::internal::{Property, Recorder};
use sim_io::simulation::Recorded;
use sim_io::story::{Proof, Story, TimelineEntries};
use sim_runtime::details::Stall;
use sim_runtime::verdict::{Category, Failure};

use super::flapping;
use super::parameters::Parameters;
use describer::Describer;
use stalled::{Finding, Stalled};

/// The story of a recorded run.
pub(super) fn read(recorded: &Recorded<Parameters>) -> Story {
    let Recorded { report, tape, run, .. } = recorded;
    let mut describer = Describer::new(&run.processes());
    describer.failed_at = report.findings.first().map(|first| first.record.min(tape.records.len() as u64));
    describer.stalled = report.findings.first().and_then(|first| stalled(first, recorded));
    describer.read_operations(tape);
    describer.read_power_losses(tape);
    let entries = TimelineEntries::read(tape, &mut describer);
    let mut proof = Proof::of_first(&report.findings, &entries, tape);
    let mut cause = None;
    if let Some(failure) = report.findings.first() {
        if failure.category == Category::Linearizability
            && let Verdict::Violation(violation) = run.shared::<Recorder>().judge(&Options::default())
        {
            let noticed = proof.noticed;
            proof = Proof { noticed, ..describer.operations_without_order(&violation, &entries) };
        }
        // A rule that was broken first is the cause, and all else follows from it.
        let has_earlier_rule = report.findings.origin().is_some();
        let needs_cause = !has_earlier_rule && describer.stalled.is_none();
        cause = describer.add_evidence(failure, needs_cause, tape, &mut proof);

        let found = describer.stalled.take().and_then(|stalled| stalled.found);
        add_states(failure, found.as_ref(), &describer, recorded, &mut proof);
        cause = cause.or(found.map(|found| found.cause).filter(|_| !has_earlier_rule));
    }
    cause.into_iter().fold(Story::new(entries, proof, describer), Story::with_cause)
}

/// Adds the state of the servers that are stuck, or else of all that a stall concerns.
fn add_states(
    failure: &Failure,
    found: Option<&Finding>,
    describer: &Describer,
    recorded: &Recorded<Parameters>,
    proof: &mut Proof,
) {
    let stuck = found.map(|found| &found.nodes);
    if let Some(stall) = failure.details().part::<Stall>() {
        let stuck = stuck.unwrap_or(&stall.nodes);
        proof.sentences.splice(1..1, describer.states_of(stuck));
        proof.roots.extend(describer.election_among(&stall.nodes));
        proof.roots.extend(describer.unanswered_among(stuck));
    } else if failure.property == Property::Liveness.name() {
        // If the oracle names no records, the proof has merely the last ones of the run.
        if found.is_some() && failure.compared().records.is_empty() {
            proof.sentences.truncate(1);
            proof.roots.clear();
            proof.latest.clear();
        }
        proof.sentences.extend(describer.states_of(stuck.unwrap_or(&recorded.run.processes())));
        proof.sentences.extend(flapping::sentence(&recorded.tape, failure.record));
    }
    // The code of these records is innocent, so they must not join those that an oracle has named.
    if failure.compared().records.is_empty() {
        proof.roots.extend(found.iter().flat_map(|found| &found.records));
    }
}

/// `None` unless `failure` says that work does not advance.
fn stalled(failure: &Failure, recorded: &Recorded<Parameters>) -> Option<Stalled> {
    let mut servers = recorded.run.processes();
    if let Some(Stall { nodes, since_ns }) = failure.details().part() {
        servers.retain(|server| nodes.contains(server));
        let driver = nodes.first().copied().filter(|node| servers.contains(node));
        let concerns_clients = servers.len() < nodes.len();
        return Some(Stalled::new(servers, driver, concerns_clients, since_ns.midpoint(failure.time_ns)));
    }

    let healed_ns = recorded.timeline.plan.heal_at_ns;
    let is_about_recovery =
        failure.property == Property::Liveness.name() || failure.category == Category::Stuck;
    let is_stall = is_about_recovery && failure.time_ns > healed_ns;
    is_stall.then(|| Stalled::new(servers, None, true, healed_ns.midpoint(failure.time_ns)))
}
