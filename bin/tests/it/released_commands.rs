//! Commands keep the flags and JSON keys of every release, and deprecated flags have an effect.

#![cfg(all(feature = "mutants", feature = "guard"))]

use std::fs;

use raft_sim::raft::features::Feature;
use raft_sim::raft::{Config, Raft};
use sim_io::{FaultKind, Scenario};
use sim_runtime::schedule::Schedule;

use crate::common::{bin, folder, stderr, stdout};
use crate::released_files::{RAFT_SIM, released};

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[test]
fn all_flags_are_accepted_with_their_defaults() {
    RAFT_SIM.assert_flags();
}

#[test]
fn all_json_keys_exist_with_their_types() {
    let folder = folder("released keys");
    fs::copy(released("history.edn"), folder.join("history.edn")).expect("copied");
    RAFT_SIM.assert_keys(&folder);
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
