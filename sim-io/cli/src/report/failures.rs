//! The failures of a campaign on a terminal, each kind once.
//!
//! ```text
//!   FAIL  seed 7 (and 2 more): an acknowledged write is lost
//!     the evidence
//!        15.960213 s  client-1 add 28 -> ok
//!        16.020000 s  db-1 powered off (unsynced data is at risk)
//!     likely cause: the first observation of its story
//!     explain: faultrun shrink 7
//!     reproduce: faultrun replay 7
//! ```

use sim_runner::known;
use sim_runtime::verdict::Category;

use super::evidence::{folded, folded_with_harm};
use super::kinds::{self, KindOfFailure};
use crate::files::outcome::Outcome;
use crate::files::stored;
use crate::numbers::{counted, grouped};
use crate::out::{Colour, Out, escaped, escaped_lines};
use crate::say;

/// At most this many kinds are printed.
const KINDS: usize = 10;

/// A longer note, such as a stack, is cut. `replay` prints all of it.
const LINES_OF_NOTE: usize = 5;

/// Prints the first run of each kind that was not a pass.
pub(crate) fn print(outcome: &Outcome, out: &mut Out) {
    let kinds = kinds::all(outcome);
    let first_apart = kinds.iter().position(|kind| kind.is_of_first_start && kind.is_new_failure());

    for (place, kind) in kinds.iter().enumerate().take(KINDS) {
        say!(out);
        if Some(place) == first_apart {
            say!(out, "only in seeds that make the first start:");
        }
        if kind.is_new_failure() { print_failure(kind, out) } else { print_briefly(kind, out) }
    }
    if kinds.len() > KINDS {
        let more = counted((kinds.len() - KINDS) as u64, "more kind");
        say!(out, "\n{more} did not pass; `--json FILE` lists all");
    }
    outcome.known_lines().iter().for_each(|line| say!(out, "{line}"));
}

fn print_failure(kind: &KindOfFailure<'_>, out: &mut Out) {
    let run = &kind.first;
    out.labelled("FAIL", Colour::Red, &format!("  {}: {}", runs_in_words(kind), escaped(&kind.title)));

    let (sentence, notes) = run.sentence_and_notes();
    let sentence = folded_with_harm(sentence, run.harm_start);
    // The title is not printed twice.
    let sentence = stored::without_title(&sentence, &kind.title);
    if !sentence.is_empty() {
        say!(out, "  {}", escaped_lines(sentence));
    }
    print_notes(&notes, out);
    print_further(&stored::not_quoted(run.also, &run.evidence), out);
    run.outline_lines().iter().for_each(|line| say!(out, "  {}", escaped(line)));
    kind.other_outcomes
        .iter()
        .for_each(|others| say!(out, "  in other runs, it leads to: {}", escaped(others)));

    run.command("explain").iter().for_each(|command| out.command(format_args!("  explain: {command}")));
    if let Some(replay) = run.command("reproduce") {
        super::run::print_replay_and_logs(replay, stored::logs_of(replay), out);
    }
    kind.offer.inspect(|offer| offer.print(out));
    kind.advice.iter().for_each(|advice| say!(out, "{}", known::advice_line(advice)));
}

/// For a known failure, and for a run without a result.
fn print_briefly(kind: &KindOfFailure<'_>, out: &mut Out) {
    let label = match kind.verdict {
        _ if kind.known.is_some() => "KNOWN",
        Category::Idle => "IDLE",
        _ => "UNDECIDED",
    };
    let (sentence, notes) = kind.first.sentence_and_notes();
    let text = format!(
        "  {}: {}: {}",
        runs_in_words(kind),
        escaped(kind.property),
        escaped_lines(&folded_with_harm(sentence, kind.first.harm_start))
    );
    out.labelled(label, Colour::Yellow, &text);
    print_notes(&notes, out);
    kind.first
        .command("reproduce")
        .iter()
        .for_each(|command| out.command(format_args!("  reproduce: {command}")));
}

fn print_notes(notes: &[&str], out: &mut Out) {
    notes.iter().for_each(|note| say!(out, "  note: {}", escaped_lines(&first_lines(note))));
}

/// `seed 7 (and 2 more)`, or the name of a file.
fn runs_in_words(kind: &KindOfFailure<'_>) -> String {
    match kind.runs - 1 {
        0 => escaped(&kind.first.name),
        more => format!("{} (and {} more)", escaped(&kind.first.name), grouped(more)),
    }
}

fn first_lines(note: &str) -> String {
    let lines: Vec<&str> = note.lines().collect();
    match lines.len().saturating_sub(LINES_OF_NOTE) {
        0 | 1 => note.to_owned(),
        more => format!("{}\n({more} more lines, which `replay` prints)", lines[..LINES_OF_NOTE].join("\n")),
    }
}

/// Prints the other failures of a run, below its first.
pub(crate) fn print_further(others: &[String], out: &mut Out) {
    others.iter().for_each(|other| say!(out, "  also: {}", escaped_lines(&folded(other))));
}

/// Precedes the verdict of a failure that has such a pattern.
pub fn known_mark(pattern: Option<&str>) -> &'static str {
    if pattern.is_some() { "known: " } else { "" }
}
