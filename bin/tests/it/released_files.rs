//! Files that earlier releases wrote open whole, and stay as they are.

#![cfg(feature = "mutants")]
#![expect(clippy::disallowed_methods, reason = "the files are real")]

use std::fs;
use std::path::{Path, PathBuf};

use oracles::internal::Recorder;
use raft_sim::stored::migrate;
use raft_simulation::{Raft, check};
use serde_json::{Value, json};
use sim_cli::internal::files::TimelineFile;
use sim_runtime::rng::Stream;
use test_released::Executable;

use crate::common::{bin, command, folder, stderr, stdout, text};

const EVERY_SETTING: &str = "97254d4/raft-every-setting.json";
const FORMAT_1: [&str; 3] = [EVERY_SETTING, "97254d4/raft-shrunk.json", "97254d4/raft-corpus.json"];
const WITH_ORDERS: &str = "c91491e9/raft-shrunk.json";
const WITH_LOST_ENTRY: &str = "5853f0c3/raft-shrunk.json";
pub const TIMELINES_OF_48BA09C: [&str; 4] = [
    "48ba09c/raft-shrunk.json",
    "48ba09c/raft-plan.json",
    "48ba09c/raft-swept.json",
    "48ba09c/hotstuff-corpus.json",
];

pub const RAFT_SIM: Executable = Executable {
    path: env!("CARGO_BIN_EXE_raft-sim"),
    releases: concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released"),
};

pub fn released(name: &str) -> PathBuf {
    Path::new(RAFT_SIM.releases).join(name)
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("readable").path())
}

fn stored(name: &str) -> String {
    fs::read_to_string(released(name)).expect(name)
}

fn parse(text: &str) -> Value {
    serde_json::from_str(text).expect("JSON")
}

fn json_of(args: &[&str]) -> Value {
    let output = bin(args);
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{args:?}: {}", stderr(&output)))
}

#[test]
fn format_1_keeps_every_value() {
    for name in FORMAT_1 {
        let renamed =
            stored(name).replace(r#""field":"#, r#""condition":"#).replace(r#""calm""#, r#""disabled""#);
        let mut old = parse(&renamed.replace(r#""field""#, r#""shuffled""#));
        let new = json_of(&["replay", text(&released(name)), "--plan"]);
        for key in ["program", "seed", "expected", "plan", "overrides"] {
            assert_eq!(new[key], old[key], "{name}: {key}");
        }
        old["config"]["faults"]["heal_at_ms"] = old["config"]["faults_ms"].clone();
        let (config, parameters) = (&new["config"], &new["config"]["parameters"]);
        let fields = |value: &Value| value.as_object().expect("an object").clone();
        for (key, value) in fields(&old["config"]["raft"]) {
            assert_eq!(parameters["raft"][&key], value, "{name}: {key}");
        }
        for (key, value) in fields(&old["config"]) {
            let now = match key.as_str() {
                "servers" => &config["processes"],
                "clients" => &config["workloads"],
                "faults_ms" => &config["faults"]["heal_at_ms"],
                "final_reads" => &config["recovers"],
                "restart_halted_after_ms" => &config["restart_after_ms"],
                "carrier" | "planted" => &parameters["raft"][&key],
                "profile" if new["arguments"][0] == "--profile" => &new["arguments"][1],
                "profile" => &json!("swarm"),
                "drift_ppm" => &fields(&config["clocks"])
                    .into_iter()
                    .map(|(node, clock)| (node, clock["drift_ppm"].clone()))
                    .collect(),
                // Checked above, and by the next two tests.
                "raft" | "operations" | "skipped" | "outstanding" | "visitor" | "chance" => continue,
                _ => config.get(&key).or(parameters.get(&key)).expect(&key),
            };
            assert_eq!(*now, value, "{name}: {key}");
        }
        let replayed = bin(&["replay", text(&released(name))]);
        assert!(stdout(&replayed).contains("of virtual time"), "{name}: {}", stderr(&replayed));
    }
}

#[test]
fn clients_of_format_1_keep_their_lanes_and_operations() {
    let mut timeline = migrate(&stored(EVERY_SETTING)).expect("valid").timeline();
    assert!(timeline.config.omitted.is_superset(&[(1, 4), (2, 3)].into()));
    timeline.plan.faults.clear();
    timeline.config.bad_disks.clear();
    let begun =
        Raft::default().simulation().record(&timeline, |run| run.run.shared::<Recorder>().history().len());
    let (lanes, each, skipped, final_reads) = (2 + 3 + 1, 3, 2, 3 * 5);
    assert_eq!(begun, lanes * each - skipped + final_reads);
}

#[test]
fn settings_without_an_equivalent_are_kept_and_reported() {
    let (file, mut old) = (folder("unsupported").join("old.json"), parse(&stored(EVERY_SETTING)));
    old["config"]["visitor"] = json!(true);
    old["config"]["chance"] = json!("ordinals");
    old["config"]["raft"]["chatter_ms"] = json!(5);
    fs::write(&file, old.to_string()).expect("written");
    let output = bin(&["replay", text(&file), "--plan"]);
    assert_eq!(
        parse(&stdout(&output))["unsupported"],
        json!({ "visitor": true, "chance": "ordinals", "chatter_ms": 5 })
    );
    assert_eq!(stderr(&output).matches("has no effect any more").count(), 3, "{}", stderr(&output));
}

#[test]
fn format_2_keeps_every_value() {
    for name in
        ["raft-shrunk", "raft-plan", "raft-corpus", "paxos-corpus"].map(|name| format!("0502f30/{name}.json"))
    {
        assert_eq!(json_of(&["replay", text(&released(&name)), "--plan"]), parse(&stored(&name)), "{name}");
    }
}

/// They have custom faults, rare moments, probes, a strike of a sweep and orders of tasks.
#[test]
fn timelines_since_48ba09c_keep_their_bytes() {
    let later = [
        "bafe595/raft-shrunk.json",
        "bafe595/raft-plan.json",
        "29202fd/raft-shrunk.json",
        "29202fd/raft-plan.json",
        "89ce7dbb/raft-shrunk.json",
        "89ce7dbb/raft-plan.json",
        WITH_ORDERS,
        WITH_LOST_ENTRY,
        "3337ca0a/raft-shrunk.json",
    ];
    for name in TIMELINES_OF_48BA09C.into_iter().chain(later) {
        assert_eq!(RAFT_SIM.stdout(&released(""), &format!("replay {name} --plan")), stored(name), "{name}");
    }
}

#[test]
fn a_timeline_with_switched_off_features_keeps_every_value_but_that_flag() {
    const NAME: &str = "3337ca0a/raft-without.json";
    let mut old = parse(&stored(NAME));
    old["arguments"] = json!(["--nodes", "3", "--clients", "1", "--duration-ms", "100"]);
    assert_eq!(json_of(&["replay", text(&released(NAME)), "--plan"]), old);
    assert_eq!(json_of(&["replay", text(&released(NAME)), "--json", "-"])["failures"], json!([]));
}

#[test]
fn a_stored_failure_has_its_digests() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/paxos-corpus.json");
    let run = json_of(&["replay", file, "--json", "-"]);
    let old = &parse(&fs::read_to_string(file).expect("it is there"))["expected"];
    assert_eq!(
        [&run["property"], &run["behaviour_digest"], &run["draw_digest"]],
        [&old["property"], &old["behaviour"], &old["draws"]],
        "if runs are meant to change, increase `SIMULATOR` in sim-cli and pin a new file"
    );
}

#[test]
fn a_failure_of_a_release_still_breaks_its_property() {
    let name = "0502f30/paxos-corpus.json";
    let run = json_of(&["replay", text(&released(name)), "--json", "-"]);
    assert_eq!(run["property"], parse(&stored(name))["expected"]["property"]);
}

/// Under a later simulator the run can take another course. It is then no pass either.
#[test]
fn shrunk_failures_of_the_raft_replay() {
    for (name, property) in
        [(WITH_ORDERS, "term or vote taken back"), (WITH_LOST_ENTRY, "leader completeness")]
    {
        let output = bin(&["replay", text(&released(name))]);
        let said = stdout(&output) + &stderr(&output);

        let is_reproduced = output.status.code() == Some(1) && said.contains(property);
        let is_explained = output.status.code() != Some(0) && said.contains("the simulator has changed");
        assert!(is_reproduced || is_explained, "{name}: {said}");
    }
}

#[test]
fn a_failure_of_another_simulator_is_not_called_fixed() {
    let folder = folder("not reproduced");
    for release in ["97254d4", "0502f30"] {
        let mut passing = parse(&stored(&format!("{release}/raft-shrunk.json")));
        passing["plan"]["faults"] = json!([]);
        passing["overrides"] = json!([]);
        let file = folder.join(format!("{release}.json"));
        fs::write(&file, passing.to_string()).expect("written");
        for (name, status) in [("replay", 3), ("shrink", 2)] {
            let output = command(&[name, text(&file)]).current_dir(&folder).output().expect("it starts");
            let said = stdout(&output) + &stderr(&output);
            assert!(
                output.status.code() == Some(status) && said.contains("the simulator has changed"),
                "{said}"
            );
        }
    }
    let output = bin(&["campaign", "--seeds", "1", "--corpus", text(&folder), "--json", "-"]);
    assert_eq!(
        output.status.code(),
        Some(0),
        "failures without operations are not idle: {}",
        stderr(&output)
    );
    assert!(stderr(&output).contains("0 fixed, 2 not reproduced"), "{}", stderr(&output));
    let corpus = &parse(&stdout(&output))["corpus"];
    assert_eq!((&corpus["fixed"], corpus["not_reproduced"].as_array().map(Vec::len)), (&json!([]), Some(2)));
}

#[test]
fn new_failures_do_not_replace_old_files_of_the_same_name() {
    let folder = folder("same names");
    let run = || {
        for line in ["campaign --seeds 1 --corpus . --shrink --shrink-seeds 1", "shrink 1"] {
            let line =
                format!("{line} --mutant canary --profile reference --nodes 3 --clients 1 --duration-ms 300");
            let output = command(&line.split(' ').collect::<Vec<_>>())
                .current_dir(&folder)
                .output()
                .expect("it starts");
            assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
        }
        entries(&folder).collect::<Vec<_>>()
    };
    let files = run();
    let old = ["97254d4", "0502f30", "97254d4"].map(|release| stored(&format!("{release}/raft-shrunk.json")));
    files.iter().zip(&old).for_each(|(file, old)| fs::write(file, old).expect("written"));
    assert_eq!([files.len(), run().len(), run().len()], [3, 6, 6]);
    assert!(files.iter().map(|file| fs::read_to_string(file).expect("kept")).eq(old));
}

#[test]
fn shards_of_each_release_merge() {
    for release in RAFT_SIM.releases() {
        let files = ["shard-1.json", "shard-2.json"].map(|name| release.join(name));
        let whole = json_of(&["merge", text(&files[0]), text(&files[1])]);
        let parts = files.map(|file| parse(&fs::read_to_string(file).expect("stored")));
        for key in ["/runs", "/steps", "/verdicts/pass", "/coverage/partitions"] {
            let number = |result: &Value| result.pointer(key).and_then(Value::as_u64).expect(key);
            assert_eq!(number(&whole), parts.iter().map(number).sum::<u64>(), "{release:?}: {key}");
        }
    }
    let name = "97254d4/campaign-with-corpus.json";
    let whole = json_of(&["merge", text(&released(name))]);
    assert_eq!(whole["corpus"]["fixed"], json!(["corpus/known.json"]));
    assert_eq!(whole["failures"], parse(&stored(name))["failures"]);

    let mixed =
        bin(&["merge", text(&released("97254d4/shard-1.json")), text(&released("0502f30/shard-2.json"))]);
    assert!(stderr(&mixed).contains("different releases"), "{}", stderr(&mixed));
}

#[test]
fn shards_without_a_table_of_checks_are_judged_by_their_verdicts() {
    let output = RAFT_SIM.run(&released("29202fd"), "merge shard-1.json shard-2.json");
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    assert_eq!(parse(&stdout(&output))["checks"], Value::Null);
}

/// Its runs would be missing from the table of the whole campaign.
#[test]
fn a_shard_without_a_table_of_checks_is_not_continued_by_a_later_release() {
    let folder = folder("shard without checks");
    fs::copy(released("29202fd/shard-1.json"), folder.join("old.json")).expect("copied");
    RAFT_SIM.stdout(&folder, "campaign --seeds 1..21 --shard 2/2 --json new.json");

    for line in ["merge old.json new.json", "campaign --seeds 1..21 --shard 1/2 --resume-from old.json"] {
        let output = RAFT_SIM.run(&folder, line);
        assert_eq!(output.status.code(), Some(2), "{line}");
        assert!(stderr(&output).contains("another executable"), "{line}: {}", stderr(&output));
    }
}

#[test]
fn shards_of_a_sweep_merge() {
    let folder = released("48ba09c");
    let parts = ["48ba09c/sweep-1.json", "48ba09c/sweep-2.json"].map(|name| parse(&stored(name)));
    let whole = RAFT_SIM.json(&folder, "merge sweep-1.json sweep-2.json");
    let tried = |result: &Value| result["total"]["tried"].as_u64().expect("a number");
    assert_eq!(tried(&whole), parts.iter().map(tried).sum::<u64>());
    assert_eq!(whole["pilot_digest"], parts[0]["pilot_digest"]);

    let failed = parse(&stored("48ba09c/sweep-with-failure.json"));
    let merged = RAFT_SIM.json(&folder, "merge sweep-with-failure.json");
    for key in ["classes", "findings", "timelines", "total", "setup"] {
        assert_eq!(merged[key], failed[key], "{key}");
    }
}

#[test]
fn files_are_read_as_windows_saves_them() {
    let file = folder("encodings").join("FILE.JSON");
    let plan: &[&str] = &["replay", "--plan"];
    for (args, name) in [
        (plan, EVERY_SETTING),
        (plan, "0502f30/paxos-corpus.json"),
        (&["merge"], "97254d4/campaign-with-corpus.json"),
    ] {
        let read = |file: &Path| json_of(&[args, &[text(file)]].concat());
        let (expected, marked) = (read(&released(name)), format!("\u{feff}{}", stored(name)));
        let utf_16 = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect();
        for bytes in [marked.as_bytes().to_vec(), utf_16(u16::to_le_bytes), utf_16(u16::to_be_bytes)] {
            fs::write(&file, bytes).expect("written");
            assert_eq!(read(&file), expected, "{name}");
        }
    }
}

/// Replaces or removes a random part of `value`.
fn damage(value: &mut Value, stream: &mut Stream) {
    let descends = stream.chance(930_000);
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            let key =
                fields.keys().nth(stream.below(fields.len() as u64) as usize).expect("in range").clone();
            if descends { damage(&mut fields[&key], stream) } else { drop(fields.remove(&key)) }
        }
        Value::Array(items) if descends && !items.is_empty() => {
            let place = stream.below(items.len() as u64) as usize;
            damage(&mut items[place], stream);
        }
        Value::Number(_) if descends => {
            *value = json!(stream.pick(&[0, 1, 100, 65_535, 86_400_000, 1 << 62, u64::MAX]))
        }
        _ => {
            *value =
                stream.pick(&[json!(null), json!(-1), json!(true), json!("x"), json!([]), json!({})]).clone()
        }
    }
}

#[test]
fn a_damaged_file_of_format_1_is_refused_or_becomes_a_valid_one() {
    let (old, mut accepted) = (parse(&stored(EVERY_SETTING)), 0);
    for seed in 0..1_000 {
        let (mut file, mut stream) = (old.clone(), Stream::derive(seed, "damage"));
        for _ in 0..stream.range(1, 3) {
            damage(if seed % 4 == 0 { &mut file } else { &mut file["config"] }, &mut stream);
        }
        if let Ok(migrated) = migrate(&file.to_string()) {
            accepted += 1;
            assert_eq!(check(&migrated.timeline()), Ok(()), "seed {seed}");
            assert_eq!(TimelineFile::parse(&migrated.to_text()).ok(), Some(migrated), "seed {seed}");
        }
    }
    assert!((60..900).contains(&accepted), "{accepted}");
}
