//! The connection of a client or an operator to the cluster: requests go to the presumed leader.
//!
//! "If the client's first choice is not the leader, that server will reject the client's request and supply
//! information about the most recent leader it has heard from" (§8).
//!
//! Not here: retries of operations (`client.rs`).

use crate::client::ClientConfig;
use crate::transport::Endpoint;
use crate::types::ServerId;
use crate::wire::{self, Message, TYPICAL_FRAME_BYTES};
use sim_runtime::sync::{Either, race};
use sim_runtime::time::{Instant, sleep_until};
use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

/// What a reply means for a request that is repeated until it is answered.
pub(crate) enum Reply<T> {
    Answer(T),
    NotLeader {
        /// The leader, if known.
        hint: Option<ServerId>,
    },
    AskAgain,
    AskLater,
}

/// A connection to the cluster.
#[derive(Debug)]
pub(crate) struct Connection {
    servers: Vec<(ServerId, SocketAddr)>,
    endpoint: Endpoint,
    /// Position of the presumed leader in `servers`.
    presumed_leader: Cell<usize>,
    /// Buffer for requests and replies.
    frame: RefCell<Vec<u8>>,
}

impl Connection {
    /// Uses a free port of the caller's node.
    ///
    /// # Errors
    /// When no port can be bound.
    ///
    /// # Panics
    /// When the configuration names no server.
    pub(crate) async fn open(config: &ClientConfig) -> io::Result<Self> {
        assert!(!config.servers.is_empty(), "session {} has no server to talk to", config.session);
        let servers: Vec<_> = config.servers.iter().map(|(&id, &at)| (id, at)).collect();
        let addresses: Vec<_> = servers.iter().map(|(_, at)| *at).collect();
        let connect_timeout = Duration::from_millis(config.attempt_timeout_ms);
        Ok(Self {
            endpoint: Endpoint::open(config.transport, &addresses, connect_timeout).await?,
            // Clients begin at different servers.
            presumed_leader: Cell::new(config.session.0 as usize % servers.len()),
            frame: RefCell::new(Vec::with_capacity(TYPICAL_FRAME_BYTES)),
            servers,
        })
    }

    /// Sends a request to the presumed leader, and returns its position. Lost requests must be repeated.
    pub(crate) fn ask(&self, request: &Message<'_>) -> usize {
        let presumed_leader = self.presumed_leader.get();
        let mut frame = self.frame.borrow_mut();
        wire::encode(request, &mut frame);
        self.endpoint.transmit(&frame, self.servers[presumed_leader].1);
        presumed_leader
    }

    pub(crate) fn server_at(&self, position: usize) -> ServerId {
        self.servers[position].0
    }

    /// Repeats a request until it is answered; `None` after `time_limit`. `read` is called with each message that arrives.
    pub(crate) async fn ask_until_answered<T>(
        &self,
        config: &ClientConfig,
        time_limit: Duration,
        mut request: impl FnMut() -> Message<'static>,
        mut read: impl FnMut(Message<'_>) -> Option<Reply<T>>,
    ) -> Option<T> {
        let deadline = Instant::now() + time_limit;
        while Instant::now() < deadline {
            let asked = self.ask(&request());
            let silence = Instant::now() + Duration::from_millis(config.attempt_timeout_ms);
            let reply = poll_fn(|cx| self.poll_reply(cx, &mut read));
            match race(reply, sleep_until(silence.min(deadline))).await {
                Either::Left(Reply::Answer(answer)) => return Some(answer),
                Either::Left(Reply::NotLeader { hint }) => {
                    self.follow_hint(asked, hint);
                }
                Either::Left(Reply::AskAgain) => continue,
                Either::Left(Reply::AskLater) => {}
                Either::Right(()) => self.leave(asked),
            }
            let pause = Instant::now() + Duration::from_millis(config.retry_pause_ms);
            sleep_until(pause.min(deadline)).await;
            // Otherwise each duplicate of a refusal would cause a request, and the answer would wait behind ever more of them.
            let mut cx = Context::from_waker(Waker::noop());
            while let Poll::Ready(late) = self.poll_reply(&mut cx, &mut read) {
                if let Reply::Answer(answer) = late {
                    return Some(answer);
                }
            }
        }
        None
    }

    /// Reads messages until `read` returns something for one. `read` must not use the connection.
    pub(crate) fn poll_reply<T>(
        &self,
        cx: &mut Context<'_>,
        mut read: impl FnMut(Message<'_>) -> Option<T>,
    ) -> Poll<T> {
        let mut frame = self.frame.borrow_mut();
        let mut found = None;
        // An endpoint fails only when its incarnation ends, together with this task.
        while found.is_none()
            && let Poll::Ready(Ok(_)) = self.endpoint.poll_receive(cx, &mut frame)
        {
            found = wire::decode(&frame).ok().and_then(&mut read);
        }
        found.map_or(Poll::Pending, Poll::Ready)
    }

    /// Returns whether the hint names another server than the one that gave it.
    pub(crate) fn follow_hint(&self, asked: usize, hint: Option<ServerId>) -> bool {
        let hinted = hint.and_then(|hint| self.servers.iter().position(|(id, _)| *id == hint));
        match hinted {
            Some(leader) if leader != asked => {
                self.presumed_leader.set(leader);
                true
            }
            _ => {
                self.leave(asked);
                false
            }
        }
    }

    /// Selects the next server, unless another call has done so already.
    pub(crate) fn leave(&self, asked: usize) {
        if self.presumed_leader.get() == asked {
            self.presumed_leader.set((asked + 1) % self.servers.len());
        }
    }
}
