//! The trace: all events of a run in one order, as fixed-size records.
//!
//! The runtime, the devices and the system under test append typed records. Oracles read them after each step, and the
//! behaviour digest covers every bit, except of what libraries log.
//!
//! ```text
//!   emit(payload) ──► Record (64 bytes) ──► digest
//!                                      └──► recent records ──► invariants, `replay --trace`
//! ```
//!
//! Invariants: a record is never changed; ordinals have no gaps; without `keep` only the recent past is held,
//! so that memory does not grow with the length of a run.
//! Not here: the types of records (`record.rs`, and the crates that own them), `tracing` events (`event.rs`).

use crate::context;
use crate::rng::mix;

pub use crate::record::*;

/// Appends a record on behalf of the code that runs now. Outside a run nothing happens.
#[inline]
pub fn emit<P: Payload>(payload: P) {
    context::with(|handle| handle.emit(payload));
}

/// Records that stay readable when a run does not keep all of them.
const RECENT: usize = 64;

/// The two lists of invariants: those that see every record, and those of [`World::watch_rare`](crate::World::watch_rare).
pub(crate) const USUAL: u8 = 1;
pub(crate) const RARE: u8 = 2;

/// The records that are held at most between two looks, apart from those of the last step.
const MOST_HELD: usize = 8 * RECENT;

/// A set of kinds, which has all from [`OPEN_KINDS`] on.
// A byte for each kind: to set a bit takes 12 instructions a record.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Kinds([bool; OPEN_KINDS as usize + 1]);

impl Kinds {
    const NONE: Self = Self([false; OPEN_KINDS as usize + 1]);

    #[inline]
    fn add(&mut self, kind: u16) {
        self.0[usize::from(kind.min(OPEN_KINDS))] = true;
    }

    #[inline]
    pub(crate) fn has(&self, kind: u16) -> bool {
        kind >= OPEN_KINDS || self.0[usize::from(kind)]
    }
}

/// The kinds below [`OPEN_KINDS`] for which `concerns` is true.
pub(crate) fn kinds_of_concern(concerns: impl Fn(Kind) -> bool) -> Vec<Kind> {
    // Each run asks each invariant. In a debug build, an iterator would make that a tenth of a short run.
    let mut kinds = Vec::new();
    let mut kind = 0;
    while kind < OPEN_KINDS {
        if concerns(Kind(kind)) {
            kinds.push(Kind(kind));
        }
        kind += 1;
    }
    kinds
}

/// The records of one run.
#[derive(Debug)]
pub(crate) struct Trace {
    records: Vec<Record>,
    /// Ordinal of `records[0]`.
    base: u64,
    /// How many of all records the invariants have seen.
    seen: u64,
    /// By kind: the lists of invariants that look at it. The last element stands for all open kinds.
    interests: [u8; OPEN_KINDS as usize + 1],
    /// Those of the first `digested` records, and all that were before them.
    occurred: Kinds,
    /// A record that concerns an invariant has come, or so many that it is time to let go of some.
    wants_look: u8,
    /// With so many records held, invariants look whether or not one concerns them, so that some can go.
    look_due: usize,
    keep: bool,
    /// Over the first `digested` of `records`, and all that were before them.
    digests: Digests,
    digested: usize,
}

/// Two digests, so that the behaviour of a program does not seem to change with the wording of a library's log.
#[derive(Copy, Clone, Debug, Default)]
struct Digests {
    behaviour: u64,
    /// Over the events of libraries.
    library_events: u64,
    /// How many records are in the latter.
    of_libraries: u64,
}

impl Digests {
    #[inline(always)]
    fn with(self, record: &Record) -> Self {
        if record.kind == LibraryEvent::KIND {
            let (library_events, of_libraries) = (record.digest(self.library_events), self.of_libraries + 1);
            Self { library_events, of_libraries, ..self }
        } else {
            Self { behaviour: record.digest(self.behaviour), ..self }
        }
    }
}

impl Trace {
    pub(crate) fn new(keep: bool) -> Self {
        let records = Vec::with_capacity(MOST_HELD);
        let mut interests = [0; OPEN_KINDS as usize + 1];
        interests[usize::from(OPEN_KINDS)] = USUAL;

        Self {
            records,
            base: 0,
            seen: 0,
            interests,
            occurred: Kinds::NONE,
            wants_look: 0,
            look_due: MOST_HELD,
            keep,
            digests: Digests::default(),
            digested: 0,
        }
    }

    /// Small, since it stands wherever something is recorded: the digest follows later, for many records in a row.
    /// Returns whether invariants are to look because of this record.
    #[inline]
    pub(crate) fn push(&mut self, record: Record) -> bool {
        let mut lists = self.interests[usize::from(record.kind.0.min(OPEN_KINDS))];
        self.records.push(record);
        // Not the capacity: a step that goes beyond it doubles it, and then ever more records are held.
        if self.records.len() >= self.look_due {
            lists |= USUAL;
        }

        if lists != 0 {
            self.wants_look |= lists;
        }
        lists != 0
    }

    /// The kinds of all records so far.
    pub(crate) fn kinds(&self) -> Kinds {
        let mut kinds = self.occurred;
        self.records[self.digested..].iter().for_each(|record| kinds.add(record.kind.0));
        kinds
    }

    #[inline(never)]
    fn digests(&self) -> Digests {
        self.records[self.digested..].iter().fold(self.digests, Digests::with)
    }

    /// From now on records of these kinds are looked at after the step that leaves them.
    pub(crate) fn look_at(&mut self, list: u8, concerns: impl Fn(Kind) -> bool) {
        for Kind(kind) in kinds_of_concern(concerns) {
            self.interests[usize::from(kind)] |= list;
        }
    }

    /// How many records there have been.
    #[inline]
    pub(crate) fn len(&self) -> u64 {
        self.base + self.records.len() as u64
    }

    pub(crate) fn has_fresh(&self) -> bool {
        self.len() > self.seen
    }

    /// Whether invariants are to look now.
    #[inline]
    pub(crate) fn wants_look(&self) -> bool {
        self.wants_look != 0
    }

    #[inline]
    pub(crate) fn has_rare(&self) -> bool {
        self.wants_look & RARE != 0
    }

    /// The records that no invariant has seen, with the ordinal of the first.
    #[inline]
    pub(crate) fn fresh(&self) -> (u64, &[Record]) {
        (self.seen, &self.records[(self.seen - self.base) as usize..])
    }

    /// Marks all records up to ordinal `upto` as seen and forgets the distant past.
    #[inline]
    pub(crate) fn mark_seen(&mut self, upto: u64) {
        self.seen = upto;
        self.wants_look = 0;
        let done = (self.seen - self.base) as usize;
        let drains = !self.keep && done >= 4 * RECENT;
        if drains || self.records.len() - self.digested >= 4 * RECENT {
            self.digest_and_forget(if drains { done - RECENT } else { 0 });
        }
        self.look_due = MOST_HELD.max(self.records.len() + 4 * RECENT);
    }

    /// Digests all records, and forgets the first `count` of those that are held.
    #[inline(never)]
    fn digest_and_forget(&mut self, count: usize) {
        // Two loops: one has too few registers, and takes 62 instructions a record instead of 51.
        self.digests = self.digests();
        self.records[self.digested..].iter().for_each(|record| self.occurred.add(record.kind.0));

        self.records.drain(..count);
        self.base += count as u64;
        self.digested = self.records.len();
    }

    /// The records that are still held, with the ordinal of the first.
    pub(crate) fn held(&self) -> (u64, &[Record]) {
        (self.base, &self.records)
    }

    /// Of all records but the events of libraries.
    pub(crate) fn digest(&self) -> u64 {
        let Digests { behaviour, of_libraries, .. } = self.digests();
        mix(behaviour, self.len() - of_libraries)
    }

    /// Of the events of libraries.
    pub(crate) fn digest_of_library_events(&self) -> u64 {
        self.digests().library_events
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NodeId;

    fn record() -> Record {
        Record {
            time_ns: 5,
            node: NodeId(1),
            kind: Kind(1000),
            task: 2,
            incarnation: 1,
            aux: 0,
            words: [1, 2, 3, 4, 5],
        }
    }

    fn digest_of(record: Record) -> u64 {
        let mut trace = Trace::new(false);
        trace.push(record);
        trace.digest()
    }

    #[test]
    fn every_part_of_a_record_enters_the_digest() {
        let plain = record();
        let mut variants = vec![
            Record { time_ns: 6, ..plain },
            Record { node: NodeId(0), ..plain },
            Record { kind: Kind(1001), ..plain },
            Record { task: 3, ..plain },
            Record { incarnation: 0, ..plain },
            Record { aux: 1, ..plain },
        ];
        for word in 0..5 {
            for bit in 0..64 {
                let mut flipped = plain;
                flipped.words[word] ^= 1 << bit;
                variants.push(flipped);
            }
        }
        let whole = digest_of(plain);
        for variant in variants {
            assert_ne!(digest_of(variant), whole, "{variant:?}");
        }
    }

    #[test]
    fn order_and_number_enter_the_digest() {
        let (a, b) = (record(), Record { aux: 9, ..record() });
        let of = |records: &[Record]| {
            let mut trace = Trace::new(false);
            records.iter().for_each(|r| _ = trace.push(*r));
            trace.digest()
        };
        assert_ne!(of(&[a, b]), of(&[b, a]));
        assert_ne!(of(&[a]), of(&[a, a]));
    }

    #[test]
    fn when_the_digest_is_taken_does_not_change_it() {
        let records: Vec<Record> = (0..2_000).map(|n| Record { time_ns: n, ..record() }).collect();
        let at_once = records.iter().fold(0, |digest, record| record.digest(digest));
        let at_once = mix(at_once, records.len() as u64);
        for (keep, look_every) in [(false, 1), (false, 7), (false, 300), (true, 7), (true, 3_000)] {
            let mut trace = Trace::new(keep);
            for (ordinal, record) in (1..).zip(&records) {
                trace.push(*record);
                if ordinal % look_every == 0 {
                    trace.mark_seen(ordinal);
                }
            }
            assert_eq!(trace.digest(), at_once, "keep {keep}, a look every {look_every}");
        }
    }

    #[test]
    fn memory_does_not_grow_with_the_run_and_ordinals_go_on() {
        let mut trace = Trace::new(false);
        for n in 0..100_000 {
            trace.push(record());
            let (first, fresh) = trace.fresh();
            assert_eq!((first, fresh.len()), (n, 1));
            trace.mark_seen(n + 1);
        }
        assert_eq!(trace.len(), 100_000);
        assert!(trace.records.capacity() <= MOST_HELD);
    }

    #[test]
    fn memory_does_not_grow_when_steps_leave_many_records() {
        for per_step in [2, 80, 100, 500] {
            let mut trace = Trace::new(false);
            for _ in 0..100_000 / per_step {
                (0..per_step).for_each(|_| _ = trace.push(record()));
                if trace.wants_look() {
                    trace.mark_seen(trace.len());
                }
            }
            let capacity = trace.records.capacity();
            assert!(capacity <= 2 * MOST_HELD, "{per_step} a step: room for {capacity} records");
        }
    }
}
