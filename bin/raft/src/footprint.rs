//! A check of the store: its saved state is no larger than that of a new store with the same contents. Otherwise memory and
//! snapshots grow with the history, and not with the data. The version of a key grows by one with each write.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use oracles::internal::{Property, operation_names};
use raft_async::types::{Index, Key, Op, OpReply, Sequence, SessionId, Term, Value};
use raft_async::{Malformed, Origin, Store};
use sim_runtime::Handle;
use sim_runtime::verdict::Category;

use super::parameters::Node;

/// The property of this check and of that of the sessions, and the design that both assume.
pub(super) const RULE: (&str, &str) =
    ("footprint", "a snapshot keeps no deleted keys, ended sessions or acknowledged replies");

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
    /// Of the keys that were written since the last restore, and not deleted.
    versions: BTreeMap<Key, u64>,
}

impl<S: Store> Measured<S> {
    pub(super) fn new(me: &Node, new: fn() -> S) -> Self {
        Self {
            store: new(),
            new,
            written: me.shared(),
            is_saved: me.parameters().raft.snapshot_interval.is_some(),
            versions: BTreeMap::new(),
        }
    }

    fn check_version(&mut self, op: &Op, version: u64) {
        let before = match op {
            Op::Delete { key } => self.versions.remove(key),
            _ => self.versions.insert(op.key(), version),
        };
        if let Some(before) = before.filter(|before| version != before + 1) {
            let world = Handle::current();
            let name = operation_names::op(op);
            let evidence = format!("{} gives {name} version {version}, after {before}", world.owner().node);
            world.fail(
                Category::Invariant,
                Property::Monotonicity.name(),
                "a version does not grow by one",
                evidence,
            );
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
        let reply = self.store.execute(origin, op);
        if let OpReply::Done { version } = reply {
            self.check_version(op, version);
        }
        reply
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
            world.fail(Category::Invariant, RULE.0, "a store keeps more than its data", evidence);
        }
        state
    }

    fn restore(&mut self, state: &[u8]) -> Result<(), Malformed> {
        self.versions.clear();
        self.store.restore(state)
    }
}
