//! The random bytes that programs get from the system, if the timeline chooses them.

use rand_core::Rng;
use sim_runtime::Handle;
use sim_runtime::rng::{Stream, hash_name, mix};
use sim_world::circumstances::Current;

/// Fills `bytes` for a request to `source`. Without that part in the timeline, `of_seed` does.
///
/// Requests of each source and length have their own numbers. So the seed of a generator stays the same if another thread, or a new
/// line of the program, asks for other bytes before.
pub(crate) fn fill(source: &str, bytes: &mut [u8], of_seed: impl FnOnce(&mut [u8])) {
    let current = Current::of(&Handle::current());
    let Some(seed) = current.given.borrow().random_bytes else { return of_seed(bytes) };

    let number = current.count(mix(hash_name(source), bytes.len() as u64));
    Stream::derive(mix(mix(seed, bytes.len() as u64), number), source).fill_bytes(bytes);
}
