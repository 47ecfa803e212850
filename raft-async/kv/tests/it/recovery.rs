//! `recover` after the loss of a majority, and the mistakes that an operator can make with it.

use std::fs;
use std::time::Duration;

use rustix::process::Signal;

use crate::commands::{QUICK, ask, outcome, succeeds};
use crate::folders::{files_in, is_refused, with_lost_files, with_released_among};
use crate::servers::Servers;

const FOLDERS: [&str; 3] = ["48ba09c/1", "48ba09c/2", "48ba09c/3"];

fn recover(servers: &Servers, options: &str) -> (i32, String) {
    outcome(servers.command(&format!("recover --id 1 {options} --data-dir")).arg(servers.data_dir(1)))
}

fn recover_among(servers: &Servers, ids: [u16; 3]) -> (i32, String) {
    recover(servers, &format!("--accept-data-loss --timeout-ms 50 {}", servers.cluster_of(ids)))
}

fn last_term_when_alone(servers: &mut Servers, id: u16) -> u64 {
    servers.start(id, "");
    let last_term = (0..600).find_map(|_| {
        let (_, text) = outcome(&mut servers.command("status --timeout-ms 200"));
        text.split_whitespace().find_map(|word| word.strip_prefix("last_term=")?.parse().ok())
    });
    servers.stop(id, Signal::KILL);
    last_term.expect("the server answers")
}

#[test]
fn a_survivor_recovers_alone_and_ignores_the_former_members() {
    let mut servers = with_released_among(3, &FOLDERS);
    let before = files_in(&servers.data_dir(1));
    (2..=3).for_each(|id| servers.start(id, ""));
    succeeds(&servers, "put 1 5");
    let (code, text) = recover(&servers, "");
    assert!(code == 2 && text.contains("highest `last_term`"), "{text}");
    let (code, text) = recover(&servers, "--accept-data-loss --timeout-ms 120000");
    assert!(code == 1 && text.contains("servers still answer: 2 and 3"), "{text}");
    assert_eq!(files_in(&servers.data_dir(1)), before);

    for id in 2..=3 {
        servers.stop(id, Signal::KILL);
    }
    let [behind, ahead] = [1, 2].map(|id| last_term_when_alone(&mut servers, id));
    assert!(behind < ahead, "`status` shows the better survivor: {behind}, {ahead}");
    assert_eq!(
        recover_among(&servers, [1, 2, 3]),
        (0, "server 1 is the only voter; retired: 2 and 3\n".to_owned())
    );
    servers.start(1, "");
    assert_eq!(succeeds(&servers, "get 1"), "111\n", "it lacks the last write");
    succeeds(&servers, "put 2 1");
    assert!(servers.log(1).contains("ignoring the retired server 3"));
    let (code, text) = ask(&servers, "members --set 1,2");
    assert!(code == 1 && text.contains("lacks one of them"), "{text}");
}

/// The released folder has its members in the log. The new one has only its founders.
#[test]
fn every_member_must_be_asked() {
    let mut new = Servers::new(5, QUICK);
    (1..=2).for_each(|id| new.start(id, "--create-if-missing --founders 1,2,3"));
    succeeds(&new, "put 1 1");
    new.stop(1, Signal::KILL);
    for servers in [new, with_released_among(5, &FOLDERS)] {
        let manifest = || fs::read(servers.data_dir(1).join("raft-kv.json")).expect("read");
        let before = manifest();
        // The second refusal shows that the first has not changed the members.
        for _ in 0..2 {
            let (code, text) = recover_among(&servers, [1, 4, 5]);
            assert!(code == 2 && text.contains("lacks these members: 2 and 3"), "{text}");
        }
        assert_eq!(manifest(), before);
    }
}

#[test]
fn a_damaged_folder_retires_nobody() {
    let servers = with_released_among(3, &FOLDERS);
    fs::remove_file(servers.data_dir(1).join("hard-state")).expect("removed");
    for servers in with_lost_files().chain([servers]) {
        let before = files_in(&servers.data_dir(1));
        let (code, text) = recover_among(&servers, [1, 2, 3]);
        assert!(code == 1 && text.contains("choose another survivor"), "{text}");
        assert_eq!(files_in(&servers.data_dir(1)), before);
    }
}

#[test]
fn new_servers_that_found_their_own_cluster_cannot_overwrite_the_survivor() {
    let mut servers = with_released_among(5, &FOLDERS);
    assert_eq!(recover_among(&servers, [1, 2, 3]).0, 0);
    servers.start(1, "");
    let waits = (0..1_200).any(|_| {
        std::thread::sleep(Duration::from_millis(100));
        servers.log(1).contains("waiting for the new server 5")
    });
    assert!(waits && servers.stop(1, Signal::TERM).success());

    let first_start = format!("--create-if-missing {}", servers.cluster_of([1, 4, 5]));
    (4..=5).for_each(|id| servers.start(id, &first_start));
    is_refused(&servers, "", "`--founders 1,2,3`");

    for id in 4..=5 {
        servers.stop(id, Signal::KILL);
        fs::remove_dir_all(servers.data_dir(id)).expect("removed");
    }
    servers.start(1, "");
    (4..=5).for_each(|id| servers.start(id, &format!("{first_start} --founders 1,2,3")));
    succeeds(&servers, "members --set 1,4,5");
    // With other members, it neither waits for them nor objects to their votes.
    for id in [1, 5] {
        servers.stop(id, Signal::KILL);
    }
    servers.start(1, "");
    assert_eq!(succeeds(&servers, "get 1"), "111\n");
}
