//! The output of the runs that have not come to their verdict, so that a hang or an abandoned run loses no failed test.
//!
//! It is read only after the search. Until then, a runner may still repeat a failed test, and pass.
//!
//! Invariant: no run reads the output of another.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use sim_runtime::secrets::Secrets;
use sim_runtime::verdict::Failure;

use super::verdict::{Verdict, of_test};
use faultrun_common::test_output::runners::failed_tests;

/// By seed.
static RUNS: Mutex<BTreeMap<u64, (SharedTranscript, Secrets)>> = Mutex::new(BTreeMap::new());

fn runs() -> MutexGuard<'static, BTreeMap<u64, (SharedTranscript, Secrets)>> {
    RUNS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What a run has shown so far.
#[derive(Default)]
pub(super) struct Transcript {
    /// The failures of its finished steps.
    pub(super) verdicts: Vec<Verdict>,
    /// The last lines of its current step, from both streams.
    pub(super) lines: VecDeque<String>,
}

/// A transcript that the thread of the campaign can read.
#[derive(Clone, Default)]
pub(super) struct SharedTranscript(Arc<Mutex<Transcript>>);

impl SharedTranscript {
    pub(super) fn lock(&self) -> MutexGuard<'_, Transcript> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(super) fn begin(seed: u64, transcript: &SharedTranscript, secrets: &Secrets) {
    runs().insert(seed, (transcript.clone(), secrets.clone()));
}

/// Forgets a run that has passed. A failed one stays, since it may have ended just after it was abandoned.
pub(super) fn forget(seed: u64) {
    runs().remove(&seed);
}

/// The failures that the run of `seed` has shown.
pub(super) fn failures(seed: u64) -> Vec<Failure> {
    let Some((transcript, secrets)) = runs().get(&seed).cloned() else { return Vec::new() };
    let transcript = transcript.lock();
    let lines = Vec::from_iter(transcript.lines.iter().map(String::as_str));
    let printed = failed_tests(&lines).into_iter().map(|test| of_test(test, None));

    let failure = |Verdict { category, property, shape, details }| {
        let details = details.notes([format!("this is from seed {seed}, whose run did not end")]);
        Failure {
            category,
            property: property.to_owned(),
            shape,
            evidence: secrets.masked(&details.to_string()).into_owned(),
            time_ns: 0,
            record: 0,
        }
    };
    transcript.verdicts.iter().cloned().chain(printed).map(failure).collect()
}
