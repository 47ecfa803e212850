//! The status of one server, for operators: its role, how far its log has come, and the members that it knows of.
//!
//! ```text
//!   request = kind          reply = kind │ id │ role │ leader │ term │ five indices │ configuration │ last term
//! ```
//!
//! Every role answers at once from its memory, without a quorum. So a status may be out of date.
//!
//! Not here: the frames of the protocol itself (`wire.rs`). These two are no [`Message`](crate::wire::Message), and
//! change no state.

use crate::client::ClientConfig;
use crate::codec::{Fields, Malformed, Put, Reader};
use crate::membership::Configuration;
use crate::transport::Endpoint;
use crate::types::{Index, RoleKind, ServerId, Term};
use crate::wire::{self, STATUS_REPLY, STATUS_REQUEST};
use sim_runtime::time::timeout;
use std::future::poll_fn;
use std::io;
use std::time::Duration;

/// What a server says of itself.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Status {
    /// The server that answered.
    pub id: ServerId,
    /// Its role.
    pub role: RoleKind,
    /// The leader of its term, if it knows one.
    pub leader: Option<ServerId>,
    /// Its current term.
    pub term: Term,
    /// The last entry that has left its log for a snapshot.
    pub compacted: Index,
    /// The last entry that its state machine has applied.
    pub applied: Index,
    /// The last entry that it knows to be committed.
    pub commit: Index,
    /// The last entry that would survive a power loss.
    pub durable: Index,
    /// The last entry of its log.
    pub last: Index,
    /// The term of that entry. `None` from a release that does not report it.
    pub last_term: Option<Term>,
    /// The latest configuration in its log, committed or not.
    pub configuration: Configuration,
}

impl Status {
    /// Asks `server`, with the addresses, the transport and the timeouts of a client's configuration.
    ///
    /// # Errors
    /// [`TimedOut`](io::ErrorKind::TimedOut) after `time_limit`; [`InvalidInput`](io::ErrorKind::InvalidInput) if the server
    /// has no address; when no port can be bound.
    ///
    /// # Cancel safety
    /// Cancel safe: the request changes nothing, and each call has its own socket.
    pub async fn ask(config: &ClientConfig, server: ServerId, time_limit: Duration) -> io::Result<Self> {
        let unknown =
            || io::Error::new(io::ErrorKind::InvalidInput, format!("server {server} has no address"));
        let at = *config.servers.get(&server).ok_or_else(unknown)?;
        let attempt = Duration::from_millis(config.attempt_timeout_ms.max(1));
        let endpoint = Endpoint::open(config.transport, &[at], attempt).await?;
        let mut frame = Vec::new();
        let asking = async {
            loop {
                wire::frame(&mut frame, STATUS_REQUEST, |_| {}, |_| {});
                endpoint.transmit(&frame, at);
                let arrival = poll_fn(|cx| endpoint.poll_receive(cx, &mut frame));
                let Ok(arrived) = timeout(attempt, arrival).await else { continue };
                arrived?;
                if let Ok(status) = Self::decode(&frame) {
                    return Ok(status);
                }
            }
        };
        timeout(time_limit, asking).await?
    }

    pub(crate) fn is_request(frame: &[u8]) -> bool {
        wire::body(frame) == Ok(&[STATUS_REQUEST])
    }

    pub(crate) fn encode(&self, frame: &mut Vec<u8>) {
        let fields = |b: &mut Fields| {
            b.put_u16(self.id.0);
            b.put_u8(self.role as u8);
            b.put_server(self.leader);
            b.put_u64(self.term.0);
        };
        wire::frame(frame, STATUS_REPLY, fields, |b| {
            b.put_words(
                [self.compacted, self.applied, self.commit, self.durable, self.last].map(|index| index.0),
            );
            b.put_configuration(&self.configuration);
            if let Some(term) = self.last_term {
                b.put_u64(term.0);
            }
        });
    }

    /// Ignores bytes after the last field, so that later releases can add fields.
    fn decode(frame: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader(wire::body(frame)?);
        if r.u8()? != STATUS_REPLY {
            return Err(Malformed);
        }
        Ok(Self {
            id: ServerId(r.u16()?),
            role: match r.u8()? {
                0 => RoleKind::Follower,
                1 => RoleKind::Candidate,
                2 => RoleKind::Leader,
                _ => return Err(Malformed),
            },
            leader: r.server()?,
            term: Term(r.u64()?),
            compacted: Index(r.u64()?),
            applied: Index(r.u64()?),
            commit: Index(r.u64()?),
            durable: Index(r.u64()?),
            last: Index(r.u64()?),
            configuration: r.configuration()?,
            last_term: r.u64().ok().map(Term),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::FRAME_HEADER_BYTES;
    use sim_runtime::rng::Stream;

    #[test]
    fn a_status_survives_the_wire_and_damaged_ones_do_not_panic() {
        let status = Status {
            id: ServerId(2),
            role: RoleKind::Candidate,
            leader: Some(ServerId(3)),
            term: Term(4),
            compacted: Index(5),
            applied: Index(6),
            commit: Index(7),
            durable: Index(8),
            last: Index(9),
            last_term: Some(Term(3)),
            configuration: Configuration::of([1, 2, 3].map(ServerId).into_iter().collect()),
        };
        let mut frame = Vec::new();
        for status in [status, Status { last_term: None, ..status }] {
            status.encode(&mut frame);
            assert_eq!(Status::decode(&frame), Ok(status));
        }
        assert!(!Status::is_request(&frame) && wire::decode(&frame).is_err());

        let (fields, mut stream) = (frame[FRAME_HEADER_BYTES + 1..].to_vec(), Stream::derive(1, "status"));
        for _ in 0..2_000 {
            let mut damaged = fields.clone();
            damaged[stream.below(fields.len() as u64) as usize] = stream.below(256) as u8;
            damaged.truncate(stream.below(2 * fields.len() as u64) as usize);
            wire::frame(&mut frame, STATUS_REPLY, |_| {}, |b| b.put(&damaged));
            assert!(Status::decode(&frame).is_err() || damaged.len() == fields.len());
        }
    }
}
