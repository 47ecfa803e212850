//! A story of a program that says nothing of itself but its `tracing` events.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use futures::io::AsyncWriteExt;
use serde_json::Value;
use sim_io::nemesis::{FaultKind, PlanConfig};
use sim_io::net::{SocketAddr, TcpListener, TcpStream, UdpSocket, addr_of};
use sim_io::simulation::{Node, Simulation};
use sim_io::story::{
    Limit, Passage, Plain, Proof, Style, TimelineEntries, as_json_lines, as_trace_events, select,
};
use sim_runner::scenario::Scenario;
use sim_runtime::NodeId;
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::time::sleep;
use sim_runtime::verdict::Findings;

const SERVER: SocketAddr = addr_of(NodeId(1), 7000);

/// Says yes to everybody; two at a time are one too many.
async fn doorkeeper() -> io::Result<()> {
    let socket = UdpSocket::bind(SERVER).await?;
    loop {
        let (_, guest) = socket.recv().await?;
        tracing::info!("lets in");
        socket.send_to(b"come in", guest).await?;
    }
}

async fn guest(me: Node) -> io::Result<()> {
    let socket = UdpSocket::bind(me.address(0)).await?;
    for visit in 1..=20_u64 {
        tracing::info!(visit, "knocks");
        socket.send_to(b"knock, knock", SERVER).await?;
        let _ = sim_runtime::time::timeout(Duration::from_millis(20), socket.recv()).await;
    }
    Ok(())
}

/// More are let in than that.
#[derive(Default)]
struct Full {
    seen: Cursor,
    inside: u64,
}

impl Invariant for Full {
    fn name(&self) -> &'static str {
        "full house"
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        self.inside += view.since("lets in", &mut self.seen).count() as u64;
        if self.inside > 30 {
            found.violation("full house", "too many", format!("{} are inside", self.inside));
        }
    }
}

fn house() -> Simulation {
    Simulation::new("house")
        .processes(1, |_| doorkeeper())
        .workloads(3, guest)
        .invariant(Full::default)
        .faults(PlanConfig::only(&[FaultKind::Pause, FaultKind::Kill]))
        .duration(Duration::from_secs(1))
}

fn told(limit: Limit, style: Style) -> Vec<String> {
    let house = house();
    house.tell(&house.timeline(3)).1.lines(limit, style)
}

fn width(line: &str) -> usize {
    line.chars().count()
}

#[test]
fn the_account_of_any_program_has_its_violation_and_fits_the_screen() {
    let lines = told(Limit::default(), Style::default());
    let text = lines.join("\n");
    let limited = Vec::from_iter(text.split("\n\n").filter(|part| !part.starts_with("The code behind")));
    assert!(limited.join("\n\n").lines().count() <= 60, "{text}");
    assert!(lines.iter().all(|line| width(line) <= 100 && !line.contains('\x1b')), "{lines:#?}");
    for what in ["lets in", "knocks", "→n1 knock, knock", "FULL HOUSE: 31 are inside."] {
        assert!(lines.iter().any(|line| line.contains(what)), "{what} in {lines:#?}");
    }
}

#[test]
fn everything_is_more_than_what_matters_and_until_stops() {
    let brief = told(Limit::default(), Style::default());
    let all = told(Limit { all: true, ..Limit::default() }, Style::default());
    assert!(all.len() > 2 * brief.len(), "{} and {} lines", all.len(), brief.len());
    let record = |line: &String| line.split_whitespace().next()?.strip_prefix('#')?.parse::<u64>().ok();
    for all in [false, true] {
        let lines = told(Limit { all, until: Some(100), ..Limit::default() }, Style::default());
        let records: Vec<u64> = lines.iter().filter_map(record).collect();
        assert!(!records.is_empty() && records.iter().all(|record| *record <= 100), "{records:?}");
        assert!(!lines.iter().any(|line| line.contains("are inside")), "what comes later is not told");
    }
}

#[test]
fn a_narrow_terminal_gets_narrow_lines_and_a_colourful_one_colours() {
    let narrow = told(Limit { all: true, ..Limit::default() }, Style { width: 60, colour: false });
    assert!(narrow.iter().all(|line| width(line) <= 60), "{narrow:#?}");
    let colourful = told(Limit::default(), Style { colour: true, ..Style::default() });
    let bare = |line: &String| {
        let parts = line.split('\x1b').enumerate();
        parts
            .map(|(at, part)| if at == 0 { part } else { part.split_once('m').map_or("", |(_, rest)| rest) })
            .collect()
    };
    let bare: Vec<String> = colourful.iter().map(bare).collect();
    assert!(colourful.iter().any(|line| line.contains('\x1b')));
    assert_eq!(bare, told(Limit::default(), Style::default()), "colours change nothing else");
}

fn entries() -> TimelineEntries {
    let house = house();
    house.record(&house.timeline(3), |recorded| TimelineEntries::read(&recorded.tape, &mut Plain::default()))
}

#[test]
fn a_receipt_follows_from_its_sending() {
    let entries = entries();
    let mut receipts = 0;
    for (ordinal, entry) in entries.iter() {
        if let Passage::Received { from, sent, alone: true } = entry.passage {
            receipts += 1;
            let sent = sent.expect("every datagram was sent");
            assert!(entry.description.causes.contains(&sent) && sent < ordinal);
            assert_eq!(entries[sent].node, from);
            assert!(
                matches!(&entries[sent].passage, Passage::Sent { arrivals, .. } if arrivals.contains(&ordinal))
            );
        }
    }
    assert!(receipts > 50, "{receipts}");
}

#[test]
fn json_has_an_object_a_line_and_ends_with_the_violation() {
    let entries = entries();
    let proof = Proof::new(vec![200], vec!["So it is.".to_owned()]);
    let shown = select(&entries, &proof, Limit::default(), BTreeSet::len);
    let lines: Vec<Value> = as_json_lines(&entries, &shown, &proof)
        .iter()
        .map(|line| serde_json::from_str(line).expect("an object"))
        .collect();
    let (last, told) = lines.split_last().expect("there are lines");
    assert_eq!(last["violation"][0], "So it is.");
    assert!(told.iter().any(|entry| entry["record"] == 200 && entry["proves"] == true));
    for entry in told {
        assert!(entry["time_ns"].is_u64() && entry["node"].is_u64() && entry["causes"].is_array(), "{entry}");
        let of_its_kind = match entry["what"].as_str() {
            Some("own") => true,
            Some("sent") => entry["to"].is_u64() && entry["arrivals"].is_array(),
            Some("received") => entry["from"].is_u64(),
            _ => false,
        };
        assert!(of_its_kind && entry["text"].is_string(), "{entry}");
    }
}

/// The required fields of each phase in "Trace Event Format", and that both ends of each arrow are there.
#[test]
fn perfetto_gets_the_shape_that_it_wants() {
    let document = as_trace_events(&entries());
    let events = document["traceEvents"].as_array().expect("an array");
    let mut flows: BTreeMap<u64, (u32, u32)> = BTreeMap::new();
    let mut tracks = BTreeSet::new();
    let mut named = BTreeSet::new();
    for event in events {
        let phase = event["ph"].as_str().expect("a phase");
        assert!(event["pid"].is_u64() && event["tid"].is_u64() && event["name"].is_string(), "{event}");
        let track = (event["pid"].as_u64(), event["tid"].as_u64());
        let is_time = |field: &str| event[field].as_f64().is_some_and(|time| time >= 0.0);
        match phase {
            "M" => {
                assert!(event["args"]["name"].is_string(), "{event}");
                named.insert(track);
                continue;
            }
            "X" => assert!(is_time("ts") && is_time("dur"), "{event}"),
            "i" => assert!(is_time("ts") && event["s"] == "t", "{event}"),
            "s" | "f" => {
                let ends = flows.entry(event["id"].as_u64().expect("an id")).or_default();
                if phase == "s" {
                    ends.0 += 1
                } else {
                    ends.1 += 1
                }
                assert!(is_time("ts"), "{event}");
            }
            other => panic!("phase {other}"),
        }
        tracks.insert(track);
    }
    assert!(tracks.is_subset(&named), "every track has a name");
    assert!(flows.len() > 50 && flows.values().all(|(begun, ended)| *begun == 1 && *ended >= 1), "{flows:?}");
}

#[test]
fn a_run_that_is_told_is_the_same_run() {
    let house = house();
    let timeline = house.timeline(3);
    let plain = house.replay(&timeline);
    let (digest, records) =
        house.record(&timeline, |recorded| (recorded.report.digest(), recorded.tape.records.len() as u64));
    assert_eq!((plain.digest(), plain.records), (digest, records));
}

/// Roles of one server that talk over its own sockets, say.
#[test]
fn a_node_that_sends_to_itself_is_told_and_its_messages_are_read() {
    async fn hermit() -> io::Result<()> {
        let socket = UdpSocket::bind(SERVER).await?;
        socket.send_to(b"note to self", SERVER).await?;
        socket.recv().await.map(drop)
    }
    let hermitage = Simulation::new("hermitage")
        .processes(1, |_| hermit())
        .duration(Duration::from_millis(100))
        .reading(|bytes| std::str::from_utf8(bytes).ok().map(|text| format!("a {text}")));
    let limit = Limit { all: true, ..Limit::default() };
    let (report, story) = hermitage.tell(&hermitage.timeline(1));
    let lines = story.lines(limit, Style::default());
    assert!(report.findings.failures.is_empty(), "{:?}", report.findings);
    let says = |what: &str| lines.iter().any(|line| line.contains(what));
    assert!(says("n1→n1 a note to self") && says("n1 receives from n1: a note to self"), "{lines:#?}");
}

/// Frames with a length before them are found; what a stream of another kind holds, the program says.
#[test]
fn messages_of_streams_are_read_by_the_program() {
    async fn talk(prefix: fn(&str) -> Vec<u8>) -> io::Result<()> {
        let listener = TcpListener::bind(SERVER).await?;
        let (client, server) = futures::join!(TcpStream::connect(SERVER), listener.accept());
        let (mut client, _server) = (client?, server?);
        for text in ["one", "two", "three"] {
            client.write_all(&prefix(text)).await?;
        }
        sim_runtime::time::sleep(Duration::from_millis(50)).await;
        Ok(())
    }
    let with_length = |text: &str| [&(text.len() as u32).to_be_bytes()[..], text.as_bytes()].concat();
    let with_mark = |text: &str| [&[0xff, text.len() as u8][..], text.as_bytes()].concat();
    let simulation = |prefix: fn(&str) -> Vec<u8>| {
        Simulation::new("talk").processes(1, move |_| talk(prefix)).duration(Duration::from_millis(100))
    };
    let reads =
        |bytes: &[u8]| bytes.strip_prefix(&[0xff]).map(|rest| String::from_utf8_lossy(&rest[1..]).into());
    let framing = |bytes: &[u8]| Some(2 + usize::from(*bytes.get(1)?));
    let all = Limit { all: true, ..Limit::default() };
    for talk in [simulation(with_length), simulation(with_mark).reading(reads).framing(framing)] {
        let text = talk.tell(&talk.timeline(1)).1.lines(all, Style::default()).join("\n");
        assert!(text.contains("n1→n1 one") && text.contains("three"), "{text}");
    }
}

#[test]
fn the_explanation_of_a_panic_shows_what_the_node_did_before() {
    let bank = Simulation::new("bank").processes(1, |_| async {
        let mut balance = 5;
        tracing::info!(balance, "reads the balance");
        sleep(Duration::from_millis(1)).await;
        balance -= 10;
        tracing::info!(balance, "pays out");
        assert!(balance >= 0, "the balance is negative");
    });
    let text = bank.tell(&bank.timeline(1)).1.to_string();
    assert!(text.contains("reads the balance") && text.contains("pays out"), "{text}");
}

#[test]
fn nodes_have_the_names_that_the_program_gives_them() {
    let named = house().node_names(|config, node| match node.0.saturating_sub(config.processes) {
        0 => "door".to_owned(),
        guest => format!("guest-{guest}"),
    });
    let timeline = named.timeline(3);
    assert_eq!(named.record(&timeline, |recorded| recorded.run.node_name(NodeId(3))), "guest-2");
    assert_eq!(house().record(&timeline, |recorded| recorded.run.node_name(NodeId(3))), "n3");
    let (report, story) = named.tell(&timeline);
    assert_eq!(report.digest(), house().replay(&timeline).digest());
    let text = story.to_string();
    for what in ["n1=door n2=guest-1", "time ms  n1 n2", "→door knock, knock", "door lets in"] {
        assert!(text.contains(what), "{what} in {text}");
    }
    assert!(story.page("house").contains(r#"[2,"guest-1"]"#));
}
