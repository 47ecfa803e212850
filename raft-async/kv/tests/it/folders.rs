//! Data folders: those of earlier releases open, and those that would do harm are refused as they are.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::path::Path;

use rustix::process::Signal;

use crate::commands::{QUICK, ask, outcome, succeeds};
use crate::servers::Servers;

/// Servers with copies of these folders in `tests/released`. Those folders never change.
fn with_released(folders: &[&str]) -> Servers {
    with_released_among(folders.len(), folders)
}

/// The same for the first of `count` servers.
pub fn with_released_among(count: usize, folders: &[&str]) -> Servers {
    let servers = Servers::new(count, QUICK);
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released");
    for (id, folder) in (1..).zip(folders) {
        fs::create_dir(servers.data_dir(id)).expect("created");
        for (name, bytes) in files_in(&released.join(folder)) {
            fs::write(servers.data_dir(id).join(name), bytes).expect("copied");
        }
    }
    servers
}

pub fn files_in(folder: &Path) -> BTreeMap<OsString, Vec<u8>> {
    let entries = fs::read_dir(folder).into_iter().flatten().map(|entry| entry.expect("listed"));
    entries.map(|entry| (entry.file_name(), fs::read(entry.path()).expect("read"))).collect()
}

#[track_caller]
pub fn is_refused(servers: &Servers, arguments: &str, reason: &str) {
    let before = files_in(&servers.data_dir(1));
    let (code, text) = outcome(&mut servers.serve(1, arguments));
    assert!(code == 1 && text.contains(reason), "{text}");
    assert_eq!(files_in(&servers.data_dir(1)), before);
}

/// Founded by servers 1 and 2. The snapshot has keys 1 to 10. The log after it has the other commands, and the removal of
/// server 2.
#[test]
fn a_folder_of_format_1_opens_with_all_its_data() {
    let mut servers = with_released(&["format-1"]);
    servers.start(1, "");
    for (key, value) in (3..=10).map(|key| (key, 100 + key)).chain([(1, 7), (u64::MAX, u64::MAX)]) {
        assert_eq!(succeeds(&servers, &format!("get {key}")), format!("{value}\n"));
    }
    assert_eq!(ask(&servers, "get 2").0, 3, "it was deleted");
    assert_eq!(succeeds(&servers, "members").lines().count(), 1);
    succeeds(&servers, "put 2 1");
}

/// The cluster changed its voters to 1 and 2 and back, and was killed. Each folder has a snapshot, log files on both sides of
/// it, and open sessions.
#[test]
fn the_folders_of_a_killed_cluster_open_with_all_their_data() {
    let mut servers = with_released(&["48ba09c/1", "48ba09c/2", "48ba09c/3"]);
    (1..=3).for_each(|id| servers.start(id, ""));
    let others = (4..=31).filter(|key| *key != 25).map(|key| (key, 100 * key));
    for (key, value) in others.chain([(1, 111), (3, 333), (u64::MAX, u64::MAX)]) {
        assert_eq!(succeeds(&servers, &format!("get {key}")), format!("{value}\n"));
    }
    for absent in [2, 25, 32] {
        assert_eq!(ask(&servers, &format!("get {absent}")).0, 3, "key {absent}");
    }
    assert_eq!(succeeds(&servers, "members").lines().count(), 3);
    succeeds(&servers, "put 2 1");
}

#[test]
fn a_second_server_in_a_folder_is_refused() {
    let mut servers = Servers::new(2, QUICK);
    servers.start(1, "--create-if-missing --founders 1");
    succeeds(&servers, "put 1 1");
    // With another port, so that only the lock stops it.
    let (code, text) = outcome(&mut servers.serve(1, "--id 2"));
    assert!(code == 1 && text.contains("another process has locked it"), "{text}");
    assert_eq!(succeeds(&servers, "get 1"), "1\n");
}

#[test]
fn a_folder_without_data_needs_permission_and_must_be_empty() {
    let servers = Servers::new(1, "");
    is_refused(&servers, "", "--create-if-missing");
    assert!(!servers.data_dir(1).exists());
    fs::create_dir(servers.data_dir(1)).expect("created");
    is_refused(&servers, "", "--create-if-missing");
    fs::write(servers.data_dir(1).join("notes.txt"), "mine").expect("written");
    is_refused(&servers, "--create-if-missing", "it is not empty");
}

#[test]
fn a_folder_of_another_format_server_or_cluster_is_refused() {
    let servers = with_released(&["format-1"]);
    is_refused(&servers, "--founders 1", "its founders are 1 and 2");
    for (manifest, reason) in [
        (r#"{"format":2,"server":"one"}"#, "it has format 2, and this release reads format 1"),
        (r#"{"format":1,"id":2,"founders":[1,2]}"#, "it belongs to server 2"),
        (r#"{"format":1,"id":1,"founders":[1,200]}"#, "is damaged"),
        (r#"{"format":1,"id":1,"foun"#, "is damaged"),
    ] {
        fs::write(servers.data_dir(1).join("raft-kv.json"), manifest).expect("written");
        is_refused(&servers, "--create-if-missing", reason);
    }
}

#[test]
fn a_damaged_snapshot_stops_the_server() {
    let servers = with_released(&["format-1"]);
    let path = servers.data_dir(1).join("snapshot");
    let mut bytes = fs::read(&path).expect("read");
    *bytes.last_mut().expect("it has data") ^= 1;
    fs::write(path, bytes).expect("written");
    is_refused(&servers, "", "refusing to start");
}

/// Server 1 of three, stopped, after each kind of loss. The folder has its marker only after a start of this release.
pub fn with_lost_files() -> impl Iterator<Item = Servers> {
    let losses: [fn(&str, &str) -> bool; 5] = [
        |name, last| name == last,
        |name, _| name.starts_with("log-"),
        |name, _| name.contains("log-"),
        |name, _| !["hard-state", "raft-kv.json"].contains(&name),
        |name, _| name != "raft-kv.json",
    ];

    let mut started = with_released_among(3, &["format-1"]);
    started.start(1, "");
    succeeds(&started, "put 2 1");
    started.stop(1, Signal::KILL);
    let files = files_in(&started.data_dir(1));

    losses.into_iter().map(move |is_lost| {
        let servers = Servers::new(3, QUICK);
        fs::create_dir(servers.data_dir(1)).expect("created");

        let names = || files.keys().filter_map(|name| name.to_str());
        let last = names().rfind(|name| name.starts_with("log-")).expect("there is a log");
        for name in names().filter(|name| !is_lost(name, last)) {
            fs::write(servers.data_dir(1).join(name), &files[OsStr::new(name)]).expect("copied");
        }
        servers
    })
}

#[test]
fn a_server_that_has_lost_the_end_of_its_log_halts() {
    for servers in with_lost_files() {
        is_refused(&servers, "", "files are missing");
    }
}
