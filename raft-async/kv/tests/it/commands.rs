//! The commands, as a user runs them.

use std::process::Command;

use rustix::process::Signal;

use crate::servers::Servers;

/// Options of servers that elect a leader soon.
pub const QUICK: &str = "--election-timeout-ms 300";

/// The exit status of a command, and all that it printed.
pub fn outcome(command: &mut Command) -> (i32, String) {
    let output = command.output().expect("started");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (output.status.code().unwrap_or_else(|| panic!("killed: {text}")), text)
}

/// Runs a client that outwaits a busy machine.
pub fn ask(servers: &Servers, arguments: &str) -> (i32, String) {
    outcome(&mut servers.command(&format!("{arguments} --timeout-ms 120000")))
}

#[track_caller]
pub fn succeeds(servers: &Servers, arguments: &str) -> String {
    let (code, text) = ask(servers, arguments);
    assert_eq!(code, 0, "{arguments}: {text}");
    text
}

#[test]
fn values_are_stored_and_outlive_a_stop_on_request() {
    let mut servers = Servers::new(1, QUICK);
    servers.start(1, "--create-if-missing");
    assert_eq!(ask(&servers, "get 1"), (3, "error: key 1 is absent\n".to_owned()));
    succeeds(&servers, &format!("put 1 {}", u64::MAX));
    succeeds(&servers, "cas 2 20");
    assert_eq!(ask(&servers, "cas 2 21 --expected 19"), (3, "error: key 2 has the value 20\n".to_owned()));
    succeeds(&servers, "cas 2 22 --expected 20");
    succeeds(&servers, "put 3 30");
    succeeds(&servers, "delete 3");

    for signal in [Signal::TERM, Signal::INT] {
        assert!(servers.stop(1, signal).success());
        let log = servers.log(1);
        assert!(log.contains("WARN") && log.contains("no authentication"), "{log}");
        assert!(log.contains("stopped on request"), "{log}");
        servers.start(1, "--log-level trace");
        assert_eq!(succeeds(&servers, "get 1"), format!("{}\n", u64::MAX));
        assert_eq!(succeeds(&servers, "get 2"), "22\n");
        assert_eq!(ask(&servers, "get 3").0, 3);
        assert!(servers.log(1).contains("Became { role: Leader"), "{}", servers.log(1));
    }
}

#[test]
fn a_server_joins_takes_over_and_stays_alone() {
    let mut servers = Servers::new(2, &format!("{QUICK} --snapshot-interval 2"));
    let line = |servers: &Servers, id: u16| format!("id={id} address={} member=voter\n", servers.address(id));
    servers.start(1, "--create-if-missing --founders 1");
    (1..=3).for_each(|key| _ = succeeds(&servers, &format!("put {key} {key}0")));
    assert_eq!(succeeds(&servers, "members"), line(&servers, 1));
    assert_eq!(ask(&servers, "transfer 2"), (1, "error: server 2 is not a voter\n".to_owned()));
    let (code, text) = outcome(&mut servers.command("status --timeout-ms 100"));
    assert!(
        code == 1 && text.contains(&format!("id=2 address={} role=unreachable", servers.address(2))),
        "{text}"
    );

    servers.start(2, "--create-if-missing --founders 1");
    succeeds(&servers, "members --set 1,2");
    assert_eq!(succeeds(&servers, "members"), line(&servers, 1) + &line(&servers, 2));
    succeeds(&servers, "transfer 2");
    succeeds(&servers, "members --set 2");
    succeeds(&servers, "put 4 40");
    let status = succeeds(&servers, "status");
    assert!(status.contains(&format!("id=2 address={} role=leader", servers.address(2))), "{status}");
    assert!(servers.stop(1, Signal::TERM).success());
    assert_eq!(succeeds(&servers, "get 1"), "10\n");
    assert_eq!(succeeds(&servers, "members"), line(&servers, 2));
}

#[test]
fn a_change_with_a_stopped_learner_can_be_taken_back_or_completed() {
    let mut servers = Servers::new(3, QUICK);
    (1..=2).for_each(|id| servers.start(id, "--create-if-missing --founders 1,2"));
    let before = succeeds(&servers, "members");
    let with_learner = format!("{before}id=3 address={} member=learner\n", servers.address(3));

    // On a busy machine, a request can end before the leader has seen it.
    let begin_change = || {
        let has_begun = (0..200).any(|_| {
            let (code, text) = outcome(&mut servers.command("members --set 1,2,3 --timeout-ms 300"));
            assert_eq!(code, 1, "{text}");
            text.contains("set the former voters") && succeeds(&servers, "members") == with_learner
        });
        assert!(has_begun, "the error has advice, and `members` shows the learner");
    };
    begin_change();
    succeeds(&servers, "put 1 1");
    succeeds(&servers, "members --set 1,2");
    assert_eq!(succeeds(&servers, "members"), before);

    begin_change();
    servers.start(3, "--create-if-missing --founders 1,2");
    succeeds(&servers, "members --set 1,2,3");
    assert_eq!(succeeds(&servers, "members"), with_learner.replace("learner", "voter"));
}

#[test]
fn without_a_server_a_client_gives_up_and_says_what_that_means() {
    let servers = Servers::new(1, "");
    let gives_up = |arguments: &str| outcome(&mut servers.command(&format!("{arguments} --timeout-ms 50")));
    assert_eq!(
        gives_up("put 1 2"),
        (1, "error: no leader answered within 50ms: nothing was written\n".to_owned())
    );
    assert_eq!(gives_up("get 1"), (1, "error: no leader answered within 50ms\n".to_owned()));
    assert_eq!(gives_up("members").0, 1);
    assert_eq!(
        gives_up("members --set 1,2"),
        (2, "error: server 2 has no address in `--cluster`\n".to_owned())
    );
    assert_eq!(gives_up("put one 2").0, 2);
}

#[test]
fn the_help_names_the_loopback_default_and_the_lack_of_authentication() {
    let (code, help) = outcome(&mut Servers::new(1, "").command("--help"));
    assert!(
        code == 0 && help.contains("[default: 1=127.0.0.1:7400]") && help.contains("no authentication"),
        "{help}"
    );
}
