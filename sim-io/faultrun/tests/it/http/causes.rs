//! A loss is named by the unsynced file that has caused it, so that accepting it hides no other.

use test_needs::needs;
use test_support::quick_or_full;

use super::assert_lacks;
use crate::project::{Ended, Project};

/// Keeps `/notes` in SQLite, in the journal mode of its argument, and `/tags` only in memory. It logs all bodies, without a sync.
/// A further argument is a statement that it runs at each start.
const SERVER: &str = r#"
import os, socket, sqlite3, sys

database = sqlite3.connect("/data/notes.db", isolation_level=None)
database.executescript(f"pragma journal_mode = {sys.argv[1]}; pragma synchronous = normal; create table if not exists notes (text)")
database.executescript("".join(sys.argv[2:]))
tags, log = [], open("/data/access.log", "a", buffering=1)

listener = socket.create_server(("", 8000))
while True:
    with listener.accept()[0] as peer:
        try:
            peer.settimeout(1)
            request = peer.recv(65536).decode()
            while request.startswith("POST") and not request.endswith("}"):
                request += peer.recv(65536).decode() or "}"
            body = request.partition("\r\n\r\n")[2]
            log.write(body + "\n")
            # A power loss can undo this removal together with its folder.
            scratch = f"/logs/{os.urandom(8).hex()}"
            os.mkdir(scratch)
            open(f"{scratch}/upload", "w").close()
            os.remove(f"{scratch}/upload")
            if request.startswith("POST /notes"):
                database.execute("insert into notes values (?)", [body])
            elif request.startswith("POST /tags"):
                tags.append(body)
            items = tags if "/tags" in request else [text for text, in database.execute("select text from notes")]
            answer = body or f"[{','.join(items)}]"
            peer.sendall(f"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n{answer}".encode())
        except OSError:
            pass
"#;

fn notes(mode: &str, collections: &[&str], known: &str) -> Project {
    let data = collections
        .iter()
        .map(|path| format!("{{create: {{post: {path}, json: {{title: '{{marker}}'}}}}, list: {path}}}"));
    let cluster = format!(
        "
services:
  web: {{command: python3 -IS /cluster/server.py {mode}, volumes: ['notes:/data', 'logs:/logs']}}
volumes: {{notes: {{}}, logs: {{}}}}
x-faultrun:
  faults: [power_off]
  first_start: saved
  duration: 4s
  known: [{known}]
  http: {{data: [{}]}}",
        Vec::from_iter(data).join(", ")
    );
    Project::new(&cluster).with("server.py", SERVER)
}

fn campaign(project: &Project, seeds: u64) -> Ended {
    project.run(&format!("campaign --seeds {seeds} --jobs 1 --fail-fast"))
}

/// A campaign of more than two seeds begins with one of pairs, which has no power loss.
fn first_failure(project: &Project) -> Ended {
    Some(campaign(project, 2)).filter(|ended| ended.status == 1).unwrap_or_else(|| campaign(project, 6))
}

const OF_WAL: &str = "a write is lost with the unsynced data of /data/notes.db-wal";

#[needs(python3)]
#[test]
fn a_loss_is_named_by_its_file() {
    let symptom = "POST /notes: a created item is lost";
    let ended = first_failure(&notes("wal", &["/notes"], ""))
        .expect(1, &[OF_WAL, symptom, "the power loss of web-1 at "]);
    assert_lacks(&ended, &["panic"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_journal_that_is_back_is_a_cause() {
    first_failure(&notes("delete", &["/notes"], ""))
        .expect(1, &["a write is lost with the unsynced removal of /data/notes.db-journal"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_accepting_the_cause_hides_no_other_loss() {
    let known = format!("'stored data: {OF_WAL}'");
    campaign(&notes("wal", &["/notes"], &known), quick_or_full(2, 6)).expect(0, &["KNOWN"]);

    let ended = first_failure(&notes("wal", &["/notes", "/tags"], &known))
        .expect(1, &["POST /tags: a created item is lost"]);
    assert_lacks(&ended, &["lost with the unsynced data of /data/access.log"]);
}

#[needs(python3)]
#[test]
fn a_write_that_has_survived_is_not_put_down_to_the_file() {
    let known = format!("'stored data: {OF_WAL}'");
    first_failure(&notes("wal 'delete from notes'", &["/notes"], &known))
        .expect(1, &["POST /notes: a created item is lost"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_the_pattern_that_releases_have_proposed_still_matches() {
    let project = notes("wal", &["/notes"], "'stored data: POST /notes: a created item is lost'");
    campaign(&project, quick_or_full(2, 6)).expect(0, &["KNOWN"]);
}
