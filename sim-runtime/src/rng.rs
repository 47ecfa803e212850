//! Random streams: for programs, and for configurations and fault plans before a run.
//!
//! A stream is a sequence of draws (xoshiro256++). Each has a name, and two streams of different names share nothing, so
//! that a new draw from one leaves the others as they are.
//!
//! Invariants: no float reaches a decision; every draw enters the digest of draws.
//! Not here: network, disks and schedulers, which read conditions instead (`condition.rs`).

use std::cell::Cell;
use std::convert::Infallible;
use std::fmt;
use std::rc::Rc;

use rand_core::{Rng, SeedableRng, TryRng};
use rand_xoshiro::Xoshiro256PlusPlus;

use crate::context;
use crate::handle::Handle;
use crate::observer::{ConditionRead, RunObserver, tell};

mod hash;

pub(crate) use hash::fold;
pub use hash::{hash_bytes, hash_name, mix};

/// The digest of draws: every read of a condition, every draw of a stream, every choice of the scheduler. The observer of the run
/// is told of the first two.
#[derive(Clone, Default)]
pub(crate) struct Draws(Rc<DrawLog>);

#[derive(Default)]
struct DrawLog {
    digest: Cell<u64>,
    observer: Option<Rc<dyn RunObserver>>,
    /// The seed of the continuation, once it has begun. Only an observed run can have one, so others never read it for a draw.
    continuation: Cell<Option<u64>>,
}

impl fmt::Debug for Draws {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Draws({:016x})", self.digest())
    }
}

impl Draws {
    pub(crate) fn is_observed(&self) -> bool {
        self.0.observer.is_some()
    }

    pub(crate) fn observed_by(observer: Option<Rc<dyn RunObserver>>) -> Self {
        Self(Rc::new(DrawLog { observer, ..DrawLog::default() }))
    }

    pub(crate) fn continuation(&self) -> Option<u64> {
        self.0.continuation.get()
    }

    pub(crate) fn begin_continuation(&self, seed: u64) {
        assert!(self.is_observed(), "the draws of a run without an observer ignore a continuation");
        self.0.continuation.set(Some(seed));
    }

    #[inline]
    pub(crate) fn note(&self, value: u64) {
        let digest = &self.0.digest;
        digest.set((digest.get().rotate_left(5) ^ value).wrapping_mul(0x9FB2_1C65_1E98_DF25));
    }

    /// The scheduler chose the task of that identity.
    #[inline]
    pub(crate) fn note_choice(&self, identity: u64) {
        self.note(identity);
    }

    /// A condition was read.
    pub(crate) fn note_condition(&self, read: ConditionRead) {
        self.note(read.bits);
        tell(self.0.observer.as_ref(), |observer| observer.on_condition(read));
    }

    /// Notes the next value of a stream, and returns the number that is drawn.
    #[inline]
    fn draw(&self, stream: u64, value: u64) -> u64 {
        if self.is_observed() {
            return self.draw_observed(stream, value);
        }
        self.note(value);
        value
    }

    #[cold]
    #[inline(never)]
    fn draw_observed(&self, stream: u64, value: u64) -> u64 {
        let value = self.continuation().map_or(value, |seed| mix(seed, value));
        self.note(value);
        tell(self.0.observer.as_ref(), |observer| observer.on_draw(stream, value));
        value
    }

    pub(crate) fn digest(&self) -> u64 {
        mix(self.0.digest.get(), 0)
    }
}

/// Scales 64 random bits to `0..n` (Lemire's multiplication; the bias of at most n / 2^64 is accepted).
#[inline]
pub(crate) fn below(bits: u64, n: u64) -> u64 {
    ((u128::from(bits) * u128::from(n)) >> 64) as u64
}

/// A sequence of draws of its own. Implements the `rand_core` traits.
#[derive(Clone, Debug)]
pub struct Stream {
    generator: Xoshiro256PlusPlus,
    /// Where draws are noted, and as those of which stream.
    draws: Option<(Draws, u64)>,
    /// The number with which it was reseeded.
    reseeded: Option<u64>,
}

impl Stream {
    pub(crate) fn new(seed: u64, draws: Draws) -> Self {
        Self {
            generator: Xoshiro256PlusPlus::seed_from_u64(seed),
            draws: Some((draws, seed)),
            reseeded: None,
        }
    }

    /// A stream outside any run, for deriving a configuration or a plan from a seed. Streams of different
    /// names are independent, so a new question asked of one does not reshuffle the other.
    pub fn derive(seed: u64, name: &str) -> Self {
        let generator = Xoshiro256PlusPlus::seed_from_u64(mix(seed, hash_name(name)));
        Self { generator, draws: None, reseeded: None }
    }

    /// From now on draws as one that `by` has been mixed into the seed of; nothing changes at the second time.
    #[cold]
    pub(crate) fn reseed_once(&mut self, by: u64) {
        if let Some((_, seed)) = &self.draws
            && self.reseeded != Some(by)
        {
            self.generator = Xoshiro256PlusPlus::seed_from_u64(mix(*seed, by));
            self.reseeded = Some(by);
        }
    }

    /// A number in `0..n`.
    ///
    /// # Panics
    /// If `n` is 0.
    pub fn below(&mut self, n: u64) -> u64 {
        assert!(n > 0, "below(0): no number is below 0");
        below(self.next_u64(), n)
    }

    /// A number in `low..=high`.
    ///
    /// # Panics
    /// If `low > high`.
    pub fn range(&mut self, low: u64, high: u64) -> u64 {
        assert!(low <= high, "empty range {low}..={high}");
        low + below(self.next_u64(), (high - low).saturating_add(1))
    }

    /// True with `per_million` chances in a million.
    pub fn chance(&mut self, per_million: u32) -> bool {
        self.below(1_000_000) < u64::from(per_million)
    }

    /// One of `choices`.
    ///
    /// # Panics
    /// If there are none.
    pub fn pick<'a, T>(&mut self, choices: &'a [T]) -> &'a T {
        &choices[usize::try_from(self.below(choices.len() as u64)).expect("an index of a slice fits usize")]
    }

    /// Puts `items` into a random order (Fisher-Yates).
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            let other = usize::try_from(self.below(last as u64 + 1)).expect("an index of a slice fits usize");
            items.swap(last, other);
        }
    }
}

impl TryRng for Stream {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok((self.next_u64() >> 32) as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        let value = self.generator.next_u64();
        Ok(match &self.draws {
            Some((draws, stream)) => draws.draw(*stream, value),
            None => value,
        })
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        for chunk in bytes.chunks_mut(8) {
            let word = self.next_u64().to_le_bytes();
            chunk.copy_from_slice(&word[..chunk.len()]);
        }
        Ok(())
    }
}

impl Handle {
    /// A stream of its own for (`name`, `key`), from its beginning.
    pub fn stream(&self, name: &str, key: u64) -> Stream {
        let seed = mix(mix(self.core.seed, hash_name(name)), key);
        let seed = self.core.conditions.reseeded_streams(self.now_ns()).map_or(seed, |by| mix(seed, by));
        self.core.observed(|observer| observer.on_stream(seed, format_args!("{name:?} at {key}")));
        Stream::new(seed, self.core.draws.clone())
    }

    pub(crate) fn node_stream<R>(&self, draw: impl FnOnce(&mut Stream) -> R) -> R {
        let reseeded = self.core.conditions.reseeded_streams(self.now_ns());
        let mut executor = self.core.executor.borrow_mut();
        let stream = &mut executor.nodes[self.owner().node.index()].stream;
        if let Some(by) = reseeded {
            stream.reseed_once(by);
        }
        draw(stream)
    }
}

/// The program's own randomness: a stream of (node, incarnation), shared by the tasks of that incarnation.
///
/// The value is a cheap handle: every call continues the same stream.
pub fn rng() -> NodeRng {
    NodeRng { handle: Handle::current() }
}

/// A stream of (node, incarnation, name, key), new each time it is asked for.
pub fn rng_named(name: &'static str, key: u64) -> Stream {
    let handle = context::current();
    let owner = handle.owner();
    handle.stream(name, mix(mix(u64::from(owner.node.0), u64::from(owner.incarnation)), key))
}

/// Handle of the stream of the node that asks; see [`rng()`].
#[derive(Clone, Debug)]
pub struct NodeRng {
    handle: Handle,
}

impl TryRng for NodeRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok(self.handle.node_stream(Rng::next_u32))
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(self.handle.node_stream(Rng::next_u64))
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        self.handle.node_stream(|stream| stream.fill_bytes(bytes));
        Ok(())
    }
}

#[cfg(test)]
mod tests;
