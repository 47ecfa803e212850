//! Measures the checker on generated histories of two sizes, and prints a Markdown table.
//!
//! `cargo run --release -p transactions --example isolation_speed [-- PART OF A ROW'S NAME]`

#[path = "../tests/it/database.rs"]
mod database;

use std::process::Command;

use database::Engine::{self, *};
use database::{Random, Workload, run};
use transactions::Level::{self, *};
use transactions::{MicroOp, Transaction, check};

const SIZES: [usize; 2] = [100_000, 1_000_000];

/// The CPU time of this thread, which other work on the machine changes less than the wall clock.
#[expect(clippy::disallowed_methods, reason = "a benchmark")]
fn cpu_seconds() -> f64 {
    // The kernel updates the figure when the thread is descheduled.
    std::thread::sleep(std::time::Duration::from_micros(1));
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").expect("this benchmark needs Linux");
    text.split(' ').next().and_then(|ns| ns.parse::<f64>().ok()).expect("nanoseconds") / 1e9
}

/// No append ever becomes visible: each read misses each append.
fn lose_all(history: &mut [Transaction]) {
    for op in history.iter_mut().flat_map(|txn| &mut txn.ops) {
        *op = match *op {
            MicroOp::Write { key, value } => MicroOp::Append { key, value },
            _ => MicroOp::ReadList { key: op.key(), list: Vec::new() },
        };
    }
}

/// All transactions form one cycle, and there is no shorter one.
fn one_cycle(history: &mut [Transaction]) {
    let count = history.len() as i64;
    for (key, txn) in (0..).zip(history) {
        txn.outcome = transactions::Outcome::Ok;
        txn.ops =
            vec![MicroOp::Write { key, value: 1 }, MicroOp::Read { key: (key + 1) % count, value: None }];
    }
}

/// Name, engine, whether the keys are lists, writes per key, a change of the history, and the level to check.
type Row = (&'static str, Engine, bool, usize, fn(&mut [Transaction]), Level);

const ROWS: [Row; 11] = [
    ("lists, serial", Serial, true, 32, |_| {}, StrictSerializable),
    ("lists, snapshots", Snapshot, true, 32, |_| {}, SnapshotIsolation),
    ("lists, stale snapshots", StaleSnapshot, true, 32, |_| {}, StrictSerializable),
    ("lists, read committed", Committed, true, 32, |_| {}, Serializable),
    ("ten lists that lose every append", Serial, false, usize::MAX, lose_all, StrictSerializable),
    ("registers, serial", Serial, false, 32, |_| {}, StrictSerializable),
    ("ten registers, serial", Serial, false, usize::MAX, |_| {}, StrictSerializable),
    ("registers, serial", Serial, false, 32, |_| {}, Serializable),
    ("registers, stale snapshots", StaleSnapshot, false, 32, |_| {}, SnapshotIsolation),
    ("registers, read committed", Committed, false, 32, |_| {}, StrictSerializable),
    ("registers, one cycle through all", Serial, false, 32, one_cycle, Serializable),
];

/// Prints the CPU time of one check, and the number of anomalies.
fn measure((_, engine, lists, writes_per_key, change, level): Row, transactions: usize) {
    let (processes, keys, faults_percent) = (20, 10, 5);
    let workload = Workload { engine, lists, transactions, processes, keys, writes_per_key, faults_percent };
    let mut history = run(workload, &mut Random::new(1));
    change(&mut history);
    let start = cpu_seconds();
    let report = check(&history, level).expect("a history that can be judged");
    assert!(!report.is_undecided(), "{report}");
    print!("{} {}", cpu_seconds() - start, report.anomalies.len());
}

/// In a process of its own, because the allocator keeps the pages of a small check for the next, and not those of a large one.
fn measure_apart(row: usize, size: usize) -> (f64, String) {
    let mut command = Command::new(std::env::current_exe().expect("this program"));
    let output = command.args([row.to_string(), size.to_string()]).output().expect("it starts");
    let text = String::from_utf8_lossy(&output.stdout);
    let (seconds, kinds) = text.split_once(' ').expect("a measurement");
    (seconds.parse().expect("seconds"), kinds.to_owned())
}

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let [row, size] = &arguments[..] {
        return measure(ROWS[row.parse::<usize>().expect("a row")], size.parse().expect("a size"));
    }
    println!(
        "| history | level | kinds of anomaly | 100,000 | 1,000,000 | ratio |\n|---|---|---|---|---|---|"
    );
    for (row, (name, .., level)) in ROWS.into_iter().enumerate() {
        if arguments.iter().all(|part| name.contains(part)) {
            let [(small, _), (large, kinds)] = SIZES.map(|size| {
                let (first, second) = (measure_apart(row, size), measure_apart(row, size));
                (first.0.min(second.0), first.1)
            });
            println!("| {name} | {level} | {kinds} | {small:.2} s | {large:.2} s | {:.1} |", large / small);
        }
    }
}
