//! Clients that read and write two registers, and an operator that asks for random sets of voters.
//!
//! Only safety is judged: a client gives up an operation that no server answers.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use sim_tokio::checks::Operations;
use sim_tokio::checks::linearizability::models::kv::{Input, Kv, Output, Value};
use sim_tokio::net::UdpSocket;
use sim_tokio::runtime::rng::{Stream, rng_named};
use sim_tokio::time::{sleep, timeout};
use sim_tokio::{Phase, spawn};

use crate::Node;
use crate::protocol::{Command, Reply, Request, address, decode, encode};

const ATTEMPTS: u32 = 5;
const OPERATIONS_AFTER_FAULTS: u32 = 6;

pub async fn run(me: Node) -> io::Result<()> {
    let _operator = me
        .parameters()
        .change_voters_every_ms
        .filter(|_| me.workload() == 1)
        .map(|pause_ms| spawn(change_voters(me.clone(), Duration::from_millis(pause_ms))));
    let mut client = Client { socket: UdpSocket::bind(address(me.id.0.into())).await?, server: 1, me: &me };
    let (history, mut left) = (me.shared::<Operations<Kv>>(), OPERATIONS_AFTER_FAULTS);
    for sequence in me.operations().map(|operation| operation + 1) {
        // A stream for each operation, so that shrinking can leave some out.
        let mut random = rng_named("operation", sequence);
        sleep(Duration::from_micros(random.range(0, 1_000 * me.parameters().think_max_ms))).await;
        let (id, key) = (u64::from(me.id.0), random.below(2) as u8);
        let write = random.chance(500_000).then_some(id * 1_000_000 + sequence);
        let input = write.map_or(Input::Get, |value| Input::Put(Value::Register(value)));
        let operation = history.begin(key.to_string(), input);
        match client.execute(Command { client: id, sequence, key, write }, &mut random).await? {
            Some(Reply::Done { .. }) if write.is_some() => operation.returned(Output::Written),
            Some(Reply::Done { value, .. }) => operation.returned(Output::Value(value.map(Value::Register))),
            _ if write.is_none() => operation.failed(),
            _ => drop(operation),
        }
        left -= u32::from(me.phase() != Phase::Faults);
        if left == 0 {
            break;
        }
    }
    Ok(())
}

struct Client<'a> {
    me: &'a Node,
    socket: UdpSocket,
    /// The one that it asks next.
    server: u64,
}

impl Client<'_> {
    async fn execute(&mut self, command: Command, random: &mut Stream) -> io::Result<Option<Reply>> {
        let (servers, patience) = (self.me.processes().len() as u64, self.me.config().timeout_ms / 2);
        if random.chance(200_000) {
            self.server = random.range(1, servers);
        }
        for _ in 0..ATTEMPTS {
            self.socket.send_to(&encode(&Request::Execute(command)), address(self.server)).await?;
            let reply = timeout(Duration::from_millis(patience), self.reply_to(command)).await;
            match reply.ok().transpose()? {
                Some(done @ Reply::Done { .. }) => return Ok(Some(done)),
                Some(Reply::Refused { .. }) => sleep(Duration::from_millis(patience / 5)).await,
                None => {}
            }
            self.server = self.server % servers + 1;
        }
        Ok(None)
    }

    async fn reply_to(&self, command: Command) -> io::Result<Reply> {
        loop {
            let reply = decode(&self.socket.recv().await?.0);
            let (Reply::Done { sequence, .. } | Reply::Refused { sequence }) = reply;
            if sequence == command.sequence {
                return Ok(reply);
            }
        }
    }
}

/// Asks three times for each set, because some libraries change one voter at a time.
async fn change_voters(me: Node, pause: Duration) -> io::Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:0").await?;
    let servers: Vec<u64> = me.processes().iter().map(|node| node.0.into()).collect();
    for request in 0.. {
        sleep(pause).await;
        if me.phase() != Phase::Faults {
            break;
        }
        let (mut random, mut shuffled) = (rng_named("voters", request / 3), servers.clone());
        random.shuffle(&mut shuffled);
        let voters = BTreeSet::from_iter(shuffled.drain(..random.range(1, servers.len() as u64) as usize));
        let datagram = encode(&Request::Voters(voters));
        for &server in &servers {
            socket.send_to(&datagram, address(server)).await?;
        }
    }
    Ok(())
}
