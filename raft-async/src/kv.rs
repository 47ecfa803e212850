//! The key-value store: registers and lists, with versions that survive deletion.
//!
//! Every effective write increments the version of the key. A deletion counts as a write and leaves a tombstone, so that a
//! key that is created again continues with the next version. [`Kv::without_tombstones`] forgets deleted keys instead.
//!
//! Not here: duplicates (`sessions.rs`).

use crate::codec::{Malformed, Put, Reader};
use crate::machine::{Origin, Store};
use crate::types::{Key, Op, OpReply, Value};
use std::collections::BTreeMap;
use std::rc::Rc;

/// The store.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Kv {
    cells: BTreeMap<Key, Cell>,
    forgets_deleted_keys: bool,
}

/// State of a key that was ever written. Without a value it is a tombstone.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
struct Cell {
    version: u64,
    value: Option<Value>,
}

impl Cell {
    fn set(&mut self, value: Option<Value>) -> OpReply {
        self.value = value;
        self.touch()
    }

    fn touch(&mut self) -> OpReply {
        self.version += 1;
        OpReply::Done { version: self.version }
    }
}

impl Kv {
    /// Maximum length of a list, so that every reply fits a frame.
    pub const MAX_LIST_ITEMS: usize = 4096;

    /// A store whose size follows its data: a deleted key takes no memory, and its versions begin at 1 again. It also restores the
    /// states of [`Kv::default`].
    pub fn without_tombstones() -> Self {
        Self { forgets_deleted_keys: true, ..Self::default() }
    }

    /// The value of a key.
    pub fn get(&self, key: Key) -> Option<&Value> {
        self.cells.get(&key)?.value.as_ref()
    }

    /// The number of writes to a key, deletions included.
    pub fn version(&self, key: Key) -> u64 {
        self.cells.get(&key).map_or(0, |cell| cell.version)
    }

    fn read(&self, key: Key) -> OpReply {
        OpReply::Value(self.get(key).cloned())
    }

    fn append(&mut self, key: Key, item: u64) -> OpReply {
        let cell = self.cells.entry(key).or_default();
        match &mut cell.value {
            None => cell.set(Some(Value::List(Rc::new(vec![item])))),
            Some(Value::List(items)) if items.len() < Kv::MAX_LIST_ITEMS => {
                // Copies only while a reply still shares the list.
                Rc::make_mut(items).push(item);
                cell.touch()
            }
            Some(Value::List(_) | Value::Register(_)) => OpReply::Refused,
        }
    }

    fn compare_and_swap(&mut self, key: Key, expected: Option<u64>, new: u64) -> OpReply {
        if self.get(key) != expected.map(Value::Register).as_ref() {
            return OpReply::Mismatch(self.get(key).cloned());
        }
        self.cells.entry(key).or_default().set(Some(Value::Register(new)))
    }
}

impl Store for Kv {
    fn execute(&mut self, _origin: Origin, op: &Op) -> OpReply {
        match *op {
            Op::Get { key } => self.read(key),
            Op::Put { key, value } => self.cells.entry(key).or_default().set(Some(Value::Register(value))),
            Op::PutList { key, item } => {
                self.cells.entry(key).or_default().set(Some(Value::List(Rc::new(vec![item]))))
            }
            Op::Append { key, item } => self.append(key, item),
            Op::Cas { key, expected, new } => self.compare_and_swap(key, expected, new),
            Op::Delete { key } if self.forgets_deleted_keys => {
                self.cells.remove(&key).unwrap_or_default().touch()
            }
            Op::Delete { key } => self.cells.entry(key).or_default().set(None),
        }
    }

    fn query(&self, op: &Op) -> OpReply {
        self.read(op.key())
    }

    fn save(&self) -> Vec<u8> {
        let mut state = Vec::new();
        for (key, Cell { version, value }) in &self.cells {
            state.put_words([key.0, *version]);
            state.put_value(value.as_ref());
            state.put_items(value.as_ref());
        }
        state
    }

    fn restore(&mut self, state: &[u8]) -> Result<(), Malformed> {
        let (mut r, mut cells) = (Reader(state), BTreeMap::new());
        while !r.0.is_empty() {
            let (key, version) = (Key(r.u64()?), r.u64()?);
            cells.insert(key, Cell { version, value: r.value()? });
        }
        cells.retain(|_, cell| cell.value.is_some() || !self.forgets_deleted_keys);
        self.cells = cells;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{Index, Sequence, SessionId, Term};

    const KEY: Key = Key(1);

    fn run(kv: &mut Kv, op: Op) -> OpReply {
        let origin = Origin { session: SessionId(1), sequence: Sequence(1), index: Index(1), term: Term(1) };
        kv.execute(origin, &op)
    }

    fn done(version: u64) -> OpReply {
        OpReply::Done { version }
    }

    fn list(items: &[u64]) -> Option<Value> {
        Some(Value::List(Rc::new(items.to_vec())))
    }

    #[test]
    fn a_missing_key_reads_as_nothing_and_has_no_version() {
        let mut kv = Kv::default();
        assert_eq!(run(&mut kv, Op::Get { key: KEY }), OpReply::Value(None));
        assert_eq!(kv.version(KEY), 0);
    }

    #[test]
    fn a_register_holds_the_last_value_put() {
        let mut kv = Kv::default();
        assert_eq!(run(&mut kv, Op::Put { key: KEY, value: 4 }), done(1));
        assert_eq!(run(&mut kv, Op::Put { key: KEY, value: 5 }), done(2));
        assert_eq!(kv.query(&Op::Get { key: KEY }), OpReply::Value(Some(Value::Register(5))));
    }

    #[test]
    fn appends_extend_a_list_and_a_put_replaces_it() {
        let mut kv = Kv::default();
        run(&mut kv, Op::Append { key: KEY, item: 1 });
        run(&mut kv, Op::Append { key: KEY, item: 2 });
        let earlier = kv.query(&Op::Get { key: KEY });
        run(&mut kv, Op::Append { key: KEY, item: 3 });
        assert_eq!(kv.get(KEY).cloned(), list(&[1, 2, 3]));
        assert_eq!(earlier, OpReply::Value(list(&[1, 2])), "a reply does not change later");
        assert_eq!(run(&mut kv, Op::PutList { key: KEY, item: 9 }), done(4));
        assert_eq!(kv.get(KEY).cloned(), list(&[9]));
    }

    #[test]
    fn a_failed_swap_returns_the_value_and_changes_nothing() {
        let mut kv = Kv::default();
        let swap = |expected, new| Op::Cas { key: KEY, expected, new };
        assert_eq!(run(&mut kv, swap(Some(1), 2)), OpReply::Mismatch(None));
        assert_eq!(run(&mut kv, swap(None, 1)), done(1));
        assert_eq!(run(&mut kv, swap(None, 7)), OpReply::Mismatch(Some(Value::Register(1))));
        assert_eq!(run(&mut kv, swap(Some(1), 2)), done(2));
        assert_eq!(kv.version(KEY), 2);
    }

    #[test]
    fn an_operation_that_does_not_fit_is_refused() {
        let mut kv = Kv::default();
        run(&mut kv, Op::Put { key: KEY, value: 4 });
        assert_eq!(run(&mut kv, Op::Append { key: KEY, item: 1 }), OpReply::Refused);
        run(&mut kv, Op::PutList { key: KEY, item: 1 });
        let swap = Op::Cas { key: KEY, expected: Some(4), new: 5 };
        assert_eq!(run(&mut kv, swap), OpReply::Mismatch(list(&[1])));
        for item in 1..Kv::MAX_LIST_ITEMS as u64 {
            assert_ne!(run(&mut kv, Op::Append { key: KEY, item }), OpReply::Refused);
        }
        assert_eq!(run(&mut kv, Op::Append { key: KEY, item: 0 }), OpReply::Refused);
    }

    #[test]
    fn a_deleted_key_leaves_a_versioned_tombstone() {
        let mut kv = Kv::default();
        run(&mut kv, Op::Put { key: KEY, value: 4 });
        assert_eq!(run(&mut kv, Op::Delete { key: KEY }), done(2));
        assert_eq!(kv.get(KEY), None);
        assert_eq!(run(&mut kv, Op::Put { key: KEY, value: 4 }), done(3));
    }

    #[test]
    fn deleted_keys_take_no_room_without_tombstones() {
        let (mut kv, mut released) = (Kv::without_tombstones(), Kv::default());
        for store in [&mut kv, &mut released] {
            run(store, Op::Put { key: KEY, value: 4 });
            assert_eq!(run(store, Op::Delete { key: KEY }), done(2));
            run(store, Op::Delete { key: Key(2) });
        }
        assert_eq!(kv, Kv::without_tombstones());
        assert_eq!(kv.restore(&released.save()), Ok(()));
        assert_eq!(kv, Kv::without_tombstones());
    }

    #[test]
    fn a_restored_store_equals_the_saved_one() {
        let mut kv = Kv::default();
        run(&mut kv, Op::Put { key: KEY, value: 4 });
        run(&mut kv, Op::Append { key: Key(2), item: 7 });
        run(&mut kv, Op::Append { key: Key(2), item: 8 });
        run(&mut kv, Op::Delete { key: KEY });
        let state = kv.save();
        let mut restored = Kv::default();
        run(&mut restored, Op::Put { key: Key(9), value: 1 });
        assert_eq!(restored.restore(&state), Ok(()));
        assert_eq!(restored, kv, "versions of deleted keys included");
        assert_eq!(restored.restore(&state[..state.len() - 1]), Err(Malformed));
        assert_eq!(restored, kv, "a malformed state changes nothing");
    }
}
