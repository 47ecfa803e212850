//! A timeline from a stranger starts no program outside the simulation, and writes nothing outside the user's repository.
//!
//! | folder | contents |
//! |---|---|
//! | `own` | the user's repository |
//! | `tools` | fakes on the user's `PATH`. Each notes its start in `own/started`, or in `marker` if it runs in another folder |
//! | `mail`, `own/nested` | repositories of the stranger, whose programs write `marker` |

use std::fs;

use serde_json::{Value, json};
use sim_runtime::rng::{Stream, hash_name};

use super::shell;
use crate::project::{Ended, Project};

const SETUP: &str = r#"set -e; T=$PWD
    mkdir -p own/.git tools/pyenv/bin tools/pyenv/shims mail/.git mail/pyenv/bin mail/pyenv/shims
    program() { printf '#!/bin/sh\n%s\nexit 1\n' "$2" >$1; chmod +x $1; }
    for name in go cargo cargo-nextest uv cc pyenv/bin/pyenv pyenv/shims/check; do
        program tools/$name "if [ \$(pwd -P) = $T/own ]; then echo \$* >>started; else echo \$0 >>$T/marker; fi"
        program mail/$name "echo \$0 >>$T/marker"
    done
    echo '{services: {idle: {command: sleep 99}}, x-faultrun: {client: check, faults: none}}' | tee own/cluster.yaml >mail/cluster.yaml
    cp -r mail own/nested; ln -s ../mail own/link"#;

const BUILDS: [&str; 4] = ["go test", "cargo test", "cargo nextest run", "uv run check"];

struct Machine {
    project: Project,
    /// A timeline of `own`, whose `arguments` are an object.
    recorded: Value,
}

impl Machine {
    fn new() -> Self {
        let project = Project::empty();
        shell(&project, SETUP).expect(0, &[]);
        let mut machine = Self { project, recorded: Value::Null };
        machine.run("own", "test --seeds 1 --jobs 1 false").expect(1, &[]);

        machine.recorded = serde_json::from_str(&machine.project.read("own/.faultrun/false-1.json")).unwrap();
        let recording: Value =
            serde_json::from_str(machine.recorded["arguments"][3].as_str().unwrap()).unwrap();
        machine.recorded["arguments"] = json!({ "recording": recording });
        machine
    }

    fn path(&self, name: &str) -> String {
        self.project.path(name).display().to_string()
    }

    fn run(&self, folder: &str, line: &str) -> Ended {
        let variables =
            "PATH=$PWD/tools:$PWD/tools/pyenv/shims:$PATH XDG_CACHE_HOME=$PWD/own/cache TMPDIR=$PWD/own";
        shell(
            &self.project,
            &format!("{variables}; export XDG_CACHE_HOME TMPDIR; cd {folder}; faultrun {line}"),
        )
    }

    fn with_arguments(&self, arguments: Value) -> Value {
        let mut timeline = self.recorded.clone();
        timeline["arguments"] = arguments;
        timeline
    }

    /// One timeline for each way in which a replay starts a tool.
    fn timelines(&self) -> Vec<Value> {
        let recording = &self.recorded["arguments"]["recording"];
        let mut of_runner = recording.clone();
        of_runner["go_test"] = json!([]);
        of_runner["go_build"] = self.path(&format!("own/.faultrun/go-{:08x}", hash_name("") as u32)).into();

        let mut all = Vec::from(BUILDS.map(|command| json!({ "command": command, "recording": recording })));
        all.push(json!({ "command": "/tmp/go-build/a.test", "recording": of_runner }));
        all.push(json!({ "command": self.path("tools/pyenv/shims/check") }));

        let mut of_cluster: Value = serde_json::from_str(&self.run("own", "replay 1 --plan").stdout).unwrap();
        of_cluster["arguments"] =
            json!({ "file": self.path("own/cluster.yaml"), "path": "/usr/bin", "set": "A=b" });
        all.into_iter().map(|arguments| self.with_arguments(arguments)).chain([of_cluster]).collect()
    }

    /// Gives `timeline` to a command in `folder`, and checks that it does no harm. Returns the arguments of the tools that ran in `own`.
    fn open(&self, timeline: &Value, folder: &str, command: &str) -> String {
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let flags = timeline["arguments"].as_object().unwrap();
        let mut stored = timeline.clone();
        stored["arguments"] =
            flags.iter().flat_map(|(flag, value)| [format!("--{flag}"), text(value)]).collect();
        fs::write(self.path("bug.json"), stored.to_string()).unwrap();
        fs::write(self.path("own/started"), "").unwrap();

        let outside =
            || shell(&self.project, "find . own/nested -path ./own -prune -o -printf '%p %T@\n'").stdout;
        let before = outside();
        let ended = self.run(folder, &format!("{command} {}", self.path("bug.json")));

        assert!(ended.status <= 3 && outside() == before, "{stored}\n{ended:?}\n{}", outside());
        self.project.read("own/started")
    }

    /// `timeline` with all its paths in `folder`.
    fn redirected(&self, timeline: &Value, folder: &str) -> Value {
        let text = timeline.to_string().replace(&self.path("own"), &self.path(folder));
        serde_json::from_str(&text.replace(&self.path("tools"), &self.path(folder))).unwrap()
    }
}

/// The JSON pointers of the values that have no parts.
fn fields(value: &Value, at: &str) -> Vec<String> {
    let below =
        |key: &str, part| fields(part, &format!("{at}/{}", key.replace('~', "~0").replace('/', "~1")));
    match value {
        Value::Object(parts) if !parts.is_empty() => {
            parts.iter().flat_map(|(key, part)| below(key, part)).collect()
        }
        Value::Array(parts) if !parts.is_empty() => below("0", &parts[0]),
        _ => vec![at.to_owned()],
    }
}

#[test]
fn tools_start_only_for_a_run_in_the_users_own_project() {
    let machine = Machine::new();
    for timeline in machine.timelines() {
        assert_ne!(machine.open(&timeline, "own", "replay"), "", "{timeline}");
        assert_eq!(machine.open(&timeline, "own", "replay --plan"), "", "{timeline}");

        for folder in ["mail", "own/nested", "own/link", "own/../mail"] {
            machine.open(&machine.redirected(&timeline, folder), "own", "replay");
        }
        if timeline["arguments"]["recording"].is_object() {
            assert_eq!(machine.open(&timeline, ".", "replay"), "", "a folder above is another project");
        }
    }
}

#[test]
fn the_timeline_of_an_engine_chooses_only_its_version() {
    let machine = Machine::new();
    for (driver, command) in
        [("redb@4/../../mail/new", "replay"), ("redb@4\"#", "replay"), ("sqlite", "replay --plan")]
    {
        machine.open(&machine.with_arguments(json!({ "driver": driver })), "own", command);
    }

    machine.run("own", "replay 1 --driver redb@4.1.0").expect(2, &["cannot compile"]);
    assert!(machine.project.read("marker").contains("tools/cargo"));
}

#[test]
#[ignore = "slow"]
fn slow_no_changed_field_leads_outside() {
    let mut random = Stream::derive(1, "fields");
    let machine = Machine::new();

    let paths = [
        "mail",
        "mail/go",
        "mail/new",
        "mail/cluster.yaml",
        "mail/pyenv/shims/check",
        "own/link",
        "own/nested",
    ];
    let mut texts = Vec::from(paths.map(|name| machine.path(name)));
    texts.extend(
        ["", "../mail", "PATH=../mail", "../mail/go test", "-toolexec=../mail/go"].map(str::to_owned),
    );

    let mut changed_before = Vec::new();
    for timeline in machine.timelines() {
        for field in fields(&timeline, "") {
            // Only the arguments mean something else for each command.
            if changed_before.contains(&field) && !field.starts_with("/arguments") {
                continue;
            }

            let folder = *random.pick(&["own", "own", "mail", "own/link"]);
            let mut changed = timeline.clone();
            if folder != "own" {
                changed["arguments"] = machine.redirected(&timeline["arguments"], folder);
            }

            let value = changed.pointer_mut(&field).unwrap();
            *value = match value {
                Value::Bool(old) => json!(!*old),
                Value::Number(_) => json!(random.below(3)),
                Value::Array(_) => json!([random.pick(&texts)]),
                _ => json!(random.pick(&texts)),
            };

            let started = machine.open(&changed, "own", "replay");
            assert!(!started.contains("mail"), "{field}: {started}");
            changed_before.push(field);
        }
    }
}
