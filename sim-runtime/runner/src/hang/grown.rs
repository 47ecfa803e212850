//! The words for the waits that have grown while a run was slow, and for the tasks that end them.
//!
//! The measure is the share of the time that a task stands at a line. The length of single waits would not do: with fewer operations, every
//! idle task waits longer for the next one.

use std::cmp::Reverse;
use std::ops::Range;

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::waits::{TaskKind, TaskLog, WaitLog};

use super::excerpt::{Excerpt, frames_of};
use super::lost_work::Slowdown;
use super::site::{Place, Resource, Site};
use super::tasks::sites_of;
use crate::certainty::sites::{self, Sites, Visit};

/// More would push the rates off the first screen.
const MOST_WAITS: usize = 3;

/// The shares of busy tasks differ by a few points between any two periods.
const LEAST_GROWTH_PERCENT: u64 = 15;

/// One task at one line.
struct Shares {
    task: usize,
    /// A key in [`WaitLog::sites`].
    site: u64,
    calm_percent: u64,
    slow_percent: u64,
}

impl Shares {
    /// A wait that is new comes before that of a task which merely has less work.
    fn rank(&self) -> u64 {
        100 * self.slow_percent / (self.calm_percent + LEAST_GROWTH_PERCENT)
    }
}

/// `log` has the periods `calm` and `slow` of `slowdown`, in this order.
pub(super) fn tell(log: &WaitLog, sites: &Sites, slowdown: &Slowdown, excerpt: &mut Excerpt<'_>) {
    let mut grown = Vec::from_iter(grown_waits(log, slowdown));
    if grown.is_empty() {
        return excerpt
            .say("No task of the healthy servers waits at any line for a much larger share of the time.");
    }
    grown.compact_sort_by_key(|(_, shares)| Reverse(shares.rank()));

    excerpt.say("The waits that grew, in shares of the time:");
    for ((resource, places), shares) in grown.into_iter().take(MOST_WAITS) {
        let task = &log.tasks[shares.task];
        let wait = excerpt.wait(task, resource, &log.sites[&shares.site], &places);
        excerpt.say(format!("  from {} % to {} %: {wait}", shares.calm_percent, shares.slow_percent));

        if let Some(waker) = waker_of(task, resource, sites, &slowdown.slow_ns) {
            let waker = excerpt.site(waker);
            let role = if resource == Resource::Mutex {
                "it is held, and then released,"
            } else {
                "the task is mostly woken"
            };
            excerpt.say(format!("    {role} by {waker}"));
        }
    }
}

/// The site whose wakes have ended most of the time that `task` has waited in `period`. Only tasks of our executor have one.
fn waker_of<'a>(
    task: &TaskLog,
    resource: Resource,
    sites: &'a Sites,
    period: &Range<u64>,
) -> Option<&'a sites::Site> {
    let TaskKind::Own(name, key, place) = task.kind else { return None };
    let waited_ns = |visit: &Visit| {
        let woken = visit.woken?;
        let is_of_task = (woken.task.owner, woken.task.name, woken.task.key, woken.task.place)
            == (task.owner, name, key, place);
        if !is_of_task || !period.contains(&visit.time_ns) {
            return None;
        }
        Some(visit.time_ns.saturating_sub(woken.at_ns.max(period.start)))
    };
    let total_ns = |site: &sites::Site| site.visits.iter().filter_map(waited_ns).sum::<u64>();

    // The task also waits for other things, at other times or in a `select!`.
    let mut wakers = Vec::from_iter(sites.all.iter().filter(|site| total_ns(site) > 0));
    if resource == Resource::Mutex {
        wakers.retain(|site| Site::of(&frames_of(site)).resource(false, None) == Resource::Mutex);
    } else {
        // Timers and devices may have ended more.
        let all_ns: u64 = wakers.iter().map(|site| total_ns(site)).sum();
        if resource.is_of_driver() || 2 * all_ns < period.end - period.start {
            return None;
        }
    }
    wakers.into_iter().max_by_key(|site| total_ns(site))
}

/// For each line, the task whose wait has grown most.
fn grown_waits(log: &WaitLog, slowdown: &Slowdown) -> OrderedMap<(Resource, Vec<Place>), Shares> {
    let sites = sites_of(log);
    let mut by_line = OrderedMap::new();
    for ((task, key), time) in &log.times {
        if slowdown.healthy.contains(&log.tasks[*task].owner.node)
            && let Some(site) = sites.get(key)
        {
            let resource = site.resource(time.wait.is_nested, time.wait.reason);
            let line = (*task, resource, site.places.clone());
            let (_, [calm_ns, slow_ns]) = by_line.entry(line).or_insert((*key, [0; 2]));
            *calm_ns += time.periods_ns[0];
            *slow_ns += time.periods_ns[1];
        }
    }

    // Two futures of a `select!` can wait at one line.
    let percent = |time_ns: u64, period: &Range<u64>| (100 * time_ns / (period.end - period.start)).min(100);
    let mut grown = OrderedMap::<_, Shares>::new();
    for ((task, resource, places), (site, [calm_ns, slow_ns])) in by_line {
        let calm_percent = percent(calm_ns, &slowdown.calm_ns);
        let slow_percent = percent(slow_ns, &slowdown.slow_ns);
        let shares = Shares { task, site, calm_percent, slow_percent };

        let line = (resource, places);
        let is_greatest = grown.get(&line).is_none_or(|other| other.rank() < shares.rank());
        if is_greatest && slow_percent >= calm_percent + LEAST_GROWTH_PERCENT {
            grown.insert(line, shares);
        }
    }
    grown
}
