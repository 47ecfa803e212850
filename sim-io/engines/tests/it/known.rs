//! Published engines: failures that are known, and settings that are safe.

use sim_engines::drivers::Driver;
use sim_engines::{Options, Workload, engine_with};
use sim_io::FaultKind;
use sim_io::fs::DiskConfig;
use sim_io::simulation::Simulation;
use sim_runner::scenario::Scenario;
use test_needs::needs;
use test_support::quick_or_full;

/// The engine behind a known driver.
fn known(driver: &str) -> Simulation<Workload> {
    known_with(1, driver)
}

/// The same with so many clients.
fn known_with(clients: u64, driver: &str) -> Simulation<Workload> {
    let driver = Driver::new(driver).unwrap_or_else(|error| panic!("{error}"));
    engine_with(Options { clients, ..Options::default() }, move || driver.start(clients))
}

/// The first failure of `seeds` must contain `expected`.
#[track_caller]
fn fails_with(expected: &str, seeds: impl IntoIterator<Item = u64>, simulation: Simulation<Workload>) {
    let failure = seeds.into_iter().find_map(|seed| simulation.run_seed(seed).findings.first().cloned());
    let evidence = failure.expect("there is a failure").evidence;
    assert!(evidence.contains(expected), "{evidence}");
}

/// No seed may fail.
#[track_caller]
fn passes(seeds: u64, simulation: Simulation<Workload>) {
    for seed in 1..=seeds {
        assert_eq!(simulation.run_seed(seed).findings.first(), None, "seed {seed}");
    }
}

#[needs(sqlite)]
#[sim_io::test]
fn sqlite_can_lose_a_commit_with_its_default_journal() {
    fails_with("was acknowledged and is missing after a crash", 1..=60, known("sqlite delete full"));
}

#[needs(sqlite)]
#[sim_io::test]
fn sqlite_keeps_commits_with_safer_settings() {
    passes(quick_or_full(5, 40), known("sqlite delete extra"));
    passes(quick_or_full(5, 40), known("sqlite wal full"));
}

/// LMDB writes the two first pages of a new file in one call, and refuses a file that has only one of them.
const TORN_LMDB_HEADER: &str = "MDB_INVALID";

#[track_caller]
fn lmdb_loses_nothing(seeds: u64, clients: u64) {
    let lmdb = known_with(clients, "lmdb");
    for seed in 1..=seeds {
        let failure = lmdb.run_seed(seed).findings.first().cloned();
        assert_eq!(
            failure.filter(|failure| !failure.evidence.contains(TORN_LMDB_HEADER)),
            None,
            "seed {seed}"
        );
    }
}

#[needs(lmdb)]
#[sim_io::test]
fn lmdb_keeps_commits() {
    lmdb_loses_nothing(quick_or_full(8, 60), 1);
}

#[needs(lmdb)]
#[sim_io::test]
fn lmdb_cannot_open_a_new_file_whose_header_is_torn() {
    fails_with(TORN_LMDB_HEADER, 5..=500, known("lmdb"));
}

#[needs(lmdb, leveldb)]
#[sim_io::test]
fn several_clients_get_their_own_answers() {
    lmdb_loses_nothing(quick_or_full(3, 20), 3);
    passes(quick_or_full(3, 20), known_with(3, "leveldb"));
}

/// google/leveldb#193
#[needs(leveldb)]
#[sim_io::test]
fn leveldb_can_lose_a_write_and_keep_a_later_one() {
    let seeds = quick_or_full(Some(107), None).into_iter().chain(1..=200);
    fails_with("is missing after a crash, although the later", seeds, known("leveldb"));
}

/// google/leveldb#195
#[needs(leveldb)]
#[sim_io::test]
fn leveldb_relies_on_the_order_of_names() {
    let leveldb = known("leveldb").disk(DiskConfig::default());
    fails_with("CURRENT points to a non-existent file", 1..=20, leveldb);
}

#[sim_io::test]
#[ignore = "takes some seconds"]
fn rocksdb_relies_on_more_than_posix() {
    fails_with("Corruption", 17..=200, known("rocksdb").disk(DiskConfig::default()));
}

/// cberner/redb#1276
#[sim_io::test]
#[ignore = "compiles two versions of redb"]
fn redb_could_not_be_opened_after_a_power_loss_that_enlarged_its_file() {
    let growing = |driver| {
        known(driver).draw(|_, config| {
            config.parameters =
                Workload { keys: 1_000, keys_per_write: 3, longest_value: 200_000, synced_percent: 100 };
            config.faults.heal_at_ms = 20;
            config.faults.kinds = [(FaultKind::PowerOff, 1)].into();
        })
    };
    fails_with("assertion failed", 1..=400, growing("redb@4.1.0"));
    passes(40, growing("redb@4.2.0"));
}

/// spacejam/sled#1452
#[sim_io::test]
#[ignore = "compiles sled"]
fn sled_loses_writes() {
    fails_with("was acknowledged and is missing after a crash", 1..=5, known("sled"));
}

/// duckdb/duckdb#8592
#[sim_io::test]
#[ignore = "downloads DuckDB"]
fn duckdb_could_lose_a_commit() {
    fails_with("was acknowledged and is missing after a crash", 1..=20, known("duckdb@0.8.1"));
}
