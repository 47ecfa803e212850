//! The time between the two requests of each attempt. The likeliest offset comes first, and the others spread evenly.

use std::time::Duration;

use sim_runtime::Handle;
use sim_runtime::rng::{Stream, hash_name, mix};

/// Multiples of this fraction spread evenly, however many there are.
const GOLDEN_RATIO: f64 = 0.618_033_988_749_895;
/// For two requests of one kind, some offsets are this much smaller.
const NARROWING: f64 = 6.0;
/// A request checks its login, reads, and writes last. A rival does most harm if it commits between the last two steps, which is
/// guessed to be after this part of the request's time.
const BEFORE_WRITE: f64 = 0.85;

/// The delays of the requests in the attempt with this `number`, from 0. One is zero, and the other at most the time of its rival.
pub(super) fn delays(pair: &str, are_alike: bool, latencies: [Duration; 2], number: u32) -> [Duration; 2] {
    let mut stream = Stream::derive(mix(Handle::current().seed(), hash_name(pair)), "offsets");
    let start = stream.below(1_000) as f64 / 1_000.0;

    // From the end of the second request at the start of the first, to the reverse.
    let [first, second] = latencies.map(|latency| latency.as_secs_f64());
    let spread = |step: u32| (start + f64::from(step) * GOLDEN_RATIO).fract() * (first + second) - second;

    let offset = match (are_alike, number % 4) {
        // Equal requests that begin together reach each step together, however short it is.
        (true, 0) if number.is_multiple_of(8) => 0.0,
        // The server may start one of them a little later.
        (true, 0) => spread(number / 8) / (NARROWING * NARROWING),
        (true, 2) => spread(number / 4) / NARROWING,
        (true, _) => spread(number / 2),
        (false, _) if number == 0 => first * BEFORE_WRITE - second,
        (false, _) => spread(number),
    };
    [-offset, offset].map(|delay| Duration::from_secs_f64(delay.max(0.0)))
}

/// The delay of a third request, which begins while the first is under way.
pub(super) fn delay_of_third(latency: Duration, number: u32) -> Duration {
    latency.mul_f64((f64::from(number) * GOLDEN_RATIO).fract())
}
