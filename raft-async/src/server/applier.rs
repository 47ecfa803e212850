//! The applier: applies committed entries to the state machine in order, and then replies to the clients.
//!
//! "If commitIndex > lastApplied: increment lastApplied, apply log[lastApplied] to state machine" (Figure 2).
//! "The leader applies the entry to its state machine and returns the result of that execution to the client"
//! (§5.3): never before.
//!
//! With a delay (`apply_delay_us` > 0) it is a task that follows the commit index. Without one, the code that moves the
//! commit index applies the entries at once: [`follow_commit`].
//!
//! Invariant: a client is told `done` only for the entry that carries its command, found by index *and* term.

use crate::mutant::Mutant;
use crate::server::node::Node;
use crate::server::reads::Read;
use crate::server::snapshots;
use crate::trace::CommandAcknowledged;
use crate::trace::inputs::ReadConfirmed;
use crate::types::{Command, Index, Op, OpReply, Sequence, SessionId, Term};
use crate::wire::{Answer, ClientReply, ClientRequest, Message, SessionAnswer, SessionReply, SessionRequest};
use sim_runtime::time;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

/// A write whose client waits for a reply.
#[derive(Copy, Clone, Debug)]
pub(crate) struct PendingWrite {
    pub(crate) index: Index,
    pub(crate) term: Term,
    pub(crate) request: ClientRequest,
    pub(crate) client: SocketAddr,
}

/// A client that waits for a session.
#[derive(Copy, Clone, Debug)]
pub(crate) struct PendingSession {
    pub(crate) index: Index,
    pub(crate) term: Term,
    pub(crate) request: SessionRequest,
    pub(crate) client: SocketAddr,
}

/// Clients that wait for replies, and the applied index.
#[derive(Default, Debug)]
pub(crate) struct PendingReplies {
    applied: Cell<Index>,
    /// In the order of their entries.
    writes: RefCell<VecDeque<PendingWrite>>,
    /// Confirmed reads with their read index.
    reads: RefCell<VecDeque<(Term, Index, Read)>>,
    sessions: RefCell<Vec<PendingSession>>,
}

impl PendingReplies {
    /// "index of highest log entry applied to state machine".
    pub(crate) fn applied(&self) -> Index {
        self.applied.get()
    }

    /// The state machine was restored from a snapshot up to `index`.
    pub(crate) fn set_applied(&self, index: Index) {
        self.applied.set(index);
    }

    /// Registers a client that waits for an entry of the log.
    pub(crate) fn register(&self, pending: PendingWrite) {
        self.writes.borrow_mut().push_back(pending);
    }

    /// Registers a client that waits for a session.
    pub(crate) fn register_session(&self, pending: PendingSession) {
        self.sessions.borrow_mut().push(pending);
    }

    /// Whether this request for a session is in the log already.
    pub(crate) fn opens_session(&self, request: SessionRequest, client: SocketAddr) -> bool {
        self.sessions.borrow().iter().any(|pending| (pending.request, pending.client) == (request, client))
    }

    /// Attaches a retry to its pending operation, whose reply then goes to `client`. Returns whether there is one.
    pub(crate) fn attach_retry(&self, session: SessionId, sequence: Sequence, client: SocketAddr) -> bool {
        let mut writes = self.writes.borrow_mut();
        let is_it = |pending: &&mut PendingWrite| {
            (pending.request.session, pending.request.sequence) == (session, sequence)
        };
        let Some(pending) = writes.iter_mut().find(is_it) else { return false };
        pending.client = client;
        true
    }

    /// Removes all waiting clients, because the server no longer leads.
    pub(crate) fn abandon(&self) -> VecDeque<PendingWrite> {
        self.writes.take()
    }

    /// Removes all clients that wait for sessions, because the server no longer leads.
    pub(crate) fn abandon_sessions(&self) -> Vec<PendingSession> {
        self.sessions.take()
    }

    /// A confirmed read is answered as soon as the state machine has reached its index.
    pub(crate) fn when_applied(&self, node: &Node, term: Term, index: Index, read: Read) {
        node.world.emit(ReadConfirmed { index: index.0, arrived_ns: read.arrived_ns, commit: read.commit.0 });
        if index <= self.applied() || node.planted().has(Mutant::ReadBeforeApply) {
            read.answer(node, term, index);
        } else {
            self.reads.borrow_mut().push_back((term, index, read));
        }
    }

    /// [`Mutant::AckBeforeCommit`]: acknowledges entries that a majority has, before they are applied. (Except for
    /// compare-and-swap, whose result is not known yet.)
    pub(crate) fn acknowledge_replicated(&self, node: &Node, replicated: Index) {
        let is_due = |pending: &PendingWrite| {
            pending.index <= replicated && !matches!(pending.request.op, Op::Cas { .. })
        };
        let (due, left): (Vec<_>, Vec<_>) = self.writes.take().into_iter().partition(is_due);
        self.writes.replace(left.into());
        for pending in due {
            acknowledge(node, &pending, OpReply::Done { version: 0 });
        }
    }

    /// The session of this entry is open.
    fn session_opened(&self, node: &Node, index: Index, term: Term) {
        self.sessions.borrow_mut().retain(|pending| {
            if (pending.index, pending.term) == (index, term) {
                let answer = SessionAnswer::Opened(SessionId::opened_at(index));
                let reply = SessionReply { number: pending.request.number, answer };
                node.network.send_to(pending.client, &Message::SessionReply(reply));
            }
            pending.index > index
        });
    }

    fn take_write(&self, index: Index) -> Option<PendingWrite> {
        let mut writes = self.writes.borrow_mut();
        while writes.front().is_some_and(|pending| pending.index < index) {
            writes.pop_front();
        }
        if writes.front()?.index == index { writes.pop_front() } else { None }
    }

    fn take_read(&self) -> Option<(Term, Index, Read)> {
        let mut reads = self.reads.borrow_mut();
        if reads.front()?.1 <= self.applied() { reads.pop_front() } else { None }
    }
}

/// Applies for ever.
pub(crate) async fn apply(node: &Node) {
    let lag = Duration::from_micros(node.config.apply_delay_us);
    loop {
        node.committed.notified().await;
        let committed = node.commit();
        time::sleep(lag).await;
        catch_up(node, committed);
    }
}

/// Applies or schedules entries after the commit index moved.
pub(crate) fn follow_commit(node: &Node) {
    if node.config.apply_delay_us == 0 {
        catch_up(node, node.commit());
    } else if node.planted().has(Mutant::LostWakeup) {
        node.committed.notify_waiters();
    } else {
        node.committed.notify_one();
    }
}

fn catch_up(node: &Node, committed: Index) {
    let has_command = apply_up_to(node, committed);
    let wakes_reads = has_command || !node.planted().has(Mutant::ReadWaitsForCommand);
    while wakes_reads && let Some((term, index, read)) = node.pending_replies.take_read() {
        read.answer(node, term, index);
    }
    snapshots::take_if_due(node);
}

/// Applies the committed entries of the log. Returns whether a command of a client was among them.
fn apply_up_to(node: &Node, committed: Index) -> bool {
    let (log, mut machine) = (node.log.entries(), node.machine.borrow_mut());
    let applied = node.pending_replies.applied();
    let due = committed.0.saturating_sub(applied.0);
    let mut has_command = false;
    for entry in log.batch(applied.next(), due as usize) {
        has_command |= matches!(entry.command, Command::Client { .. });
        let index = node.pending_replies.applied().next();
        let reply = machine.apply(index, entry.term, &entry.command);
        node.pending_replies.applied.set(index);
        if let (Some(reply), Command::Client { .. }) = (reply, entry.command)
            && let Some(pending) = node.pending_replies.take_write(index)
            && pending.term == entry.term
        {
            acknowledge(node, &pending, reply);
        }
        if matches!(entry.command, Command::OpenSession) {
            node.pending_replies.session_opened(node, index, entry.term);
        }
    }
    has_command
}

fn acknowledge(node: &Node, pending: &PendingWrite, reply: OpReply) {
    let PendingWrite { index, request: ClientRequest { session, sequence, .. }, client, .. } = *pending;
    node.world.emit(CommandAcknowledged {
        term: node.term().0,
        index: index.0,
        session: session.0,
        sequence: sequence.0,
    });
    let answer = Answer::Done(reply);
    node.network.send_to(client, &Message::ClientReply(ClientReply { session, sequence, answer }));
}
