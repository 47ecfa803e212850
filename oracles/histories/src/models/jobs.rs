//! `jobs`: each accepted job runs. The runs are a set that only grows, and that may have a job several times.
//!
//! Not here: the reads of a set, and what its final reads must have (`set`).

use super::elements::Elements;
use super::final_reads::FinalReads;
use super::set::{duplicate, final_states, reads, writes_after_faults};
use crate::note::{NoteKind, Notes};
use crate::operation::Operation;
use crate::{Malformed, Options, Verdict};

/// In a history that marks no job as submitted after the faults, processing has stopped if so many of the last are missing.
const LAST_JOBS: usize = 3;

pub fn check(
    operations: &[Operation<'_>],
    options: &Options,
    notes: &mut Notes,
) -> Result<Verdict, Malformed> {
    let jobs = Elements::inserted_by("submit", operations)?;
    let reads = match reads(operations, &jobs)? {
        Ok(reads) => reads,
        Err(anomaly) => return Ok(Verdict::Invalid(anomaly)),
    };
    let accepted: Vec<_> = operations.iter().filter(|job| !job.is_read() && job.is_ok()).collect();
    let mut closing = writes_after_faults(operations);
    if closing.is_empty() {
        closing.extend(accepted.last_chunk::<LAST_JOBS>().into_iter().flatten());
    }
    let verdict = final_states(&FinalReads::new(operations), &jobs, &reads, &closing, notes);
    match duplicate(&jobs, &reads) {
        Some(mut anomaly) if options.exactly_once => {
            anomaly.others.extend(verdict.anomaly().cloned());
            return Ok(Verdict::Invalid(anomaly));
        }
        Some(anomaly) => notes.add(NoteKind::RepeatedJob, 1, anomaly.explanation),
        None => {}
    }
    Ok(match verdict {
        Verdict::Valid if accepted.is_empty() => Verdict::Undecided("no job was accepted".to_owned()),
        verdict => verdict,
    })
}
