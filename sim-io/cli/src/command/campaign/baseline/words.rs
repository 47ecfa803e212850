//! The report of a loss: both figures, the settings that it needs, and the code that waits longer or does more.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use sim_io::simulation::{Core, Measure};
use sim_runner::scenario::Scenario;

use super::loss::{Loss, Pair, margin};
use super::settings::Settings;
use crate::numbers::{counted, grouped};

const MOST_WAITS: usize = 3;
const MOST_SOURCES: usize = 2;

/// In thousandths of the time. A task spends so much in the wait at which it is idle, and a client in that for its answer.
const USUAL_SHARE: u64 = 500;

/// In thousandths of the time. A wait of the leader alone has at most a seventh of the time of seven servers.
const LEAST_GROWTH: u64 = 15;

/// The first of `losses` is explained.
pub(super) fn report(
    file: &str,
    losses: &[Loss<'_>],
    pairs: &[Pair<'_>],
    settings: &Settings,
    calm: &Core,
) -> Vec<String> {
    let first = &losses[0];
    let mut lines = vec![format!("loss: operations cost more than in {file}")];
    lines.extend(losses.iter().map(|loss| format!("  {}", figures(loss, pairs.len()))));
    lines.extend(other_figures(first.example, losses));
    lines.push(format!("  settings: {}", needed_settings(first, pairs, settings)));

    let sources = grown_sources(first.example, calm);
    let waits = grown_waits(first, pairs, !sources.is_empty(), calm);
    // A few slow operations hardly change the share of a wait in the whole run.
    let has_lost = |measure| losses.iter().any(|loss| loss.measure == measure);
    let tail = losses.iter().find(|loss| loss.measure == Measure::LatencyP99);
    let tail = tail.filter(|_| waits.is_empty() || !has_lost(Measure::Latency));
    let slowest = tail.map(|loss| waits_of_slowest(loss.example.seed, calm)).unwrap_or_default();

    let code = [waits, slowest, sources].concat();
    if code.is_empty() {
        lines.push(format!("  no wait of a task has grown in seed {}", first.example.seed));
    }
    [lines, code].concat()
}

/// For each count of messages, syncs or bytes that has grown, the task that has added most to it, and its code. The largest
/// growth comes first.
fn grown_sources(pair: Pair<'_>, calm: &Core) -> Vec<String> {
    let mut grown = Vec::new();
    for (measure, tasks) in &pair.now.sources {
        let of_baseline = pair.before.sources.get(measure);
        let before = |task: &str| of_baseline.and_then(|tasks| tasks.get(task)).copied().unwrap_or(0);
        let changes = tasks.iter().map(|(task, now)| (*measure, task.as_str(), before(task), *now));
        let most =
            changes.filter(|(.., before, now)| now > before).max_by_key(|(.., before, now)| now - before);
        grown.extend(most.filter(|_| pair.size(*measure) >= Some(margin(*measure))));
    }
    // More bytes follow from more messages or syncs of the same task, which come first. But other code sends than writes.
    let is_of_disk = |measure: Measure| matches!(measure, Measure::Syncs | Measure::BytesWritten);
    let mut told = BTreeSet::new();
    grown.retain(|(measure, task, ..)| told.insert((*task, is_of_disk(*measure))));

    let size = |measure: Measure| pair.size(measure).unwrap_or_default();
    grown.sort_by(|(one, ..), (other, ..)| size(*other).total_cmp(&size(*one)));
    grown.truncate(MOST_SOURCES);
    if grown.is_empty() || pair.before.sources.is_empty() {
        return Vec::new();
    }

    let sources = Vec::from_iter(grown.iter().map(|(measure, task, ..)| (*measure, *task)));
    let places = calm.places_of_sources(&calm.timeline(pair.seed), &sources);
    let mut lines = vec![format!("  the tasks that do more in seed {}:", pair.seed)];
    for ((measure, task, before, now), places) in grown.into_iter().zip(places) {
        let [before, now] = [before, now].map(|figure| shown(measure, figure));
        lines.push(format!("    from {before} to {now} {}: {task}", name(measure)));
        lines.extend(places.into_iter().map(|place| format!("      {place}")));
    }
    lines
}

fn waits_of_slowest(seed: u64, calm: &Core) -> Vec<String> {
    let waits = calm.waits_of_slowest(&calm.timeline(seed));
    let heading = format!(
        "  the waits during the slowest operations of seed {seed}, against the whole run, summed over all nodes:"
    );
    let heading = (!waits.is_empty()).then_some(heading);
    heading.into_iter().chain(waits.iter().map(|wait| format!("    {wait}"))).collect()
}

/// The further runs end as soon as one loss is clear, so others may be unconfirmed.
fn other_figures(pair: Pair<'_>, losses: &[Loss<'_>]) -> Option<String> {
    let mut measures = Vec::from_iter(pair.before.figures.keys().copied());
    measures.retain(|measure| pair.size(*measure) >= Some(margin(*measure)));
    measures.retain(|measure| losses.iter().all(|loss| loss.measure != *measure));

    let changes = Vec::from_iter(measures.into_iter().map(|it| format!("{} {}", name(it), change(it, pair))));
    (!changes.is_empty()).then(|| format!("  also in seed {}: {}", pair.seed, changes.join("; ")))
}

/// `from 489 to 404 (-17 %)`
fn change(measure: Measure, pair: Pair<'_>) -> String {
    let [before, now] = [pair.before, pair.now].map(|run| run.figures[&measure]);
    let percent = (before > 0).then(|| format!(" ({:+.0} %)", 100.0 * now as f64 / before as f64 - 100.0));
    format!("from {} to {}{}", shown(measure, before), shown(measure, now), percent.unwrap_or_default())
}

fn figures(loss: &Loss<'_>, runs: usize) -> String {
    let Loss { measure, seeds, example, further } = loss;
    let shown = |figure: &u64| shown(*measure, *figure);
    let confirmation = match further.iter().min().zip(further.iter().max()) {
        Some((least, most)) => {
            format!(", and between {} and {} in {} further runs", shown(least), shown(most), further.len())
        }
        None => String::new(),
    };
    format!(
        "{}: {} in seed {}{confirmation}; worse in {} of {}",
        name(*measure),
        change(*measure, *example),
        example.seed,
        seeds.len(),
        counted(runs as u64, "calm run"),
    )
}

fn name(measure: Measure) -> &'static str {
    match measure {
        Measure::Rate => "operations a second",
        Measure::Successes => "successful operations",
        Measure::Latency => "mean latency",
        Measure::LatencyP25 => "25th percentile of latency",
        Measure::LatencyP99 => "99th percentile of latency",
        Measure::Messages => "messages per operation",
        Measure::Syncs => "syncs per operation",
        Measure::BytesSent => "bytes sent per operation",
        Measure::BytesWritten => "bytes written per operation",
    }
}

fn shown(measure: Measure, thousandths: u64) -> String {
    let number = |value: f64| match value {
        ..10.0 => format!("{value:.2}"),
        ..100.0 => format!("{value:.1}"),
        _ => grouped(value.round() as u64),
    };
    match measure {
        Measure::Latency | Measure::LatencyP25 | Measure::LatencyP99 => {
            format!("{} ms", number(thousandths as f64 / 1e6))
        }
        Measure::Successes => grouped(thousandths / 1_000),
        _ => number(thousandths as f64 / 1e3),
    }
}

fn needed_settings(loss: &Loss<'_>, pairs: &[Pair<'_>], settings: &Settings) -> String {
    // A run that has lost a little belongs to neither side.
    let is_unaffected = |pair: &Pair<'_>| pair.size(loss.measure) < Some(margin(loss.measure) / 2.0);
    let decided = pairs.iter().filter(|pair| loss.seeds.contains(&pair.seed) || is_unaffected(pair));
    let seeds = Vec::from_iter(decided.map(|pair| pair.seed));
    let unaffected = (seeds.len() - loss.seeds.len()) as u64;

    let (conditions, meeting) = settings.separating(&seeds, &loss.seeds);
    if conditions.is_empty() {
        return match unaffected {
            0 => "any; no run is unaffected".to_owned(),
            _ => format!("none separates the runs that lost from the {unaffected} that were unaffected"),
        };
    }
    let lost = meeting.iter().filter(|seed| loss.seeds.contains(seed)).count();
    format!(
        "{} (in {lost} of the {} runs that lost, and in {} of the {unaffected} that were unaffected)",
        Vec::from_iter(conditions.iter().map(ToString::to_string)).join(" and "),
        loss.seeds.len(),
        meeting.len() - lost,
    )
}

fn grown_waits(loss: &Loss<'_>, pairs: &[Pair<'_>], has_other_lead: bool, calm: &Core) -> Vec<String> {
    let Pair { seed, before, now } = loss.example;
    let share_before = |wait: &String| before.waits.get(wait).copied().unwrap_or(0);
    let mut grown = Vec::from_iter(now.waits.iter().map(|(wait, share)| (wait, share_before(wait), *share)));
    grown.retain(|(_, before, now)| *now >= before.saturating_add(LEAST_GROWTH));

    // A wait that has grown by chance has not in the other runs that lost.
    let lost = Vec::from_iter(pairs.iter().filter(|pair| loss.seeds.contains(&pair.seed)));
    let has_grown = |wait: &String, pair: &Pair<'_>| pair.now.waits.get(wait) > pair.before.waits.get(wait);
    grown.retain(|(wait, ..)| 2 * lost.iter().filter(|pair| has_grown(wait, pair)).count() >= lost.len());

    // Idle tasks and clients wait a little longer after any loss.
    let is_usual = |(_, before, now): &(&String, u64, u64)| *before >= USUAL_SHARE && 2 * now < 3 * before;
    if has_other_lead || !grown.iter().all(is_usual) {
        grown.retain(|wait| !is_usual(wait));
    }
    if grown.is_empty() {
        return Vec::new();
    }

    // A wait that is new comes before that of a task which merely has less work.
    let rank = |(_, before, now): &(&String, u64, u64)| 1_000 * now / (before + LEAST_GROWTH);
    grown.sort_by_key(|wait| Reverse(rank(wait)));
    let highest = rank(&grown[0]);
    grown.retain(|wait| 4 * rank(wait) >= highest);
    grown.truncate(MOST_WAITS);
    let waits = Vec::from_iter(grown.iter().map(|(wait, ..)| (*wait).clone()));
    let places = calm.places_of_waits(&calm.timeline(seed), &waits);

    let mut lines =
        vec![format!("  the waits that grew in seed {seed}, in shares of the time of an average node:")];
    let mut shown = BTreeSet::new();
    for ((wait, before, now), places) in grown.into_iter().zip(places) {
        lines.push(format!("    from {} % to {} %: {wait}", (before + 5) / 10, (now + 5) / 10));
        lines
            .extend(places.into_iter().filter(|it| shown.insert(it.clone())).map(|it| format!("      {it}")));
    }
    lines
}
