//! Random sequences of system calls give the same results on Linux and in a node. A sequence that differs is shrunk and printed.
//!
//! `SEQUENCES=5000` runs more sequences of each theme, and `SEQUENCES=17-17` a single one.
#![allow(unsafe_code, reason = "the sequences make raw system calls")]
#![expect(clippy::disallowed_methods, reason = "the sequences use std as programs do")]

#[macro_use]
mod caller;
mod descriptors;
mod files;
mod renames;
mod sockets;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{env, thread};

use caller::{Call, Caller};
use rand_core::{Rng, SeedableRng};
use rand_xoshiro::SplitMix64;
use sim_io::{Cursor, Findings, Invariant, Scenario, Simulation, View};
use sim_process::process;

use crate::native::natively;

const SEQUENCES: &str = "20";
const CALLS: usize = 60;
/// A test ends when it has found this many calls that differ.
const MOST_DIFFERENCES: usize = 6;

/// A call and the seed of its arguments, which stay the same when other steps are removed.
type Step = (Call, u64);

/// Each sequence has the calls of `setup`, and then random ones of `groups`.
fn check(setup: &[Call], groups: &[&[Call]]) {
    let range = env::var("SEQUENCES").unwrap_or(SEQUENCES.to_owned());
    let (first, last) = range.split_once('-').unwrap_or(("1", &range));
    let (calls, mut differences) = (groups.concat(), BTreeMap::new());
    for seed in first.parse().unwrap()..=last.parse().unwrap() {
        let mut random = SplitMix64::seed_from_u64(seed);
        let mut sequence = setup.to_vec();
        sequence.extend((0..CALLS).map(|_| calls[random.next_u32() as usize % calls.len()]));
        let steps: Vec<Step> = sequence.into_iter().map(|call| (call, random.next_u64())).collect();
        if let Some(found) = difference(&steps) {
            differences
                .entry(found.call.clone())
                .or_insert_with(|| format!("sequence {seed}:\n{}", shrink(steps, found).text));
        }
        if differences.len() == MOST_DIFFERENCES {
            break;
        }
    }
    assert!(differences.is_empty(), "{}", Vec::from_iter(differences.into_values()).join("\n"));
}

struct Difference {
    step: usize,
    call: String,
    text: String,
}

fn difference(steps: &[Step]) -> Option<Difference> {
    let simulated = in_node(steps);
    let compare = |pause_ms| {
        let native = natively(|| {
            let mut lines = String::new();
            execute(steps, Duration::from_millis(pause_ms), |line| lines += &format!("{line}\n"));
            lines
        });
        let (step, line) = native.lines().enumerate().find(|(step, line)| simulated[*step] != *line)?;
        let before: String = native.lines().take(step).map(|line| format!("         {line}\n")).collect();
        let text = format!("{before}  Linux: {line}\n  node:  {}", simulated[step]);
        Some(Difference { step, call: line.split('(').next()?.to_owned(), text })
    };
    // A busy Linux may deliver a packet on loopback after the call that sent it has returned.
    compare(0).and_then(|_| compare(2)).and_then(|_| compare(20))
}

fn shrink(mut steps: Vec<Step>, mut found: Difference) -> Difference {
    steps.truncate(found.step + 1);
    for size in [16, 4, 1, 1] {
        for start in (0..found.step).step_by(size).rev() {
            let mut fewer = steps.clone();
            fewer.drain(start.min(found.step)..(start + size).min(found.step));
            if let Some(smaller) = difference(&fewer).filter(|smaller| smaller.call == found.call) {
                fewer.truncate(smaller.step + 1);
                (steps, found) = (fewer, smaller);
            }
        }
    }
    found
}

/// Reports one line for each step.
fn execute(steps: &[Step], pause: Duration, mut report: impl FnMut(&str)) {
    let mut caller = Caller::new();
    for (call, seed) in steps {
        report(&caller.run(*call, *seed));
        thread::sleep(pause);
    }
}

/// The lines of the steps. If the run fails, the last line is its failure.
fn in_node(steps: &[Step]) -> Vec<String> {
    let (count, steps, lines) = (steps.len(), steps.to_vec(), Arc::default());
    let collected = Arc::clone(&lines);
    let report = Simulation::new("differential")
        .workloads(1, move |_| {
            let steps = steps.clone();
            process(move || execute(&steps, Duration::ZERO, |line| tracing::info!(line, "step")))
        })
        .invariant(move || Collector(Cursor::default(), Arc::clone(&collected)))
        .run_seed(1);
    let mut lines = lines.lock().unwrap().clone();
    if let Some(failure) = report.findings.first() {
        lines.truncate(count - 1);
        lines.push(failure.evidence.clone());
    }
    lines
}

struct Collector(Cursor, Arc<Mutex<Vec<String>>>);

impl Invariant for Collector {
    fn name(&self) -> &'static str {
        "collector"
    }

    fn observe(&mut self, view: &View<'_>, _: &mut Findings) {
        for event in view.since("step", &mut self.0) {
            self.1.lock().unwrap().push(event.text("line").unwrap().to_owned());
        }
    }
}

#[sim_io::test]
fn a_difference_is_shrunk_to_its_call() {
    let mut steps: Vec<Step> = files::NAMES.iter().copied().zip(1..).collect();
    steps.insert(9, (|c| c.note(env::current_dir().unwrap()), 0));
    let found = difference(&steps).unwrap();
    assert_eq!(found.step, 9, "{}", found.text);
    assert_eq!(shrink(steps, found).step, 0);
}

#[sim_io::test]
fn names_and_links() {
    check(&[files::TREE, files::CREATE], &[files::NAMES]);
}

#[sim_io::test]
fn contents() {
    check(&[files::CREATE; 5], &[files::CONTENTS, descriptors::TRANSFERS, descriptors::TABLE]);
}

#[sim_io::test]
fn locks() {
    check(&[files::CREATE; 5], &[files::LOCKS, files::LOCKS, files::LOCKS, descriptors::TABLE]);
}

#[sim_io::test]
fn mappings() {
    check(&[files::CREATE; 5], &[files::MAPPINGS, files::MAPPINGS, files::MAPPINGS, files::CONTENTS]);
}

#[sim_io::test]
fn pipes() {
    use descriptors::{PIPE, PIPES, READINESS, TABLE, TRANSFERS};
    check(&[PIPE; 2], &[PIPES, TRANSFERS, TRANSFERS, READINESS, TABLE]);
}

#[sim_io::test]
fn epoll() {
    use descriptors::{EPOLL, EVENTFD, NEW_EPOLL, PIPE, TABLE, TRANSFERS};
    check(
        &[NEW_EPOLL, PIPE, sockets::UNIX_PAIR, EVENTFD],
        &[EPOLL, EPOLL, EPOLL, TRANSFERS, TRANSFERS, TABLE],
    );
}

#[sim_io::test]
fn tcp() {
    use sockets::{ANY, TCP, TCP_PAIR};
    check(
        &[descriptors::NEW_EPOLL, TCP_PAIR, TCP[0]],
        &[TCP, ANY, descriptors::READINESS, descriptors::EPOLL],
    );
}

#[sim_io::test]
fn udp() {
    use sockets::{ANY, UDP};
    check(&[UDP[0]; 5], &[UDP, UDP, ANY, descriptors::READINESS]);
}

#[sim_io::test]
fn unix_sockets() {
    use sockets::{ANY, UNIX, UNIX_PAIR};
    check(&[UNIX_PAIR, UNIX[0], UNIX[0], UNIX[0]], &[UNIX, ANY, descriptors::READINESS]);
}
