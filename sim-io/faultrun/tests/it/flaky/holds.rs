//! The kinds of code in which threads are held. Each race has a correct twin.

use serde_json::Value;
use test_needs::needs;
use test_support::quick_or_full;

use super::{assert_repeats, shell, timeline};
use crate::project::Project;

/// Returns the timeline of the failure. At the quick size, the search begins at `failing_seed`.
#[track_caller]
fn assert_needs_holds(project: &Project, command: &str, seeds: u32, failing_seed: u32) -> String {
    let test = |line: &str| shell(project, &format!("faultrun test {line}"));
    test(&format!("--seeds 2 --faults none {command}")).expect(0, &[]);
    test(&format!("--seeds {} {command} locked", quick_or_full(seeds, 10 * seeds))).expect(0, &[]);
    let first_seed = quick_or_full(failing_seed, 1);
    let found = test(&format!("--seeds {first_seed}..301 --jobs 1 --fail-fast {command}"))
        .expect(1, &["exit status 1"]);
    assert_repeats(project, "", timeline(&found));
    timeline(&found).to_owned()
}

#[test]
#[ignore = "slow"]
fn slow_stripped_libraries_child_processes_and_exits_have_holds_that_shrink() {
    let project = Project::empty().with("holds.c", include_str!("holds.c"));
    let build =
        "cc -s -O2 -shared -fPIC -DLIBRARY holds.c -o libadd.so && cc -s -O2 -pthread holds.c -o holds -ldl";
    shell(&project, build).expect(0, &[]);
    let mut left = Vec::new();
    for mode in ["threads", "processes", "exit"] {
        let file = assert_needs_holds(&project, &format!("./holds {mode}"), 20, 1);
        shell(&project, &format!("faultrun shrink {file} --json shrunk.json")).expect(1, &[]);
        let shrunk: Value = serde_json::from_str(&project.read("shrunk.json")).unwrap();
        left.push(shrunk["after"]["holds"].as_u64().unwrap());
    }
    left.sort_unstable();
    assert!(left[0] > 0 && left[1] <= 2, "the median of {left:?} holds");
}

#[needs(junit)]
#[test]
#[ignore = "slow"]
fn slow_a_jvm_has_holds_between_bytecodes() {
    let project = Project::empty().with("Holds.java", include_str!("Holds.java"));
    shell(&project, "javac Holds.java").expect(0, &[]);
    assert_needs_holds(&project, "java Holds", 4, 10);
}

const SERVER: &str = r#"
import contextlib, socketserver, sys, threading
ids, lock = [0], threading.Lock() if sys.argv[1:] else contextlib.nullcontext()
class Handler(socketserver.BaseRequestHandler):
    def handle(self):
        with lock:
            new = int(str(max(sorted(set(ids))))) + 1
            ids.append(new)
        self.request.send(b"%d" % new)
socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever()
"#;

const CLIENT: &str = r#"
import socket, sys
for request in sys.stdin:
    try:
        print('{"type":"ok","value":%d}' % int(socket.create_connection(("ids", 7000)).recv(9)), flush=True)
    except (OSError, ValueError):
        print('{"type":"fail"}', flush=True)
"#;

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_server_has_holds_during_requests() {
    let cluster = "services:\n  ids: {command: python3 -S /cluster/server.py}\n\
                   x-faultrun: {client: python3 -S client.py, clients: 3, workload: unique-ids, operations: 20}";
    let project = Project::new(cluster).with("server.py", SERVER).with("client.py", CLIENT);
    let has_holds = |line| project.run(line).expect(0, &[]).stdout.contains("\"name\": \"hold_threads\"");
    assert!(has_holds("replay 7 --plan") && !has_holds("replay 6 --plan"));
    assert!(!has_holds("replay 7 --plan --faults no_hold_threads"));
    project.run("campaign --seeds 2 --faults none").expect(0, &[]);
    let search =
        format!("campaign --seeds {}..201 --faults hold_threads --fail-fast --jobs 1", quick_or_full(4, 1));
    project.run(&search).expect(1, &["unique-ids: duplicated"]);
    let locked = project.edited("server.py", "server.py locked");
    locked
        .run(&format!("campaign --seeds {} --faults hold_threads", quick_or_full(2, 4)))
        .expect(0, &["faults: hold_threads"]);
}
