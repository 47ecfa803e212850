//! The journalled disk and a real ext4: after the same calls and a power loss, the real one has what the simulated one can have.
//!
//! The real file system is in a file, which is copied while the file system is mounted. The copy is what a power loss would leave.
//! That needs root, `mkfs.ext4` and loop devices.
#![expect(clippy::disallowed_methods, reason = "the calls are made on a real file system, too")]

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Seek, SeekFrom, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use sim_io::fs::DiskConfig;
use sim_io::simulation::Simulation;
use sim_io::{Cursor, FaultKind, Findings, Invariant, PlanConfig, View};
use sim_process::process;
use sim_runner::scenario::Scenario;

/// Calls on files in the current folder, up to the power loss.
type Calls = fn() -> io::Result<()>;

/// What a power loss leaves after some calls.
#[derive(Copy, Clone, PartialEq, Eq)]
enum Leaves {
    /// Always the same.
    One,
    /// This, or something else: it depends on what was written by then.
    Several,
}
use Leaves::{One, Several};
use test_needs::needs;
use test_support::quick_or_full;

fn create(name: &str, bytes: &[u8]) -> io::Result<File> {
    let mut file = File::options().read(true).write(true).create(true).truncate(true).open(name)?;
    file.write_all(bytes)?;
    Ok(file)
}

fn create_durably(name: &str, bytes: &[u8]) -> io::Result<File> {
    let file = create(name, bytes)?;
    file.sync_all()?;
    File::open(".")?.sync_all()?;
    Ok(file)
}

/// A sync of another file.
fn commit() -> io::Result<()> {
    create("other", b"o")?.sync_all()
}

const CALLS: [(&str, Leaves, Calls); 12] = [
    ("a new name", One, || {
        create("a", b"")?;
        commit()
    }),
    ("an append within a block", Several, || {
        create_durably("a", &[b'a'; 100])?.write_all(&[b'b'; 100])?;
        commit()
    }),
    ("an append to a new block", Several, || {
        create_durably("a", &[b'a'; 4_096])?.write_all(&[b'b'; 100])?;
        commit()
    }),
    ("an append that leaves the block", Several, || {
        create_durably("a", &[b'a'; 100])?.write_all(&[b'b'; 8_000])?;
        commit()
    }),
    ("a cut", One, || {
        create_durably("a", &[b'a'; 9_000])?.set_len(100)?;
        commit()
    }),
    ("a cut and an append", Several, || {
        let mut file = create_durably("a", &[b'a'; 9_000])?;
        file.set_len(100)?;
        file.seek(SeekFrom::End(0))?;
        file.write_all(&[b'b'; 8_000])?;
        commit()
    }),
    ("two writes to a new block", Several, || {
        let file = create_durably("a", &[b'a'; 100])?;
        file.write_all_at(&[b'b'; 8_000], 100)?;
        file.write_all_at(&[b'c'; 1_000], 5_000)?;
        commit()
    }),
    ("a write into a hole", Several, || {
        let file = create_durably("a", b"")?;
        file.set_len(8_192)?;
        file.write_all_at(&[b'b'; 100], 4_096)?;
        commit()
    }),
    ("a renamed file", One, || {
        create_durably("a", b"a")?;
        fs::rename("a", "b")?;
        commit()
    }),
    ("a file that replaces another one", One, || {
        create_durably("a", &[b'a'; 5_000])?;
        create("b", &[b'b'; 5_000])?;
        fs::rename("b", "a")?;
        commit()
    }),
    ("a file that replaces another one, and a sync of the folder", One, || {
        create_durably("a", &[b'a'; 5_000])?;
        create("b", &[b'b'; 5_000])?;
        fs::rename("b", "a")?;
        File::open(".")?.sync_all()
    }),
    ("data without a new length", Several, || {
        let file = create_durably("a", &[b'a'; 4_096])?;
        create("b", b"b")?;
        // Clocks of files are coarse: the file gets a new time with the write, or not.
        file.write_all_at(&[b'c'; 4_096], 0)?;
        file.sync_data()
    }),
];

/// Each file with its length and the bytes that occur in it.
fn contents(folder: &Path) -> io::Result<String> {
    let mut files = BTreeSet::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            let bytes = fs::read(entry.path())?;
            let kinds: BTreeSet<String> = bytes.iter().map(|byte| byte.escape_ascii().to_string()).collect();
            let kinds = kinds.into_iter().collect::<Vec<_>>().concat();
            files.insert(format!("{}: {} [{kinds}]", entry.file_name().display(), bytes.len()));
        }
    }
    Ok(files.into_iter().collect::<Vec<_>>().join(", "))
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

/// What the simulated disk can have after `calls` and a power loss. It is tried until that includes `expected`.
fn simulated(calls: Calls, expected: &str) -> BTreeSet<String> {
    const MOST_SEEDS: u64 = 500;
    const ENOUGH_SEEDS: u64 = quick_or_full(5, 20);
    let found = Arc::new(Mutex::new(BTreeSet::new()));
    let outcomes = found.clone();
    let faults = PlanConfig { first_ms: 200, every_min_ms: 900, ..PlanConfig::only(&[FaultKind::PowerOff]) };
    let simulation = Simulation::new("ext4")
        .processes(1, move |me| {
            process(move || -> io::Result<()> {
                if me.incarnation == 1 {
                    calls()?
                } else {
                    println!("{}", contents(Path::new("."))?)
                }
                thread::sleep(Duration::from_secs(3_600));
                Ok(())
            })
        })
        .disk(DiskConfig { journalled: true, ..DiskConfig::default() })
        .duration(Duration::from_secs(1))
        .faults(PlanConfig { every_max_ms: 1_000, ..faults })
        .invariant(move || Outcomes { seen: Cursor::default(), found: outcomes.clone() });
    let has_found = || found.lock().expect("no run panics").contains(expected);
    for seed in (1..=MOST_SEEDS).take_while(|seed| *seed <= ENOUGH_SEEDS || !has_found()) {
        assert_eq!(simulation.run_seed(seed).findings.first(), None, "seed {seed}");
    }
    found.lock().expect("no run panics").clone()
}

fn run(command: &str, arguments: &[&Path]) -> io::Result<()> {
    let mut words = command.split(' ');
    let output = Command::new(words.next().unwrap_or_default()).args(words).args(arguments).output()?;
    if output.status.success() {
        return Ok(());
    }
    Err(io::Error::other(format!("{command}: {}", String::from_utf8_lossy(&output.stderr).trim())))
}

/// What a real ext4 has after `calls` and a power loss.
fn real(calls: Calls, folder: &Path) -> io::Result<String> {
    let [disk, copy, mounted] = ["disk", "copy", "mounted"].map(|name| folder.join(name));
    let _ = fs::remove_file(&disk);
    File::create(&disk)?.set_len(16 << 20)?;
    run("mkfs.ext4 -q", &[&disk])?;
    fs::create_dir_all(&mounted)?;
    run("mount -o loop", &[&disk, &mounted])?;
    let before = std::env::current_dir()?;
    std::env::set_current_dir(&mounted)?;
    let called = calls();
    std::env::set_current_dir(before)?;
    let copied = called.and_then(|()| fs::copy(&disk, &copy));
    run("umount", &[&mounted])?;
    copied?;
    run("mount -o loop", &[&copy, &mounted])?;
    let found = contents(&mounted);
    run("umount", &[&mounted])?;
    found
}

/// Names and lengths.
fn without_bytes(contents: &str) -> Vec<&str> {
    contents.split(", ").filter_map(|file| file.split(" [").next()).collect()
}

/// Whether the simulated disk can have what was found. The real one can also have a new length and new blocks that read zero, if the power
/// fails before it has noted that they were written. That is rare, and not simulated.
fn can_have(possible: &BTreeSet<String>, found: &str) -> bool {
    let has_same_lengths = |one: &String| without_bytes(one) == without_bytes(found);
    possible.contains(found) || found.contains("\\x00") && possible.iter().any(has_same_lengths)
}

#[needs(ext4)]
#[sim_io::test]
fn a_real_ext4_does_what_the_simulated_one_can_do() {
    let folder = std::env::temp_dir().join(format!("ext4-{}", std::process::id()));
    fs::create_dir_all(&folder).expect("a temporary folder");
    for (name, leaves, calls) in CALLS {
        let found = real(calls, &folder).unwrap_or_else(|error| panic!("{name}: {error}"));
        let possible = simulated(calls, &found);
        assert!(can_have(&possible, &found), "{name}: {found:?} is not among {possible:#?}");
        assert!(leaves == Several || possible.len() == 1, "{name}: {possible:#?}");
    }
    fs::remove_dir_all(&folder).expect("nothing is mounted");
}
