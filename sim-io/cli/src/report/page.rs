//! The result of a campaign as one HTML page: the verdict, each kind of failure, the checks, and what was not tested.
//!
//! Invariants: everything that comes from a run or a file is escaped; the page has no script, and loads nothing.

use std::time::Duration;

use linearizability::html::STYLE;
use sim_runtime::check::CheckRow;

use super::checks::Grid;
use super::kinds::{self, KindOfFailure, markup};
use super::summary;
use crate::files::outcome::Outcome;
use crate::files::verdict::Verdict;
use crate::numbers::{counted, rounded};
use crate::status::Status;

pub(crate) fn of(outcome: &Outcome, verdict: &Verdict) -> String {
    let mut body = banner(verdict.status, &verdict.headline);
    let explanation = verdict.explanation(None);
    if !explanation.is_empty() {
        body += &list("ul", &explanation);
    }

    let kinds = kinds::all(outcome);
    if kinds.len() > 1 {
        body += &overview(&kinds);
    }
    body.extend(kinds.iter().zip(1..).map(|(kind, number)| section(kind, number)));

    if let Some(grid) = Grid::of(&outcome.checks) {
        body += &format!("<h2>Checks</h2>\n{}", table_of_checks(&grid));
        body.extend(
            summary::overlap_of_checks(outcome).map(|text| format!("<p class=\"muted\">{text}</p>\n")),
        );
    }

    let mut untested = summary::untested(outcome);
    if untested.is_empty() {
        untested.push(
            if outcome.runs > 0 { "nothing that was enabled" } else { "everything: no seed was run" }
                .to_owned(),
        );
    }
    body += &format!("<h2>Not tested</h2>\n{}", list("ul", &untested));
    body += &format!(
        "<h2>Totals</h2>\n{}",
        list("ul", &[vec![extent(outcome)], summary::totals(outcome)].concat())
    );

    // Results of the first release have no name.
    let title =
        if outcome.name().is_empty() { "Campaign".to_owned() } else { format!("Test of {}", outcome.name()) };
    document(&title, &body)
}

fn extent(outcome: &Outcome) -> String {
    let shard = outcome.shard.map(|shard| format!(" --shard {shard}")).unwrap_or_default();
    let options = format!("--seeds {}{shard} {}", outcome.seeds, outcome.flags);
    let time = rounded(Duration::from_millis(outcome.wall_ms));
    format!("{} in {time}, with `{}`", counted(outcome.runs, "run"), options.trim_end())
}

fn table_of_checks(grid: &Grid<'_>) -> String {
    let cell = |tag: &str, column: usize, html: &str| {
        let class = if grid.is_numeric(column) { " class=\"number\"" } else { "" };
        format!("<{tag}{class}>{html}</{tag}>")
    };
    let row = |(check, cells): &(&CheckRow, Vec<String>)| {
        let scope =
            check.scope.iter().map(|scope| format!("<br><span class=\"muted\">{}</span>", prose(scope)));
        let name = markup(&cells[0]) + &scope.collect::<String>();
        let others = cells.iter().enumerate().skip(1).map(|(column, text)| cell("td", column, &markup(text)));
        format!("<tr>{}{}</tr>\n", cell("td", 0, &name), others.collect::<String>())
    };

    let header: String =
        grid.header.iter().enumerate().map(|(column, title)| cell("th", column, title)).collect();
    let rows: String = grid.rows.iter().map(row).collect();
    format!("<table class=\"checks\">\n<tr>{header}</tr>\n{rows}</table>\n")
}

/// A sentence of the terminal as HTML. Text between two backticks becomes code.
fn prose(text: &str) -> String {
    let parts: Vec<&str> = text.split('`').collect();
    if parts.len().is_multiple_of(2) {
        return markup(text);
    }
    let part = |(place, part): (usize, &&str)| match place % 2 {
        0 => markup(part),
        _ => format!("<code>{}</code>", markup(part)),
    };
    parts.iter().enumerate().map(part).collect()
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
    format!("<p class=\"verdict {class}\"><strong>{word}:</strong> {}</p>\n", prose(verdict))
}

fn mark(kind: &KindOfFailure<'_>) -> &'static str {
    match kind.known {
        Some(_) => r#"<span class="mark">known</span>"#,
        None if kind.is_new_failure() => r#"<span class="mark failed">failure</span>"#,
        None => r#"<span class="mark open">no result</span>"#,
    }
}

fn overview(kinds: &[KindOfFailure<'_>]) -> String {
    const SUMMARY_CHARS: usize = 140;
    let row = |(kind, number): (&KindOfFailure<'_>, usize)| {
        let line = kind.clearest().evidence.lines().next().unwrap_or_default();
        let start: String = line.chars().take(SUMMARY_CHARS).collect();
        let more = if start.len() < line.len() { " .." } else { "" };
        format!(
            "<tr><td>{}</td><td><a href=\"#kind-{number}\">{}</a><br><span class=\"muted\">{}{more}</span></td><td>{}</td></tr>\n",
            mark(kind),
            prose(&kind.title),
            prose(&start),
            markup(&kind.frequency),
        )
    };
    let rows: String = kinds.iter().zip(1..).map(row).collect();
    format!(
        "<h2>Kinds of failure</h2>\n<table>\n<tr><th>status</th><th>kind</th><th>occurred in</th></tr>\n{rows}</table>\n"
    )
}

fn section(kind: &KindOfFailure<'_>, number: usize) -> String {
    let run = kind.clearest();
    let heading = format!("<h2>{} {}</h2>", prose(&kind.title), mark(kind));
    let mut html = format!("<section class=\"kind\" id=\"kind-{number}\">\n{heading}\n");
    html += &format!("<pre class=\"evidence\">{}</pre>\n", prose(&run.all_evidence()));

    let outline = run.outline_lines();
    if !outline.is_empty() {
        let heading = format!("<h3>What happened in {}</h3>", markup(&run.name));
        html += &format!("{heading}\n<pre class=\"evidence\">{}</pre>\n", prose(&outline.join("\n")));
    }

    html += "<dl>\n";
    for (purpose, line) in &run.commands {
        html += &format!("<dt>{}</dt><dd><code>{}</code></dd>\n", markup(purpose), markup(line));
    }
    let facts = [
        ("occurred in", Some(kind.frequency.as_str())),
        ("seeds", Some(kind.seeds.as_str()).filter(|seeds| !seeds.is_empty())),
        ("in other runs, it leads to", kind.other_outcomes.as_deref()),
        ("smallest run", kind.smallest.as_deref()),
        ("known by the pattern", kind.known),
        ("to mark it as known", kind.advice),
    ];
    let offer =
        kind.offer.into_iter().flat_map(|offer| offer.entries()).map(|(term, text)| (term, Some(text)));
    for (term, text) in facts.into_iter().chain(offer) {
        html.extend(text.map(|text| format!("<dt>{term}</dt><dd>{}</dd>\n", prose(text))));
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
    let items: String = items.iter().map(|item| format!("<li>{}</li>\n", prose(item))).collect();
    format!("<{tag}>\n{items}</{tag}>\n")
}
