//! Each workload and consistency against servers with blatant defects, and against correct ones that are slow or unreliable.
//!
//! `store.c` is the server and its client. Of three servers, the last has no client. The quick size runs a diagonal, with a cell of each row and column.

use std::process::Command;
use std::sync::OnceLock;

use serde_json::Value;
use sim_io::checks::histories::Level;
use test_support::quick_or_full;

use crate::project::{Ended, Project};

/// | behaviour | the servers |
/// |---|---|
/// | `forgets` | lose all data once |
/// | `duplicates` | apply each write twice |
/// | `ignores` | acknowledge writes, and soon apply none |
/// | `invents` | once store values that nobody has sent |
/// | `goes-back` | answer reads with the initial state for a while; a queue returns to its first value |
/// | `stays-stale` | the one without a client answers reads with the initial state for ever |
/// | `hangs`, `one-hangs` | all stop answering; the one without a client does |
/// | `dies` | one aborts |
/// | `lags` | answer reads with the state of 0.5 s ago, which is within `settle` |
/// | `is-late` | the one without a client answers with the state of 4 s ago; so do all of a queue |
/// | `times-out` | leave every fifth request without an answer, and apply half of those |
/// | `refuses` | refuse all requests for a while, and then every third |
/// | `is-correct` | run under the default faults, with probes |
///
/// `FAIL` is the verdict `invariant` or `linearizability`, and `late` is a pass that reports late writes. A defect passes because:
///
/// 1. a second write of the same value changes nothing;
/// 2. the level allows a value to come out again;
/// 3. the level allows a read of an old state;
/// 4. the values of a queue come out at the other servers;
/// 5. the level orders the operations of a session only, and the final read of a further server is a new session.
const MATRIX: &str = "
workload    consistency                       forgets duplicates ignores invents goes-back stays-stale hangs one-hangs dies  lags  is-late times-out refuses is-correct
register    linearizable                      FAIL    pass:1     FAIL    FAIL    FAIL      FAIL        stuck stuck     crash FAIL  FAIL    pass      pass    pass
set         eventual                          FAIL    FAIL       FAIL    FAIL    pass:3    FAIL        stuck stuck     crash pass  late    pass      pass    pass
set         linearizable                      FAIL    FAIL       FAIL    FAIL    FAIL      FAIL        stuck stuck     crash FAIL  FAIL    pass      pass    pass
counter     eventual                          FAIL    FAIL       FAIL    FAIL    pass:3    FAIL        stuck stuck     crash pass  late    pass      pass    pass
counter     linearizable                      FAIL    FAIL       FAIL    FAIL    FAIL      FAIL        stuck stuck     crash FAIL  FAIL    pass      pass    pass
queue       at-least-once                     FAIL    pass:2     FAIL    FAIL    pass:2    pass:4      stuck stuck     crash pass  late    pass      pass    pass
queue       exactly-once                      FAIL    FAIL       FAIL    FAIL    FAIL      pass:4      stuck stuck     crash pass  late    pass      pass    pass
bank        snapshot-isolation                FAIL    FAIL       FAIL    FAIL    pass:3    FAIL        stuck stuck     crash pass  late    pass      pass    pass
bank        serializable                      FAIL    FAIL       FAIL    FAIL    pass:3    FAIL        stuck stuck     crash pass  late    pass      pass    pass
list-append read-uncommitted                  FAIL    FAIL       FAIL    FAIL    pass:3    FAIL        stuck stuck     crash pass  late    pass      pass    pass
list-append read-committed                    FAIL    FAIL       FAIL    FAIL    pass:3    FAIL        stuck stuck     crash pass  late    pass      pass    pass
list-append repeatable-read                   FAIL    FAIL       FAIL    FAIL    pass:3    FAIL        stuck stuck     crash pass  late    pass      pass    pass
list-append snapshot-isolation                FAIL    FAIL       FAIL    FAIL    pass:3    FAIL        stuck stuck     crash pass  late    pass      pass    pass
list-append serializable                      FAIL    FAIL       FAIL    FAIL    pass:3    FAIL        stuck stuck     crash pass  late    pass      pass    pass
list-append strong-session-snapshot-isolation FAIL    FAIL       FAIL    FAIL    FAIL      FAIL        stuck stuck     crash FAIL  late:5  pass      pass    pass
list-append strong-session-serializable       FAIL    FAIL       FAIL    FAIL    FAIL      FAIL        stuck stuck     crash FAIL  late:5  pass      pass    pass
list-append strong-snapshot-isolation         FAIL    FAIL       FAIL    FAIL    FAIL      FAIL        stuck stuck     crash FAIL  FAIL    pass      pass    pass
list-append strict-serializable               FAIL    FAIL       FAIL    FAIL    FAIL      FAIL        stuck stuck     crash FAIL  FAIL    pass      pass    pass
";

const CLUSTER: &str = "
services:
  replica:
    command: ./store replica {index}
    deploy: {replicas: 2}
  db:
    command: ./store db ${WORKLOAD} ${BEHAVIOUR}
x-faultrun:
  servers: [db, replica]
  client: ./store client {server}
  clients: 2
  workload: ${WORKLOAD}
  consistency: ${CONSISTENCY}
  operations: 30
  duration: 2s
  settle: 1s
  operation_timeout: 200ms
  recovery_timeout: 5s
  hanging_calls: allow # the client has no timeouts
";

/// The cluster of the matrix, with its program.
pub fn store() -> Project {
    let project = Project::new(CLUSTER).with("store.c", include_str!("store.c"));
    let mut cc = Command::new("cc");
    let compiled = cc.args(["-Wall", "-Werror", "-o"]).args([project.path("store"), project.path("store.c")]);
    assert!(compiled.status().unwrap().success());
    project
}

/// The flags that select a cell.
pub fn flags(workload: &str, consistency: &str, behaviour: &str) -> String {
    let faults = if behaviour == "is-correct" { "default" } else { "none" };
    format!(
        "--set WORKLOAD={workload} --set CONSISTENCY={consistency} --set BEHAVIOUR={behaviour} --faults {faults}"
    )
}

/// Runs a cell with seed 4, which has probes. The pilot run costs more than that, so all cells share two timelines.
pub fn replay(project: &Project, workload: &str, consistency: &str, behaviour: &str) -> Ended {
    static TIMELINES: [OnceLock<Value>; 2] = [const { OnceLock::new() }; 2];
    let has_faults = behaviour == "is-correct";
    let plan = || {
        let line = format!(
            "replay 4 --plan {}",
            flags("set", "eventual", if has_faults { behaviour } else { "lags" })
        );
        serde_json::from_str(&store().run(&line).expect(0, &[]).stdout).unwrap()
    };
    let mut timeline = TIMELINES[usize::from(has_faults)].get_or_init(plan).clone();
    timeline["arguments"] = flags(workload, consistency, behaviour).split(' ').collect();
    timeline.as_object_mut().unwrap().remove("inputs");
    std::fs::write(project.path("cell.json"), timeline.to_string()).unwrap();
    project.run("replay cell.json")
}

fn rows() -> Vec<Vec<&'static str>> {
    MATRIX.trim().lines().map(|line| line.split_whitespace().collect()).collect()
}

/// The word of the matrix for the output of `replay`.
fn cell(printed: &str) -> &str {
    match printed.lines().next().and_then(|line| line.rsplit(' ').next()).unwrap_or_default() {
        "invariant" | "linearizability" => "FAIL",
        "pass" if printed.contains("late, not lost") => "late",
        verdict => verdict,
    }
}

fn check(workloads: &[&str]) {
    let (project, rows, mut wrong) = (store(), rows(), String::new());
    for (number, row) in rows.iter().enumerate().filter(|(_, row)| workloads.contains(&row[0])) {
        assert_eq!(row.len(), rows[0].len(), "{row:?}");
        for column in
            (2..row.len()).filter(|column| (number + column) % quick_or_full(rows[0].len() - 2, 1) == 0)
        {
            let (behaviour, expected) = (rows[0][column], row[column].split(':').next().unwrap());
            let ended = replay(&project, row[0], row[1], behaviour);
            if cell(&ended.stdout) != expected {
                wrong += &format!(
                    "{}: expected {expected}:\n{}{}\n",
                    flags(row[0], row[1], behaviour),
                    ended.stdout,
                    ended.stderr
                );
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn registers_sets_and_counters() {
    check(&["register", "set", "counter"]);
}

#[test]
fn queues_and_banks() {
    check(&["queue", "bank"]);
}

#[test]
#[ignore = "slow"]
fn slow_transactions() {
    check(&["list-append"]);
}

#[test]
fn each_isolation_level_has_a_row() {
    for level in Level::ALL {
        assert!(rows().iter().any(|row| row[..2] == ["list-append", level.name()]), "{}", level.name());
    }
}

/// With one client and no faults, the value that was acknowledged last is always the current one.
#[test]
fn a_cas_that_never_compares_is_found_without_concurrency() {
    let project = store().with(
        "cluster.yaml",
        &CLUSTER.replace("clients: 2", "clients: 1").replace("operations: 30", "operations: 150"),
    );
    project
        .run(&format!("campaign {}", flags("register", "linearizable", "never-compares")))
        .expect(1, &["the history is not linearizable"]);
}
