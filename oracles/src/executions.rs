//! A table of executed operations, with their results.
//!
//! Clients number their operations densely, so the table of a session is an array.
//!
//! Not here: the table of each server (`states.rs`), the checks (`exactly_once.rs`, `durability.rs`).

use sim_ordered::OrderedMap;

use crate::dense::Dense;

/// An operation at one server.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Execution {
    /// The index at which it took effect; 0 while it has not.
    pub index: u64,
    /// Digest of its first reply; 0 while there is none.
    pub reply: u32,
}

impl Execution {
    /// The operation in the state after entry `index`.
    pub fn as_of(self, index: u64) -> Self {
        if self.index <= index { self } else { Self::default() }
    }
}

/// Numbers below this are kept in an array.
const DENSE: u64 = 1 << 16;

#[derive(Debug)]
struct Session {
    id: u64,
    dense: Dense<Execution>,
    sparse: OrderedMap<u64, Execution>,
}

impl Session {
    fn new(id: u64) -> Self {
        Self { id, dense: Dense::of(Execution::default()), sparse: OrderedMap::new() }
    }
}

/// Size of the session cache. There are about as many active sessions as clients.
const CACHED_SESSIONS: usize = 16;

/// The operations of all sessions.
#[derive(Debug, Default)]
pub(crate) struct Executions {
    sessions: Vec<Session>,
    places: OrderedMap<u64, usize>,
    /// Cache: positions of recently used sessions. The session at the position tells whether it is a hit.
    cache: [usize; CACHED_SESSIONS],
}

impl Executions {
    /// The entry of an operation, to be read or filled.
    #[inline(always)]
    pub fn entry(&mut self, session: u64, sequence: u64) -> &mut Execution {
        let place = match self.cached(session) {
            Some(place) => place,
            None => self.look_up(session),
        };
        let session = &mut self.sessions[place];
        match sequence {
            0..DENSE => session.dense.entry(sequence as usize),
            _ => session.sparse.entry(sequence).or_default(),
        }
    }

    /// The position of a session, if it is in the cache.
    #[inline]
    fn cached(&self, session: u64) -> Option<usize> {
        let place = self.cache[cache_slot(session)];
        self.sessions.get(place).is_some_and(|there| there.id == session).then_some(place)
    }

    #[cold]
    fn look_up(&mut self, session: u64) -> usize {
        let place = *self.places.entry(session).or_insert_with(|| {
            self.sessions.push(Session::new(session));
            self.sessions.len() - 1
        });
        self.cache[cache_slot(session)] = place;
        place
    }

    /// The entry of an operation.
    pub fn get(&self, session: u64, sequence: u64) -> Execution {
        let place = self.cached(session).or_else(|| self.places.get(&session).copied());
        let Some(session) = place.map(|place| &self.sessions[place]) else { return Execution::default() };
        match sequence {
            0..DENSE => session.dense.get(sequence as usize),
            _ => session.sparse.get(&sequence).copied().unwrap_or_default(),
        }
    }

    /// Removes all sessions. If they stayed, each later call would visit those of the whole run.
    pub fn clear(&mut self) {
        self.sessions.clear();
        self.places.clear();
    }
}

/// The cache slot of `session`. It depends on both halves of the id, because some ids are dense and others have the
/// client in their upper half.
#[inline]
fn cache_slot(session: u64) -> usize {
    (session ^ session >> 32) as usize % CACHED_SESSIONS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_sequence_numbers_are_supported() {
        let mut table = Executions::default();
        for sequence in [0, 5, DENSE - 1, DENSE, u64::MAX] {
            assert_eq!(table.get(7, sequence), Execution::default());
            table.entry(7, sequence).index = sequence.max(1);
            assert_eq!(table.get(7, sequence).index, sequence.max(1));
            assert_eq!(table.get(8, sequence), Execution::default());
        }
        table.clear();
        assert_eq!(table.get(7, 5), Execution::default());
    }

    #[test]
    fn sessions_with_the_same_cache_slot_are_distinct() {
        let mut table = Executions::default();
        let sessions = || (0..4 * CACHED_SESSIONS as u64).flat_map(|n| [n, n << 32]);
        for _ in 0..2 {
            for session in sessions() {
                table.entry(session, 1).index = session + 1;
            }
        }
        for session in sessions() {
            assert_eq!(table.get(session, 1).index, session + 1);
        }
    }
}
