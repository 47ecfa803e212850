//! Says when a failure became certain, and what the program did there.
//!
//! Not here: the search (`sim_runner::certainty`), the plot (`certainty_plot.rs`).

use sim_runner::certainty::{Action, Certainty, Cut, Event, Onset, Point, Rise};
use sim_runtime::NodeId;
use sim_runtime::words::shortened;

use super::account::Story;
use super::description::Weight;
use super::devices::millis;
use super::entries::{Passage, TimelineEntries};

/// A record may quote a whole message.
const LONGEST_RECORD: usize = 100;

/// The sentences of the section, if `story` has a search. Those of events are indented.
pub(super) fn sentences(story: &Story) -> Vec<String> {
    let Some(certainty) = &story.certainty else { return Vec::new() };
    let code = &story.diagnosis.code;
    let events = &certainty.events;

    // The healthy nodes of a stall are left out.
    let is_shown = |event: &&Event| {
        code.stuck.is_empty() || event.node == NodeId::HOST || code.stuck.contains(&event.node)
    };
    let list = |heading: Option<String>, events: &[Event], run| {
        let in_words = |event| format!("  {}", event_in_words(event, &story.entries, run));
        let lines = Vec::from_iter(events.iter().filter(is_shown).map(in_words));
        Vec::from_iter(heading.filter(|_| !lines.is_empty()).into_iter().chain(lines))
    };

    let mut sentences = vec![headline(certainty)];
    sentences.extend(list(None, &events.deciding, Run::Failing));
    sentences.extend(list(Some("Then:".to_owned()), &events.following, Run::Failing));
    let until = millis(events.until_ns);
    // The lost work has the code that has ceased.
    if code.lost_work.is_empty() {
        sentences.extend(list(
            Some(format!("For the last time, up to {until}:")),
            &events.last,
            Run::Failing,
        ));
    }
    let heading = format!("Only in reruns without the failure, up to {until}:");
    sentences.extend(list(Some(heading), &events.missing, Run::Passing));
    sentences
}

fn headline(certainty: &Certainty) -> String {
    let failure = &certainty.failure;
    let name = if failure.is_of_premise() { "The first broken rule" } else { "The failure" };
    let cut = match certainty.cut {
        None => "",
        Some(Cut::Budget) => " The runs are too long for a full search.",
        Some(Cut::Stopped) => " The time limit or a signal has ended the search.",
    };

    let became = |how: &str, rise: Rise| {
        let after = millis(rise.after.time_ns);
        let when = if rise.is_one_step() {
            format!("at {after}")
        } else {
            format!("between {} and {after}", millis(rise.before.time_ns))
        };
        let lead = millis(failure.time_ns - rise.after.time_ns);
        format!("{name} became {how} {when}, {lead} before its symptom: {}.", shares(rise))
    };
    if let Some(rise) = certainty.earlier_rise {
        return became("likely", rise) + cut;
    }

    let finding = match certainty.onset {
        Onset::FromStart(start) => {
            format!("{name} is certain from the start: {} fail.", continuations(start))
        }
        Onset::Within(rise) => became("certain", rise),
        Onset::Gradual(before) => format!(
            "{name} has no deciding step: {} fail already from {}.",
            continuations(before),
            millis(before.time_ns)
        ),
        Onset::AtSymptom(Point { failed: 0, runs, time_ns, .. }) => format!(
            "{name} is not certain before its symptom: at {}, none of {runs} reruns fails.",
            millis(time_ns)
        ),
        Onset::AtSymptom(before) => format!(
            "{name} is not certain before its symptom: at {}, only {} fail.",
            millis(before.time_ns),
            continuations(before)
        ),
        Onset::Unknown => "It is not known which step has decided the failure.".to_owned(),
    };
    finding + cut
}

fn continuations(point: Point) -> String {
    format!("{} of {} reruns", point.failed, point.runs)
}

fn shares(rise: Rise) -> String {
    let Point { failed, runs, .. } = rise.before;
    let earlier = if rise.is_one_step() { "one step earlier" } else { "before" };
    format!("{} fail from there, and {failed} of {runs} {earlier}", continuations(rise.after))
}

/// Where an event has occurred. Only the failing run has entries for its records.
#[derive(Copy, Clone, PartialEq, Eq)]
enum Run {
    Failing,
    Passing,
}

fn event_in_words(event: &Event, entries: &TimelineEntries, run: Run) -> String {
    let node = if event.node == NodeId::HOST { "the host".to_owned() } else { entries.name(event.node) };
    let actor = match event.task {
        Some(name) => format!("{} of {node}", task(name)),
        None => node,
    };

    let action = match event.action {
        Action::Record(ordinal) if run == Run::Failing && has_words(entries, ordinal) => {
            let is_of_host = entries[ordinal].node == NodeId::HOST;
            let sentence = if is_of_host { entries.brief(ordinal) } else { entries.sentence(ordinal) };
            format!("{} (#{ordinal})", shortened(sentence.trim(), LONGEST_RECORD))
        }
        Action::Record(_) => format!("{actor} runs"),
        Action::Condition(name) => format!("{actor} gets a random value for \"{name}\""),
        Action::Number => format!("{actor} draws a random number"),
        Action::Wake(name) => format!("{actor} wakes {}", task(name)),
        Action::Wait(reason) => format!("{actor} waits for {reason}"),
    };

    let mut text = format!("{}: {action}", millis(event.time_ns));
    for (depth, caller) in event.callers.iter().enumerate() {
        let mut caller = caller.clone();
        if depth > 0
            && let Some((file, _)) = &mut caller.source
        {
            // The innermost frame has shown the folder, and the section must fit on a screen.
            file.drain(..file.rfind('/').map_or(0, |slash| slash + 1));
        }
        text += &format!("{} {caller}", if depth == 0 { ", in" } else { ", from" });
    }
    text
}

/// A record that only an invariant reads has its fields in place of words.
fn has_words(entries: &TimelineEntries, ordinal: u64) -> bool {
    if ordinal >= entries.len() {
        return false;
    }
    let entry = &entries[ordinal];
    let is_of_plan = entry.node == NodeId::HOST;
    is_of_plan || entry.description.weight > Weight::Detail || !matches!(entry.passage, Passage::None)
}

fn task(name: &str) -> String {
    if name.is_empty() { "a task".to_owned() } else { format!("task `{name}`") }
}
