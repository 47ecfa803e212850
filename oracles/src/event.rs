//! Decoded trace records for the oracles.
//!
//! Most records concern datagrams, which no oracle needs. They are skipped by their kind, without decoding.

use raft_async::trace::{
    AppendReplySent, AppendSent, Became, CommandAcknowledged, CommitAdvanced, ConfigurationNamed,
    EntryAppended, EntryWritten, HardStateWritten, LogCompacted, LogSummary, LogTruncated, ReadServed,
    Recovered, SnapshotInstalled, SnapshotStored, VoteCounted, VoteReplySent, VoteRequestSent,
};
use sim_runtime::trace::{Kind, NodeDown, NodeUp, OPEN_KINDS, Payload, Record};
use sim_world::records::{DirSynced, FileResized, FsyncDone, NameChanged};

use crate::records::{
    Acknowledged, Applied, Executed, Healed, Invoked, Quiesced, Restored, Saved, Settled, Unknown,
};

macro_rules! events {
    ($($variant:ident),* $(,)?) => {
        /// The records that oracles receive.
        #[derive(Copy, Clone, PartialEq, Eq, Debug)]
        #[expect(missing_docs, reason = "each variant stands for the record of its name")]
        pub enum Event { $($variant),* }

        const BY_KIND: [Option<Event>; OPEN_KINDS as usize] = {
            let mut events = [None; OPEN_KINDS as usize];
            $(events[<$variant as Payload>::KIND.0 as usize] = Some(Event::$variant);)*
            events
        };
    };
}

events! {
    NodeUp, NodeDown, FsyncDone, DirSynced, FileResized, NameChanged,
    Became, HardStateWritten, EntryAppended, EntryWritten, LogTruncated, CommitAdvanced, Recovered, VoteRequestSent, VoteReplySent,
    VoteCounted, AppendSent, AppendReplySent, ReadServed, CommandAcknowledged, LogSummary,
    SnapshotStored, SnapshotInstalled, LogCompacted, Saved, Restored, ConfigurationNamed,
    Applied, Executed, Invoked, Acknowledged, Unknown, Healed, Quiesced, Settled,
}

/// The kinds of the records of `raft-async`.
pub(crate) const KINDS_OF_SERVERS: std::ops::Range<u16> = 200..300;

impl Event {
    /// The event of a record kind; `None` if no oracle uses it.
    #[inline]
    pub fn of(kind: Kind) -> Option<Self> {
        static EVENTS: [Option<Event>; OPEN_KINDS as usize] = BY_KIND;
        *EVENTS.get(usize::from(kind.0))?
    }
}

/// The payload of `record`, whose type the caller knows from its event.
///
/// # Panics
/// If the record has another type.
#[inline]
pub fn decode<P: Payload>(record: &Record) -> P {
    record.get().expect("an event determines the type of its record")
}
