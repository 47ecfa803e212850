//! Copies of datagrams arrive long after the originals.

use std::cell::RefCell;
use std::io;
use std::time::Duration;

use sim_io::nemesis::faults::{CutLink, Kill};
use sim_io::nemesis::{Fault, PlannedCustomFault, PlannedFault, Target, When};
use sim_io::net::{NetConfig, UdpSocket, addr_of};
use sim_io::simulation::Node;
use sim_io::time::sleep;
use sim_io::{CustomFault, FaultName, NodeId, Scenario, Simulation};

const RECEIVER: NodeId = NodeId(1);
const SENDER: NodeId = NodeId(2);
const MS: u64 = 1_000_000;

/// What the receiver gets after its restart.
#[derive(Default)]
struct Received(RefCell<Vec<Vec<u8>>>);

/// The sender sends one vote and many heartbeats within the first 200 ms.
async fn process(me: Node) -> io::Result<()> {
    let socket = UdpSocket::bind(me.address(7)).await?;
    if me.id == SENDER {
        for message in ["vote"].into_iter().chain(["heartbeat"; 99]) {
            sleep(Duration::from_millis(2)).await;
            socket.send_to(message.as_bytes(), addr_of(RECEIVER, 7)).await?;
        }
    }
    loop {
        let (message, from) = socket.recv().await?;
        assert_eq!(from, addr_of(SENDER, 7));
        me.shared::<Received>().0.borrow_mut().extend((me.incarnation > 1).then_some(message));
    }
}

fn after_a_restart(further: Option<Fault>) -> Vec<Vec<u8>> {
    let simulation = Simulation::new("old datagrams")
        .processes(2, process)
        .network(NetConfig::reliable())
        .duration(Duration::from_secs(1))
        .custom_fault(CustomFault::old_datagrams().weight(0));
    let (mut timeline, target) = (simulation.timeline(1), Target::Nodes(vec![RECEIVER]));
    let mut add = |what: Fault, lasts_us| {
        PlannedFault { id: 0, when: When::At { at_ns: 400 * MS }, what, lasts_us }.add_to(&mut timeline)
    };
    add(Kill { target: target.clone() }.into(), 1_000);
    further.into_iter().for_each(|what| add(what, 500_000));
    let (name, when) = (FaultName::new("old datagrams"), When::At { at_ns: 800 * MS });
    PlannedCustomFault::new(name, when, target, Duration::from_millis(1)).add_to(&mut timeline);
    let mut received = simulation.record(&timeline, |recorded| recorded.run.shared::<Received>().0.take());
    received.sort();
    received
}

#[test]
fn a_restarted_node_gets_one_copy_of_each_kind_unless_the_link_is_cut() {
    assert_eq!(after_a_restart(None), [b"heartbeat".to_vec(), b"vote".to_vec()]);
    let [one, other] = [RECEIVER, SENDER].map(|node| Target::Nodes(vec![node]));
    assert!(after_a_restart(Some(CutLink { one, other }.into())).is_empty());
}
