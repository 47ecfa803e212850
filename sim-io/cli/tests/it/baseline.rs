//! `campaign --baseline`, for a store whose "commits" are the values of a variable.

use std::rc::Rc;
use std::time::Duration;
use std::{env, fs};

use serde_json::{Value, json};
use sim_cli::Program;
use sim_io::checks::linearizability::models::kv::{self, Input, Kv, Output};
use sim_io::checks::{self, Operations, ReportedOperation};
use sim_io::net::{NetConfig, UdpSocket, addr_of};
use sim_io::sync::Mutex;
use sim_io::time::sleep;
use sim_io::{Findings, Invariant, Node, NodeId, Simulation, View, spawn};
use sim_runtime::Handle;
use tempfile::{TempDir, tempdir};

use crate::inputs::{serve, start};

const PORT: u16 = 7_000;
/// More operations than a calm run gets to.
const LONG_RUN: u64 = 500;

#[derive(clap::Args, Clone, Debug)]
struct Flags {
    /// The clients report their operations as events.
    #[arg(long)]
    events: bool,
}

async fn server(me: Node, commit: &'static str) -> std::io::Result<()> {
    let socket = Rc::new(UdpSocket::bind(me.address(PORT)).await?);
    let lock = Rc::new(Mutex::new(()));
    loop {
        let (_, client) = socket.recv_from(&mut [0; 8]).await?;
        let socket = socket.clone();
        let lock = lock.clone();
        spawn(async move {
            let _guard = if commit == "lock" { Some(lock.lock().await) } else { None };
            sleep(Duration::from_micros(if commit == "harmless" { 3_170 } else { 3_000 })).await;
            if commit == "copies" {
                socket.send_to(b"audit", addr_of(NodeId(1), PORT + 1)).await?;
            }
            socket.send_to(b"ok", client).await
        });
    }
}

async fn client(me: Node, has_events: bool, commit: &'static str) -> std::io::Result<()> {
    let socket = UdpSocket::bind(me.address(PORT)).await?;
    let key = me.workload().to_string();
    for number in me.operations() {
        assert!(commit != "overflow" || number < 10, "the counter overflows");
        let input = Input::Put(kv::Value::Register(number));
        let reported = has_events.then(|| ReportedOperation::<Kv>::begin(&key, &input));
        let recorded = (!has_events).then(|| me.shared::<Operations<Kv>>().begin(&key, input));

        socket.send_to(b"put", addr_of(NodeId(1), PORT)).await?;
        socket.recv_from(&mut [0; 8]).await?;
        reported.into_iter().for_each(|operation| operation.returned(Output::Written));
        recorded.into_iter().for_each(|operation| operation.returned(Output::Written));
    }
    Ok(())
}

/// Objects to the runs of the commits with long calm runs, once those have more operations than a seed.
struct Auditor(&'static str, Handle);

impl Auditor {
    fn is_in_calm_run(&self) -> bool {
        self.1.counted(checks::OPERATIONS_OK) > 10
    }
}

impl Invariant for Auditor {
    fn name(&self) -> &'static str {
        "audit"
    }

    fn observe(&mut self, _view: &View<'_>, found: &mut Findings) {
        match self.0 {
            _ if !self.is_in_calm_run() => {}
            "long and hasty" => found.premise("haste", || "n1 answers before it syncs".to_owned()),
            "long and known" => found.violation("audit", "old bug", "an old bug".to_owned()),
            "long and wrong" => found.violation("audit", "new bug", "a new bug".to_owned()),
            _ => {}
        }
    }

    fn finish(&mut self, _view: &View<'_>, found: &mut Findings) {
        if self.is_in_calm_run() && self.1.counted(checks::OPERATIONS_OK) < LONG_RUN {
            found.violation("audit", "unfinished", "the client has not finished".to_owned());
        }
    }
}

#[test]
#[ignore = "the other tests start it"]
fn command_line() {
    let commit: &str = env::var("COMMIT").unwrap().leak();
    let is_long = commit.starts_with("long");
    serve(&Program::new(move |&Flags { events }: &Flags| {
        let store = Simulation::new(if commit == "renamed" { "cache" } else { "store" })
            .processes(1, move |me| server(me, commit))
            .workloads(1, move |me| client(me, events, commit))
            .operations(3)
            .network(NetConfig::reliable())
            .duration(Duration::from_millis(10))
            .draw_calm(move |draws, config| {
                config.workloads =
                    draws.pick("clients", if commit == "redrawn" { &[2, 3] } else { &[1, 1, 4] });
                config.operations = 20;
                if is_long {
                    (config.workloads, config.operations) = (1, LONG_RUN);
                }
            })
            .rule("haste", "a server syncs before it answers")
            .strict_premises();
        let store = match commit {
            "costly" => store.with_costly_runs(),
            _ if is_long => store
                .observe(move |_, world| world.watch(Auditor(commit, world.handle())))
                .known_failure("an old bug"),
            _ => store,
        };
        if events { store.invariant(checks::linearizable::<Kv>) } else { store.linearizable::<Kv>() }
    }));
}

struct Folder(TempDir);

impl Folder {
    /// With the baseline `base.json`.
    fn new(flags: &str) -> Self {
        let folder = Self(tempdir().unwrap());
        folder.run("first", &format!("campaign --seeds 1 --calm-runs 24 --json base.json{flags}"), 0);
        folder
    }

    /// The output of a command, which has to end with `status`.
    #[track_caller]
    fn run(&self, commit: &str, line: &str, status: i32) -> String {
        let output = start("baseline", self.0.path(), line).env("COMMIT", commit).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(status), "{commit}: {line}: {text}");
        Vec::from_iter(text.split_whitespace()).join(" ")
    }

    #[track_caller]
    fn says(&self, commit: &str, line: &str, status: i32, expected: &[&str]) {
        let text = self.run(commit, line, status);
        assert!(expected.iter().all(|words| text.contains(words)), "{commit}: {line}: {text}");
    }

    fn read(&self, name: &str) -> Value {
        serde_json::from_slice(&fs::read(self.0.path().join(name)).unwrap()).unwrap()
    }
}

const COMPARE: &str = "campaign --seeds 900..901 --baseline base.json";

#[test]
fn a_lock_fails_with_its_figures_its_setting_and_its_wait() {
    for flags in ["", " --events"] {
        let expected = [
            "operations a second: from",
            "mean latency: from",
            "in 20 further runs",
            "settings: `workloads` is at least 4",
            "a task of a server waits for a notification",
            "campaign --seeds 1 --baseline base.json",
        ];
        Folder::new(flags).says("lock", &format!("{COMPARE} --quiet{flags}"), 1, &expected);
    }
}

#[test]
fn more_messages_fail_at_an_equal_rate() {
    let folder = Folder::new("");
    let line = format!("{COMPARE} --json new.json --junit junit.xml");
    folder.says(
        "copies",
        &line,
        1,
        &[
            "messages per operation: from",
            "worse in 24 of 24 calm runs",
            "settings: any",
            "the tasks that do more in seed",
            "messages per operation: a task of a server",
        ],
    );
    assert_eq!(folder.read("new.json")["baseline"]["losses"], json!(["messages", "bytes_sent"]));
    assert!(
        fs::read_to_string(folder.0.path().join("junit.xml")).unwrap().contains("messages per operation")
    );
}

#[test]
fn a_small_change_passes_also_against_a_file_that_an_editor_has_saved() {
    let folder = Folder::new("");
    let file = folder.0.path().join("base.json");
    fs::write(&file, format!("\u{feff}{}", fs::read_to_string(&file).unwrap().replace('\n', "\r\n")))
        .unwrap();
    folder.says("harmless", COMPARE, 0, &["no clear loss against the baseline in 24 calm runs"]);
}

#[test]
fn a_comparison_that_is_impossible_is_no_pass() {
    let folder = Folder::new("");
    folder.says("renamed", COMPARE, 2, &["it is of `store`, not of `cache`"]);
    folder.says("first", &format!("{COMPARE} --events"), 2, &["it has no flags, but this campaign has"]);
    folder.run("first", &format!("{COMPARE} --json base.json"), 2);
    folder.says(
        "redrawn",
        COMPARE,
        3,
        &["now draw other settings than in the baseline, such as `workloads`"],
    );
    folder.says("overflow", COMPARE, 1, &["the counter overflows", "replay 1 --calm"]);
    folder.says("overflow", "campaign --seeds 16 --json new.json", 1, &["a calm run has failed"]);
    folder.says("overflow", "replay 1 --calm", 1, &["the counter overflows", "replay 1 --calm"]);

    // As in the results of earlier releases.
    folder.run("first", "campaign --seeds 15 --json base.json", 0);
    assert_eq!(folder.read("base.json").get("costs"), None);
    folder.says("first", COMPARE, 2, &["it has no calm runs"]);
}

#[test]
fn merged_shards_have_the_costs_and_the_verdict_of_one_campaign() {
    let folder = Folder::new("");
    let merge = |commit, options: [&str; 2], statuses: [i32; 3]| {
        for (index, options) in options.into_iter().enumerate() {
            let line = format!("campaign --seeds 64 --shard {0}/2 --json {0}.json{options}", index + 1);
            folder.run(commit, &line, statuses[index]);
        }
        folder.run(commit, "merge 1.json 2.json --json all.json", statuses[2])
    };

    merge("first", ["", ""], [0, 0, 0]);
    folder.run("first", "campaign --seeds 64 --json whole.json", 0);
    assert_eq!(folder.read("all.json")["costs"]["runs"].as_object().unwrap().len(), 4);
    assert_eq!(folder.read("all.json")["costs"], folder.read("whole.json")["costs"]);

    let baseline = " --baseline base.json";
    assert!(merge("lock", [baseline, baseline], [1, 0, 1]).contains("mean latency: from"));
    assert!(merge("lock", ["", baseline], [0, 0, 3]).contains("shard 1 has run without `--baseline`"));
}

#[test]
fn only_new_failures_before_the_end_of_the_measurement_fail_a_calm_run() {
    let folder = Folder(tempdir().unwrap());
    let line = "campaign --seeds 1 --calm-runs 1 --json new.json";
    folder.run("long", line, 0);
    folder.run("long and known", line, 0);
    folder.says("long and wrong", line, 1, &["a calm run has failed", "a new bug"]);
    folder.says("long and hasty", line, 1, &["a calm run has failed", "answers before it syncs"]);
}

#[test]
fn calm_runs_that_are_cut_short_are_neither_a_pass_nor_a_baseline() {
    let folder = Folder(tempdir().unwrap());
    // These runs would take a hundred times as long.
    folder.run("long", "campaign --seeds 1 --time 100ms --calm-runs 1000 --jobs 1 --json new.json", 3);
    let result = folder.read("new.json");
    assert_eq!((&result["baseline"]["verdict"], result.get("costs")), (&json!("undecided"), None));
}

#[test]
fn costly_runs_are_measured_only_on_request() {
    let folder = Folder(tempdir().unwrap());
    folder.run("costly", "campaign --seeds 16 --json new.json", 0);
    assert_eq!(folder.read("new.json").get("costs"), None);
    folder.run("costly", "campaign --seeds 1 --calm-runs 1 --json new.json", 0);
    assert!(folder.read("new.json")["costs"]["runs"]["1"].is_object());
}

#[test]
fn a_waiver_does_not_prevent_a_comparison() {
    for (recorded, compared) in [("", " --waive haste"), (" --waive haste", "")] {
        Folder::new(recorded).says("first", &format!("{COMPARE}{compared}"), 0, &["no clear loss"]);
    }
}
