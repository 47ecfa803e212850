//! Published engines: failures that are known, and settings that are safe.

use sim_engines::drivers::Driver;
use sim_engines::{Options, Workload, engine_with};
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

#[needs(lmdb)]
#[sim_io::test]
fn lmdb_keeps_commits() {
    passes(quick_or_full(8, 60), known("lmdb"));
}

#[needs(lmdb, leveldb)]
#[sim_io::test]
fn several_clients_get_their_own_answers() {
    passes(quick_or_full(3, 20), known_with(3, "lmdb"));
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

/// facebook/rocksdb#13169
#[sim_io::test]
#[ignore = "takes some seconds"]
fn rocksdb_can_lose_a_write_and_keep_a_later_one() {
    fails_with("is missing after a crash, although the later", 1..=40, known("rocksdb"));
}

/// cberner/redb#1276
#[sim_io::test]
#[ignore = "compiles two versions of redb"]
fn redb_could_not_be_opened_after_a_power_loss_that_enlarged_its_file() {
    fails_with("assertion failed", 1..=40, known("redb@4.1.0"));
    passes(100, known("redb@4.2.0"));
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
