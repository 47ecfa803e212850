//! The operations that have taken effect in the state of each server.
//!
//! ```text
//!   entries         1 ─────────── restored ───────────── applied
//!   operations      shared by all servers │ the server's own table
//! ```
//!
//! A restored state has the operations of all entries up to its index, as they were first applied. Servers share one table of
//! these, since a copy for each restore would cost as much as the whole history.
//!
//! Invariant: an entry is added to the shared table once, and after all entries before it.
//! Not here: the tables (`executions.rs`), the checks (`exactly_once.rs`, `durability.rs`).

use crate::executions::{Execution, Executions};
use crate::instrumented::{FORGOTTEN, NO_REPLY};
use crate::records::Applied;

#[derive(Debug, Default)]
struct State {
    /// The state has the shared operations up to this index.
    restored: u64,
    /// Takes precedence over the shared table.
    own: Executions,
}

/// The states of all servers.
#[derive(Debug)]
pub(crate) struct States {
    /// By place.
    servers: Vec<State>,
    shared: Executions,
    /// The last entry in `shared`.
    last_shared: u64,
}

impl States {
    /// Empty states for this number of servers.
    pub fn new(servers: usize) -> Self {
        let servers = (0..servers).map(|_| State::default()).collect();
        Self { servers, shared: Executions::default(), last_shared: 0 }
    }

    /// An operation in the state of a server.
    pub fn get(&self, at: usize, session: u64, sequence: u64) -> Execution {
        let state = &self.servers[at];
        let own = state.own.get(session, sequence);
        if own == Execution::default() {
            self.shared.get(session, sequence).as_of(state.restored)
        } else {
            own
        }
    }

    /// An operation in the state of a server, to be read or filled.
    #[inline]
    pub fn entry(&mut self, at: usize, session: u64, sequence: u64) -> &mut Execution {
        let state = &mut self.servers[at];
        let own = state.own.entry(session, sequence);
        if state.restored != 0 && *own == Execution::default() {
            *own = self.shared.get(session, sequence).as_of(state.restored);
        }
        own
    }

    /// A server begins with an empty state.
    pub fn clear(&mut self, at: usize) {
        let state = &mut self.servers[at];
        state.restored = 0;
        state.own.clear();
    }

    /// A server replaced its state by that after entry `index`. `first` returns the first application of an entry.
    pub fn restore(&mut self, at: usize, index: u64, first: impl Fn(u64) -> Option<Applied>) {
        while self.last_shared < index
            && let Some(applied) = first(self.last_shared + 1)
        {
            if has_effect(&applied) {
                keep_first(self.shared.entry(applied.session, applied.sequence), &applied);
            }
            self.last_shared += 1;
        }

        self.clear(at);
        self.servers[at].restored = index.min(self.last_shared);

        // Only a defective server restores entries behind one that no server has applied.
        for applied in (self.last_shared + 1..=index).filter_map(first).filter(has_effect) {
            keep_first(self.entry(at, applied.session, applied.sequence), &applied);
        }
    }
}

fn has_effect(applied: &Applied) -> bool {
    applied.reply != NO_REPLY && applied.reply != FORGOTTEN
}

/// Of an operation and its retries, the first one takes effect.
fn keep_first(known: &mut Execution, applied: &Applied) {
    if known.index == 0 {
        *known = Execution { index: applied.index, reply: applied.reply };
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    /// Few operations, so that most entries are retries. Some entries were never applied.
    #[test]
    fn a_restored_state_has_the_first_execution_of_each_operation_up_to_its_index() {
        for seed in 0..50 {
            let mut stream = Stream::derive(seed, "states");
            let entry = |index| {
                let reply = *stream.pick(&[NO_REPLY, FORGOTTEN, 1_000 + index as u32]);
                let applied =
                    Applied { index, term: 1, digest: 0, session: 1, sequence: stream.below(8), reply };
                (stream.below(30) > 0).then_some(applied)
            };
            let log = Vec::from_iter((1..=30).map(entry));

            let mut states = States::new(2);
            let mut restored = [0; 2];
            for _ in 0..10 {
                let server = stream.below(2) as usize;
                restored[server] = stream.below(31);
                states.restore(server, restored[server], |index| log[index as usize - 1]);

                for (server, sequence) in (0..2).flat_map(|server| (0..8).map(move |it| (server, it))) {
                    let mut applied = log[..restored[server] as usize].iter().flatten();
                    let first = applied.find(|it| it.sequence == sequence && has_effect(it));
                    let expected = first.map(|it| Execution { index: it.index, reply: it.reply });
                    assert_eq!(states.get(server, 1, sequence), expected.unwrap_or_default(), "seed {seed}");
                }
            }
        }
    }
}
