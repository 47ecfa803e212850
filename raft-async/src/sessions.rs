//! Client sessions: each command takes effect at most once, even if it is retried.
//!
//! "The state machine tracks the latest serial number processed for each client, along with the associated
//! response. If it receives a command whose serial number has already been executed, it responds immediately
//! without re-executing the request" (§8). Several operations of a session may be pending, so all replies are kept until
//! the client acknowledges them with `ack_below`. Retries may reach any leader, in any order.
//!
//! Sessions that the cluster has opened end when they are idle. "Servers must agree on when to expire a client's session"
//! (thesis, §6.3). So the time comes from the log, and not from a clock.
//!
//! Invariants: the table is part of the replicated state, so all replicas skip the same duplicates; operations below
//! `ack_below` are never executed, because their replies are gone; for the same reason, nothing is executed in a session that
//! has ended.
//! Not here: the clock behind the time in the log (`server/leader/sessions.rs`).

use crate::codec::{Malformed, Put, Reader};
use crate::machine::{Origin, StateMachine, Store};
use crate::mutant::Mutant;
use crate::planted::Planted;
use crate::types::{ClusterTime, Command, Index, Op, OpReply, Sequence, SessionId, Term};
use sim_runtime::time::Instant;
use std::collections::BTreeMap;

/// In a snapshot: the time of a session that was used after the latest time in the log.
const IN_USE: ClusterTime = ClusterTime(u64::MAX);

/// The exactly-once layer around a machine.
#[derive(Clone, Default, Debug)]
pub struct Sessions<M> {
    machine: M,
    sessions: BTreeMap<SessionId, Session>,
    /// The latest time in the log.
    time: ClusterTime,
    planted: Planted,
}

#[derive(Clone, PartialEq, Eq, Default, Debug)]
struct Session {
    /// The client has finished all operations below this number.
    ack_below: Sequence,
    /// Replies to executed operations from that number on, in order.
    replies: Vec<(Sequence, OpReply)>,
    /// The first time in the log after its last command, if there is one yet. The time before that command may be long past.
    idle_since: Option<ClusterTime>,
}

impl Session {
    /// The client has the replies below this number. A late, older command does not lower it.
    fn acknowledge(&mut self, below: Sequence) {
        if below > self.ack_below {
            self.ack_below = below;
            match self.replies.last() {
                // The usual case: operations of a session follow one another.
                Some((last, _)) if *last < below => self.replies.clear(),
                _ => self.replies.retain(|(sequence, _)| *sequence >= below),
            }
        }
    }

    /// The stored reply, if the operation is a retry.
    fn cached_reply(&self, sequence: Sequence, planted: Planted) -> Option<OpReply> {
        if sequence < self.ack_below {
            return Some(OpReply::Forgotten);
        }
        let at = self.position(sequence).ok()?;
        let at = if planted.has(Mutant::DedupWrongReply) { self.replies.len() - 1 } else { at };
        Some(self.replies[at].1.clone())
    }

    fn store_reply(&mut self, sequence: Sequence, reply: OpReply) {
        match self.position(sequence) {
            Err(at) if at == self.replies.len() => self.replies.push((sequence, reply)),
            Ok(at) => self.replies[at].1 = reply,
            Err(at) => self.replies.insert(at, (sequence, reply)),
        }
    }

    fn position(&self, sequence: Sequence) -> Result<usize, usize> {
        self.replies.binary_search_by_key(&sequence, |(known, _)| *known)
    }
}

impl<M> Sessions<M> {
    /// Wraps a machine in its initial state.
    pub fn new(machine: M, planted: Planted) -> Self {
        Self { machine, sessions: BTreeMap::new(), time: ClusterTime(0), planted }
    }

    /// The wrapped machine.
    pub fn machine(&self) -> &M {
        &self.machine
    }

    /// The number of stored replies, which is limited by the pending operations of clients.
    pub fn cached_replies(&self) -> usize {
        self.sessions.values().map(|session| session.replies.len()).sum()
    }

    /// The number of sessions.
    pub fn open_sessions(&self) -> usize {
        self.sessions.len()
    }

    /// The time by which sessions end.
    fn now(&self) -> ClusterTime {
        if self.planted.has(Mutant::ExpiryLocalClock) {
            return ClusterTime(Instant::now().since_boot().as_millis() as u64);
        }
        self.time
    }

    fn end_idle(&mut self, idle_ms: u64) {
        let now = self.now();
        let has_ended = |_: &SessionId, session: &mut Session| {
            now.0.saturating_sub(session.idle_since.get_or_insert(now).0) >= idle_ms
        };
        self.sessions.extract_if(SessionId::opened_at(Index(0)).., has_ended).for_each(drop);
    }
}

impl<M: Store> StateMachine for Sessions<M> {
    fn apply(&mut self, index: Index, term: Term, command: &Command) -> Option<OpReply> {
        let (id, sequence, ack_below, op) = match *command {
            Command::Client { session, sequence, ack_below, op } => (session, sequence, ack_below, op),
            Command::OpenSession => {
                self.sessions.insert(SessionId::opened_at(index), Session::default());
                return None;
            }
            Command::EndSessions { now, idle_ms } => {
                self.time = now;
                self.end_idle(idle_ms);
                return None;
            }
            Command::Noop | Command::Configure(_) => return None,
        };
        let origin = Origin { session: id, sequence, index, term };
        let planted = self.planted;
        if planted.has(Mutant::KvNoDedup) {
            return Some(self.machine.execute(origin, &op));
        }

        if planted.has(Mutant::DedupOneSlot) {
            self.sessions.retain(|&other, _| other == id);
        }
        if id.opened_by().is_some() && !self.sessions.contains_key(&id) {
            return Some(OpReply::Forgotten);
        }
        let session = self.sessions.entry(id).or_default();
        session.idle_since = None;
        session.acknowledge(ack_below);
        if let Some(reply) = session.cached_reply(sequence, planted)
            && !planted.has(Mutant::DedupAtPropose)
        {
            return Some(reply);
        }
        let reply = self.machine.execute(origin, &op);
        session.store_reply(sequence, reply.clone());
        Some(reply)
    }

    fn query(&self, op: &Op) -> OpReply {
        self.machine.query(op)
    }

    fn cached_reply(&self, session: SessionId, sequence: Sequence) -> Option<OpReply> {
        if self.planted.has(Mutant::KvNoDedup) {
            return None;
        }
        self.sessions.get(&session)?.cached_reply(sequence, self.planted)
    }

    fn session_time(&self) -> Option<ClusterTime> {
        // Their ids are higher than those that clients have chosen.
        let (last, _) = self.sessions.last_key_value()?;
        last.opened_by().map(|_| self.time)
    }

    /// The session table, and then the machine.
    fn save(&self) -> Vec<u8> {
        let mut state = Vec::new();
        state.put_u64(self.time.0);
        let kept = if self.planted.has(Mutant::SnapshotDropsSessions) { 0 } else { self.sessions.len() };
        state.put_u32(kept as u32);
        for (id, Session { ack_below, replies, idle_since }) in self.sessions.iter().take(kept) {
            state.put_words([id.0, ack_below.0, idle_since.unwrap_or(IN_USE).0]);
            state.put_u32(replies.len() as u32);
            for (sequence, reply) in replies {
                state.put_u64(sequence.0);
                state.put_reply(reply);
                state.put_items(reply.value());
            }
        }
        state.put(&self.machine.save());
        state
    }

    fn restore(&mut self, _index: Index, state: &[u8]) -> Result<(), Malformed> {
        let mut r = Reader(state);
        let mut sessions = Vec::new();
        let time = ClusterTime(r.u64()?);
        for _ in 0..r.u32()? {
            let (id, ack_below, since) = (SessionId(r.u64()?), Sequence(r.u64()?), ClusterTime(r.u64()?));
            // Most sessions in a snapshot are idle, and keep one reply.
            let replies = Vec::with_capacity(1);
            let mut session = Session { ack_below, replies, idle_since: (since != IN_USE).then_some(since) };
            for _ in 0..r.u32()? {
                session.replies.push((Sequence(r.u64()?), r.reply()?));
            }
            sessions.push((id, session));
        }
        self.machine.restore(r.0)?;
        self.sessions = BTreeMap::from_iter(sessions);
        self.time = time;
        Ok(())
    }
}

/// Replicas are equal if their stores and session tables are.
impl<M: PartialEq> PartialEq for Sessions<M> {
    fn eq(&self, other: &Self) -> bool {
        self.machine == other.machine && self.sessions == other.sessions && self.time == other.time
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kv::Kv;
    use crate::types::{Key, Value};
    use std::rc::Rc;

    const KEY: Key = Key(1);

    /// A replica that is sent operations one after the other.
    struct Replica {
        sessions: Sessions<Kv>,
        index: Index,
    }

    impl Replica {
        fn new() -> Self {
            Self { sessions: Sessions::new(Kv::default(), Planted::NONE), index: Index(0) }
        }

        fn apply(&mut self, session: u64, sequence: u64, ack_below: u64, op: Op) -> OpReply {
            self.index = self.index.next();
            let command = crate::entries::fixtures::command(session, sequence, ack_below, op);
            self.sessions.apply(self.index, Term(1), &command).expect("a client command has a reply")
        }

        fn append(&mut self, session: u64, sequence: u64, ack_below: u64, item: u64) -> OpReply {
            self.apply(session, sequence, ack_below, Op::Append { key: KEY, item })
        }

        fn list(&self) -> Vec<u64> {
            match self.sessions.machine().get(KEY) {
                Some(Value::List(items)) => Rc::clone(items).to_vec(),
                _ => vec![],
            }
        }
    }

    /// "it responds immediately without re-executing the request" (§8).
    #[test]
    fn a_retry_gets_the_first_reply_and_changes_nothing() {
        let mut replica = Replica::new();
        let first = replica.append(1, 1, 1, 10);
        replica.append(2, 1, 1, 20);
        assert_eq!(replica.append(1, 1, 1, 10), first);
        assert_eq!(replica.list(), [10, 20]);
    }

    #[test]
    fn pending_operations_take_effect_once_in_any_order() {
        let mut replica = Replica::new();
        let third = replica.append(1, 3, 1, 30);
        let first = replica.append(1, 1, 1, 10);
        assert_eq!(replica.append(1, 3, 1, 30), third);
        assert_eq!(replica.append(1, 1, 1, 10), first);
        assert_eq!(replica.list(), [30, 10]);
    }

    /// A request may arrive long after the client gave up.
    #[test]
    fn finished_operations_are_never_executed() {
        let mut replica = Replica::new();
        replica.append(1, 2, 2, 20);
        assert_eq!(replica.append(1, 1, 1, 10), OpReply::Forgotten);
        assert_eq!(replica.list(), [20]);
    }

    #[test]
    fn acknowledged_replies_are_dropped() {
        let mut replica = Replica::new();
        for sequence in 1..=100 {
            replica.append(1, sequence, sequence.saturating_sub(3), sequence);
        }
        assert_eq!(replica.sessions.cached_replies(), 4);
        // An old retry does not lower `ack_below`.
        replica.append(1, 98, 1, 98);
        assert_eq!(replica.sessions.cached_replies(), 4);
    }

    #[test]
    fn a_failed_swap_is_remembered_too() {
        let mut replica = Replica::new();
        let swap = Op::Cas { key: KEY, expected: Some(1), new: 2 };
        assert_eq!(replica.apply(1, 1, 1, swap), OpReply::Mismatch(None));
        replica.apply(2, 1, 1, Op::Put { key: KEY, value: 1 });
        assert_eq!(replica.apply(1, 1, 1, swap), OpReply::Mismatch(None));
    }

    /// The session table belongs to the state: otherwise a retry would be executed again.
    #[test]
    fn a_retry_after_a_restore_gets_the_first_reply() {
        let mut replica = Replica::new();
        let first = replica.append(1, 1, 1, 10);
        let swap = Op::Cas { key: KEY, expected: Some(1), new: 2 };
        let second = replica.apply(2, 5, 4, swap);
        let mut restored = Replica::new();
        restored.sessions.restore(Index(2), &replica.sessions.save()).expect("it was just saved");
        assert_eq!(restored.sessions, replica.sessions);
        assert_eq!(restored.append(1, 1, 1, 10), first);
        assert_eq!(restored.apply(2, 5, 4, swap), second);
        assert_eq!(restored.list(), [10]);
    }

    /// "Servers must agree on when to expire a client's session" (thesis, §6.3).
    #[test]
    fn an_idle_session_ends_and_its_retries_are_not_executed() {
        let mut replica = Replica::new();
        let tell = |replica: &mut Replica, command| {
            replica.index = replica.index.next();
            assert_eq!(replica.sessions.apply(replica.index, Term(1), &command), None);
            SessionId::opened_at(replica.index).0
        };
        let (idle, used) =
            (tell(&mut replica, Command::OpenSession), tell(&mut replica, Command::OpenSession));
        replica.append(idle, 1, 1, 10);
        replica.append(7, 1, 1, 20);
        let later = |now| Command::EndSessions { now: ClusterTime(now), idle_ms: 100 };
        tell(&mut replica, later(60));
        replica.append(used, 1, 1, 30);
        let saved = replica.sessions.save();
        // Much time may have passed since the last one was told, and before `used` was used.
        tell(&mut replica, later(900));
        assert_eq!(replica.sessions.open_sessions(), 2);
        assert_eq!(replica.append(idle, 1, 1, 10), OpReply::Forgotten);
        assert_eq!(
            replica.append(7, 1, 1, 20),
            OpReply::Done { version: 2 },
            "its id was chosen by a client"
        );
        assert_eq!(replica.list(), [10, 20, 30]);

        // A server that restores a snapshot ends the same sessions.
        let mut restored = Replica::new();
        restored.sessions.restore(Index(6), &saved).expect("it was just saved");
        restored.index = Index(6);
        tell(&mut restored, later(900));
        assert_eq!(restored.append(idle, 1, 1, 10), OpReply::Forgotten);
        restored.append(7, 1, 1, 20);
        assert_eq!(restored.sessions, replica.sessions);
        tell(&mut restored, later(1_000));
        assert_eq!(restored.sessions.session_time(), None, "no session is left that can end");
    }

    #[test]
    fn a_noop_has_no_reply() {
        assert_eq!(Replica::new().sessions.apply(Index(1), Term(1), &Command::Noop), None);
    }
}
