//! Wrapper around the state machine that records applied entries and executed operations.
//!
//! ```text
//!   applier ──► Instrumented { sessions { Instrumented { store } } }
//!               │ Applied, Saved, Restored │ Executed
//! ```
//!
//! The outer wrapper sees every applied entry, including retries. The inner one sees only executed operations. The
//! difference shows whether the session table between them works.

use raft_async::types::{ClusterTime, Command, Index, Op, OpReply, Sequence, SessionId, Term, Value};
use raft_async::{Malformed, Origin, StateMachine, Store};
use sim_runtime::rng::mix;
use sim_runtime::trace;

use crate::records::{Applied, Executed, Restored, Saved};

/// The reply digest of an entry that has no reply.
pub(crate) const NO_REPLY: u32 = 0;
/// The reply digest of [`OpReply::Forgotten`].
pub(crate) const FORGOTTEN: u32 = 1;

/// A layer of a state machine that records each call that changes it.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Instrumented<S>(S);

impl<S> Instrumented<S> {
    /// Wraps `layer`.
    pub fn of(layer: S) -> Self {
        Self(layer)
    }

    /// The wrapped layer.
    pub fn get(&self) -> &S {
        &self.0
    }
}

impl<S: StateMachine> StateMachine for Instrumented<S> {
    fn apply(&mut self, index: Index, term: Term, command: &Command) -> Option<OpReply> {
        let reply = self.0.apply(index, term, command);
        let (session, sequence) = match command {
            Command::Client { session, sequence, .. } => (session.0, sequence.0),
            _ => (0, 0),
        };
        trace::emit(Applied {
            index: index.0,
            term: term.0,
            digest: command.digest(),
            session,
            sequence,
            reply: reply.as_ref().map_or(NO_REPLY, reply_digest),
        });
        reply
    }

    fn query(&self, op: &Op) -> OpReply {
        self.0.query(op)
    }

    fn cached_reply(&self, session: SessionId, sequence: Sequence) -> Option<OpReply> {
        self.0.cached_reply(session, sequence)
    }

    fn session_time(&self) -> Option<ClusterTime> {
        self.0.session_time()
    }

    fn save(&self) -> Vec<u8> {
        let state = self.0.save();
        trace::emit(Saved { digest: state_digest(&state) });
        state
    }

    fn restore(&mut self, index: Index, state: &[u8]) -> Result<(), Malformed> {
        self.0.restore(index, state)?;
        trace::emit(Restored { index: index.0, digest: state_digest(state) });
        Ok(())
    }
}

impl<M: Store> Store for Instrumented<M> {
    fn execute(&mut self, origin: Origin, op: &Op) -> OpReply {
        trace::emit(Executed {
            session: origin.session.0,
            sequence: origin.sequence.0,
            index: origin.index.0,
        });
        self.0.execute(origin, op)
    }

    fn query(&self, op: &Op) -> OpReply {
        self.0.query(op)
    }

    fn save(&self) -> Vec<u8> {
        self.0.save()
    }

    fn restore(&mut self, state: &[u8]) -> Result<(), Malformed> {
        self.0.restore(state)
    }
}

fn state_digest(state: &[u8]) -> u64 {
    let (words, rest) = state.as_chunks();
    let digest = words.iter().copied().map(u64::from_be_bytes).fold(state.len() as u64, mix);
    let last = rest.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));

    if rest.is_empty() { digest } else { mix(digest, last) }
}

/// A digest of a reply. Of a list, it covers the length and the last items: lists grow only at their end, and the cost
/// must not depend on their length.
pub(crate) fn reply_digest(reply: &OpReply) -> u32 {
    let word = match reply {
        OpReply::Forgotten => return FORGOTTEN,
        OpReply::Done { version } => mix(2, *version),
        OpReply::Refused => mix(3, 0),
        OpReply::Value(value) => mix(4, value_digest(value.as_ref())),
        OpReply::Mismatch(value) => mix(5, value_digest(value.as_ref())),
    };
    (word as u32).max(FORGOTTEN + 1)
}

fn value_digest(value: Option<&Value>) -> u64 {
    match value {
        None => 0,
        Some(Value::Register(number)) => mix(1, *number),
        Some(Value::List(items)) => {
            items.iter().rev().take(4).fold(mix(2, items.len() as u64), |digest, item| mix(digest, *item))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft_async::types::Key;
    use raft_async::{Kv, Planted, Sessions};
    use std::rc::Rc;

    #[test]
    fn instrumentation_does_not_change_replies() {
        let mut instrumented =
            Instrumented::of(Sessions::new(Instrumented::of(Kv::default()), Planted::NONE));
        let mut plain = Sessions::new(Kv::default(), Planted::NONE);
        for n in [1, 2, 2, 1] {
            let op = Op::Append { key: Key(1), item: n };
            let sequence = Sequence(n);
            let command = Command::Client { session: SessionId(1), sequence, ack_below: Sequence(0), op };
            assert_eq!(
                instrumented.apply(Index(n), Term(1), &command),
                plain.apply(Index(n), Term(1), &command)
            );
        }
        let get = Op::Get { key: Key(1) };
        assert_eq!(StateMachine::query(&instrumented, &get), StateMachine::query(&plain, &get));
    }

    #[test]
    fn different_replies_have_different_digests() {
        let list = |items: &[u64]| OpReply::Value(Some(Value::List(Rc::new(items.to_vec()))));
        let replies = [
            OpReply::Forgotten,
            OpReply::Refused,
            OpReply::Done { version: 1 },
            OpReply::Done { version: 2 },
            OpReply::Value(None),
            OpReply::Mismatch(None),
            OpReply::Value(Some(Value::Register(1))),
            list(&[]),
            list(&[1]),
            list(&[2]),
            list(&[9, 2, 3, 4, 5]),
            list(&[9, 9, 2, 3, 4, 5]),
        ];
        for (i, a) in replies.iter().enumerate() {
            assert_ne!(reply_digest(a), NO_REPLY);
            for b in &replies[..i] {
                assert_ne!(reply_digest(a), reply_digest(b), "{a:?} {b:?}");
            }
        }
    }
}
