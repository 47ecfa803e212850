//! Says where the CPU time of a campaign has gone.

use std::collections::BTreeMap;
use std::time::Duration;

use sim_cli::internal::app::Forecast;
use sim_process::time_shares::{self, Share, cpu_seconds};

use crate::faults;
use crate::model::pace::Pace;
use crate::model::prepared::Prepared;

/// Call it before the first seed.
pub(super) fn forecast(cluster: &Prepared, pace: &Pace) -> Forecast {
    let of_workload = u64::from(cluster.test.clients) * u64::from(cluster.test.operations);
    let operations = cluster.test.load.workload().map_or(cluster.plan.operations, |_| of_workload);
    let (first_seeds, seeds_for_pairs) = faults::opening_seeds(cluster, pace);
    // A race does not keep a campaign from its first faults.
    let first_lap = faults::seeds_to_strike_all(cluster, pace).max(seeds_for_pairs)
        + u64::from(cluster.postponed.is_some());
    let (cluster, before_s) = (cluster.cluster.clone(), cpu_seconds());
    time_shares::take();
    let account = move || {
        let shares = time_shares::take();
        let service = |share: &Share| {
            cluster.host(share.node).map_or("clients", |host| &cluster.service_of(host).name).to_owned()
        };
        let after_s = cpu_seconds() - before_s;
        let total = format!("CPU time: {before_s:.1} s before the seeds and {after_s:.1} s in them");
        let parts =
            [line("phase", &shares, &|share| share.part.to_owned()), line("service", &shares, &service)];
        [total].into_iter().chain(parts.into_iter().flatten()).collect()
    };
    Forecast {
        time_of_seed: pace.costs.time_of_seed(operations, pace.duration),
        first_lap,
        first_seeds,
        account: Some(Box::new(account)),
        ..Forecast::default()
    }
}

fn line(title: &str, shares: &[Share], name_of: &dyn Fn(&Share) -> String) -> Option<String> {
    const SHOWN: usize = 6;
    let mut sums = BTreeMap::<String, Duration>::new();
    shares.iter().for_each(|share| *sums.entry(name_of(share)).or_default() += share.time);
    let (total, mut sums): (Duration, _) = (sums.values().sum(), Vec::from_iter(sums));
    sums.sort_by_key(|(_, time)| std::cmp::Reverse(*time));
    let parts = sums
        .iter()
        .take(SHOWN)
        .map(|(name, time)| format!("{name} {:.0} %", 100.0 * time.div_duration_f64(total)));
    (!total.is_zero()).then(|| format!("  by {title}: {}", Vec::from_iter(parts).join(", ")))
}
