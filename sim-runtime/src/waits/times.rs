//! How long each task stands at each of its waits, in chosen periods of a run.
//!
//! The time between two polls counts once for each site. The lives of wakers would count more often, since a future may keep old clones.

use std::ops::Range;

use sim_ordered::OrderedMap;

use super::log::{TaskLog, Wait};

/// The time that one task has stood at one site.
#[derive(Clone, Debug)]
pub struct WaitTime {
    /// The first of its waits there.
    pub wait: Wait,
    /// For each of [`Plan::periods`](super::Plan::periods).
    pub periods_ns: Vec<u64>,
}

/// By the index of a task, and the site.
pub(super) type WaitTimes = OrderedMap<(usize, u64), WaitTime>;

/// Adds the time from the latest poll of `task` until `now_ns`.
pub(super) fn add(times: &mut WaitTimes, periods: &[Range<u64>], index: usize, task: &TaskLog, now_ns: u64) {
    let overlap_ns =
        |period: &Range<u64>| period.end.min(now_ns).saturating_sub(period.start.max(task.polled_ns));
    if periods.iter().all(|period| overlap_ns(period) == 0) {
        return;
    }

    let mut waits = OrderedMap::new();
    for wait in &task.waits {
        let has_lasted = wait.end.is_none_or(|end| end.at_ns > task.polled_ns);
        // A set polls only those of its futures that were woken.
        let is_current = wait.poll == task.polls || wait.is_nested;
        if has_lasted
            && is_current
            && let Some(site) = wait.site
        {
            waits.insert(site, *wait);
        }
    }

    for (site, wait) in waits {
        let new = || WaitTime { wait, periods_ns: vec![0; periods.len()] };
        let time = times.entry((index, site)).or_insert_with(new);
        for (total_ns, period) in time.periods_ns.iter_mut().zip(periods) {
            *total_ns += overlap_ns(period);
        }
    }
}
