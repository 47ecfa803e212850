//! Sends and receives the messages of a server.
//!
//! ```text
//!   role, replicator, applier ──send──► Network ──► endpoint         endpoint ──► Inbox ──open──► role
//! ```
//!
//! Sending never waits and never returns an error: senders retry. Replies arrive in the same inbox as requests, and are
//! not linked to them.
//!
//! Invariants: invalid frames are counted and dropped; a message that ends a role stays in the inbox for the next role.
//! Not here: format of messages (`wire.rs`), sockets (`transport.rs`), retries (`replicator.rs`, `candidate.rs`).

use crate::config::{Config, Limits};
use crate::entries::Entry;
use crate::mutant::Mutant;
use crate::planted::Planted;
use crate::status::Status;
use crate::trace::{FrameRejected, inputs};
use crate::transport::Endpoint;
use crate::types::ServerId;
use crate::wire::{self, AppendRequest, Message, TYPICAL_FRAME_BYTES};
use sim_io::net::node_of;
use sim_runtime::{Handle, task, time};
use std::cell::{Cell, RefCell};
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

/// Sends the messages of a server.
#[derive(Clone, Debug)]
pub(crate) struct Network {
    endpoint: Rc<Endpoint>,
    servers: Rc<Vec<(ServerId, SocketAddr)>>,
    /// Buffer for encoding.
    frame: Rc<RefCell<Vec<u8>>>,
    planted: Planted,
    /// Delay of [`Mutant::ControlLateReply`]. Harmless only if it is small compared with the election timeout
    /// ("broadcastTime << electionTimeout", §5.6).
    reply_late_by: Duration,
}

impl Network {
    /// Listens at the server's own address.
    pub(crate) async fn bind(config: &Config, limits: Limits) -> io::Result<Self> {
        let own = config.servers.get(&config.id).ok_or(io::ErrorKind::AddrNotAvailable)?;
        let others = config.servers.values().copied().filter(|at| at != own).collect::<Vec<_>>();
        let connect_timeout = Duration::from_millis(config.election_timeout_min_ms);
        Ok(Self {
            endpoint: Rc::new(
                Endpoint::listen(
                    config.transport,
                    *own,
                    &others,
                    connect_timeout,
                    limits.connections(others.len()),
                    config.planted,
                )
                .await?,
            ),
            servers: Rc::new(config.servers.iter().map(|(&id, &at)| (id, at)).collect()),
            frame: Rc::new(RefCell::new(Vec::with_capacity(TYPICAL_FRAME_BYTES))),
            planted: config.planted,
            reply_late_by: Duration::from_millis(20).min(connect_timeout / 6),
        })
    }

    /// Sends to a server of the cluster.
    pub(crate) fn send(&self, to: ServerId, message: &Message<'_>) {
        if let Some(at) = self.address_of(to) {
            self.send_to(at, message);
        }
    }

    /// Sends AppendEntries with entries from the log.
    pub(crate) fn send_append(&self, to: ServerId, head: &AppendRequest<'_>, entries: &[Entry]) {
        let Some(at) = self.address_of(to) else { return };
        let mut frame = self.frame.borrow_mut();
        wire::encode_append(head, entries, &mut frame);
        self.endpoint.transmit(&frame, at);
        if self.planted.has(Mutant::ControlDuplicateSend) {
            self.endpoint.transmit(&frame, at);
        }
    }

    /// Sends to an address, for example of a client.
    pub(crate) fn send_to(&self, at: SocketAddr, message: &Message<'_>) {
        if let Message::ClientReply(reply) = message {
            inputs::report_answer(reply);
        }
        let mut frame = self.frame.borrow_mut();
        wire::encode(message, &mut frame);
        if self.planted.has(Mutant::ControlLateReply) && is_reply(message) {
            let (endpoint, frame, late_by) = (self.endpoint.clone(), frame.clone(), self.reply_late_by);
            task("late reply").spawn(async move {
                time::sleep(late_by).await;
                endpoint.transmit(&frame, at);
            });
        } else {
            self.endpoint.transmit(&frame, at);
        }
        if self.planted.has(Mutant::ControlDuplicateSend) {
            self.endpoint.transmit(&frame, at);
        }
    }

    /// Answers a request for the status.
    pub(crate) fn send_status(&self, at: SocketAddr, status: &Status) {
        let mut frame = Vec::new();
        status.encode(&mut frame);
        self.endpoint.transmit(&frame, at);
    }

    fn address_of(&self, server: ServerId) -> Option<SocketAddr> {
        self.servers.iter().find(|(id, _)| *id == server).map(|(_, at)| *at)
    }
}

fn is_reply(message: &Message<'_>) -> bool {
    matches!(message, Message::VoteReply(_) | Message::AppendReply(_) | Message::ClientReply(_))
}

/// Receives the messages of a server, one frame at a time.
#[derive(Debug)]
pub(crate) struct Inbox {
    endpoint: Rc<Endpoint>,
    own: ServerId,
    servers: Rc<Vec<(ServerId, SocketAddr)>>,
    world: Handle,
    frame: Vec<u8>,
    sender: SocketAddr,
    /// The frame in the buffer must be returned once more.
    put_back: Cell<bool>,
    is_unread: Cell<bool>,
}

impl Inbox {
    pub(crate) fn new(network: &Network, own: ServerId, world: &Handle) -> Self {
        Self {
            endpoint: network.endpoint.clone(),
            own,
            servers: network.servers.clone(),
            world: world.clone(),
            frame: Vec::with_capacity(TYPICAL_FRAME_BYTES),
            sender: SocketAddr::from(([0, 0, 0, 0], 0)),
            put_back: Cell::new(false),
            is_unread: Cell::new(false),
        }
    }

    /// Waits for the next frame, which [`Inbox::open`] reads. May be dropped before it is done: no message is lost.
    pub(crate) fn arrival(&mut self) -> Arrival<'_> {
        Arrival(self)
    }

    /// Decodes the frame that arrived. Frames that are malformed or come from a server outside the cluster are dropped:
    /// `None`. So is a request for the status, after a call of `answer_status`.
    pub(crate) fn open(&self, answer_status: &dyn Fn()) -> Option<Message<'_>> {
        match wire::decode(&self.frame) {
            Ok(message) if message.sender().is_none_or(|server| self.is_peer(server)) => {
                if self.is_unread.take() {
                    inputs::report(&self.world, &message);
                }
                Some(message)
            }
            Ok(_) | Err(crate::codec::Malformed) => {
                self.reject(answer_status);
                None
            }
        }
    }

    #[cold]
    fn reject(&self, answer_status: &dyn Fn()) {
        if Status::is_request(&self.frame) {
            return answer_status();
        }
        let from = node_of(self.sender.ip()).map_or(0, |node| node.0.into());
        self.world.emit(FrameRejected { len: self.frame.len() as u64, from });
        self.world.count("frames rejected", 1);
    }

    /// Where the frame that arrived comes from.
    pub(crate) fn sender(&self) -> SocketAddr {
        self.sender
    }

    fn is_peer(&self, server: ServerId) -> bool {
        server != self.own && self.servers.iter().any(|(id, _)| *id == server)
    }

    /// Leaves the current message to the next role.
    pub(crate) fn put_back(&self) {
        self.put_back.set(true);
    }
}

/// Future of [`Inbox::arrival`]. Written by hand and without the message as its output, because it is on the path of
/// every message.
pub(crate) struct Arrival<'a>(&'a mut Inbox);

impl Future for Arrival<'_> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let inbox = &mut *self.0;
        if inbox.put_back.take() {
            return Poll::Ready(());
        }
        match ready!(inbox.endpoint.poll_receive(cx, &mut inbox.frame)) {
            Ok(sender) => {
                inbox.sender = sender;
                inbox.is_unread.set(true);
                Poll::Ready(())
            }
            // An endpoint fails only when its incarnation ends, together with this task.
            Err(_) => Poll::Pending,
        }
    }
}
