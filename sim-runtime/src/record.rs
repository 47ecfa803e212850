//! Trace records: their layout, the macro that declares them, and the runtime's own.
//!
//! ```text
//!   typed record ──Payload──► Record { time, node, kind, task, incarnation, aux, words }
//! ```
//!
//! Every crate declares its records with [`records!`](crate::records), one entry per record.
//!
//! Invariant: kinds and encodings never change, because behaviour digests depend on them.
//! Not here: how records are stored and digested (`trace.rs`).

use crate::node::{NodeId, Owner};
use crate::rng::fold;

/// Type of a record. Ranges: 0-99 this crate, 100-199 sim-io, 200-299 raft-async, 300-399 oracles and harness, from
/// [`OPEN_KINDS`] on any other program.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Kind(pub u16);

/// The first kind for programs. Every invariant receives their records.
pub const OPEN_KINDS: u16 = 1_000;

/// One event of a run, in a fixed size.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[repr(C)]
pub struct Record {
    /// Global virtual time.
    pub time_ns: u64,
    /// The node where it happened.
    pub node: NodeId,
    /// The type of the payload.
    pub kind: Kind,
    /// The task that emitted it; 0 for devices and the runtime.
    pub task: u32,
    /// The incarnation of the node.
    pub incarnation: u32,
    /// A small part of the payload.
    pub aux: u32,
    /// The payload.
    pub words: [u64; 5],
}

const _: () = assert!(size_of::<Record>() == 64, "a record is one cache line");

impl Record {
    /// The payload, if it is of type `P`.
    #[inline]
    pub fn get<P: Payload>(&self) -> Option<P> {
        (self.kind == P::KIND).then(|| P::decode(self.aux, &self.words))
    }

    /// The incarnation that emitted it.
    pub fn owner(&self) -> Owner {
        Owner { node: self.node, incarnation: self.incarnation }
    }

    /// Name and fields of the payload, if a [`records!`](crate::records) declares its kind.
    pub fn describe(&self) -> String {
        let record_type = inventory::iter::<RecordType>.into_iter().find(|known| known.kind == self.kind);
        match record_type {
            Some(record_type) => (record_type.describe)(self),
            None => format!("record of kind {}: {:x} {:x?}", self.kind.0, self.aux, self.words),
        }
    }

    /// The same without the syntax of Rust, for reports: `lock granted: token 7, owner n1`.
    pub fn in_words(&self) -> String {
        struct_in_words(&self.describe())
    }

    /// A hash of all fields.
    #[inline]
    pub fn digest(&self, seed: u64) -> u64 {
        const K: [u64; 4] =
            [0xA076_1D64_78BD_642F, 0xE703_7ED1_A0B4_28DB, 0x8EBC_6AF0_9C88_C6E3, 0x5899_65CC_7537_4CC3];
        // As they lie in memory, so that each of the two is one load.
        let who = u64::from(self.node.0) | u64::from(self.kind.0) << 16 | u64::from(self.task) << 32;
        let rest = u64::from(self.incarnation) | u64::from(self.aux) << 32;
        let a = fold(self.time_ns ^ K[0] ^ seed, who ^ K[1]);
        let b = fold(rest ^ K[2], self.words[0] ^ K[3]);
        let c = fold(self.words[1] ^ K[1], self.words[2] ^ K[2]);
        let d = fold(self.words[3] ^ K[3], self.words[4] ^ K[0]);
        let left = a ^ b.rotate_left(17);
        let right = c ^ d.rotate_left(31);
        fold(left ^ K[1], right ^ K[0]).wrapping_add(left.rotate_left(7)) ^ seed.rotate_left(29)
    }
}

/// `debug` is a struct as `{:?}` prints it.
fn struct_in_words(debug: &str) -> String {
    let (name, fields) = debug.split_once(" { ").unwrap_or((debug, ""));
    let mut text = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !text.is_empty() {
            text.push(' ');
        }
        text.extend(letter.to_lowercase());
    }

    let Some(fields) = fields.strip_suffix(" }") else { return text };
    let word =
        |word: &str| word.strip_suffix(':').map_or_else(|| word.to_owned(), |field| field.replace('_', " "));
    let fields = Vec::from_iter(fields.split(' ').map(word)).join(" ");
    format!("{text}: {}", fields.replace("{ ", "(").replace(" }", ")"))
}

/// A typed record. `decode(encode(p)) == p`.
pub trait Payload: Sized {
    /// The kind of this type; no other type has it.
    const KIND: Kind;
    /// Converts it to `aux` and `words` of a record.
    fn encode(&self) -> (u32, [u64; 5]);
    /// Converts it back from a record of this kind.
    fn decode(aux: u32, words: &[u64; 5]) -> Self;
}

/// A declared type of records. For [`records!`](crate::records).
#[doc(hidden)]
#[derive(Debug)]
pub struct RecordType {
    pub kind: Kind,
    pub describe: fn(&Record) -> String,
}

inventory::collect!(RecordType);

/// A field of a record.
pub trait Word: Copy {
    /// Converts it to a word.
    fn to_word(self) -> u64;
    /// Converts it back.
    fn from_word(word: u64) -> Self;
}

impl Word for u64 {
    #[inline]
    fn to_word(self) -> u64 {
        self
    }
    #[inline]
    fn from_word(word: u64) -> Self {
        word
    }
}

impl Word for u32 {
    #[inline]
    fn to_word(self) -> u64 {
        self.into()
    }
    #[inline]
    fn from_word(word: u64) -> Self {
        word as Self
    }
}

impl Word for bool {
    fn to_word(self) -> u64 {
        self.into()
    }
    fn from_word(word: u64) -> Self {
        word != 0
    }
}

impl Word for NodeId {
    #[inline]
    fn to_word(self) -> u64 {
        self.0.into()
    }
    #[inline]
    fn from_word(word: u64) -> Self {
        Self(word as u16)
    }
}

/// Two ports.
impl Word for (u16, u16) {
    #[inline]
    fn to_word(self) -> u64 {
        u64::from(self.0) << 16 | u64::from(self.1)
    }
    #[inline]
    fn from_word(word: u64) -> Self {
        ((word >> 16) as u16, word as u16)
    }
}

/// Declares trace records: for each a struct and its [`Payload`](crate::trace::Payload).
///
/// A record has up to five fields, which are `u64` unless a type that is a [`Word`](crate::trace::Word) is given, and
/// one field of at most 32 bits, given in `aux(..)`.
///
/// ```
/// use sim_runtime::trace::{Payload, Record};
///
/// sim_runtime::records! {
///     /// A lock was granted.
///     LockGranted = 1_000 { /** Fencing token. */ token, /** Its owner. */ owner: sim_runtime::NodeId }
///     /// A lock was released.
///     LockReleased = 1_001 aux(/** Whether it had expired. */ expired: bool) { /** Fencing token. */ token }
/// }
///
/// let (aux, words) = LockReleased { token: 7, expired: true }.encode();
/// assert_eq!((aux, words[0]), (1, 7));
/// ```
#[macro_export]
macro_rules! records {
    (@type) => { u64 };
    (@type $type:ty) => { $type };
    ($(
        $(#[$doc:meta])*
        $name:ident = $kind:literal $(aux($(#[$aux_doc:meta])* $aux:ident: $aux_type:ty))? {
            $($(#[$field_doc:meta])* $field:ident $(: $type:ty)?),* $(,)?
        }
    )*) => { $(
        $(#[$doc])*
        #[derive(Copy, Clone, PartialEq, Eq, Debug)]
        pub struct $name {
            $($(#[$field_doc])* pub $field: $crate::records!(@type $($type)?),)*
            $($(#[$aux_doc])* pub $aux: $aux_type,)?
        }

        impl $crate::trace::Payload for $name {
            const KIND: $crate::trace::Kind = $crate::trace::Kind($kind);

            // Straight-line code: a loop or `copy_from_slice` costs 2 to 4 % of a Raft seed.
            #[allow(unused_mut, unused_variables, unused_assignments, reason = "some records have no words")]
            #[inline]
            fn encode(&self) -> (u32, [u64; 5]) {
                let (mut words, mut next) = ([0; 5], 0);
                $(
                    words[next] = $crate::trace::Word::to_word(self.$field);
                    next += 1;
                )*
                (0 $(+ $crate::trace::Word::to_word(self.$aux) as u32)?, words)
            }

            #[inline]
            fn decode(_aux: u32, words: &[u64; 5]) -> Self {
                let [$($field,)* ..] = *words;
                Self {
                    $($field: $crate::trace::Word::from_word($field),)*
                    $($aux: $crate::trace::Word::from_word(u64::from(_aux)),)?
                }
            }
        }

        $crate::assert::inventory::submit! {
            $crate::trace::RecordType {
                kind: $crate::trace::Kind($kind),
                describe: |record| {
                    let payload: $name = $crate::trace::Payload::decode(record.aux, &record.words);
                    format!("{payload:?}")
                },
            }
        }
    )* };
}

/// How a node went down.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[repr(u32)]
pub enum Down {
    /// The process was killed: its writes stay in the page cache.
    Kill = 0,
    /// The power failed: unsynced writes may be lost.
    PowerOff = 1,
    /// The process ended by itself.
    Exit = 2,
}

impl Word for Down {
    fn to_word(self) -> u64 {
        self as u64
    }
    fn from_word(word: u64) -> Self {
        match word {
            0 => Self::Kill,
            1 => Self::PowerOff,
            _ => Self::Exit,
        }
    }
}

records! {
    /// A node was booted; the record's incarnation is the new one.
    NodeUp = 1 {}
    /// A node went down.
    NodeDown = 2 aux(/** How. */ how: Down) { /** The fault that caused it, 0 for none. */ fault }
    /// The tasks of a node stopped or continued.
    NodePaused = 3 aux(/** Whether it is paused now. */ paused: bool) {}
    /// A window was open on a node when a fault hit that node.
    WindowHit = 4 { /** Hash of the window's name. */ window, /** How long it had been open. */ open_for_ns }
    /// A task panicked.
    TaskPanicked = 5 { /** Hash of the message and place. */ digest }
    /// A waker was called from a thread that is not the world's.
    ForeignWake = 6 {}
    /// A `tracing` event was captured; its text is in the event list at `ordinal`.
    EventCaptured = 7 { /** Number of events before it, without those of libraries. */ ordinal, /** Hash of name, level and fields. */ digest }
    /// A `tracing` event of a downloaded package was captured. It is not in the behaviour digest.
    LibraryEvent = 8 { /** Hash of name, level and fields. */ digest }
    /// A [marked future](crate::cancellable) is about to be dropped.
    FutureCancelled = 9 { /** The number of its wait, from 1. */ wait }
    /// A [fail point](crate::fail_point!) has fired.
    FailPointFired = 10 { /** Hash of its name, or else of its function. */ key, /** The number of its call on this node, from 1. */ call }
}

#[cfg(test)]
mod tests {
    use super::struct_in_words;

    #[test]
    fn a_record_in_words_has_no_syntax_of_rust() {
        for (debug, words) in [
            ("TimerReset", "timer reset"),
            ("LockGranted { fencing_token: 7, owner: n1 }", "lock granted: fencing token 7, owner n1"),
            ("Moved { to: Point { x: 1, y: 2 } }", "moved: to Point (x 1, y 2)"),
        ] {
            assert_eq!(struct_in_words(debug), words);
        }
    }
}
