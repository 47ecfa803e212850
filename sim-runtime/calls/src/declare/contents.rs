//! The bytes that calls send and receive, for the oracle of delivery.
//!
//! Invariant: the first byte of a value is in no other value, and nowhere else in its own. So a stream tells which value each of its
//! bytes belongs to, also if a write has accepted only one of them.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::value;
use crate::step::{CallId, Origin};

/// The other bytes of a value are the letters from `a` to `p`.
const FIRST_BYTES: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789qrstuvwxyz";

/// Calls on any thread add to it.
#[derive(Clone, Default)]
pub(crate) struct SharedContents(Arc<Mutex<Contents>>);

#[derive(Default)]
pub(crate) struct Contents {
    pub(crate) values: Vec<(Origin, Vec<u8>)>,
    /// In the order in which calls have reported them.
    pub(crate) received: Vec<(CallId, Vec<u8>)>,
}

impl SharedContents {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Contents> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Contents {
    pub(crate) fn new_value(&mut self, origin: Origin, size: usize) -> String {
        let mut text = char::from(FIRST_BYTES[self.values.len() % FIRST_BYTES.len()]).to_string();
        // Only the letters after the label and its space are used.
        let label = origin.to_string();
        text.push_str(&value::text(&label, label.len() + size)[label.len() + 1..]);
        self.values.push((origin, text.clone().into_bytes()));
        text
    }

    /// Whether the invariant holds. A long sequence can have too many values.
    pub(crate) fn are_distinct(&self) -> bool {
        self.values.len() <= FIRST_BYTES.len()
    }
}
