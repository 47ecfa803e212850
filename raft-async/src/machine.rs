//! The two interfaces of the state machine: for commands (with sessions) and for operations.
//!
//! ```text
//!   applier ──Command──► StateMachine (sessions: each command once) ──Op──► Store
//! ```
//!
//! Oracles can wrap either. The outer wrapper sees every applied entry, the inner one every operation that takes
//! effect.

use crate::codec::Malformed;
use crate::types::{ClusterTime, Command, Index, Op, OpReply, Sequence, SessionId, Term};

/// The origin of an operation.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Origin {
    /// The client's session.
    pub session: SessionId,
    /// The client's number for it.
    pub sequence: Sequence,
    /// The entry that carries it.
    pub index: Index,
    /// That entry's term.
    pub term: Term,
}

/// The replicated state machine. It must be deterministic, and gets every committed command in order: once per
/// incarnation, apart from those that a snapshot replaces (§7).
pub trait StateMachine {
    /// Applies one entry. Returns the reply for its client, `None` for a command that has none.
    fn apply(&mut self, index: Index, term: Term, command: &Command) -> Option<OpReply>;

    /// Replies to a read from the current state.
    fn query(&self, op: &Op) -> OpReply;

    /// The reply to an operation that has been applied, if it is still known. `None` is always correct: then a retry
    /// goes through the log again. Wrappers must forward it.
    fn cached_reply(&self, session: SessionId, sequence: Sequence) -> Option<OpReply> {
        let _ = (session, sequence);
        None
    }

    /// The latest time that the log has told; `None` while there is no session that can end. Wrappers must forward it.
    fn session_time(&self) -> Option<ClusterTime> {
        None
    }

    /// Encodes the whole state. Equal states must have equal encodings.
    fn save(&self) -> Vec<u8>;

    /// Replaces the state by one that was saved after entry `index`.
    ///
    /// # Errors
    /// [`Malformed`] if no state has this encoding.
    fn restore(&mut self, index: Index, state: &[u8]) -> Result<(), Malformed>;
}

/// The effect of operations, without duplicates.
pub trait Store {
    /// Executes an operation.
    fn execute(&mut self, origin: Origin, op: &Op) -> OpReply;

    /// Replies to a read from the current state.
    fn query(&self, op: &Op) -> OpReply;

    /// Encodes the whole state. Equal states must have equal encodings.
    fn save(&self) -> Vec<u8>;

    /// Replaces the state by a saved one.
    ///
    /// # Errors
    /// [`Malformed`] if no state has this encoding.
    fn restore(&mut self, state: &[u8]) -> Result<(), Malformed>;
}
