//! Numbers for people: `2,000 runs`. Identifiers such as seeds, and JSON, have plain digits.

use std::time::Duration;

pub(crate) use sim_runtime::words::grouped;

/// `0 runs`, `1 run`, `2,000 runs`: `noun` is one that takes an s.
pub fn counted(n: u64, noun: &str) -> String {
    format!("{} {noun}{}", grouped(n), if n == 1 { "" } else { "s" })
}

/// Runs per second, rounded down, for at least one microsecond.
pub(crate) fn per_second(runs: u64, elapsed: Duration) -> u64 {
    let per_second = u128::from(runs) * 1_000_000 / elapsed.as_micros().max(1);
    u64::try_from(per_second).unwrap_or(u64::MAX)
}

/// A length of real time, roughly: `4.1 s`, `75 s`, `2 min`, `3 h`.
pub fn rounded(time: Duration) -> String {
    match time.as_secs_f64() {
        seconds @ ..10.0 => format!("{seconds:.1} s"),
        seconds @ ..90.0 => format!("{seconds:.0} s"),
        seconds @ ..7_200.0 => format!("{:.0} min", seconds / 60.0),
        seconds => format!("{:.0} h", seconds / 3_600.0),
    }
}

/// "seed 3, seed 7".
pub fn seed_list(seeds: &[u64]) -> String {
    seeds.iter().map(|seed| format!("seed {seed}")).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_are_grouped_by_three() {
        let all = [0, 999, 1_000, 12_345, 1_234_567].map(grouped);
        assert_eq!(all, ["0", "999", "1,000", "12,345", "1,234,567"]);
        assert_eq!(counted(1, "run") + ", " + &counted(2_000, "run"), "1 run, 2,000 runs");
    }

    #[test]
    fn rates_are_rounded_down() {
        assert_eq!(per_second(11, Duration::from_secs(2)), 5);
    }
}
