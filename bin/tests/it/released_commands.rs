//! Commands keep the flags and JSON keys of every release, and deprecated flags have an effect.

#![cfg(all(feature = "mutants", feature = "guard"))]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use raft_sim::raft::features::Feature;
use raft_sim::raft::{Config, Raft};
use serde_json::Value;
use sim_io::{FaultKind, Scenario};
use sim_runtime::schedule::Schedule;

use crate::common::{bin, command, folder, stderr, stdout};
use crate::released_files::{released, releases};

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[test]
fn all_flags_exist() {
    for release in releases() {
        let flags = fs::read_to_string(release.join("flags.txt")).expect("recorded");
        assert!(flags.lines().count() >= 12);
        for (command, flags) in flags.lines().map(|line| line.split_once(": ").expect("a command and flags"))
        {
            let help = stdout(&bin(&words(&format!("{command} --help"))));
            // A flag that only a description mentions does not count.
            let declarations =
                help.lines().filter_map(|line| line.get(6..).filter(|rest| rest.starts_with("--")));
            let aliases = help.split("[alias").skip(1).filter_map(|rest| rest.split_whitespace().nth(1));
            let known: Vec<_> =
                declarations.chain(aliases).filter_map(|text| text.split([' ', ']']).next()).collect();
            for flag in words(flags) {
                assert!(known.contains(&flag), "{release:?}: `{command} {flag}` is gone");
            }
        }
    }
}

/// Adds the paths in `value` with their types, in the notation of `keys.txt`.
fn add_keys(value: &Value, path: &str, keys: &mut BTreeSet<String>) {
    let kind = match value {
        Value::Null => "any",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(items) => {
            items.iter().for_each(|item| add_keys(item, &format!("{path}[]"), keys));
            "array"
        }
        Value::Object(fields) => {
            fields.iter().for_each(|(key, item)| add_keys(item, &format!("{path}.{key}"), keys));
            "object"
        }
    };
    keys.extend([format!("{path}: {kind}"), format!("{path}: any")]);
}

#[test]
fn all_json_keys_exist_with_their_types() {
    let folder = folder("released keys");
    fs::copy(released("history.edn"), folder.join("history.edn")).expect("copied");
    let mut outputs = BTreeMap::new();
    for release in releases() {
        let recorded = fs::read_to_string(release.join("keys.txt")).expect("recorded");
        for (line, expected) in recorded.split("$ ").filter_map(|section| section.split_once('\n')) {
            let keys = outputs.entry(line.to_owned()).or_insert_with(|| {
                let output = command(&words(line)).current_dir(&folder).output().expect("it starts");
                assert!(matches!(output.status.code(), Some(0 | 1)), "{line}: {}", stderr(&output));
                let mut keys = BTreeSet::new();
                if !expected.is_empty() {
                    for value in serde_json::Deserializer::from_slice(&output.stdout).into_iter() {
                        add_keys(&value.expect(line), "", &mut keys);
                    }
                }
                keys
            });
            let missing: Vec<_> = expected.lines().filter(|key| !keys.contains(*key)).collect();
            assert!(missing.is_empty(), "{release:?}: `{line}` lacks {missing:?}");
        }
    }
    assert!(outputs.len() >= 17);
}

#[test]
fn each_feature_can_be_switched_off() {
    let has = |config: &Config, feature| match feature {
        Feature::Pursuit => config.faults.aimed_per_million == 900_000,
        Feature::Aims => config.faults.aimed_per_million > 0 || !config.faults.roles.is_empty(),
        Feature::Proportion => config.network.latency_min_us.max(config.disk.fsync_min_us) > 4_000,
        Feature::ShortTimeouts => config.parameters.raft.election_timeout_min_ms < 100,
        Feature::ThreeServers => config.processes == 3,
        Feature::SmallAppends => config.parameters.raft.max_entries_per_append < 64,
        Feature::SmallSegments => config.parameters.raft.segment_bytes < 8_192,
        Feature::Stalls => {
            config.disk.stall_per_million > 0 || config.faults.kinds.contains_key(&FaultKind::DiskStall)
        }
        Feature::PowerLoss => config.faults.kinds.contains_key(&FaultKind::PowerOff),
        Feature::DelayedApply => config.parameters.raft.apply_delay_us > 0,
        Feature::Load => config.parameters.think_max_us != 12_000,
        Feature::Schedules => config.schedule != Schedule::Shuffled || config.hold_per_million > 0,
        Feature::BadDisks => !config.bad_disks.is_empty(),
    };
    let all = Raft::default().simulation();
    for feature in Feature::ALL {
        assert!((1..=100).any(|seed| has(&all.config(seed), *feature)), "{feature}");
        let without = Raft::default().simulation_without([feature].into_iter().collect());
        for timeline in (1..=100).map(|seed| without.timeline(seed)) {
            assert!(!has(&timeline.config, *feature), "{feature}, seed {}", timeline.seed);
            assert_eq!(without.check(&timeline), Ok(()));
        }
    }
    let plan = stdout(&bin(&words("replay 1 --plan --without load,aims")));
    assert!(plan.contains(r#""think_max_us": 12000,"#) && plan.contains(r#""--without""#), "{plan}");
}

#[test]
fn deprecated_and_removed_flags_name_the_upgrade_page() {
    for (line, status) in [
        ("replay 1 --plan --without aims", 0),
        ("stability --compared 3", 2),
        (r#"explore-report --policy {"runs_a_round":4}"#, 2),
    ] {
        let output = bin(&words(line));
        assert_eq!(output.status.code(), Some(status), "{line}");
        assert!(stderr(&output).contains("sim-io/docs/upgrading.md"), "{line}: {}", stderr(&output));
    }
}

#[test]
fn the_reference_profile_has_no_features_to_switch_off() {
    for line in [
        "campaign --without aims",
        "mutants --ablation",
        "mutants --without aims",
        "explore-report --without aims",
    ] {
        let output = bin(&words(&format!("{line} --profile reference")));
        assert!(output.status.code() == Some(2) && stderr(&output).contains("cannot be combined"), "{line}");
    }
}
