//! Page: a run as one self-contained HTML file, to look at and to search.
//!
//! ```text
//!   entries, spans, proof ──as JSON──► page/page.html ◄── page.css, page.js, plot.js
//! ```
//!
//! The failure is plain text of the page, so that it can be read without the script.
//!
//! Invariants: everything that comes from a run is escaped; the page loads nothing.

use std::collections::BTreeSet;

use linearizability::html::{STYLE, escaped};
use serde_json::{Value, json};
use sim_ordered::CompactSort;
use sim_runtime::NodeId;

use super::account::Story;
use super::cited::Mention;
use super::description::{Origin, Weight};
use super::devices::millis;
use super::entries::{Passage, TimelineEntries, TimelineEntry};
use super::labels::Track;
use super::opening::Opening;
use super::operations::TimedOperation;
use super::proof::{LEADS_TO, Proof};
use super::side_by_side::SideBySide;
use super::spans::{TimelineSpan, spans};
use super::{certainty, certainty_plot};
use crate::plan::{IDLE, MomentFault, PROBING};

/// The page of a run. `told` are the records that a story of it has.
pub(super) fn as_page(story: &Story, told: &BTreeSet<u64>, title: &str) -> String {
    let Story { entries, proof, .. } = story;
    let operations = [TimedOperation::of_entries(entries), story.operations.clone()].concat();
    let opening = Opening::of(story);
    let verdict = opening.rule.first().map_or("No failure.", String::as_str);
    let mut data = json!({
        "nodes": entries.names().iter().map(|(node, name)| json!([node.0, name])).collect::<Vec<_>>(),
        "roots": proof.roots,
    });
    // The macro would copy these long lists.
    data["records"] = entries.iter().map(|(ordinal, entry)| record(ordinal, entry, told)).collect();
    data["spans"] = spans(entries).iter().map(|span| lasting(entries, span)).collect();
    data["operations"] = operations.iter().map(plotted).collect();
    let overlap = story.diagnosis.overlap.as_ref().map(SideBySide::html).unwrap_or_default();
    let parts = [
        ("title", escaped(title)),
        ("style", [STYLE, include_str!("page/page.css")].concat()),
        ("script", [include_str!("page/page.js"), include_str!("page/plot.js")].concat()),
        ("verdict", linked(verdict)),
        ("certainty", certainty_section(story)),
        ("failure", explanation(&opening, proof) + &overlap),
        // A text in a run must not end the script.
        ("data", serde_json::to_string(&data).expect("its keys are texts").replace('<', "\\u003c")),
    ];
    // In one pass: a text in a run may look like a placeholder.
    let fill = |piece: &str| match piece.split_once("}}") {
        Some((name, rest)) => {
            parts.iter().filter(|(known, _)| *known == name).map(|(_, part)| &**part).chain([rest]).collect()
        }
        None => piece.to_owned(),
    };
    include_str!("page/page.html").split("{{").map(fill).collect::<Vec<String>>().concat()
}

#[doc(hidden)]
impl Story {
    /// The faults that began before the failure, each with its time.
    pub fn faults(&self) -> Vec<String> {
        let is_early = |span: &TimelineSpan| self.proof.noticed.is_none_or(|noticed| span.begins < noticed);
        let sentence =
            |span: TimelineSpan| format!("{}: {}", millis(span.from_ns), self.entries.brief(span.begins));
        spans(&self.entries)
            .into_iter()
            .filter(|span| is_fault(span) && is_early(span))
            .map(sentence)
            .collect()
    }

    /// The number of conditions of the whole run that the failure needs.
    pub fn needed_conditions(&self) -> usize {
        self.proof.needs.iter().filter(|need| need.is_condition).count()
    }
}

/// Probes and idle time are on the tracks of faults, and are none.
fn is_fault(span: &TimelineSpan) -> bool {
    Track::Fault.has(&span.track) && !is_steering(&span.name)
}

/// Idle time and probes are planned as faults, and are not counted as such.
pub(super) fn is_steering(fault_name: &str) -> bool {
    [IDLE, PROBING].iter().any(|name| name.as_str() == fault_name)
}

/// `[name, function, from, to, result, record]`, as the script reads it.
fn plotted(operation: &TimedOperation) -> Value {
    let TimedOperation { name, from_ns, to_ns, completion, record, .. } = operation;
    json!([name, operation.function(), from_ns, to_ns, completion.name(), record])
}

/// `[time, node, life, text, kind, extent, causes, way]`, as the script reads it.
fn record(ordinal: u64, entry: &TimelineEntry, told: &BTreeSet<u64>) -> Value {
    let TimelineEntry { time_ns, node, incarnation, description, passage } = entry;
    let kind = match passage {
        Passage::Sent { .. } | Passage::Received { .. } => 1,
        Passage::None if description.span.is_on(Track::Operation) => 2,
        Passage::None if description.span.is_on(Track::Fault) || description.origin == Origin::Fault => 4,
        Passage::None if description.origin == Origin::Device => 3,
        Passage::None => 0,
    };
    let extent = match description.weight {
        _ if told.contains(&ordinal) => 2,
        Weight::Detail => 0,
        _ => 1,
    };
    let way = match passage {
        Passage::None => Value::Null,
        Passage::Sent { to, arrivals, lost } => json!([true, to.0, arrivals, lost]),
        Passage::Received { from, sent, .. } => json!([false, from.0, sent, null]),
    };
    let note = Some(&description.note).filter(|note| !note.is_empty()).map(|note| format!(" [{note}]"));
    let text = description.text.clone() + &note.unwrap_or_default();
    let mut causes: Vec<u64> = description.causes.iter().chain(&description.before).copied().collect();
    causes.retain(|cause| *cause < ordinal);
    causes.compact_sort();
    causes.dedup();
    json!([time_ns, node.0, incarnation, text, kind, extent, causes, way])
}

fn lasting(entries: &TimelineEntries, span: &TimelineSpan) -> Value {
    let struck: Vec<u16> = entries[span.begins].description.struck.iter().map(|NodeId(node)| *node).collect();
    json!({
        "node": span.node.0,
        "track": if Track::Fault.has(&span.track) && !is_fault(span) { "workload" } else { &span.track },
        "name": MomentFault::short_name(&span.name),
        "begins": span.begins,
        "ends": span.ends,
        "from": span.from_ns,
        "to": span.to_ns,
        "struck": struck,
    })
}

/// When the failure became certain. It is empty unless that was searched for.
fn certainty_section(story: &Story) -> String {
    let Some(found) = &story.certainty else { return String::new() };
    let text = titled("The deciding step", &certainty::sentences(story));
    let Some(plot) = certainty_plot::svg(found) else { return text };

    let open = if certainty_plot::has_content(found) { " open" } else { "" };
    format!(
        r#"{text}<details id="certainty"{open}><summary>Share of reruns that fail</summary>{plot}</details>"#
    )
}

/// All but the first sentence of `opening`, and what the failure needs.
fn explanation(opening: &Opening, proof: &Proof) -> String {
    let Opening { rule, cause, code, evidence, observations, .. } = opening;
    let mut html = paragraphs(rule.get(1..).unwrap_or_default());
    html.extend(cause.iter().map(|cause| format!(r#"<p class="cause"><b>Cause:</b> {}</p>"#, linked(cause))));

    if !code.is_empty() {
        html += &format!("<h2>{}</h2>", code.heading.trim_end_matches(':'));
    }
    for (sentence, frames) in code.sentences.iter().zip(&code.frames) {
        let class = if sentence.starts_with(' ') { "item" } else { "lead" };
        let frames =
            String::from_iter(frames.iter().map(|frame| format!("<br><code>{}</code>", escaped(frame))));
        html += &format!(r#"<p class="{class}">{}{frames}</p>"#, linked(sentence.trim()));
    }

    html += &match evidence.split_first() {
        Some((first, harm)) if first == LEADS_TO => titled(LEADS_TO.trim_end_matches(':'), harm),
        _ if cause.is_none() && code.is_empty() => paragraphs(evidence),
        _ => titled("Further evidence", evidence),
    };
    html += &titled("Observations", observations);

    if !proof.needs.is_empty() {
        html += "<h2>Each fault, and what is different without it</h2>";
    }
    html.extend(
        proof.needs.iter().map(|it| format!("<p>{}<br>{}</p>", linked(&it.fault), linked(&it.without))),
    );
    html
}

/// Without sentences, it has no heading either.
fn titled(heading: &str, sentences: &[String]) -> String {
    if sentences.is_empty() { String::new() } else { format!("<h2>{heading}</h2>{}", paragraphs(sentences)) }
}

fn paragraphs(sentences: &[String]) -> String {
    sentences.iter().map(|sentence| format!("<p>{}</p>", linked(sentence.trim()))).collect()
}

/// A text as HTML, in which `#76` leads to that record.
fn linked(text: &str) -> String {
    let piece = |(words, mention): (&str, Option<Mention>)| {
        let link = mention.map(|it| {
            format!(r#"<button type="button" class="record" data-record="{}">{it}</button>"#, it.0)
        });
        escaped(words) + &link.unwrap_or_default()
    };
    Mention::split(text).into_iter().map(piece).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_links_and_everything_else_is_text() {
        let link = |number| {
            format!(r##"<button type="button" class="record" data-record="{number}">#{number}</button>"##)
        };
        assert_eq!(linked("n1 <b> (#76), then #8"), format!("n1 &lt;b&gt; ({}), then {}", link(76), link(8)));
        assert_eq!(linked("c2#4 # 5 # #007"), "c2#4 # 5 # #007");
    }
}
