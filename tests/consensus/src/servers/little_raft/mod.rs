//! little_raft, in a process with its threads. Its API stores only snapshots, and has no reads: they go through the log.

mod wire;

use std::fs::{self, File};
use std::io::{self, Write};
use std::mem::take;
use std::net::UdpSocket;
use std::sync::{Arc, Mutex};
use std::thread;

use crossbeam_channel::unbounded;
use little_raft::cluster::Cluster;
use little_raft::replica::Replica;
use little_raft::state_machine::{
    Snapshot, StateMachine, StateMachineTransition, TransitionAbandonedReason, TransitionState,
};
use oracles::facts::{self, Role};

use super::{ELECTION_TICKS, HEARTBEAT_TICKS, all_servers, id, sync_folder, tick};
use crate::Node;
use crate::protocol::{Command, Incoming, Reply, Request, address, decode, encode, for_peer};
use crate::store::Store;

const SNAPSHOT: &str = "/snapshot";

/// `None` has no effect.
#[derive(Clone, Debug)]
struct Transition(Option<Command>);

type Message = little_raft::message::Message<Transition, String>;

impl StateMachineTransition for Transition {
    type TransitionID = Option<Command>;

    fn get_id(&self) -> Option<Command> {
        self.0
    }
}

pub fn serve(me: &Node) -> io::Result<()> {
    let socket = Arc::new(UdpSocket::bind(address(id(me)))?);
    let network = Arc::new(Mutex::new(Network { socket: socket.clone(), inbox: Vec::new() }));
    let machine = Machine { socket: socket.clone(), store: Store::reporting(), pending: Vec::new() };
    let machine = Arc::new(Mutex::new(machine));
    let mut replica = Replica::new(
        id(me) as usize,
        all_servers(me).filter(|peer| *peer != id(me)).map(|peer| peer as usize).collect(),
        network.clone(),
        machine.clone(),
        me.parameters().snapshot_every.unwrap_or(0) as usize,
        Transition(None),
        tick(me) * HEARTBEAT_TICKS,
        (tick(me) * ELECTION_TICKS, tick(me) * 2 * ELECTION_TICKS),
    );
    let ((has_message, messages), (has_transition, transitions)) = (unbounded(), unbounded());
    thread::spawn(move || {
        let mut buffer = vec![0; 65_536];
        loop {
            let length = socket.recv(&mut buffer).expect("the socket stays open");
            let _ = match Incoming::of(&buffer[..length]) {
                Incoming::Peer(message) => {
                    network.lock().unwrap().inbox.push(wire::decode(message));
                    has_message.send(())
                }
                Incoming::Client(Request::Execute(command)) => {
                    machine.lock().unwrap().submit(command);
                    has_transition.send(())
                }
                Incoming::Client(Request::Voters(_)) => unreachable!("the library has fixed members"),
            };
        }
    });
    replica.start(messages, transitions);
    Ok(())
}

struct Network {
    socket: Arc<UdpSocket>,
    inbox: Vec<Message>,
}

impl Cluster<Transition, String> for Network {
    fn send_message(&mut self, to: usize, message: Message) {
        // The library shows its term only in messages.
        if let Message::AppendEntryRequest { term, .. } = message {
            facts::role(term as u64, Role::Leader);
        }
        let _ = self.socket.send_to(&for_peer(&wire::encode(message)), address(to as u64));
    }

    fn receive_messages(&mut self) -> Vec<Message> {
        take(&mut self.inbox)
    }

    fn halt(&self) -> bool {
        false
    }

    fn register_leader(&mut self, _leader: Option<usize>) {}
}

struct Machine {
    socket: Arc<UdpSocket>,
    store: Store,
    pending: Vec<Transition>,
}

impl Machine {
    fn submit(&mut self, command: Command) {
        self.store.expect(command);
        self.pending.push(Transition(Some(command)));
    }

    fn reply(&self, to: Command, reply: Reply) {
        let _ = self.socket.send_to(&encode(&reply), address(to.client));
    }
}

impl StateMachine<Transition, String> for Machine {
    fn register_transition_state(&mut self, command: Option<Command>, state: TransitionState) {
        if let (Some(command), TransitionState::Abandoned(TransitionAbandonedReason::NotLeader)) =
            (command, state)
        {
            self.reply(command, Reply::Refused { sequence: command.sequence });
        }
    }

    fn apply_transition(&mut self, transition: Transition) {
        if let Some(command) = transition.0
            && let Some(reply) = self.store.apply(command)
        {
            self.reply(command, reply);
        }
    }

    fn get_pending_transitions(&mut self) -> Vec<Transition> {
        take(&mut self.pending)
    }

    fn get_snapshot(&mut self) -> Option<Snapshot<String>> {
        let (last_included_index, last_included_term, data): (_, _, String) =
            decode(&fs::read(SNAPSHOT).ok()?);
        self.store.restore(data.as_bytes());
        Some(Snapshot { last_included_index, last_included_term, data })
    }

    fn create_snapshot(&mut self, last_included_index: usize, last_included_term: usize) -> Snapshot<String> {
        let data = String::from_utf8(self.store.snapshot()).expect("JSON is text");
        let snapshot = Snapshot { last_included_index, last_included_term, data };
        save(&snapshot).expect("the disk works");
        snapshot
    }

    fn set_snapshot(&mut self, snapshot: Snapshot<String>) {
        self.store.restore(snapshot.data.as_bytes());
        save(&snapshot).expect("the disk works");
    }
}

fn save(snapshot: &Snapshot<String>) -> io::Result<()> {
    let temporary = format!("{SNAPSHOT}.new");
    let mut file = File::create(&temporary)?;
    file.write_all(&encode(&(snapshot.last_included_index, snapshot.last_included_term, &snapshot.data)))?;
    file.sync_all()?;
    fs::rename(temporary, SNAPSHOT)?;
    sync_folder()
}
