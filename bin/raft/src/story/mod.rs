//! Stories of Raft: describes records and messages, and finds the evidence of failures.
//!
//! | module | contents |
//! |---|---|
//! | `words` | names of operations, values and messages |
//! | `history` | the records that changed the state of a node |
//! | `beliefs` | configurations, leases and pre-votes as causes |
//! | `describer`, `logs`, `snapshots`, `messages`, `reads`, `restarts` | text and causes of records and messages |
//! | `inputs` | text of the records that only oracles read |
//! | `evidence` | votes, losses and operations that explain a failure |
//! | `states` | the servers at the end of a stall |
//!
//! Messages are decoded from the bytes that were sent; the state of disks comes from records of the devices. The planted
//! defect is never read.
//!
//! Not here: selection and layout (`sim_io::story`).

mod words;
mod beliefs;
mod history;
mod describer;
mod logs;
mod snapshots;
mod messages;
mod reads;
mod restarts;
mod inputs;
mod evidence;
mod states;

use linearizability::{Options, Verdict};
use oracles::internal::{Property, Recorder};
use sim_io::simulation::Recorded;
use sim_io::story::{Proof, Story, TimelineEntries};
use sim_runtime::details::Stall;
use sim_runtime::verdict::Category;

use super::flapping;
use super::parameters::Parameters;
use describer::Describer;

/// The story of a recorded run.
pub(super) fn read(recorded: &Recorded<Parameters>) -> Story {
    let Recorded { report, tape, run, .. } = recorded;
    let mut describer = Describer::new(&run.processes());
    describer.failed_at = report.findings.first().map(|first| first.record.min(tape.records.len() as u64));
    describer.read_operations(tape);
    describer.read_power_losses(tape);
    let entries = TimelineEntries::read(tape, &mut describer);
    let mut proof = Proof::of_first(&report.findings, &entries, tape);
    if let Some(failure) = report.findings.first() {
        if failure.category == Category::Linearizability
            && let Verdict::Violation(violation) = run.shared::<Recorder>().judge(&Options::default())
        {
            let noticed = proof.noticed;
            proof = Proof { noticed, ..describer.operations_without_order(&violation, &entries) };
        }
        describer.add_evidence(failure, &mut proof);
        if let Some(stall) = failure.details().part::<Stall>() {
            proof.sentences.splice(1..1, describer.states_of(&stall.nodes));
            proof.roots.extend(describer.election_among(&stall.nodes));
            proof.roots.extend(describer.unanswered_among(&stall.nodes));
        }
        if failure.property == Property::Liveness.name() {
            proof.sentences.extend(describer.states_of(&run.processes()));
            proof.sentences.extend(flapping::sentence(tape, failure.record));
        }
    }
    Story::new(entries, proof, describer)
}
