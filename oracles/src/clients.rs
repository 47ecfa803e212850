//! Records every call and reply of the clients: in a history for the linearizability check, and in the trace for the
//! other oracles.
//!
//! ```text
//!   client ──begin──► Call ──answered──► Acknowledged, Ok in the history
//!                          └─given_up──► Unknown
//! ```
//!
//! A client that gives up continues as a new process, because the old operation may still take effect later.
//!
//! Invariant: only clients write to the history, never servers.
//! Not here: the operations of clients, and their numbers (the harness).

use std::cell::RefCell;
use std::rc::Rc;

use linearizability::models::kv::{Input, Output, Value};
use linearizability::{History, OpId, Options, Verdict, check};
use raft_async::types as raft;
use raft_async::types::{Key, Op, OpReply, Sequence, SessionId};
use sim_ordered::OrderedMap;
use sim_runtime::{Handle, trace};

use crate::operation_names::NamedKv;
use crate::records::{Acknowledged, Invoked, Unknown};

/// A history of the key-value store, by key.
pub type KvHistory = History<u64, Input, Output>;

/// A pending operation of a client.
#[derive(Debug)]
#[must_use = "a dropped call stays pending, which violates liveness"]
pub struct Call {
    id: OpId,
    session: SessionId,
    sequence: Sequence,
    op: Op,
}

#[derive(Debug, Default)]
struct Log {
    history: KvHistory,
    /// Session, sequence number and content of each operation of the history.
    calls: Vec<((u64, u64), Op)>,
    /// By key: the number of appends, to know when a list may be full.
    pushes: OrderedMap<Key, usize>,
}

/// A handle to the history of a run. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Recorder(Rc<RefCell<Log>>);

impl Recorder {
    /// An empty history.
    pub fn new() -> Self {
        Self::default()
    }

    /// A client begins an operation. `process` identifies the client in explanations; it changes when a client gives
    /// up.
    pub fn begin(&self, process: u32, session: SessionId, sequence: Sequence, op: Op) -> Call {
        let id = {
            let mut log = self.0.borrow_mut();
            if matches!(op, Op::Append { .. } | Op::PutList { .. }) {
                *log.pushes.entry(op.key()).or_default() += 1;
            }
            log.calls.push(((session.0, sequence.0), op));
            log.tick();
            log.history.invoke(process, op.key().0, input(&op))
        };
        let write = u32::from(!op.is_read());
        trace::emit(Invoked { session: session.0, sequence: sequence.0, key: op.key().0, write });
        Call { id, session, sequence, op }
    }

    /// The client got its reply.
    pub fn answered(&self, call: Call, reply: &OpReply) {
        let Call { id, session, sequence, op } = call;
        let Some(output) = output(&op, reply) else {
            return self.given_up(Call { id, session, sequence, op });
        };
        {
            let mut log = self.0.borrow_mut();
            log.tick();
            // A full list refuses appends, which the model of the linearizability check does not know.
            let list_may_be_full =
                log.pushes.get(&op.key()).is_some_and(|n| *n >= raft_async::Kv::MAX_LIST_ITEMS);
            if output == Output::Refused && list_may_be_full {
                log.history.fail(id);
            } else {
                log.history.complete(id, output);
            }
        }
        let version = if let OpReply::Done { version } = *reply { version } else { 0 };
        let write = u32::from(!op.is_read());
        let (session, sequence, key) = (session.0, sequence.0, op.key().0);
        trace::emit(Acknowledged { session, sequence, key, version, write });
    }

    /// The client gave up: the result stays unknown.
    pub fn given_up(&self, call: Call) {
        {
            let mut log = self.0.borrow_mut();
            log.tick();
            log.history.unknown(call.id);
        }
        trace::emit(Unknown { session: call.session.0, sequence: call.sequence.0 });
    }

    /// The number of operations.
    pub fn len(&self) -> usize {
        self.0.borrow().history.len()
    }

    /// Whether there are no operations.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// A copy of the history.
    pub fn history(&self) -> KvHistory {
        self.0.borrow().history.clone()
    }

    /// Checks the history, key by key.
    pub fn judge(&self, options: &Options) -> Verdict<u64> {
        let log = self.0.borrow();
        check(&NamedKv(&log.calls), &log.history, options)
    }
}

impl Log {
    fn tick(&mut self) {
        if let Some(handle) = Handle::try_current() {
            self.history.tick(handle.now_ns());
        }
    }
}

fn input(op: &Op) -> Input {
    match *op {
        Op::Get { .. } => Input::Get,
        Op::Put { value, .. } => Input::Put(Value::Register(value)),
        Op::PutList { item, .. } => Input::Put(Value::List(vec![item])),
        Op::Append { item, .. } => Input::Append(item),
        Op::Cas { expected, new, .. } => {
            Input::CompareAndSwap { expected: expected.map(Value::Register), new: Value::Register(new) }
        }
        Op::Delete { .. } => Input::Delete,
    }
}

/// `None` for a reply without a result.
fn output(op: &Op, reply: &OpReply) -> Option<Output> {
    Some(match reply {
        OpReply::Value(value) => Output::Value(value.as_ref().map(seen)),
        OpReply::Done { .. } if matches!(op, Op::Cas { .. }) => Output::Swapped,
        OpReply::Done { .. } => Output::Written,
        OpReply::Mismatch(value) => Output::Unequal(value.as_ref().map(seen)),
        OpReply::Refused => Output::Refused,
        OpReply::Forgotten => return None,
    })
}

fn seen(value: &raft::Value) -> Value {
    match value {
        raft::Value::Register(number) => Value::Register(*number),
        raft::Value::List(items) => Value::List(items.to_vec()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft_async::types::{Index, Term};
    use raft_async::{Kv, Origin, Store};

    const KEY: Key = Key(1);

    /// A store with one client.
    struct FakeStore {
        recorder: Recorder,
        store: Kv,
        sequence: u64,
    }

    impl FakeStore {
        fn new() -> Self {
            Self { recorder: Recorder::new(), store: Kv::default(), sequence: 0 }
        }

        fn begin(&mut self, op: Op) -> Call {
            self.sequence += 1;
            self.recorder.begin(0, SessionId(1), Sequence(self.sequence), op)
        }

        fn execute(&mut self, op: Op) -> OpReply {
            let (session, sequence) = (SessionId(1), Sequence(self.sequence));
            self.store.execute(Origin { session, sequence, index: Index(1), term: Term(1) }, &op)
        }

        fn call(&mut self, op: Op) {
            let call = self.begin(op);
            let reply = self.execute(op);
            self.recorder.answered(call, &reply);
        }

        fn verdict(&self) -> Verdict<u64> {
            self.recorder.judge(&Options::default())
        }
    }

    /// The store and the model of the linearizability check agree about every operation.
    #[test]
    fn replies_of_the_store_are_linearizable() {
        let ops = [
            Op::Get { key: KEY },
            Op::Append { key: KEY, item: 1 },
            Op::Append { key: KEY, item: 2 },
            Op::Cas { key: KEY, expected: Some(7), new: 8 },
            Op::Put { key: KEY, value: 3 },
            Op::Append { key: KEY, item: 4 },
            Op::Cas { key: KEY, expected: Some(3), new: 5 },
            Op::Cas { key: KEY, expected: None, new: 6 },
            Op::Delete { key: KEY },
            Op::Cas { key: KEY, expected: None, new: 9 },
            Op::PutList { key: KEY, item: 10 },
            Op::Get { key: KEY },
        ];
        // Every operation after every sequence of up to three.
        for a in ops {
            for b in ops {
                for c in ops {
                    let mut store = FakeStore::new();
                    for op in [a, b, c, Op::Get { key: KEY }] {
                        store.call(op);
                    }
                    assert!(store.verdict().is_linearizable(), "{a:?} {b:?} {c:?}: {}", store.verdict());
                }
            }
        }
    }

    #[test]
    fn an_explanation_has_the_names_of_operations_and_values() {
        let mut store = FakeStore::new();
        store.call(Op::Append { key: KEY, item: 4 << 32 | 1 });
        let stale = store.begin(Op::Get { key: KEY });
        store.recorder.answered(stale, &OpReply::Value(None));

        let verdict = store.verdict();
        let explanation = &verdict.violation().expect("the read is stale").explanation;
        assert!(explanation.starts_with(&format!("1#1 append k{KEY} v4.1, begun")), "{explanation}");
        assert!(explanation.contains("1#1 was done before 1#2 began"), "{explanation}");
    }

    #[test]
    fn stale_replies_are_violations_and_missing_ones_are_not() {
        let mut store = FakeStore::new();
        store.call(Op::Put { key: KEY, value: 1 });
        let lost = store.begin(Op::Put { key: KEY, value: 2 });
        store.recorder.given_up(lost);
        store.call(Op::Get { key: KEY });
        assert!(store.verdict().is_linearizable());
        let stale = store.begin(Op::Get { key: KEY });
        store.recorder.answered(stale, &OpReply::Value(None));
        assert!(store.verdict().violation().is_some());
    }

    #[test]
    fn a_full_list_may_refuse() {
        let mut store = FakeStore::new();
        for item in 0..Kv::MAX_LIST_ITEMS as u64 {
            let call = store.begin(Op::Append { key: KEY, item });
            store.recorder.answered(call, &OpReply::Done { version: item + 1 });
        }
        let call = store.begin(Op::Append { key: KEY, item: 9_999 });
        store.recorder.answered(call, &OpReply::Refused);
        assert!(store.verdict().is_linearizable());
    }
}
