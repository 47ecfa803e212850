//! A small store with planted defects: the judge finds them, and accepts the store without.
#![expect(clippy::disallowed_methods, reason = "the store uses std as programs do")]

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::sync::{Condvar, Mutex};
use std::thread;
use std::time::Duration;

use sim_engines::{Options, Workload, engine, engine_with};
use sim_io::Scenario;
use sim_io::simulation::Simulation;
use sim_process::process;
use sim_runtime::rng::hash_bytes;
use test_needs::quick;

/// What is wrong with the store.
#[derive(Copy, Clone, PartialEq, Eq)]
enum Defect {
    Nothing,
    /// It acknowledges before it syncs.
    NoSync,
    /// It writes to two logs in turn, and syncs only one.
    TwoLogs,
    /// It stores the keys of a write one by one.
    SeparateKeys,
    /// It goes on after a sync that has failed.
    IgnoresErrors,
    /// It refuses a log that ends within a line.
    RefusesTornLog,
    /// A client that writes while another one syncs waits for that sync, which may have begun before its write.
    SharesSyncs,
}

/// A line of a log: the number of the change, a checksum and the change.
fn line_of(number: u64, change: &str) -> String {
    format!("{number} {} {change}\n", hash_bytes(number, change.as_bytes()))
}

fn parse(line: &str) -> Option<(u64, &str)> {
    let mut parts = line.trim_end().splitn(3, ' ');
    let (number, change) = (parts.next()?.parse().ok()?, parts.nth(1)?);
    (line == line_of(number, change)).then_some((number, change))
}

/// The changes in a log, by number, and the bytes that they take.
fn read_log(mut log: &File) -> io::Result<(BTreeMap<u64, String>, u64)> {
    let mut bytes = Vec::new();
    log.read_to_end(&mut bytes)?;
    let (mut changes, mut len) = (BTreeMap::new(), 0);
    for line in bytes.split_inclusive(|byte| *byte == b'\n') {
        let Some((number, change)) = str::from_utf8(line).ok().and_then(parse) else { break };
        changes.insert(number, change.to_owned());
        len += line.len() as u64;
    }
    Ok((changes, len))
}

fn list(changes: &BTreeMap<u64, String>) {
    let mut contents = BTreeMap::new();
    for change in changes.values() {
        match change.split(' ').collect::<Vec<_>>()[..] {
            ["put", _, ref values @ ..] => {
                contents.extend(values.chunks(2).map(|entry| (entry[0], entry[1])));
            }
            ["delete", _, key] => drop(contents.remove(key)),
            _ => unreachable!("the log has changes only"),
        }
    }
    contents.iter().for_each(|(key, value)| println!("{key} {value}"));
}

/// A change as several ones of one key.
fn by_key(change: &str) -> Vec<String> {
    match change.split(' ').collect::<Vec<_>>()[..] {
        ["put", durability, ref values @ ..] => {
            values.chunks(2).map(|entry| format!("put {durability} {} {}", entry[0], entry[1])).collect()
        }
        _ => vec![change.to_owned()],
    }
}

struct Store {
    defect: Defect,
    logs: Vec<File>,
    changes: Mutex<BTreeMap<u64, String>>,
    is_syncing: Mutex<bool>,
    has_synced: Condvar,
}

impl Store {
    fn open(defect: Defect) -> io::Result<Self> {
        let names = if defect == Defect::TwoLogs { &["log0", "log1"][..] } else { &["log0"][..] };
        let (mut changes, mut logs) = (BTreeMap::new(), Vec::new());
        for name in names {
            let old = File::options().read(true).append(true).create(true).open(name)?;
            let (found, len) = read_log(&old)?;
            if defect == Defect::RefusesTornLog && len < old.metadata()?.len() {
                return Err(io::Error::other("the log is damaged"));
            }
            // After a sync that has failed, what was read may not be on the disk, and another sync does not write it.
            let mut log = File::create("new")?;
            found
                .iter()
                .try_for_each(|(number, change)| log.write_all(line_of(*number, change).as_bytes()))?;
            log.sync_all()?;
            fs::rename("new", name)?;
            changes.extend(found);
            logs.push(log);
        }
        File::open(".")?.sync_all()?;
        Ok(Self {
            defect,
            logs,
            changes: Mutex::new(changes),
            is_syncing: Mutex::default(),
            has_synced: Condvar::new(),
        })
    }

    /// Executes the next command; false at the end of the input.
    fn execute(&self) -> io::Result<bool> {
        let mut line = String::new();
        if io::stdin().read_line(&mut line)? == 0 {
            return Ok(false);
        }
        let (number, command) = line.trim_end().split_once(' ').expect("a command has a number");
        if command == "list" {
            list(&self.changes.lock().unwrap());
        } else {
            let log = self.append(command)?;
            if self.defect != Defect::NoSync && command.split(' ').nth(1) == Some("sync") {
                self.sync(log)?;
            }
        }
        println!("{number} ok");
        Ok(true)
    }

    /// Returns the log that has the change.
    fn append(&self, change: &str) -> io::Result<&File> {
        let mut changes = self.changes.lock().unwrap();
        let next = changes.keys().next_back().map_or(0, |last| last + 1);
        let mut log = &self.logs[next as usize % self.logs.len()];
        let parts =
            if self.defect == Defect::SeparateKeys { by_key(change) } else { vec![change.to_owned()] };
        for (number, change) in (next..).zip(parts) {
            log.write_all(line_of(number, &change).as_bytes())?;
            changes.insert(number, change);
        }
        Ok(log)
    }

    fn sync(&self, log: &File) -> io::Result<()> {
        if self.defect == Defect::SharesSyncs {
            let is_syncing = self.is_syncing.lock().unwrap();
            if *is_syncing {
                drop(self.has_synced.wait_while(is_syncing, |is_syncing| *is_syncing).unwrap());
                return Ok(());
            }
        }
        *self.is_syncing.lock().unwrap() = true;
        let synced = log.sync_data();
        *self.is_syncing.lock().unwrap() = false;
        self.has_synced.notify_all();
        if self.defect == Defect::IgnoresErrors { Ok(()) } else { synced }
    }
}

fn store(defect: Defect, clients: u64) -> io::Result<()> {
    let store = Store::open(defect)?;
    store.execute()?;
    thread::scope(|scope| {
        let serve = || -> io::Result<()> {
            while store.execute()? {}
            Ok(())
        };
        let clients: Vec<_> = (0..clients).map(|_| scope.spawn(serve)).collect();
        clients.into_iter().try_for_each(|client| client.join().unwrap())
    })
}

fn tested(defect: Defect) -> Simulation<Workload> {
    tested_with(Options::default(), defect)
}

fn tested_with(options: Options, defect: Defect) -> Simulation<Workload> {
    engine_with(options, move || process(move || store(defect, options.clients)))
}

#[quick(seeds = 4)]
#[sim_io::test(seeds = 100, check_determinism = 2)]
fn a_correct_store_passes() -> Simulation<Workload> {
    tested(Defect::Nothing)
}

/// A check makes twenty runs, so it takes a seed with short values. The full sizes of the passing tests check other seeds too.
#[sim_io::test]
fn runs_of_a_correct_store_repeat() {
    let simulation = tested_with(THREE_CLIENTS, Defect::Nothing);
    let is_cheap = |seed: &u64| {
        let config = simulation.config(*seed);
        config.parameters.longest_value == 20 && config.faults.heal_at_ms == 40
    };
    let seed = (1..1_000).find(is_cheap).expect("one seed in 16 is cheap");

    let checked = simulation.check_determinism([seed]);
    checked.expect_deterministic();
    assert!(checked.skipped.is_empty(), "{checked}");
}

/// The store takes long to create its database, and refuses one that is half made.
#[quick(seeds = 6)]
#[sim_io::test(seeds = 50)]
fn a_database_that_a_crash_left_half_made_is_made_again_at_home() -> Simulation<Workload> {
    engine(|| {
        process(|| {
            assert_eq!(std::env::current_dir()?.as_os_str(), sim_process::HOME);
            if !fs::exists("made")? {
                File::create_new("making")?.sync_all()?;
                thread::sleep(Duration::from_millis(15));
                File::create("made")?.sync_all()?;
            }
            store(Defect::Nothing, 1)
        })
    })
}

#[sim_io::test(seeds = 100)]
#[should_panic(expected = "was acknowledged and is missing after a crash")]
fn a_missing_sync_is_found() -> Simulation<Workload> {
    tested(Defect::NoSync)
}

#[sim_io::test(seeds = 100)]
#[should_panic(expected = "is missing after a crash, although the later")]
fn a_hole_is_found() -> Simulation<Workload> {
    tested(Defect::TwoLogs)
}

const THREE_CLIENTS: Options = Options { clients: 3, creation: false, disk_errors: false };

#[quick(seeds = 3)]
#[sim_io::test(seeds = 50, check_determinism = 2)]
fn a_correct_store_with_several_clients_passes() -> Simulation<Workload> {
    tested_with(THREE_CLIENTS, Defect::Nothing)
}

#[sim_io::test(seeds = 100)]
#[should_panic(expected = "was acknowledged and is missing after a crash")]
fn a_sync_that_comes_too_early_is_found() -> Simulation<Workload> {
    tested_with(THREE_CLIENTS, Defect::SharesSyncs)
}

const DISK_ERRORS: Options = Options { clients: 1, creation: false, disk_errors: true };

#[quick(seeds = 10)]
#[sim_io::test(seeds = 100)]
fn a_correct_store_survives_disk_errors() -> Simulation<Workload> {
    tested_with(DISK_ERRORS, Defect::Nothing)
}

#[sim_io::test(seeds = 100)]
#[should_panic(expected = "was acknowledged and is missing after a crash")]
fn a_store_that_ignores_disk_errors_is_found() -> Simulation<Workload> {
    tested_with(DISK_ERRORS, Defect::IgnoresErrors)
}

#[sim_io::test(seeds = 100)]
#[should_panic(expected = "only a part of `put")]
fn a_write_that_is_not_atomic_is_found() -> Simulation<Workload> {
    tested(Defect::SeparateKeys)
}

#[sim_io::test(seeds = 100)]
#[should_panic(expected = "the log is damaged")]
fn a_store_that_cannot_be_opened_is_found() -> Simulation<Workload> {
    tested(Defect::RefusesTornLog)
}

#[sim_io::test(seeds = 3)]
#[should_panic(expected = "exit status 0, although there are more commands")]
fn a_driver_that_ends_is_found() -> Simulation<Workload> {
    engine(|| process(|| io::stdin().lines().take(1).for_each(|_| println!("0 ok"))))
}

#[sim_io::test(seeds = 3)]
#[should_panic(expected = "before it printed `")]
fn a_driver_that_does_not_answer_is_found() -> Simulation<Workload> {
    engine(|| process(|| io::stdin().lines().for_each(drop)))
}

#[sim_io::test(seeds = 3)]
#[should_panic(expected = "settling")]
fn a_driver_that_hangs_is_found() -> Simulation<Workload> {
    engine(|| process(|| thread::sleep(Duration::MAX)))
}

#[sim_io::test(seeds = 3)]
#[should_panic(expected = "the driver printed `stored` instead of `1 ok`")]
fn a_wrong_answer_is_found() -> Simulation<Workload> {
    engine(|| process(|| io::stdin().lines().for_each(|line| println!("{}", answer(&line.unwrap())))))
}

fn answer(line: &str) -> &str {
    if line == "0 list" { "0 ok" } else { "stored" }
}
