//! Items that settle by themselves must do so after a restart too.

use test_needs::needs;

use super::{WEB, campaign, with_kill};
use crate::project::Project;

/// A job makes each export `ready` after a second. With the argument `forgets`, the jobs are only in memory. With `cancels`, an export
/// gets no job if its client has gone.
const SERVER: &str = r#"
import json, select, socket, sys, time

log = open("/data/exports", "a+")
log.seek(0)
exports = [json.loads(line) for line in log]
started = time.time()

def shown(export):
    is_forgotten = sys.argv[1] == "forgets" and export["due"] - 1 < started < export["due"] + 1
    return {"title": export["title"], "status": "pending" if is_forgotten or time.time() < export["due"] else "ready"}

listener = socket.create_server(("", 8000))
while True:
    with listener.accept()[0] as peer:
        try:
            peer.settimeout(1)
            request = peer.recv(65536).decode()
            while request.startswith("POST") and not request.endswith("}"):
                request += peer.recv(65536).decode() or "}"
            if request.startswith("POST"):
                time.sleep(0.01)
                is_cancelled = sys.argv[1] == "cancels" and select.select([peer], [], [], 0)[0]
                exports.append(json.loads(request.partition("\r\n\r\n")[2]) | {"due": time.time() + (1e9 if is_cancelled else 1)})
                print(json.dumps(exports[-1]), file=log, flush=True)
            answer = shown(exports[-1]) if request.startswith("POST") else [*map(shown, exports)]
            peer.sendall(f"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n{json.dumps(answer)}".encode())
        except OSError:
            pass
"#;

fn exports(mode: &str) -> Project {
    let cluster = format!(
        "
services:
  web: {{command: python3 -IS /cluster/server.py {mode}, volumes: ['data:/data']}}
volumes: {{data: {{}}}}
x-faultrun:
  faults: [kill]
  duration: 6s
  http: {{data: [{{create: {{post: /exports, json: {{title: '{{marker}}'}}}}, list: /exports}}]}}"
    );
    Project::new(&cluster).with("server.py", SERVER)
}

#[needs(python3)]
#[test]
fn a_job_that_a_restart_has_dropped_is_a_failure() {
    with_kill(&exports("forgets"), WEB).expect(1, &["POST /exports: `status` stays \"pending\""]);
}

#[needs(python3)]
#[test]
fn a_job_that_is_dropped_when_the_client_leaves_is_a_failure() {
    exports("cancels").run("replay 3").expect(1, &["POST /exports: `status` stays \"pending\""]);
    exports("resumes").run("replay 3").expect(0, &[]);
}

#[needs(python3)]
#[test]
fn jobs_that_are_resumed_pass() {
    campaign(&exports("resumes"), "").expect(0, &["`status` does not stay \"pending\""]);
}
