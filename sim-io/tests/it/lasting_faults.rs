//! Faults that are not repaired when the others end.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use sim_io::net::{UdpSocket, addr_of};
use sim_io::simulation::{LastingFault, Node, Phase, Simulation};
use sim_runner::scenario::Scenario;
use sim_runtime::NodeId;
use sim_runtime::time::timeout;
use sim_runtime::verdict::Category;

const PORT: u16 = 7;

/// What the nodes found out.
#[derive(Default)]
struct Seen {
    /// Pairs of nodes: the first got an answer from the second.
    answers: RefCell<Vec<(u16, u16)>>,
    needs_all: Cell<bool>,
}

async fn hears(from: u16) -> bool {
    let socket = UdpSocket::bind("0.0.0.0:0").await.expect("a port is free");
    for _ in 0..20 {
        socket.send_to(b"hello", addr_of(NodeId(from), PORT)).await.expect("it is sent");
        if timeout(Duration::from_millis(50), socket.recv()).await.is_ok() {
            return true;
        }
    }
    false
}

async fn server(me: Node) {
    sim_runtime::task("asks").spawn({
        let me = me.clone();
        async move {
            me.until(Phase::Recovery).await;
            for other in me.processes().into_iter().filter(|other| *other != me.id) {
                if hears(other.0).await {
                    me.shared::<Seen>().answers.borrow_mut().push((me.id.0, other.0));
                }
            }
        }
    });
    let socket = UdpSocket::bind(me.address(PORT)).await.expect("the port is free");
    loop {
        let (request, from) = socket.recv().await.expect("the network works");
        socket.send_to(&request, from).await.expect("it is sent");
    }
}

/// Waits until all servers have asked each other.
async fn client(me: Node) {
    me.until(Phase::Recovery).await;
    sim_runtime::time::sleep(Duration::from_secs(5)).await;
    me.shared::<Seen>().needs_all.set(true);
    sim_runtime::time::sleep(Duration::from_secs(5)).await;
    for server in me.processes() {
        if hears(server.0).await {
            me.shared::<Seen>().answers.borrow_mut().push((me.id.0, server.0));
        }
    }
}

fn servers(fault: LastingFault) -> Simulation {
    Simulation::new("answers")
        .processes(3, server)
        .workloads(1, client)
        .duration(Duration::from_millis(100))
        .configure(|config| config.lasting = Some(fault))
}

/// Returns who got an answer from whom.
fn answers(simulation: &Simulation) -> Vec<(u16, u16)> {
    let timeline = simulation.timeline(1);
    simulation.record(&timeline, |recorded| {
        let findings = &recorded.report.findings;
        assert_eq!(findings.category(), Category::Pass, "{findings:?}");
        let mut answers = recorded.run.shared::<Seen>().answers.take();
        answers.sort_unstable();
        answers
    })
}

#[test]
fn a_process_stays_down_unless_the_others_need_it() {
    let down = || LastingFault::Down(vec![NodeId(2), NodeId(3)]);
    assert_eq!(answers(&servers(down())), [(1, 3), (3, 1), (4, 1), (4, 3)], "two of three are a majority");
    let two_is_needed = servers(down()).quorum(|_, living| living.contains(&NodeId(2)));
    assert_eq!(answers(&two_is_needed), [(1, 2), (2, 1), (4, 1), (4, 2)]);
}

#[test]
fn a_link_stays_cut() {
    let cut = LastingFault::Cut(NodeId(1), NodeId(3));
    assert_eq!(answers(&servers(cut)), [(1, 2), (2, 1), (2, 3), (3, 2), (4, 1), (4, 2), (4, 3)]);
}

#[test]
fn a_fault_is_repaired_when_the_others_can_no_longer_go_on() {
    let simulation = servers(LastingFault::Down(vec![NodeId(2)]))
        .quorum(|run, living| living.len() == 3 || !run.shared::<Seen>().needs_all.get());
    assert_eq!(
        answers(&simulation),
        [(1, 3), (2, 1), (2, 3), (3, 1), (4, 1), (4, 2), (4, 3)],
        "server 2 is back before the client asks"
    );
}
