//! Generates the manual's list of faults. `UPDATE_MANUAL=1 cargo test -p faultrun --lib` stores it.
#![expect(clippy::disallowed_methods, reason = "the manual is a real file")]

use std::{env, fs};

use sim_io::{FaultKind, Incident, PlanConfig};
use sim_world::plan::HARSH_KINDS;

use crate::file::{self, ClusterFlags};
use crate::model::faults::{DEFAULT, Fault, FaultSet, GROUPS};

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/faults.md");
const MARKER: &str = "<!-- The rest is generated from sim-io/faultrun/src/faults/manual.rs. -->\n";

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Section {
    Nodes,
    Network,
    Clocks,
    Disks,
}

/// The section of a fault, its effect, and a bug that it finds.
fn kind_text(kind: FaultKind) -> (Section, &'static str, &'static str) {
    use FaultKind::*;
    use Section::*;
    match kind {
        Kill => (
            Nodes,
            "One or more servers die at once, as with `kill -9`, and are restarted later. Their machines keep running, so \
             unsynced data stays in the page cache, and peers learn that their connections are gone.",
            "a server acknowledges a value that is still in a buffer of its process, and comes back without it.",
        ),
        PowerOff => (
            Nodes,
            "One or more machines lose power, and boot later. Data that was not synced can be \
             [lost or torn](fault_model.md#file-contents), and peers are not told that their connections are gone.",
            "a server acknowledges a value after `write` but before `fsync`, and comes back without it.",
        ),
        Pause => (
            Nodes,
            "One or more servers stand still, as with `SIGSTOP` or in a long garbage collection, and then go on. Their \
             kernels keep working: they accept connections, acknowledge data and finish syncs.",
            "a server checks that it holds a lock, is paused until the lock has expired, and then writes.",
        ),
        Freeze => (
            Nodes,
            "One or more whole machines stand still, as when a hypervisor suspends them, and then go on. Unlike in a \
             `pause`, their kernels stop too: they accept no connection, acknowledge no data and finish no sync.",
            "a client without a timeout for `connect` hangs on the frozen server, and does not try the next one.",
        ),
        SlowNode => (
            Nodes,
            "A server runs for 1 ms and then stands still for up to 64 ms, again and again, as on an overloaded machine.",
            "a leader sends just enough heartbeats to stay in office, but answers no request in time.",
        ),
        StartTwice => (
            Nodes,
            "A server is started a second time while its first copy runs, with the same disk and ports. At the end both \
             copies are killed, and one is started.",
            "the second copy truncates the log before it notices that the port is taken.",
        ),
        Partition => (
            Network,
            "The network splits into two sides, and no message passes between them. Each client is on one of the sides.",
            "n1 is on one side, n2 and n3 are on the other, and both sides accept writes.",
        ),
        Bridge => (
            Network,
            "The network splits into two sides, but one server belongs to both. It reaches everybody, although the sides \
             cannot reach each other.",
            "n1 and n3 both reach n2, but not each other. Each counts n2 towards its majority, and both lead.",
        ),
        Isolate => (
            Network,
            "One node can neither reach nor hear any other, clients included.",
            "an isolated leader misses an election, and answers a read with its old value as soon as it is back.",
        ),
        CutLink => (
            Network,
            "No message passes between two nodes, in either direction. All other links work.",
            "a follower that has lost only its link to the leader starts one election after another.",
        ),
        CutOneWay => (
            Network,
            "No message passes from one node to another, but the way back works.",
            "a request arrives and its answer does not, so the client repeats it and pays twice.",
        ),
        SlowLinks => (
            Network,
            "Messages on some links take 2 to 128 times as long.",
            "the answer to an earlier request arrives late, and is taken for the answer to the current one.",
        ),
        LossBurst => (
            Network,
            "Some links lose between a tenth and all of their messages. TCP sends them again, so a connection only stalls.",
            "a protocol over UDP sends an announcement once, and waits for ever for the reply.",
        ),
        DuplicationBurst => (
            Network,
            "Some links deliver between a tenth and all of their messages twice. TCP hides this from the program.",
            "a candidate counts one vote twice.",
        ),
        ResetConnections => (
            Network,
            "The open TCP connections on some links are reset when the fault begins and again when it ends, as by a load \
             balancer that fails over and back. New connections work.",
            "a client library reconnects, and silently repeats a write that had already taken effect.",
        ),
        JitterBurst => (
            Network,
            "Between a tenth and all of the datagrams on some links are late, each by its own time, so that they overtake each \
             other. The longest delay of a burst is between 4 and 250 ms. TCP is not affected. Only seeds with \
             [harsh links](#harsh-links) have this fault.",
            "a protocol assumes that acknowledgements arrive in the order of its packets.",
        ),
        ShortWrites => (
            Network,
            "The send buffers of TCP connections on some links fill early. A write that does not block then takes only a part of \
             its bytes, or meets `WouldBlock`. The socket becomes writable again when its bytes are acknowledged. Only seeds with \
             [harsh links](#harsh-links) have this fault.",
            "a library ignores that the write of a small reply was refused, and never sends it.",
        ),
        ShortReads => (
            Network,
            "The bytes of one write to a TCP connection arrive in two or three pieces, so that a read can end anywhere in a \
             message. Only seeds with [harsh links](#harsh-links) have this fault.",
            "a parser assumes that one read returns a whole header.",
        ),
        WallStep => (
            Clocks,
            "The time of day on one node jumps ahead or back, by a millisecond to about an hour, and jumps back when the \
             fault ends. Monotonic clocks, and the timers that use them, are not affected.",
            "a store lets the latest timestamp win, and drops a new write because its clock is a minute behind.",
        ),
        Drift => (
            Clocks,
            "All clocks of one node, the monotonic ones too, run fast or slow, by 0.005 % to about 10 %.",
            "a leader with a slow clock still trusts its lease after the others have elected a successor.",
        ),
        DiskStall => (
            Disks,
            "The disk of one node finishes no sync until the fault ends. Reads and writes still work.",
            "a leader keeps sending heartbeats but cannot commit, so that nobody replaces it.",
        ),
        SlowDisk => (
            Disks,
            "Syncs on one node take 2 to 64 times as long. The factor changes every half second.",
            "a snapshot is still being synced when the next one begins, and they overwrite each other.",
        ),
        FsyncErrors => (
            Disks,
            "Some or all syncs on one node fail with `EIO`. As on Linux, a later sync does not store their data.",
            "a server repeats a failed `fsync`, takes its success for durability, and loses the data at a power loss.",
        ),
        IoErrors => (
            Disks,
            "Some or all reads and writes on one node fail with `EIO`.",
            "a server takes a failed read for the end of its log, and starts with half of its data.",
        ),
        DiskFull => (
            Disks,
            "The disk of one node has at most 8 KiB left. A write stores as much as fits, and the next fails with `ENOSPC`.",
            "a server appends half a record, goes on when there is room again, and cannot read its log after a restart.",
        ),
        BitRot => (
            Disks,
            "If the node loses power during this fault, bits flip in some sectors that were durable.",
            "a server without checksums serves the damaged value, and copies it to the others.",
        ),
    }
}

const INCIDENTS: [Incident; 5] = [
    Incident::RollingDeploy,
    Incident::ZoneOutage,
    Incident::ClientGivesUp,
    Incident::DiskFull,
    Incident::StartedTwice,
];

/// The effect of an incident, and a bug that it finds.
fn incident_text(incident: Incident) -> (&'static str, &'static str) {
    match incident {
        Incident::RollingDeploy => (
            "The servers are restarted one after the other. This is the only built-in fault that warns its target: the \
             first process of a node gets `SIGTERM`, so a start script must `exec` its server.\n\n\
             A server that has not ended after the grace period (10 s by default) is killed. Neither that kill nor the server's exit \
             status fails the run. A panic, an `Err` or a fatal signal other than `SIGTERM` does. Servers whose turn would come \
             after the end of the faults are not restarted.",
            "a server exits on `SIGTERM` without storing the requests that it has acknowledged.",
        ),
        Incident::ZoneOutage => (
            "A third of the servers, at least one, loses power until the faults end.",
            "the log is compacted meanwhile, and the returning server cannot catch up.",
        ),
        Incident::ClientGivesUp => (
            "A client is killed in the middle of its work, and starts again.",
            "a server never releases the lock of a client that has gone.",
        ),
        Incident::DiskFull => (
            "The disk of one server has less than 4 KiB left, until the faults end.",
            "a server needs room to delete old data, and so never recovers.",
        ),
        Incident::StartedTwice => (
            "The fault `start_twice`, once: an orchestrator takes a server for dead, and starts it again.",
            "both copies append to one log, because neither has locked it.",
        ),
    }
}

fn code_list(names: impl Iterator<Item = &'static str>) -> String {
    names.map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
}

fn kinds_of(name: &str) -> impl Iterator<Item = FaultKind> {
    let faults = crate::model::faults::named(name, &FaultSet::new()).unwrap_or_default();
    FaultKind::ALL.into_iter().filter(move |kind| faults.contains(&Fault::Kind(*kind)))
}

/// `names` and `plan` select the fault in a cluster file and in Rust.
fn entry(title: &str, (effect, bug): (&str, &str), names: Option<String>, plan: &str) -> String {
    let names = names.map_or("not available".to_owned(), |names| format!("`faults: [{names}]`"));
    format!(
        "\n### `{title}`\n\n{effect}\n\nA bug that it finds: {bug}\n\n\
         - In a cluster file: {names}\n- In Rust: `.faults({plan})`\n"
    )
}

fn kind_entry(kind: FaultKind) -> String {
    let (_, effect, bug) = kind_text(kind);
    let kinds = if kind == FaultKind::BitRot { vec![kind, FaultKind::PowerOff] } else { vec![kind] };
    let list = |word: fn(&FaultKind) -> String| kinds.iter().map(word).collect::<Vec<_>>().join(", ");
    let names = Fault::built_in()
        .any(|fault| fault == Fault::Kind(kind))
        .then(|| list(|kind| kind.name().to_owned()));
    let plan = format!("PlanConfig::only(&[{}])", list(|kind| format!("FaultKind::{kind:?}")));
    entry(kind.name(), (effect, bug), names, &plan)
}

fn incident_entry(incident: Incident) -> String {
    let name = (incident == Incident::RollingDeploy).then_some(Fault::RollingDeploy.name());
    let variant = format!("Incident::{incident:?}");
    let names = name.map(|name| format!("{DEFAULT}, {name}"));
    entry(
        name.unwrap_or(&variant),
        incident_text(incident),
        names,
        &format!("PlanConfig::all().with({variant})"),
    )
}

fn application_entry(fault: &Fault) -> Option<String> {
    let (effect, bug, in_file, in_rust) = match fault {
        Fault::Kind(_) | Fault::RollingDeploy | Fault::Own(_) => return None,
        Fault::KillProcess => (
            "One child process of a server gets `SIGKILL`, as from the OOM killer, and the other processes go on. The fault exempts \
             daemons and the commands of shell scripts, because no parent would replace them.\n\n\
             If the server exits as a result, its `restart` policy applies. A server without a policy is restarted, as after the \
             fault `kill`. With `restart: on-failure`, an exit with status 0 fails the run, because Docker would leave the server down.",
            "a pool of workers exits with status 0 when one of them dies, so `restart: on-failure` leaves it down.",
            "in `default`; `no_kill` removes it, too",
            "`.custom_fault(sim_process::kill_process())`",
        ),
        Fault::HoldThreads => (
            "Threads of the servers are paused between two instructions, for up to 20 ms each, so that other threads can overtake \
             them. Such a pause is called a [preemption](../design/node_processes.md#preemptions). Preemptions occur in windows \
             of 250 ms, which begin with a request.\n\n\
             One seed in eight has these windows, and its hosts report several processors. If this is the only enabled fault, every \
             seed has them.",
            "two requests update a counter without a lock, and both get the same id.",
            "in `default`",
            "`.custom_fault(sim_process::hold_threads())`",
        ),
        Fault::PauseClient => (
            "A client stands still in the middle of an operation, as in a long garbage collection, and then goes on. The pause does \
             not count towards `operation_timeout`. It usually lasts at most four times as long as the cluster needs to recover \
             from a kill. In a seed with a `long_outage`, it can last as long as that outage.",
            "a client takes a lock, is paused until the lock has expired, and then writes.",
            "in `default`, with a workload",
            "`.faults(PlanConfig::all().strike_clients())`",
        ),
        Fault::LongOutage => (
            "Many seeds end their faults with one [long outage](#long-outages), or with a long time in which nothing \
             happens.",
            "a worker stops reconnecting after 20 attempts, and stays alive without ever taking a job again.",
            "in `default`, except for test templates and for a client without a workload",
            "`.long_outages(Duration::from_secs(600))`",
        ),
        Fault::LostDisk => (
            "A host loses power, and returns with the disk that it had at the beginning of the run. A run loses at most one disk or \
             host, so a system with two copies of its data can keep them.\n\n\
             Before most losses, another replica is killed or isolated for a while, so that its copy is behind. Unless you enable \
             the fault for a certain service, it hits only services with several hosts.",
            "a primary returns empty, and its replicas copy that state.",
            "`faults: [default, lost_disk]`, or `[default, lost_disk:db]`",
            "`.lost_disks(50)`",
        ),
        Fault::LostHost => (
            "A host loses power and never returns. After the faults, its clients turn to the next of `servers`. It hits \
             the same hosts as `lost_disk`.",
            "a primary acknowledges writes that no replica has yet.",
            "`faults: [default, lost_host]`, or `[default, lost_host:db]`",
            "`.lasting_faults(50)`",
        ),
    };
    let name = fault.name();
    Some(format!(
        "\n### `{name}`\n\n{effect}\n\nA bug that it finds: {bug}\n\n- In a cluster file: {in_file}\n- In Rust: {in_rust}\n"
    ))
}

fn overview(kinds: &[FaultKind]) -> String {
    let mut text =
        "\n## Groups\n\n| fault | groups in a cluster file | plan in Rust |\n|---|---|---|\n".to_owned();
    let plans = [
        ("PlanConfig::all()", PlanConfig::all()),
        ("PlanConfig::failing_disks()", PlanConfig::failing_disks()),
    ];
    for kind in kinds {
        let groups = GROUPS.iter().map(|(name, _)| *name).filter(|name| kinds_of(name).any(|of| of == *kind));
        let plans = plans.iter().filter(|(_, plan)| plan.kinds.contains_key(kind)).map(|(name, _)| *name);
        text += &format!("| [`{0}`](#{0}) | {1} | {2} |\n", kind.name(), code_list(groups), code_list(plans));
    }
    text
}

fn generated() -> String {
    let mut kinds = FaultKind::ALL;
    kinds.sort_by_key(|kind| (kind_text(*kind).0 as u8, *kind));
    let mut text = overview(&kinds);
    for section in kinds.chunk_by(|one, next| kind_text(*one).0 == kind_text(*next).0) {
        text += &format!("\n## {:?}\n", kind_text(section[0]).0);
        text.extend(section.iter().copied().map(kind_entry));
    }
    text += "\n## Incidents\n\nAn `Incident`, such as a rolling deploy, happens once in each run, in addition to the other faults.\n";
    text.extend(INCIDENTS.map(incident_entry));
    text += "\n## Applications\n";
    text.extend(Fault::built_in().filter_map(|fault| application_entry(&fault)));
    text
}

#[test]
fn the_manual_lists_the_faults() {
    let stored = fs::read_to_string(PATH).unwrap();
    let (introduction, _) = stored.split_once(MARKER).expect("the marker");
    let current = [introduction, MARKER, &generated()].concat();
    if env::var_os("UPDATE_MANUAL").is_some() {
        fs::write(PATH, &current).unwrap();
    }
    assert!(
        fs::read_to_string(PATH).unwrap() == current,
        "{PATH} is outdated: run this test with UPDATE_MANUAL=1"
    );
    for name in crate::model::faults::names() {
        assert!(current.contains(&format!("`{name}`")), "the manual lacks `{name}`");
    }
}

#[test]
fn each_example_enables_its_fault_in_a_cluster_file() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("cluster.yaml");
    let flags = ClusterFlags::of(&[&file]);
    let plan_of = |entry: String| {
        let line = entry.split('`').find(|code| code.starts_with("faults: "))?;
        let cluster = format!("services:\n  s: {{command: sh}}\nx-faultrun:\n  client: sh\n  {line}\n");
        fs::write(&file, cluster).unwrap();
        Some(file::load(&flags).unwrap().test.faults.plan())
    };
    for kind in FaultKind::ALL {
        let is_enabled = plan_of(kind_entry(kind)).is_some_and(|plan| plan.kinds.contains_key(&kind));
        assert_eq!(is_enabled, kind != FaultKind::StartTwice && !HARSH_KINDS.contains(&kind), "{kind:?}");
    }
    assert_eq!(
        plan_of(incident_entry(Incident::RollingDeploy)).unwrap().incidents,
        [Incident::RollingDeploy]
    );
}
