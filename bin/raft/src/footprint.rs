//! A check of the store: its saved state is no larger than that of a new store with the same contents. Otherwise memory and
//! snapshots grow with the history, and not with the data.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;

use raft_async::types::{Index, Key, Op, OpReply, Sequence, SessionId, Term, Value};
use raft_async::wire::Malformed;
use raft_async::{Origin, Store};
use sim_runtime::Handle;
use sim_runtime::verdict::Category;

use super::Node;

/// Shared by all servers, since one can get keys from the snapshot of another.
#[derive(Default)]
struct Written {
    keys: RefCell<BTreeSet<Key>>,
    /// A key was deleted since the last check. Checking every snapshot would double their cost.
    is_due: Cell<bool>,
}

/// A store that is checked when it is saved.
pub(super) struct Measured<S> {
    store: S,
    new: fn() -> S,
    written: Rc<Written>,
    /// Without snapshots, nothing is measured.
    is_saved: bool,
}

impl<S: Store> Measured<S> {
    pub(super) fn new(me: &Node, new: fn() -> S) -> Self {
        Self {
            store: new(),
            new,
            written: me.shared(),
            is_saved: me.parameters().raft.snapshot_interval.is_some(),
        }
    }

    /// A new store with the contents that clients can read.
    fn copy(&self) -> S {
        let origin =
            Origin { session: SessionId(0), sequence: Sequence(0), index: Index::ZERO, term: Term(0) };
        let mut copy = (self.new)();
        for &key in &*self.written.keys.borrow() {
            match self.store.query(&Op::Get { key }) {
                OpReply::Value(Some(Value::Register(value))) => {
                    drop(copy.execute(origin, &Op::Put { key, value }))
                }
                OpReply::Value(Some(Value::List(items))) => {
                    items.iter().for_each(|&item| drop(copy.execute(origin, &Op::Append { key, item })));
                }
                _ => {}
            }
        }
        copy
    }
}

impl<S: Store> Store for Measured<S> {
    fn execute(&mut self, origin: Origin, op: &Op) -> OpReply {
        if self.is_saved {
            self.written.keys.borrow_mut().insert(op.key());
            self.written.is_due.set(self.written.is_due.get() || matches!(op, Op::Delete { .. }));
        }
        self.store.execute(origin, op)
    }

    fn query(&self, op: &Op) -> OpReply {
        self.store.query(op)
    }

    fn save(&self) -> Vec<u8> {
        let state = self.store.save();
        let needed = if self.written.is_due.take() { self.copy().save().len() } else { state.len() };
        if state.len() > needed {
            let world = Handle::current();
            let evidence =
                format!("{} saves {} bytes for data that needs {needed}", world.owner().node, state.len());
            world.fail(Category::Invariant, "footprint", "a store keeps more than its data", evidence);
        }
        state
    }

    fn restore(&mut self, state: &[u8]) -> Result<(), Malformed> {
        self.store.restore(state)
    }
}
