//! The output of the runs that have not come to their verdict, so that a hang or an abandoned run loses no failed test.
//!
//! It is read only after the search. Until then, a runner may still repeat a failed test, and pass.
//!
//! Invariant: no run reads the output of another.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use sim_process::tokio_tasks::RunningTests;
use sim_runner::known::KnownFailures;
use sim_runtime::secrets::Secrets;
use sim_runtime::verdict::Failure;

use super::verdict::{Verdict, of_test};
use faultrun_common::test_output::results::unfinished_tests;
use faultrun_common::test_output::runners::failed_tests;

/// By seed.
static RUNS: Mutex<BTreeMap<u64, Run>> = Mutex::new(BTreeMap::new());

#[derive(Clone)]
struct Run {
    transcript: SharedTranscript,
    secrets: Secrets,
    /// The patterns of known failures.
    known: Vec<String>,
}

fn runs() -> MutexGuard<'static, BTreeMap<u64, Run>> {
    RUNS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What a run has shown so far.
#[derive(Default)]
pub(super) struct Transcript {
    /// The failures of its finished steps.
    pub(super) verdicts: Vec<Verdict>,
    /// The last lines of its current step, from both streams.
    pub(super) lines: VecDeque<String>,
    /// Those of its current process.
    running: RunningTests,
}

impl Transcript {
    /// Returns the list in which the next process is to name its tests.
    pub(super) fn begin_process(&mut self) -> RunningTests {
        self.running = RunningTests::default();
        self.running.clone()
    }
}

/// A transcript that the thread of the campaign can read.
#[derive(Clone, Default)]
pub(super) struct SharedTranscript(Arc<Mutex<Transcript>>);

impl SharedTranscript {
    pub(super) fn lock(&self) -> MutexGuard<'_, Transcript> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(super) fn begin(seed: u64, transcript: &SharedTranscript, secrets: &Secrets, known: &[String]) {
    let run = Run { transcript: transcript.clone(), secrets: secrets.clone(), known: known.to_vec() };
    runs().insert(seed, run);
}

/// Forgets a run that has passed. A failed one stays, since it may have ended just after it was abandoned.
pub(super) fn forget(seed: u64) {
    runs().remove(&seed);
}

/// The tests that the run of `seed` has begun and not ended, as far as its threads or its runner name them.
pub(super) fn running_tests(seed: u64) -> Vec<String> {
    let Some(Run { transcript, secrets, .. }) = runs().get(&seed).cloned() else { return Vec::new() };
    let transcript = transcript.lock();

    let mut names = transcript.running.lock().clone();
    if names.is_empty() {
        names = unfinished_tests(&Vec::from_iter(transcript.lines.iter().map(String::as_str)));
    }
    names.iter().map(|name| secrets.masked(name).into_owned()).collect()
}

/// The failures that the run of `seed` has shown, without the known ones.
pub(super) fn failures(seed: u64) -> Vec<Failure> {
    let Some(Run { transcript, secrets, known }) = runs().get(&seed).cloned() else { return Vec::new() };
    let transcript = transcript.lock();
    let lines = Vec::from_iter(transcript.lines.iter().map(String::as_str));
    let mut printed = Vec::from_iter(failed_tests(&lines).into_iter().map(|test| of_test(test, None)));

    // A runner prints its messages last, so nothing tells in which way these have failed.
    printed.retain(|test| !known.iter().any(|pattern| pattern.contains(&format!("`{}`", test.shape))));
    let mut patterns = KnownFailures::default();
    known.iter().for_each(|pattern| patterns.add(pattern).expect("no line of the file is blank"));

    let failure = |Verdict { category, property, shape, details }| {
        let details = details.notes([format!("this is from seed {seed}, whose run did not end")]);
        Failure::new(category, property, &shape, details.map_texts(|text| secrets.masked(text).into_owned()))
    };
    let all = transcript.verdicts.iter().cloned().chain(printed).map(failure);
    all.filter(|failure| !patterns.contains(failure)).collect()
}
