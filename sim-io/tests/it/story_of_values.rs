//! A story follows the value of a lost write through the messages between servers.
//!
//! A client adds numbers on a front server, which passes them on to a store, and reads the store at the end.

use std::io;
use std::time::Duration;

use sim_io::net::{NetConfig, UdpSocket, addr_of};
use sim_io::simulation::{Node, Simulation};
use sim_runner::scenario::Scenario;
use sim_runtime::NodeId;
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::time::sleep;
use sim_runtime::verdict::Findings;

use crate::story_reasons::assert_says;

const FRONT: NodeId = NodeId(1);
const STORE: NodeId = NodeId(2);
const LOST: &str = "1020";

#[derive(Copy, Clone)]
struct Servers {
    /// The one that forgets [`LOST`].
    forgetful: NodeId,
    /// Applied to each byte between the servers.
    mask: u8,
}

async fn server(me: Node, Servers { forgetful, mask }: Servers) -> io::Result<()> {
    let (socket, mut kept) = (UdpSocket::bind(me.address(1)).await?, Vec::new());
    let masked = |bytes: &[u8]| bytes.iter().map(|byte| byte ^ mask).collect::<Vec<u8>>();
    loop {
        let (request, from) = socket.recv().await?;
        let is_from_front = from == addr_of(FRONT, 1);
        let request = if is_from_front { masked(&request) } else { request.to_vec() };
        let forgets = me.id == forgetful && request.ends_with(LOST.as_bytes());
        if me.id == FRONT && !forgets {
            socket.send_to(&masked(&request), addr_of(STORE, 1)).await?;
        } else if is_from_front && !forgets {
            kept.extend(request);
        }
        if !is_from_front {
            socket.send_to(&[b"ok ", &kept[..]].concat(), from).await?;
        }
    }
}

async fn client(me: Node) -> io::Result<()> {
    let socket = UdpSocket::bind(me.address(0)).await?;
    for value in 1_001..=1_030 {
        tracing::info!(process = 0, f = "add", value = value.to_string(), "invoke");
        socket.send_to(format!("add {value}").as_bytes(), addr_of(FRONT, 1)).await?;
        socket.recv().await?;
        tracing::info!(process = 0, f = "add", value = value.to_string(), "ok");
        sleep(Duration::from_millis(10)).await;
    }
    tracing::info!(process = 0, f = "read", value = "null", "invoke");
    socket.send_to(b"read", addr_of(STORE, 1)).await?;
    let has_it = String::from_utf8_lossy(&socket.recv().await?.0).contains(LOST);
    tracing::info!(process = 0, f = "read", value = has_it.to_string(), "ok");
    Ok(())
}

#[derive(Default)]
struct NothingLost {
    seen: Cursor,
    added: u64,
}

impl Invariant for NothingLost {
    fn name(&self) -> &'static str {
        "set"
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        for event in view.since("ok", &mut self.seen) {
            match event.text("value").unwrap_or_default() {
                LOST => self.added = event.record,
                "false" => {
                    found.because([self.added, event.record]).violation("set", "lost", "it is lost".into())
                }
                _ => {}
            }
        }
    }
}

fn story(servers: Servers) -> String {
    let simulation = Simulation::new("relay")
        .processes(2, move |me| server(me, servers))
        .workloads(1, client)
        .invariant(NothingLost::default)
        .network(NetConfig::reliable())
        .duration(Duration::from_millis(100));
    simulation.tell(&simulation.timeline(1)).1.to_string()
}

#[test]
fn the_message_that_carried_a_lost_value_is_shown() {
    let story = story(Servers { forgetful: STORE, mask: 0 });
    assert_says(
        &story,
        &["n1→n2 add 1020", "Servers passed 1020 on: n1→n2 (#", "None had arrived when n1 answered."],
    );
}

#[test]
fn a_value_that_no_server_passed_on_is_named() {
    let story = story(Servers { forgetful: FRONT, mask: 0 });
    assert_says(
        &story,
        &["n1 acknowledged 1020 (#", "no message between servers contains it", "such as 1019 (#"],
    );
}

#[test]
fn nothing_is_said_of_values_that_messages_encode() {
    let story = story(Servers { forgetful: STORE, mask: 0x80 });
    assert_says(&story, &["add 1020 -> ok"]);
    assert!(!story.contains("between servers") && !story.contains("passed"), "{story}");
}
