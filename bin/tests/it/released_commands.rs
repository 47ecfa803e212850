//! Commands keep the flags and JSON keys of the release.

#![cfg(all(feature = "mutants", feature = "guard"))]

use std::fs;

use crate::common::folder;
use crate::released_files::{RAFT_SIM, released};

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
