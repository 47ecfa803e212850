//! What `netstat` would say: one line a socket, for reports of runs in which nothing moves.

use std::fmt::Write;
use std::net::SocketAddr;

use sim_ordered::CompactSort;
use sim_runtime::NodeId;

use super::Tcp;
use super::connection::{CLIENT, Connection, Phase, SERVER};

/// More lines than this are only counted.
const SHOWN: usize = 40;

impl Tcp {
    /// The half-open connections whose client waits for an answer: the server's kernel has forgotten them, and the client was not
    /// told. Each has its client, its server and the server's port.
    pub fn dead_calls(&self) -> Vec<(NodeId, NodeId, u16)> {
        let network = self.network.borrow();
        let dead = network.streams.connections.iter().filter_map(|(_, connection)| {
            let [client, server] = &connection.sides;
            let is_half_open =
                client.end.held && client.end.phase == Phase::Open && server.end.phase == Phase::Gone;
            let is_waiting = client.half.last_arrival_ns > server.half.last_arrival_ns
                || server.half.delivered < server.half.written;
            (is_half_open && is_waiting && !server.half.is_ended()).then_some((
                client.end.owner.node,
                server.end.owner.node,
                server.end.port,
            ))
        });
        dead.collect()
    }

    /// All sockets of streams, a line each: protocol, state, own and peer's address, bytes to be read, bytes
    /// not acknowledged, owner, and what its kernel waits for.
    pub fn sockets(&self) -> String {
        let state = &self.network.borrow().streams;
        let mut lines: Vec<String> = Vec::new();
        for listener in state.kernel.listeners.iter() {
            let owner = listener.owner;
            let local = SocketAddr::new(listener.ip.ip, listener.port);
            let (half_done, queued) = (listener.half_done, listener.queue.len());
            lines.push(format!(
                "tcp {:<12} {local}, {queued} to accept, {half_done} half done, {} ({})",
                "LISTEN", owner.node, owner.incarnation
            ));
        }
        let mut connections: Vec<&Connection> = state.connections.iter().map(|(_, it)| it).collect();
        connections.compact_sort_by_key(|connection| connection.id);
        for connection in connections {
            for side in [CLIENT, SERVER] {
                let end = &connection.sides[side].end;
                if end.held || !matches!(end.phase, Phase::Gone) {
                    lines.push(connection.line(side));
                }
            }
        }
        let more = lines.len().saturating_sub(SHOWN);
        lines.truncate(SHOWN);
        let mut text = lines.join("\n");
        if more > 0 {
            let _ = write!(text, "\nand {more} more sockets");
        }
        text
    }
}

impl Connection {
    fn line(&self, side: usize) -> String {
        let end = &self.sides[side].end;
        let (inbound, outbound) = (&self.sides[1 - side].half, &self.sides[side].half);
        let unacknowledged = outbound.end() - outbound.acked.max(1);
        let mut line = format!(
            "tcp {:<12} {} -> {}, to read {}, not acknowledged {unacknowledged}, {} ({}{})",
            self.state_name(side),
            self.addr(side),
            self.addr(1 - side),
            inbound.available(),
            end.owner.node,
            end.owner.incarnation,
            if end.held { "" } else { ", kernel only" },
        );
        let waits = [
            (outbound.window_full, "window shut"),
            (outbound.retry.is_some(), "sends again"),
            (!end.read_waiting.is_empty(), "reader waits"),
            (!end.write_waiting.is_empty(), "writer waits"),
        ];
        for (_, what) in waits.iter().filter(|(holds, _)| *holds) {
            let _ = write!(line, ", {what}");
        }
        if outbound.retries > 0 {
            let _ = write!(line, ", try {} without an answer", outbound.retries);
        }
        line
    }

    /// The state under its name in RFC 9293.
    fn state_name(&self, side: usize) -> &'static str {
        let (outbound, inbound) = (&self.sides[side].half, &self.sides[1 - side].half);
        match self.sides[side].end.phase {
            Phase::SynSent => "SYN_SENT",
            Phase::SynReceived => "SYN_RECV",
            Phase::Done => "TIME_WAIT",
            Phase::Gone => "CLOSED",
            Phase::Open => match (outbound.fin, outbound.is_finished(), inbound.is_ended()) {
                (false, _, false) => "ESTABLISHED",
                (false, _, true) => "CLOSE_WAIT",
                (true, false, false) => "FIN_WAIT1",
                (true, true, false) => "FIN_WAIT2",
                (true, false, true) => "LAST_ACK",
                (true, true, true) => "TIME_WAIT",
            },
        }
    }
}
