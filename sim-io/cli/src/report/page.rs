//! The result of a campaign as one HTML page: the verdict, each kind of failure, and what was not tested.
//!
//! Invariants: everything that comes from a run or a file is escaped; the page has no script, and loads nothing.

use sim_io::checks::linearizability::html::STYLE;

use super::kinds::{self, KindOfFailure, markup};
use super::summary;
use crate::files::outcome::Outcome;
use crate::numbers::{counted, grouped};
use crate::status::Status;

pub(crate) fn of(outcome: &Outcome, status: Status, verdict: &str) -> String {
    let shard = outcome.shard.map(|shard| format!(", shard {shard}")).unwrap_or_default();
    let scope = format!(
        "{} in {:.1} s, {} s of virtual time; --seeds {}{shard} {}",
        counted(outcome.runs, "run"),
        outcome.wall_ms as f64 / 1e3,
        grouped(outcome.virtual_ns / 1_000_000_000),
        outcome.seeds,
        outcome.flags,
    );
    let kinds = kinds::all(outcome);
    let mut body = banner(status, verdict) + &format!("<p class=\"muted\">{}</p>\n", markup(&scope));
    if !kinds.is_empty() {
        body += &overview(&kinds);
    }
    let mut untested = summary::untested(outcome);
    if untested.is_empty() {
        untested.push(
            if outcome.runs > 0 { "nothing that was enabled" } else { "everything: no seed was run" }
                .to_owned(),
        );
    }
    body += &format!("<h2>Not tested</h2>\n{}", list("ul", &untested));
    let totals = summary::totals(outcome);
    if !totals.is_empty() {
        body += &format!("<h2>Totals</h2>\n{}", list("ul", &totals));
    }
    body.extend(kinds.iter().zip(1..).map(|(kind, number)| section(kind, number)));
    document(format!("Campaign: {}", outcome.simulation).trim_end_matches([':', ' ']), &body)
}

pub(crate) fn without_result(why: &str) -> String {
    let (verdict, details) = why.split_once('\n').unwrap_or((why, ""));
    let details =
        if details.is_empty() { String::new() } else { format!("<pre>{}</pre>\n", markup(details)) };
    document("Campaign", &(banner(Status::Unusable, verdict) + &details))
}

fn document(title: &str, body: &str) -> String {
    let (title, style) = (markup(title), include_str!("page.css"));
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n<title>{title}</title>\n\
         <style>\n{STYLE}{style}</style>\n</head>\n<body>\n<main>\n<h1>{title}</h1>\n{body}</main>\n</body>\n</html>\n"
    )
}

fn banner(status: Status, verdict: &str) -> String {
    let (class, word) = match status {
        Status::Clean => ("passed", "Passed"),
        Status::Failed => ("failed", "Failed"),
        Status::NotAPass | Status::Unusable => ("open", "Not a pass"),
    };
    format!("<p class=\"verdict {class}\"><strong>{word}:</strong> {}</p>\n", markup(verdict))
}

fn mark(kind: &KindOfFailure<'_>) -> &'static str {
    match kind.known {
        Some(_) => r#"<span class="mark">known</span>"#,
        None if kind.is_new_failure() => r#"<span class="mark failed">failure</span>"#,
        None => r#"<span class="mark open">no result</span>"#,
    }
}

fn name(kind: &KindOfFailure<'_>) -> String {
    markup(&format!("{}: {}", kind.verdict, kind.property))
}

fn overview(kinds: &[KindOfFailure<'_>]) -> String {
    const SUMMARY_CHARS: usize = 140;
    let row = |(kind, number): (&KindOfFailure<'_>, usize)| {
        let line = kind.smallest.evidence.lines().next().unwrap_or_default();
        let start: String = line.chars().take(SUMMARY_CHARS).collect();
        let more = if start.len() < line.len() { " .." } else { "" };
        format!(
            "<tr><td>{}</td><td><a href=\"#kind-{number}\">{}</a><br><span class=\"muted\">{}{more}</span></td><td>{}</td></tr>\n",
            mark(kind),
            name(kind),
            markup(&start),
            markup(&kind.frequency),
        )
    };
    let rows: String = kinds.iter().zip(1..).map(row).collect();
    format!(
        "<h2>Kinds of failure</h2>\n<table>\n<tr><th>status</th><th>kind</th><th>occurred in</th></tr>\n{rows}</table>\n"
    )
}

fn section(kind: &KindOfFailure<'_>, number: usize) -> String {
    let run = &kind.smallest;
    let mut html =
        format!("<section class=\"kind\" id=\"kind-{number}\">\n<h2>{} {}</h2>\n", name(kind), mark(kind));
    html += &format!("<pre class=\"evidence\">{}</pre>\n<dl>\n", markup(&run.evidence));
    let facts = [
        ("occurred in", Some(kind.frequency.as_str())),
        ("seeds", Some(kind.seeds.as_str()).filter(|seeds| !seeds.is_empty())),
        ("known by the pattern", kind.known),
        ("to mark it as known", kind.advice),
        ("smallest run", Some(run.title.as_str())),
    ];
    for (term, text) in facts {
        html.extend(text.map(|text| format!("<dt>{term}</dt><dd>{}</dd>\n", markup(text))));
    }
    for (purpose, line) in &run.commands {
        html += &format!("<dt>{}</dt><dd><code>{}</code></dd>\n", markup(purpose), markup(line));
    }
    html += "</dl>\n";
    if !run.faults.is_empty() {
        html += &format!("<h3>Its faults</h3>\n{}", list("ol", run.faults));
    }
    if !run.explanation.is_empty() {
        html += &format!("<h3>Explanation</h3>\n<pre>{}</pre>\n", markup(&run.explanation.join("\n")));
    }
    html + "</section>\n"
}

fn list(tag: &str, items: &[String]) -> String {
    let items: String = items.iter().map(|item| format!("<li>{}</li>\n", markup(item))).collect();
    format!("<{tag}>\n{items}</{tag}>\n")
}
