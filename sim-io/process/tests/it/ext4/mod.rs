//! The journalled disk and a real ext4 leave the same states after the same calls and a power loss.
//!
//! The real one needs root, `mkfs.ext4` and loop devices. `SEQUENCES=500` compares more sequences, and `SEQUENCES=17-17` a single one.
#![allow(unsafe_code, reason = "the calls are raw system calls")]
#![expect(clippy::disallowed_methods, reason = "the calls are made on a real file system, too")]

mod calls;
mod state;
mod real;
mod simulated;
mod compare;

use std::collections::BTreeSet;
use std::io::Write as _;
use std::ops::RangeInclusive;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{env, fs, io, thread};

use sim_io::fs::DiskConfig;
use sim_io::simulation::Simulation;
use sim_io::{Cursor, FaultKind, Findings, Invariant, PlanConfig, View};
use sim_process::process;
use sim_runner::scenario::Scenario;
use test_needs::needs;
use test_support::quick_or_full;

use calls::Call::{self, *};
use calls::{COMMIT, Caller, TICK, sequence};
use compare::{Difference, Tally, compare};
use real::Ext4;
use simulated::{Kind, Sampled};
use state::{SECTOR, State, has_sector};

/// A state that can occur must be among those of so many seeds.
const MOST_SEEDS: u64 = 20_000;

/// The durable files that each case begins with.
const SETUP: [Call; 7] = [
    Create("a"),
    Write("a", 0, 100, b'a'),
    Create("b"),
    MakeFolder("d"),
    MakeFolder("d/e"),
    SyncAll,
    Sleep(TICK),
];

/// A rename whose fate shows whether a later sync has committed.
const MOVE: Call = Rename("d/e", "e");

const CASES: [&[Call]; 21] = [
    &[MOVE],
    &[MOVE, Fsync("a")],
    &[MOVE, Fsync("d")],
    &[MOVE, Chmod("a"), Fsync("a")],
    &[MOVE, Chmod("a"), Fdatasync("a")],
    &[MOVE, Write("a", 0, 50, b'x'), Fsync("a")],
    &[MOVE, Write("a", 0, 50, b'x'), Fdatasync("a")],
    &[Reserve("b", 9_000, false), Fsync("b"), Rename("a", "c"), Write("b", 0, 100, b'x'), Fdatasync("b")],
    &[Create("c"), Fdatasync("c")],
    &[Write("a", 100, 100, b'x'), COMMIT, MOVE, Fdatasync("a")],
    &[Write("b", 0, 9_000, b'x')],
    &[Write("b", 0, 9_000, b'x'), WriteBack("b", 1, 2), COMMIT],
    &[Write("a", 100, 8_900, b'x'), Fsync("a"), SetLen("a", 50)],
    &[SetLen("a", 50), Write("a", 50, 100, b'x')],
    &[SetLen("a", 50), Write("a", 50, 100, b'x'), COMMIT],
    &[SetLen("a", 50), COMMIT, Write("a", 50, 100, b'x'), COMMIT],
    &[Write("a", 100, 100, b'x'), Write("a", 9_000, 100, b'y')],
    &[Write("b", 0, 100, b'x'), Write("b", 9_000, 100, b'y'), WriteBack("b", 0, 1), COMMIT],
    &[SetLen("a", 0), Write("a", 0, 50, b'x'), Close("a"), Wait("a"), COMMIT],
    &[Write("b", 0, 5_000, b'x'), Rename("b", "a"), Wait("a"), MOVE, COMMIT],
    &[Reserve("b", 100, false), Write("b", 0, 100, b'x'), Rename("b", "a"), Wait("a"), COMMIT],
];

fn with_setup(calls: &[Call]) -> Vec<Call> {
    [&SETUP, calls].concat()
}

fn seeds(count: u64) -> RangeInclusive<u64> {
    let Ok(text) = env::var("SEQUENCES") else { return 1..=count };
    let (first, last) = text.split_once('-').unwrap_or(("1", &text));
    let number = |text: &str| text.parse().expect("SEQUENCES is N or FIRST-LAST");
    number(first)..=number(last)
}

fn compare_all(sequences: impl Iterator<Item = (u64, Vec<Call>)>) {
    let (ext4, mut tally) = (Ext4::new().expect("an image"), Tally::default());
    let mut differences = 0;
    for (number, calls) in sequences {
        if let Err(difference) = compare(&ext4, &calls, (Kind::Ext4, &calls, MOST_SEEDS), &mut tally) {
            println!("sequence {number}: {difference:?}");
            differences += 1;
        }
    }
    println!("{tally:?}");
    assert_eq!(differences, 0);
}

#[needs(ext4)]
#[test]
fn chosen_calls_leave_the_states_of_a_real_ext4() {
    compare_all((0..).zip(CASES.map(with_setup)));
}

#[needs(ext4)]
#[test]
fn random_calls_leave_the_states_of_a_real_ext4() {
    compare_all(seeds(quick_or_full(3, 200)).map(|seed| (seed, sequence(seed))));
}

#[needs(ext4)]
#[test]
fn the_comparison_fails_in_both_directions() {
    let (ext4, tally) = (Ext4::new().expect("an image"), &mut Tally::default());
    let calls = with_setup(&[Create("c"), Fsync("c")]);
    let too_weak = compare(&ext4, &calls, (Kind::Posix, &calls, 100), tally);
    assert!(matches!(too_weak, Err(Difference::Invented(_))), "{too_weak:?}");
    let too_strong = compare(&ext4, &[MakeFolder("d")], (Kind::Ext4, &[MakeFolder("d"), COMMIT], 100), tally);
    assert!(matches!(too_strong, Err(Difference::Hidden(_))), "{too_strong:?}");
}

/// The states that the simulated ext4 leaves after the setup and `calls`.
fn states(calls: &[Call]) -> Vec<String> {
    Sampled::new(Kind::Ext4, &with_setup(calls), 60).states.iter().map(|state| format!("{state:?}")).collect()
}

/// On a real ext4, real time decides these. Each state was seen there.
#[test]
fn time_decides_some_states() {
    let replace = [Write("b", 0, 50, b'x'), Rename("b", "a")];
    assert_eq!(states(&[&replace[..], &[COMMIT]].concat()), ["a=50_ d/ d/e/", "a=50x d/ d/e/"]);
    assert_eq!(states(&[&replace[..], &[Sleep(TICK), COMMIT]].concat()), ["a=50x d/ d/e/"]);

    let write = Write("a", 0, 100, b'x');
    let (lost, kept) = ("a=100x b= d/ d/e/", "a=100x b= d/ e/");
    assert_eq!(states(&[write, Fsync("a"), MOVE, write, Fsync("a")]), [lost, kept]);
    assert_eq!(states(&[write, Fsync("a"), MOVE, Sleep(TICK), write, Fsync("a")]), [kept]);

    let after = |seconds| states(&[write, Fsync("a"), MOVE, Sleep(Duration::from_secs(seconds))]);
    assert_eq!(after(5), [lost, kept]);
    assert_eq!(after(6), [kept]);
}

#[test]
fn the_commit_of_a_cut_stores_later_writes_to_its_block() {
    let (cut, append) = (SetLen("a", 50), Write("a", 50, 100, b'x'));
    assert_eq!(states(&[cut, append, COMMIT]).len(), 1);
    assert!(states(&[cut, COMMIT, append, COMMIT]).len() > 1);
}

/// On `posix`, files and sectors have fates of their own. So it is enough to find the names, and each sector with its file's length.
#[test]
fn posix_allows_every_state_of_ext4() {
    for calls in CASES.map(with_setup).into_iter().chain(seeds(quick_or_full(5, 300)).map(sequence)) {
        let mut posix = Sampled::new(Kind::Posix, &calls, 0);
        for state in Sampled::new(Kind::Ext4, &calls, 30).states {
            let mut allows = |wanted: &dyn Fn(&State) -> bool| {
                let is_found = posix.finds(MOST_SEEDS, |other| other.has_names_of(&state) && wanted(other));
                assert!(is_found, "{state:?} after {calls:?}");
            };
            allows(&|_| true);
            for (name, file) in &state.files {
                allows(&|other| other.files[name].len() == file.len());
                for sector in 0..file.len().div_ceil(SECTOR) {
                    allows(&|other| {
                        other.files[name].len() == file.len() && has_sector(&other.files[name], file, sector)
                    });
                }
            }
        }
    }
}

/// Collects what the node prints after the power loss.
struct Outcomes {
    seen: Cursor,
    found: Arc<Mutex<BTreeSet<String>>>,
}

impl Invariant for Outcomes {
    fn name(&self) -> &'static str {
        "outcomes"
    }

    fn observe(&mut self, view: &View<'_>, _found: &mut Findings) {
        let lines = view.since("stdout", &mut self.seen).filter_map(|event| event.text("line").ok());
        self.found.lock().expect("no run panics").extend(lines.map(str::to_owned));
    }
}

/// The states that a node process finds after the setup, `act` and a power loss.
fn states_in_a_node(act: fn(&mut Caller<'_>) -> io::Result<()>) -> Vec<String> {
    let found = Arc::new(Mutex::new(BTreeSet::new()));
    let outcomes = found.clone();
    let faults = PlanConfig { first_ms: 200, every_min_ms: 900, ..PlanConfig::only(&[FaultKind::PowerOff]) };
    let simulation = Simulation::new("ext4")
        .processes(1, move |me| {
            process(move || -> io::Result<()> {
                let mut caller = Caller { root: Path::new("test"), open: Vec::new() };
                if me.incarnation == 1 {
                    fs::create_dir(caller.root)?;
                    SETUP.into_iter().try_for_each(|call| caller.call(call))?;
                    act(&mut caller)?;
                } else {
                    println!("{:?}", State::read(caller.root)?);
                }
                thread::sleep(Duration::from_secs(3_600));
                Ok(())
            })
        })
        .disk(DiskConfig {
            journalled: true,
            fsync_min_us: 400,
            fsync_max_us: 1_200,
            ..DiskConfig::default()
        })
        .duration(Duration::from_secs(1))
        .faults(PlanConfig { every_max_ms: 1_000, ..faults })
        .invariant(move || Outcomes { seen: Cursor::default(), found: outcomes.clone() });
    for seed in 1..=quick_or_full(6, 40) {
        assert_eq!(simulation.run_seed(seed).findings.first(), None, "seed {seed}");
    }
    found.lock().expect("no run panics").iter().cloned().collect()
}

/// Each file, and the move, is durable only if its system calls have told the journal.
#[sim_io::test]
fn system_calls_reach_the_journal() {
    let written_back = states_in_a_node(|caller| {
        #[repr(align(512))]
        struct Aligned([u8; SECTOR]);
        let mut direct =
            fs::File::options().write(true).create_new(true).custom_flags(libc::O_DIRECT).open("test/c")?;
        direct.write_all(&Aligned([b'z'; SECTOR]).0)?;
        fs::write("test/a", "xx")?;
        caller.call(Wait("a"))?;
        let calls = [
            Create("f"),
            Fsync("f"),
            Write("b", 0, 50, b'y'),
            WriteBack("b", 0, 1),
            MOVE,
            Chmod("f"),
            Fsync("f"),
        ];
        calls.into_iter().try_for_each(|call| caller.call(call))
    });
    assert_eq!(written_back, ["a=2x b=50y c=512z f= d/ e/"]);

    // The `stat` before each call gives the next write a new time, even within a tick.
    let stamped = states_in_a_node(|caller| {
        let write = Write("a", 0, 100, b'x');
        [write, Fsync("a"), MOVE, write, Fsync("a")].into_iter().try_for_each(|call| caller.call(call))
    });
    assert_eq!(stamped, ["a=100x b= d/ e/"]);
}
