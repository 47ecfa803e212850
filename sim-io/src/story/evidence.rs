//! Reads a failure: as sentences, and for the nodes and values that it is about.
//!
//! Where a program has reported it as free text, this is a guess, which only selects what a story shows.
//!
//! Not here: the records that prove a failure (`proof.rs`).

use sim_ordered::CompactSort;
use sim_runtime::NodeId;
use sim_runtime::details::Details;
use sim_runtime::event::{Event, Value};
use sim_runtime::verdict::{Category, Failure};

use super::description::without_middle;
use super::entries::TimelineEntries;
use super::output::{self, Severity};

/// Longer evidence keeps its lines.
const LONGEST_PARAGRAPH: usize = 300;
/// The evidence of a crash or a stuck run quotes output and lists tasks. So many of its lines are told, in this length.
const MOST_QUOTED: usize = 8;
const LONGEST_QUOTED: usize = 290;

/// The words with which the first sentence about a failure begins.
pub(super) fn heading(failure: &Failure) -> String {
    format!("{}: ", failure.property.to_uppercase())
}

/// The property and the evidence of a failure, as one sentence or as lines.
pub(super) fn sentences(failure: &Failure, entries: &TimelineEntries) -> Vec<String> {
    let details = failure.details();
    let evidence = failure.without_stacks().evidence;
    let in_one_line = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let is_simulators = failure.category == Category::Crash || failure.category.is_about_progress();
    let text = if is_simulators { with_names(&evidence, entries) } else { evidence.clone() };
    let is_long_list = failure.category == Category::Stuck && text.len() > LONGEST_PARAGRAPH;
    let abridged = details.abridged().filter(|_| is_long_list).map(|abridged| with_names(&abridged, entries));

    let frames = if failure.category == Category::Crash { frames(&evidence, details) } else { Vec::new() };
    let numbered = abridged.as_ref().unwrap_or(&text).lines().enumerate();
    let (mut numbers, mut lines): (Vec<usize>, Vec<&str>) =
        numbered.filter(|(_, line)| !line.trim().is_empty()).unzip();
    // Only layout: a long first line is wrapped between its clauses, and all of them are shown.
    let mut clauses = Vec::from_iter(lines.first().copied());
    if is_long_list {
        clauses = clauses.into_iter().flat_map(|line| line.split("; ")).collect();
    }

    let is_paragraph = text.len() <= LONGEST_PARAGRAPH || lines.len() <= 1 && clauses.len() <= 1;
    let first = in_one_line(if is_paragraph { &text } else { clauses[0] });
    let heading = heading(failure);
    if is_paragraph {
        return vec![format!("{heading}{}.", first.trim_end_matches('.'))];
    }
    let mut sentences = vec![format!("{heading}{first}")];
    sentences.extend(
        clauses[1..]
            .iter()
            .map(|clause| format!("  {}", without_middle(&in_one_line(clause), LONGEST_QUOTED))),
    );
    numbers.remove(0);
    lines.remove(0);
    if !is_simulators {
        sentences.extend(lines.iter().map(|line| format!("  {}", line.trim_end())));
        return sentences;
    }

    let mut places = Vec::from_iter((0..lines.len()).filter(|place| !frames.contains(&numbers[*place])));
    places.compact_sort_by_key(|place| {
        std::cmp::Reverse(output::severity(lines[*place].trim_start()) >= Severity::Error)
    });
    places.truncate(MOST_QUOTED);
    places.compact_sort();
    let told = |place: &usize| {
        format!(
            "  {}",
            without_middle(&in_one_line(&output::without_metadata(lines[*place].trim())), LONGEST_QUOTED)
        )
    };
    sentences.extend(places.iter().map(told));
    sentences.extend(
        (lines.len() > places.len())
            .then(|| format!("  ({} more lines are in the report)", lines.len() - places.len())),
    );
    sentences
}

/// The numbers of the lines of `evidence` that are frames of a stack. Programs indent these further than their other lines.
fn frames(evidence: &str, details: &Details) -> Vec<usize> {
    let remarks = details.remarks();
    let mut frames = Vec::new();
    let mut offset = 0;
    for (number, line) in evidence.split_inclusive('\n').enumerate() {
        // In a remark, only the lines with this indentation are the program's.
        let is_in_remark = remarks.iter().any(|remark| remark.contains(&offset));
        let printed = line.strip_prefix("    ").or((!is_in_remark).then_some(line));
        frames.extend(printed.is_some_and(|line| line.starts_with(['\t', ' '])).then_some(number));
        offset += line.len();
    }
    frames
}

/// Replaces the id of a node at the start of `evidence` by the program's name for it. Users' own evidence can begin so too.
fn with_names(evidence: &str, entries: &TimelineEntries) -> String {
    let named = |(node, name): (&NodeId, &String)| {
        Some(format!("{name} {}", evidence.strip_prefix(&format!("{node} "))?))
    };
    entries.names().iter().find_map(named).unwrap_or_else(|| evidence.to_owned())
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_' && c != '.').map(|word| word.trim_matches('.'))
}

/// The node that has failed, or else those that the sentence names. Users' checks report their nodes only as text.
pub(super) fn named_nodes(details: &Details, entries: &TimelineEntries) -> Vec<NodeId> {
    details.node.map_or_else(|| nodes_in(&details.sentence, entries), |node| vec![node])
}

fn nodes_in(evidence: &str, entries: &TimelineEntries) -> Vec<NodeId> {
    let is_named = |(node, name): &(&NodeId, &String)| {
        let is_name = |word: &str| word == *name || word == node.to_string();
        // A host name may have a hyphen.
        let hosts = evidence.split(|c: char| !c.is_alphanumeric() && !"_-".contains(c));
        **node != NodeId::HOST && words(evidence).chain(hosts).any(is_name)
    };
    entries.names().iter().filter(is_named).map(|(node, _)| *node).collect()
}

/// Whether a field of the event stands in the evidence. Users' checks report their values only as text.
pub(super) fn has_value_of(event: &Event, evidence: &str) -> bool {
    event.fields().iter().any(|(_, value)| match value {
        Value::Bool(_) => false,
        Value::Text(text) => !text.is_empty() && evidence.contains(text.as_str()),
        number => words(evidence).any(|word| word == number.to_string()),
    })
}
