//! The clock of a runtime, which tokio has with its feature `test-util`. It is somewhere within the runtime's `Arc`.
//!
//! ```text
//!   its time: seconds, nanoseconds │ running since: seconds, nanoseconds │ jobs that stop it │ whether it can be paused
//! ```
//!
//! A paused clock has `None` as its second `Instant`. The compiler orders the fields of a runtime, so the clock is recognised by its
//! values.

/// The clock is among so many words.
pub const SEARCHED_WORDS: usize = 128;

const NS_PER_S: u32 = 1_000_000_000;

/// In place of the nanoseconds of an `Instant`, which have 32 bits. The compiler chooses it, and older ones choose the latter.
const NONE: [u32; 2] = [u32::MAX, NS_PER_S];

const WORDS: usize = 6;
const SINCE_NANOSECONDS: usize = 3;

/// Whether the first half of the word that [`find_unused`] names shows a paused clock.
pub fn is_paused(nanoseconds: u32) -> bool {
    nanoseconds >= NS_PER_S
}

/// For a new runtime with one thread: the index of the word that will show whether its clock is paused.
pub fn find_unused(runtime: &[u64]) -> Option<usize> {
    let is_unused = |clock: &[u64]| {
        let time = (clock[0], clock[1] as u32);
        may_be_clock(clock) && time != (0, 0) && time == (clock[2], clock[SINCE_NANOSECONDS] as u32)
    };
    Some(runtime.windows(WORDS).position(is_unused)? + SINCE_NANOSECONDS)
}

/// For a runtime that was not seen when it was new.
pub fn has_paused(runtime: &[u64]) -> bool {
    // Other fields can have any large number.
    runtime
        .windows(WORDS)
        .any(|clock| may_be_clock(clock) && NONE.contains(&(clock[SINCE_NANOSECONDS] as u32)))
}

/// The rest of a word with a small field is padding, and can have any value.
fn may_be_clock(clock: &[u64]) -> bool {
    /// An address is larger. tokio's timers reach 30 years ahead.
    const MOST_SECONDS: u64 = 1 << 40;
    const MOST_JOBS: u64 = 1 << 20;

    let has_time = clock[0] < MOST_SECONDS && (clock[1] as u32) < NS_PER_S;
    let can_be_paused = clock[5] as u8 == 1;
    has_time && clock[4] < MOST_JOBS && can_be_paused
}
