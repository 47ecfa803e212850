//! A client: sends its command to all replicas, and accepts a result that f + 1 of them have signed.

use std::collections::BTreeMap;
use std::io;

use sim_io::NodeId;
use sim_io::byzantine::Socket;
use sim_io::time::{Duration, timeout};

use crate::block::{Command, encode};
use crate::committee::Committee;
use crate::message::Message;
use crate::mutant::Mutant;

pub struct Client {
    pub committee: Committee,
    pub socket: Socket,
    pub retry_after: Duration,
}

impl Client {
    /// Repeats the request until it has a result.
    pub async fn submit(&self, command: Command) -> io::Result<Option<u64>> {
        let request = encode(&Message::Request(self.committee.request(command)));
        let mut results = BTreeMap::new();
        loop {
            self.socket.send(&self.committee.replicas, &request)?;
            if let Ok(result) = timeout(self.retry_after, self.collect(command, &mut results)).await {
                return result;
            }
        }
    }

    async fn collect(
        &self,
        command: Command,
        results: &mut BTreeMap<NodeId, Option<u64>>,
    ) -> io::Result<Option<u64>> {
        loop {
            if let Some(Message::Reply(reply)) = Message::decode(&self.socket.recv().await?.0)
                && reply.command == command
                && self.committee.is_valid_reply(&reply)
            {
                results.insert(reply.signer, reply.result);
                let equal = results.values().filter(|result| **result == reply.result).count();
                if equal > self.committee.faulty() || self.committee.planted.has(Mutant::FirstReply) {
                    return Ok(reply.result);
                }
            }
        }
    }
}
