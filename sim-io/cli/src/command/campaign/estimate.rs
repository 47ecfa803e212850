//! Says how long a campaign will take.

use std::time::Duration;

use crate::numbers::counted;

/// For `seeds` that take `each` on one core, within `limit`.
pub(super) fn line(each: Duration, seeds: u64, limit: Option<Duration>, jobs: usize) -> String {
    let cores = std::thread::available_parallelism().map_or(1, usize::from).min(jobs) as u64;
    let (each_s, on) = (each.as_secs_f64(), counted(cores, "core"));
    let all_s = each_s * seeds.div_ceil(cores) as f64;
    match limit.map(|limit| limit.as_secs_f64()).filter(|limit_s| *limit_s < all_s) {
        Some(limit_s) => {
            let seeds = counted((limit_s / each_s).ceil() as u64 * cores, "seed");
            format!("estimate: about {seeds} in {} on {on}", rounded(limit_s))
        }
        None => format!("estimate: about {} for {} on {on}", rounded(all_s), counted(seeds, "seed")),
    }
}

fn rounded(seconds: f64) -> String {
    match seconds {
        ..90.0 => format!("{} s", seconds.ceil()),
        ..7_200.0 => format!("{:.0} min", seconds / 60.0),
        _ => format!("{:.0} h", seconds / 3_600.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearer_end_counts() {
        let within = |seconds| line(Duration::from_secs(6), 200, Some(Duration::from_secs(seconds)), 1);
        assert_eq!(within(3_600), "estimate: about 20 min for 200 seeds on 1 core");
        assert_eq!(within(60), "estimate: about 10 seeds in 60 s on 1 core");
    }
}
