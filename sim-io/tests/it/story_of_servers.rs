//! The story of servers that behave like released ones: they send binary heartbeats, print a log, and report no events.
//!
//! Each has a set. A client adds numbers on the first one, and reads them at the end.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use sim_io::fs::{self, File};
use sim_io::nemesis::PlannedFault;
use sim_io::nemesis::faults::{Fault, Kill, Partition, PowerOff};
use sim_io::net::{NetConfig, UdpSocket, addr_of};
use sim_io::simulation::{Node, Simulation};
use sim_io::story::Story;
use sim_runner::scenario::Scenario;
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::time::{sleep, timeout};
use sim_runtime::verdict::Findings;
use sim_runtime::{NodeId, spawn};
#[cfg(not(windows))]
use test_needs::needs;

use crate::story_reasons::{assert_says, fault, server};

fn print(text: &str) {
    let ms = sim_runtime::Handle::current().now_ns() / 1_000_000;
    tracing::info!(line = format!("2026-01-01 00:00:{:02}.{:03} {text}", ms / 1_000, ms % 1_000), "stderr");
}

async fn gossip(me: Node) -> io::Result<()> {
    let socket = UdpSocket::bind(me.address(1)).await?;
    for round in 0_u32.. {
        for peer in me.processes().into_iter().filter(|peer| *peer != me.id) {
            socket.send_to(&round.to_le_bytes(), addr_of(peer, 1)).await?;
        }
        print(&format!("WARN round {round} is slow"));
        while timeout(Duration::from_millis(10), socket.recv()).await.is_ok() {}
    }
    Ok(())
}

/// It syncs at every 32nd number. With `is_lazy` it writes only then, too.
async fn store(me: Node, is_lazy: bool) -> io::Result<()> {
    drop(spawn(gossip(me.clone())));
    fs::create_dir_all("/data").await?;
    let log = File::options().read(true).write(true).create(true).open("/data/set.log").await?;
    fs::sync_dir_all("/").await?;
    let mut set = fs::read("/data/set.log").await?;
    if set.contains(&0) {
        print("ERROR set.log has a hole");
    }
    let socket = UdpSocket::bind(me.address(2)).await?;
    loop {
        let (request, client) = socket.recv().await?;
        set.extend(request.iter());
        if set.len() % 32 == 0 || !is_lazy {
            log.write_all_at(&request, (set.len() - request.len()) as u64).await?;
        }
        if set.len() % 32 == 0 {
            log.write_all_at(&set, 0).await?;
            log.sync_data().await?;
        }
        socket.send_to(&[&[0], &set[..]].concat(), client).await?;
    }
}

async fn client(me: Node) -> io::Result<()> {
    let socket = UdpSocket::bind(me.address(0)).await?;
    let ask = async |f: &str, value: &str, request: &[u8]| {
        tracing::info!(process = 0, f, value, "invoke");
        socket.send_to(request, addr_of(NodeId(1), 2)).await.ok()?;
        let answer = timeout(Duration::from_millis(50), socket.recv()).await.ok().and_then(Result::ok);
        match (&answer, f) {
            (None, _) => tracing::info!(process = 0, f, value, error = "timeout", "info"),
            (Some(_), "add") => tracing::info!(process = 0, f, value, "ok"),
            (Some((set, _)), _) => tracing::info!(process = 0, f, value = format!("{:?}", &set[1..]), "ok"),
        }
        Some(())
    };
    for number in 1..=60_u8 {
        ask("add", &number.to_string(), &[number]).await;
        sleep(Duration::from_millis(10)).await;
    }
    ask("read", "null", &[]).await;
    Ok(())
}

/// Points at the invocation and the end of the first lost addition, and at the read.
#[derive(Default)]
struct NothingLost {
    seen: Cursor,
    invoked: u64,
    added: BTreeMap<u8, [u64; 2]>,
}

impl Invariant for NothingLost {
    fn name(&self) -> &'static str {
        "set"
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        for event in view.events(&mut self.seen) {
            let value = event.text("value").unwrap_or_default();
            match (event.name.as_str(), value.parse()) {
                ("invoke", _) => self.invoked = event.record,
                ("ok", Ok(number)) => drop(self.added.insert(number, [self.invoked, event.record])),
                ("ok", Err(_)) => {
                    let read: Vec<u8> = serde_json::from_str(value).expect("a list");
                    if let Some((lost, records)) =
                        self.added.iter().find(|(number, _)| !read.contains(number))
                    {
                        let records = records.iter().copied().chain([event.record]);
                        found.because(records).violation("set", "lost", format!("{lost} is lost"));
                    }
                }
                _ => {}
            }
        }
    }
}

/// The story of the first seed that loses a number, when the first server is struck after some numbers that it has not synced.
fn story(is_lazy: bool, what: impl Into<Fault>) -> Story {
    let stores = Simulation::new("stores")
        .processes(3, move |me| store(me, is_lazy))
        .workloads(1, client)
        .invariant(NothingLost::default)
        .node_names(|_, node| if node.0 <= 3 { format!("store-{}", node.0) } else { "client".to_owned() })
        .network(NetConfig::reliable())
        .duration(Duration::from_millis(1_000));
    let mut fault = fault(1, 600, what);
    fault.lasts_us = 80_000;
    let timelines = (1..20).map(|seed| {
        let mut timeline = stores.timeline(seed);
        timeline.plan.faults = vec![fault.clone().into()];
        timeline
    });
    let mut failing = timelines.filter(|timeline| stores.replay(timeline).findings.category().is_failure());
    let story = stores.tell(&failing.next().expect("a seed fails")).1;
    println!("{story}");
    story
}

fn assert_is_brief(story: &Story) {
    let text = story.to_string();
    let text =
        Vec::from_iter(text.split("\n\n").filter(|part| !part.starts_with("The code behind"))).join("\n\n");
    assert!(story.entries.len() > 1_000 && text.lines().count() <= 35, "{text}");
    assert!(!text.contains("is slow") && !text.contains("4 bytes:") && !text.contains("add 3 "), "{text}");
}

#[test]
fn a_lost_write_is_connected_with_its_operation() {
    let story = story(false, PowerOff { target: server() });
    assert_is_brief(&story);
    assert_says(
        &story.to_string(),
        &[
            "client add 34 -> ok [from store-1 after",
            "store-1 loses unsynced data of /data/set.log (",
            "the file was last synced at",
            "store-1 up again",
            "store-1 stderr: ERROR set.log has a hole",
            "client read -> ok [2 3 4",
            "client got its answer for `add 34 -> ok`",
            "but store-1 had not synced the write to /data/set.log",
            "store-1 loses power for 80 ms if no unsynced data is lost, the run passes",
        ],
    );
}

#[test]
fn an_acknowledgement_without_a_write_is_named_after_a_kill() {
    let story = story(true, Kill { target: server() });
    assert_is_brief(&story);
    assert_says(
        &story.to_string(),
        &["store-1 answered `add 34 -> ok`", "It wrote to no file between the request and then"],
    );
}

#[cfg_attr(not(windows), needs(chromium))]
#[cfg_attr(windows, ignore = "starts the chromium of a Linux host")]
#[test]
fn the_page_plots_operations_and_a_click_selects_one() {
    let page = story(false, PowerOff { target: server() }).page("stores");
    let script = r##"
        const plot = document.querySelector("#operations canvas"), bounds = plot.getBoundingClientRect();
        const send = (type, x, y) => plot.dispatchEvent(new MouseEvent(type, { clientX: bounds.left + x, clientY: bounds.top + y }));
        search: for (let y = 0; y < bounds.height; y += 8) for (let x = 0; x < bounds.width; x += 8) {
          send("pointermove", x, y);
          if (plot.title.includes("-> info after 50 ms")) { send("click", x, y); break search; }
        }
        document.body.dataset.found = byId("key").textContent + " | " + document.querySelector("#record p").textContent;
    "##;
    let found = crate::page::used(&page, script);
    assert_says(&found, &[" succeeded0 failed3 with unknown outcome● add■ read", "info (timeout)"]);
}

#[test]
fn a_stale_answer_is_told_with_the_fault_during_which_it_was_given() {
    async fn reader(me: Node) -> io::Result<()> {
        let socket = UdpSocket::bind(me.address(0)).await?;
        for (at_ms, node, f, request) in [(300, 2, "add", &[7][..]), (330, 1, "read", &[])] {
            sleep(Duration::from_millis(at_ms)).await;
            tracing::info!(process = 0, f, value = "7", "invoke");
            socket.send_to(request, addr_of(NodeId(node), 2)).await?;
            socket.recv().await?;
            tracing::info!(process = 0, f, value = if f == "add" { "7" } else { "[]" }, "ok");
        }
        Ok(())
    }
    let stores = Simulation::new("stores")
        .processes(3, |me| store(me, false))
        .workloads(1, reader)
        .invariant(NothingLost::default);
    let stores = stores.network(NetConfig::reliable()).duration(Duration::from_millis(1_000));
    let mut timeline = stores.timeline(1);
    let sides = vec![vec![NodeId(1), NodeId(4)], vec![NodeId(2), NodeId(3)]];
    timeline.plan.faults =
        vec![PlannedFault { lasts_us: 400_000, ..fault(1, 500, Partition { sides }) }.into()];
    let story = stores.tell(&timeline).1.to_string();
    assert_says(
        &story,
        &["n1 answered `read 7 -> ok []`", "during the partition (#", "heard from no other server"],
    );
}
