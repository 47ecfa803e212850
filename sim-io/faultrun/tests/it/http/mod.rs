//! The HTTP client, `tests` and the saved installation, against the small application in `server.py`.
//!
//! Each test starts whole commands, so it has only what needs them: the keys of the cluster file, real processes, disks and
//! databases, masked outputs, shrinking and `init`. The verdicts of the client are tested in process, in the crate `faultrun-http`.

mod causes;
mod installation;
mod logins;
mod matrix;
mod pages;
mod races;
mod rows;
mod server_errors;
mod settings;
mod short_start;
mod suites;
mod upgrades;

use std::ops::Range;

use serde_json::{Value, json};

use crate::project::{Ended, Project};

const SERVER: &str = "python3 -IS /cluster/server.py";
const DATABASE: &str = "python3 -IS /cluster/database.py";
/// The one that the server accepts.
const PASSWORD: &str = "Zq7pw4Kx9v";
const TOKEN: &str = "{post: /login, json: {user: ann, password: PASSWORD}, token: $.access_token}";
const ALL_RULES: &str = "created items stay, once; updates are not undone; deleted items stay deleted; \
    listed items can be read; fields keep their values (text, title)";

const WEB: u16 = 1;
const DB: u16 = 2;

/// `keys` are further keys of `x-faultrun`. Both can have `SERVER`, `DATABASE` and `PASSWORD`.
fn stack(services: &str, keys: &str) -> Project {
    let cluster = format!(
        "services:{services}\nx-faultrun: {{faults: [kill], duration: 6s, recovery_timeout: 5s, {keys}}}"
    );
    Project::new(
        &cluster.replace("SERVER", SERVER).replace("DATABASE", DATABASE).replace("PASSWORD", PASSWORD),
    )
    .with("server.py", include_str!("server.py"))
    .with("database.py", include_str!("database.py"))
    .with("suite.py", include_str!("suite.py"))
}

fn web(options: &str, keys: &str) -> Project {
    stack(&format!("\n  web: {{command: SERVER {options}}}"), keys)
}

/// The server never connects to its database a second time.
fn web_with_database(keys: &str) -> Project {
    let services = "
  web: {command: SERVER database, depends_on: [db]}
  db: {command: DATABASE 5432}";
    stack(services, keys)
}

/// An item of `data` with all five requests.
fn declared(name: &str) -> String {
    let requests = "{create: {post: 'PATH', json: {title: '{marker}', text: '{value}'}}, read: 'PATH/{id}', \
        list: 'PATH', update: {patch: 'PATH/{id}', json: {text: '{value}'}}, delete: 'PATH/{id}'}";
    requests.replace("PATH", &format!("/api/{name}"))
}

/// The line of a collection for which all rules hold.
fn checked(name: &str) -> String {
    format!("[held] data of /api/{name}: {ALL_RULES}\n")
}

/// Runs seed 1, and adds a line to its output for each row of `checks` in the result: `[held] NAME: SCOPE`, `[broken] NAME`,
/// `[not_applicable] NAME: WHY`, or `[REASON] NAME: WHY`.
fn campaign(project: &Project, flags: &str) -> Ended {
    let mut ended = project.run(&format!("campaign --seeds 1 --json result.json {flags}"));
    let result = std::fs::read_to_string(project.path("result.json")).unwrap_or_default();
    let result: Value = serde_json::from_str(&result).unwrap_or_default();

    for row in result["checks"].as_array().into_iter().flatten() {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let name = text(&row["name"]);
        let example = &row["example"];

        ended.stdout += &if row["broken"] != 0 {
            format!("[broken] {name}\n")
        } else if row["held"] != 0 {
            format!("[held] {name}: {}\n", text(&row["scope"]))
        } else {
            let state = example["reason"].as_str().unwrap_or("not_applicable");
            format!("[{state}] {name}: {}\n", text(&example["why"]["text"]))
        };
    }
    ended
}

/// An OpenAPI document.
fn document(names: &[&str]) -> String {
    let text = json!({"type": "string"});
    let schema =
        json!({"type": "object", "required": ["title", "text"], "properties": {"title": text, "text": text}});
    let write = json!({"requestBody": {"content": {"application/json": {"schema": schema}}}});
    let mut paths = json!({});
    for name in names {
        paths[format!("/api/{name}")] = json!({"post": write, "get": {}});
        paths[format!("/api/{name}/{{id}}")] = json!({"get": {}, "patch": write, "delete": {}});
    }
    json!({"openapi": "3.0.3", "info": {"title": "Notes", "version": "1"}, "paths": paths}).to_string()
}

/// The timeline of `seed` with one fault: `node` is killed and restarted at these seconds. They count from the beginning of the
/// requests, which take six seconds.
fn outage(project: &Project, seed: u64, node: u16, seconds: Range<u64>) -> Value {
    let plan = project.run(&format!("replay {seed} --plan")).expect(0, &[]);
    let mut timeline: Value = serde_json::from_str(&plan.stdout).unwrap();
    let config = &mut timeline["config"];
    let from_ms = config["faults"]["first_ms"].as_u64().expect("the calibration run has passed");
    let gap_us = 6_000_000 / config["operations"].as_u64().unwrap().max(1);
    config["parameters"].as_object_mut().unwrap().retain(|key, _| !["lasting", "rounds"].contains(&&**key));
    if let Some(requests) = config["parameters"].get_mut("requests") {
        (requests["from_ms"], requests["gap_us"]) = (json!(from_ms), json!(gap_us));
    }
    let time_ns = |second: u64| (from_ms + second * 1_000) * 1_000_000;
    timeline["plan"]["heal_at_ns"] = json!(time_ns(seconds.end.max(6) + 1));
    timeline["plan"]["faults"] = json!([{
        "id": 1,
        "when": {"at": {"at_ns": time_ns(seconds.start)}},
        "what": {"kill": {"target": {"nodes": [node]}}},
        "lasts_us": (seconds.end - seconds.start) * 1_000_000,
    }]);
    timeline
}

/// It leaves the file `timeline.json`.
fn replay(project: &Project, timeline: &Value) -> Ended {
    std::fs::write(project.path("timeline.json"), timeline.to_string()).unwrap();
    project.run("replay timeline.json")
}

/// A run in which `node` is killed in the middle of the requests.
fn with_kill(project: &Project, node: u16) -> Ended {
    replay(project, &outage(project, 1, node, 3..4))
}

/// A run in which the server is killed after the requests.
fn with_late_kill(project: &Project) -> Ended {
    replay(project, &outage(project, 1, WEB, 7..8))
}

#[track_caller]
fn assert_lacks(ended: &Ended, parts: &[&str]) {
    let text = format!("{}{}", ended.stdout, ended.stderr);
    parts.iter().for_each(|part| assert!(!text.contains(part), "`{part}` in:\n{text}"));
}
