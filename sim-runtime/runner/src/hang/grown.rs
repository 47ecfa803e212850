//! The words for the waits that have grown while a run was slow.
//!
//! The measure is the share of the time that a task stands at a line. The length of single waits would not do: with fewer operations, every
//! idle task waits longer for the next one.

use std::cmp::Reverse;
use std::ops::Range;

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::NodeId;
use sim_runtime::details::Slowdown;
use sim_runtime::waits::{TaskKind, WaitLog};

use super::site::{Place, Resource};
use super::tasks::sites_of;
use super::text::{at, own_name};

/// More would push the rates off the first screen.
const MOST_WAITS: usize = 3;

/// The shares of busy tasks differ by a few points between any two periods.
const LEAST_GROWTH_PERCENT: u64 = 15;

/// One task at one line.
struct Shares {
    task: usize,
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
pub(super) fn sentences(
    log: &WaitLog,
    slowdown: &Slowdown,
    node_name: &dyn Fn(NodeId) -> String,
) -> Vec<String> {
    let mut grown = Vec::from_iter(grown_waits(log, slowdown));
    if grown.is_empty() {
        return vec![
            "No task of the healthy servers waits at any line for a much larger share of the time."
                .to_owned(),
        ];
    }
    grown.compact_sort_by_key(|(_, shares)| Reverse(shares.rank()));

    let mut sentences = vec!["The waits that grew, in shares of the time:".to_owned()];
    for ((resource, places), Shares { task, calm_percent, slow_percent }) in
        grown.into_iter().take(MOST_WAITS)
    {
        let task = &log.tasks[task];
        // The key of a task is often an encoded address.
        let kind = match task.kind {
            TaskKind::Own(name, _, place) => TaskKind::Own(name, 0, place),
            of_tokio => of_tokio,
        };
        sentences.push(format!(
            "  from {calm_percent} % to {slow_percent} %: {} of {} waits for {}{}",
            own_name(kind).unwrap_or_else(|| "a task".to_owned()),
            node_name(task.owner.node),
            resource.words(),
            at(&places),
        ));
    }
    sentences
}

/// For each line, the task whose wait has grown most.
fn grown_waits(log: &WaitLog, slowdown: &Slowdown) -> OrderedMap<(Resource, Vec<Place>), Shares> {
    let sites = sites_of(log);
    let mut by_line = OrderedMap::<_, [u64; 2]>::new();
    for ((task, site), time) in &log.times {
        if slowdown.healthy.contains(&log.tasks[*task].owner.node)
            && let Some(site) = sites.get(site)
        {
            let resource = site.resource(time.wait.is_nested, time.wait.reason);
            let [calm_ns, slow_ns] = by_line.entry((*task, resource, site.places.clone())).or_default();
            *calm_ns += time.periods_ns[0];
            *slow_ns += time.periods_ns[1];
        }
    }

    // Two futures of a `select!` can wait at one line.
    let percent = |time_ns: u64, period: &Range<u64>| (100 * time_ns / (period.end - period.start)).min(100);
    let mut grown = OrderedMap::<_, Shares>::new();
    for ((task, resource, places), [calm_ns, slow_ns]) in by_line {
        let calm_percent = percent(calm_ns, &slowdown.calm_ns);
        let slow_percent = percent(slow_ns, &slowdown.slow_ns);
        let shares = Shares { task, calm_percent, slow_percent };

        let line = (resource, places);
        let is_greatest = grown.get(&line).is_none_or(|other| other.rank() < shares.rank());
        if is_greatest && slow_percent >= calm_percent + LEAST_GROWTH_PERCENT {
            grown.insert(line, shares);
        }
    }
    grown
}
