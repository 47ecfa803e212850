//! A check of the session table: it keeps no session that has ended, and no reply that its client has acknowledged. Its time only
//! grows.
//!
//! Not here: sessions that end too soon (`oracles`), a leader that never tells the time (`progress.rs`).

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use oracles::internal::Property;
use raft_async::types::{ClusterTime, Command, Index, Op, OpReply, Sequence, SessionId, Term};
use raft_async::{Malformed, Sessions, StateMachine, Store};
use sim_runtime::verdict::Category;
use sim_runtime::{Handle, NodeId};

use super::parameters::Node;

/// A count of the table reads every session, so larger tables are counted less often. Otherwise a run would cost the square of its length.
const SESSIONS_PER_ENTRY: u64 = 8;

/// The latest time in the applied log of each server that is known to have sessions which can end.
#[derive(Default)]
pub(super) struct SessionTimes(RefCell<BTreeMap<NodeId, ClusterTime>>);

impl SessionTimes {
    pub(super) fn of(&self, server: NodeId) -> Option<ClusterTime> {
        self.0.borrow().get(&server).copied()
    }
}

/// The part of a session that a server needs.
#[derive(Default)]
struct Needed {
    ack_below: Sequence,
    end_of_replies: u64,
    idle_since: Option<ClusterTime>,
}

/// A session table that is checked at entries other than those of clients.
pub(super) struct CheckedSessions<S> {
    node: NodeId,
    table: Sessions<S>,
    /// `None` after a restore: the entries of a snapshot are not known.
    needed: Option<BTreeMap<SessionId, Needed>>,
    /// Of the configuration. The entries have it too, but those are the work of the server.
    timeout_ms: Option<u64>,
    /// A client with one operation at a time needs only the latest reply, whatever the entries say.
    has_one_lane: bool,
    /// The first entry at which the table may be counted again.
    next_count: Index,
    time: ClusterTime,
    times: Rc<SessionTimes>,
}

impl<S> CheckedSessions<S> {
    pub(super) fn new(me: &Node, table: Sessions<S>) -> Self {
        let times = me.shared::<SessionTimes>();
        times.0.borrow_mut().remove(&me.id);
        Self {
            node: me.id,
            table,
            needed: Some(BTreeMap::new()),
            timeout_ms: me.parameters().raft.session_timeout_ms,
            has_one_lane: me.parameters().outstanding == 1,
            next_count: Index(0),
            time: ClusterTime(0),
            times,
        }
    }

    fn follow(&mut self, index: Index, command: &Command) {
        let Some(needed) = &mut self.needed else { return };
        match *command {
            Command::Client { session, sequence, ack_below, .. } => {
                let ack_below = if self.has_one_lane { sequence } else { ack_below };
                if session.opened_by().is_none() || needed.contains_key(&session) {
                    let known = needed.entry(session).or_default();
                    let end_of_replies = known.end_of_replies.max(sequence.0 + 1);
                    *known = Needed {
                        ack_below: known.ack_below.max(ack_below),
                        end_of_replies,
                        idle_since: None,
                    };
                }
                return;
            }
            Command::OpenSession => {
                needed.insert(SessionId::opened_at(index), Needed::default());
            }
            Command::EndSessions { now, .. } => {
                if now.0 < self.time.0 {
                    let evidence = format!(
                        "{} applies the time {} ms at entry {index}, after {} ms",
                        self.node, now.0, self.time.0
                    );
                    let shape = "the time of sessions goes back";
                    Handle::current().fail(
                        Category::Invariant,
                        Property::Monotonicity.name(),
                        shape,
                        evidence,
                    );
                }
                self.time = now;

                let idle_ms = self.timeout_ms.unwrap_or(u64::MAX);
                let has_ended = |_: &SessionId, known: &mut Needed| {
                    now.0 >= known.idle_since.get_or_insert(now).0.saturating_add(idle_ms)
                };
                needed.extract_if(SessionId::opened_at(Index(0)).., has_ended).for_each(drop);
            }
            Command::Noop | Command::Configure(_) => {}
        }
        if needed.range(SessionId::opened_at(Index(0))..).next().is_some() {
            self.times.0.borrow_mut().insert(self.node, self.time);
        } else {
            self.times.0.borrow_mut().remove(&self.node);
        }
        if index < self.next_count {
            return;
        }
        self.next_count = Index(index.0 + needed.len() as u64 / SESSIONS_PER_ENTRY);

        let replies: u64 =
            needed.values().map(|known| known.end_of_replies.saturating_sub(known.ack_below.0)).sum();
        for (what, kept, most) in [
            ("sessions", self.table.open_sessions(), needed.len()),
            ("replies", self.table.cached_replies(), replies as usize),
        ] {
            if kept > most {
                let evidence =
                    format!("{} keeps {kept} {what} at entry {index}, and needs at most {most}", self.node);
                let shape = format!("a server keeps too many {what}");
                Handle::current().fail(Category::Invariant, "footprint", &shape, evidence);
            }
        }
    }
}

impl<S: Store> StateMachine for CheckedSessions<S> {
    fn apply(&mut self, index: Index, term: Term, command: &Command) -> Option<OpReply> {
        let reply = self.table.apply(index, term, command);
        self.follow(index, command);
        reply
    }

    fn query(&self, op: &Op) -> OpReply {
        self.table.query(op)
    }

    fn cached_reply(&self, session: SessionId, sequence: Sequence) -> Option<OpReply> {
        self.table.cached_reply(session, sequence)
    }

    fn session_time(&self) -> Option<ClusterTime> {
        self.table.session_time()
    }

    fn save(&self) -> Vec<u8> {
        self.table.save()
    }

    fn restore(&mut self, index: Index, state: &[u8]) -> Result<(), Malformed> {
        self.needed = None;
        self.times.0.borrow_mut().remove(&self.node);
        self.table.restore(index, state)
    }
}
