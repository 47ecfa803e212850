//! Points at the code of a stall or a slowdown. No single record shows those, so the sites of two periods are compared.
//!
//! ```text
//!   stall:      ── before ──┤ no progress: it settles │ it lasts ├── failure
//!   slowdown:   ── calm ──┤   ├── slow ──┤
//! ```
//!
//! A server often keeps its waiting requests in a queue, and has no task that waits for them. Its stacks still show which work has
//! ceased, and which has taken its place.
//!
//! Not here: the waits that have grown (`grown.rs`), and those of a stuck node (`stall.rs`).

use std::cmp::Reverse;
use std::ops::Range;

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::NodeId;
use sim_runtime::details::{Part, Stall};
use sim_runtime::words::{counted, millis};

use super::excerpt::Excerpt;
use crate::callers::recent_and_rare_first;
use crate::certainty::Action;
use crate::certainty::sites::{Site, Sites};

/// Two periods of a run with very different throughput.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Slowdown {
    /// The processes that no fault has hit.
    pub healthy: Vec<NodeId>,
    /// The period with the usual throughput.
    pub calm_ns: Range<u64>,
    /// The period with the least.
    pub slow_ns: Range<u64>,
}

impl Part for Slowdown {}

/// The lengths of the lists. Together with the verdict, they fit a screen.
const MOST_REPEATED: usize = 3;
const MOST_CEASED: usize = 3;
const MOST_INCREASED: usize = 3;

/// Fewer visits in a period may be an accident.
const LEAST_VISITS: u64 = 3;
/// The calm period has 60 operations or more, so a step of most operations has so many visits.
const LEAST_VISITS_OF_WORK: u64 = 15;
/// The rates of a site in two periods differ if one is so many times the other.
const RATE_FACTOR: u64 = 2;
/// Retries of a peer alone make the usual waits of a loop a few times as frequent.
const RATE_FACTOR_OF_POLLING: u64 = 8;
/// The work that was under way when a stall began ends within this part of its length.
const ONSET_WITHIN_ONE_IN: u64 = 16;
/// Shorter pauses, in percent of the period, are not the cause of a loss of 60 %.
const LEAST_PAUSE_PERCENT: u64 = 25;

/// The periods of a stall that is noticed at `end_ns`.
pub(super) struct StallPeriods {
    /// It is as long as the stall, if the run is.
    pub(super) before_ns: Range<u64>,
    pub(super) whole_ns: Range<u64>,
    /// The second half, in which earlier work has ended.
    pub(super) lasting_ns: Range<u64>,
}

impl StallPeriods {
    pub(super) fn new(stall: &Stall, end_ns: u64) -> Self {
        let since_ns = stall.since_ns.min(end_ns);
        Self {
            before_ns: since_ns.saturating_sub(end_ns - since_ns)..since_ns,
            whole_ns: since_ns..end_ns,
            lasting_ns: since_ns.midpoint(end_ns)..end_ns,
        }
    }
}

/// The code among `sites` that repeats without progress. The first of `nodes` drives the work.
pub(super) fn tell_repeated(
    sites: &[&Site],
    nodes: &[NodeId],
    periods: &StallPeriods,
    excerpt: &mut Excerpt<'_>,
) {
    let StallPeriods { before_ns, lasting_ns, .. } = periods;
    let repeats = |site: &&Site| {
        // Every loop has its usual waits and records. One that has become frequent may poll for something, or ignore a message.
        let is_telling =
            site.has_effect || has_higher_rate(site, lasting_ns, before_ns, RATE_FACTOR_OF_POLLING);
        is_telling && visits(site, lasting_ns) >= LEAST_VISITS
    };
    let mut repeated = Vec::from_iter(sites.iter().copied().filter(repeats));
    // A task that has effects polls for nothing: its waits are those of its main loop.
    let working = Vec::from_iter(repeated.iter().filter(|it| it.has_effect).map(|it| (it.node, it.task)));
    repeated.retain(|site| !is_wait(site) || !working.contains(&(site.node, site.task)));
    repeated.compact_sort_by_key(|site| Reverse(growth(site, before_ns, lasting_ns)));
    // Either side of an exchange may be at fault, so the first two nodes each get a place.
    for node in nodes.iter().take(2).rev() {
        if let Some(place) = repeated.iter().position(|site| site.node == *node) {
            repeated[..=place].rotate_right(1);
        }
    }

    let heading = format!("The code that repeats without progress, since {} ms:", millis(lasting_ns.start));
    let times = |site| (site, counted(visits(site, lasting_ns), "time"));
    excerpt.list(&heading, repeated.into_iter().map(times).collect(), MOST_REPEATED);
}

/// The code among `sites` that has run for the last time before the stall has settled.
pub(super) fn tell_ceased(sites: &[&Site], periods: &StallPeriods, excerpt: &mut Excerpt<'_>) {
    // An idle task has ceased to wait anew, too.
    let has_ceased = |site: &&Site| site.last().time_ns < periods.lasting_ns.start && !is_wait(site);
    // What has ceased long after the onset is a consequence.
    let onset_ns = periods.whole_ns.start + length_ns(&periods.whole_ns) / ONSET_WITHIN_ONE_IN;
    let (mut ceased, later): (Vec<_>, Vec<_>) =
        sites.iter().copied().filter(has_ceased).partition(|site| site.last().time_ns <= onset_ns);
    recent_and_rare_first(&mut ceased, &|site| (site.last().steps, site.visits.len() as u64));
    ceased.extend(later);

    let last = |site| (site, format!("last at {} ms", millis(Site::last(site).time_ns)));
    excerpt.list("The code that no longer runs:", ceased.into_iter().map(last).collect(), MOST_CEASED);
}

/// The code that runs more often although less work is done, and the code at which the work goes on after its pauses.
pub(super) fn tell_slowdown(sites: &Sites, slowdown: &Slowdown, excerpt: &mut Excerpt<'_>) {
    let Slowdown { calm_ns, slow_ns, .. } = slowdown;

    let resuming = Vec::from_iter(after_pauses(sites, slowdown));
    excerpt.list("The slowed work goes on here after its pauses:", resuming, 1);

    let has_increased =
        |site: &&Site| visits(site, slow_ns) >= LEAST_VISITS && is_more_frequent(site, slow_ns, calm_ns);
    let mut increased = Vec::from_iter(sites.all.iter().filter(has_increased));
    increased.compact_sort_by_key(|site| Reverse(growth(site, calm_ns, slow_ns)));
    let counts = |site| (site, format!("from {} to {} times", visits(site, calm_ns), visits(site, slow_ns)));
    let heading = "The code that runs more often in the slow period than in the calm one:";
    excerpt.list(heading, increased.into_iter().map(counts).collect(), MOST_INCREASED);
}

/// The site that follows most of the idle time, in the task with the most sites that have slowed down.
///
/// Other tasks carry the work together with heartbeats, which hide its pauses.
fn after_pauses<'a>(sites: &'a Sites, slowdown: &Slowdown) -> Option<(&'a Site, String)> {
    let Slowdown { calm_ns, slow_ns, .. } = slowdown;
    let has_slowed = |site: &Site| {
        visits(site, calm_ns) >= LEAST_VISITS_OF_WORK && is_more_frequent(site, calm_ns, slow_ns)
    };

    let mut by_task = OrderedMap::<_, Vec<&Site>>::new();
    for site in sites.all.iter().filter(|site| site.has_effect) {
        // A new site may do the work of one that has slowed down.
        if is_more_frequent(site, calm_ns, slow_ns) || visits(site, calm_ns) == 0 {
            by_task.entry((site.node, site.task)).or_default().push(site);
        }
    }
    let work =
        by_task.into_values().max_by_key(|work| work.iter().filter(|site| has_slowed(site)).count())?;

    let mut in_order = Vec::new();
    for (place, site) in work.iter().enumerate() {
        let slow = site.visits.iter().filter(|visit| slow_ns.contains(&visit.time_ns));
        in_order.extend(slow.map(|visit| (visit.time_ns, visit.steps, place)));
    }
    in_order.compact_sort();

    let mut pauses_ns = vec![0; work.len()];
    let mut previous_ns = slow_ns.start;
    for (time_ns, _, place) in in_order {
        pauses_ns[place] += time_ns - previous_ns;
        previous_ns = time_ns;
    }

    let (site, pause_ns) = work.into_iter().zip(pauses_ns).max_by_key(|(_, pause_ns)| *pause_ns)?;
    let percent = 100 * pause_ns / length_ns(slow_ns);
    if percent < LEAST_PAUSE_PERCENT {
        return None;
    }
    Some((site, format!("after {percent} % of the time")))
}

fn is_wait(site: &Site) -> bool {
    matches!(site.first().action, Action::Wait(_))
}

fn visits(site: &Site, period_ns: &Range<u64>) -> u64 {
    site.visits.iter().filter(|visit| period_ns.contains(&visit.time_ns)).count() as u64
}

fn length_ns(period_ns: &Range<u64>) -> u64 {
    (period_ns.end - period_ns.start).max(1)
}

fn is_more_frequent(site: &Site, period_ns: &Range<u64>, other_ns: &Range<u64>) -> bool {
    has_higher_rate(site, period_ns, other_ns, RATE_FACTOR)
}

fn has_higher_rate(site: &Site, period_ns: &Range<u64>, other_ns: &Range<u64>, factor: u64) -> bool {
    let scaled = |period_ns, by_ns| u128::from(visits(site, period_ns)) * u128::from(length_ns(by_ns));
    scaled(period_ns, other_ns) > u128::from(factor) * scaled(other_ns, period_ns)
}

/// Ranks the sites. Code that carries the messages of several others has their mean growth, and so comes after the one that has changed.
fn growth(site: &Site, earlier_ns: &Range<u64>, later_ns: &Range<u64>) -> u64 {
    // A wait follows each effect, and says less.
    let weight = if site.has_effect { 100 } else { 50 };
    weight * visits(site, later_ns) / (visits(site, earlier_ns) + 1)
}
