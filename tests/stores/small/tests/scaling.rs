//! A log with more operations or bytes, for the script `benchmark`.

use std::env;

use sim_tokio::stores::{Store, Survives};

fn variable(name: &str) -> usize {
    env::var(name).map_or(1, |value| value.parse().expect("it is a number"))
}

/// Each call appends `RECORDS` records, each of `REPEATS` times the usual size.
fn log() -> Store<walogs::Wal> {
    let records = variable("RECORDS");
    let repeats = variable("REPEATS");
    Store::new(
        async |folder| Ok(walogs::Wal::open(folder)?),
        async |wal| wal.iter().map(|record| Ok(record?.1)).collect(),
    )
    .op("append", Survives::PowerLoss, async move |wal, call| {
        (0..records).try_for_each(|_| Ok(wal.append(&call.bytes().repeat(repeats)).map(drop)?))
    })
    .not_atomic()
}

#[sim_tokio::test]
#[ignore = "a benchmark"]
fn seeds() {
    log().seeds(3).run();
}

/// It has the same crash points for any number of `CALLS`.
#[sim_tokio::test]
#[ignore = "a benchmark"]
fn replay() {
    let calls = (1..=variable("CALLS")).map(|number| format!("call {number}: store.append(600 bytes)\n"));
    log().replay(&(String::from_iter(calls) + "lose power")).run();
}
