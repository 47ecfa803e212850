//! Says how long a campaign will take.

use std::time::Duration;

use crate::numbers::{counted, rounded};

/// For `seeds` that take `each` on one core, within `limit`.
pub(super) fn line(each: Duration, seeds: u64, limit: Option<Duration>, jobs: usize) -> String {
    let cores = std::thread::available_parallelism().map_or(1, usize::from).min(jobs) as u64;
    let on = counted(cores, "core");
    let all = Duration::try_from_secs_f64(each.as_secs_f64() * seeds.div_ceil(cores) as f64)
        .unwrap_or(Duration::MAX);

    match limit.filter(|limit| *limit < all) {
        Some(limit) => {
            let seeds = counted(limit.div_duration_f64(each).ceil() as u64 * cores, "seed");
            format!("about {seeds} in {} on {on}", rounded(limit))
        }
        None => format!("about {} for {} on {on}", rounded(all), counted(seeds, "seed")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearer_end_counts() {
        let within = |seconds| line(Duration::from_secs(6), 200, Some(Duration::from_secs(seconds)), 1);
        assert_eq!(within(3_600), "about 20 min for 200 seeds on 1 core");
        assert_eq!(within(60), "about 10 seeds in 60 s on 1 core");
    }
}
