//! `check-history`: checks recorded histories of any system against a model.
//!
//! ```text
//!   file ─input─► events ─choice─► the models that it may be of ─judgement─► verdict, explanation, page
//! ```
//!
//! Invariants: a file that cannot be judged ends the command before any verdict is printed; the worst verdict of all
//! files is the exit status: a violation (1), else undecided (3), else 0.
//! Not here: formats and models (crates `histories` and `linearizability`).
//!
//! The manual lists the models and formats in `sim-io/docs/reference/histories.md`.

mod args;
mod input;
mod judgement;
mod choice;

use std::path::Path;
use std::time::Instant;

use serde_json::{Value, json};
use sim_runtime::words::counted;

pub use args::CheckHistoryArgs;
use judgement::Judgement;

use crate::files::{Kind, Outputs, write_json, write_text};
use crate::out::{Out, escaped, escaped_lines};
use crate::say;
use crate::status::{Error, Status};

/// Checks the files.
///
/// # Errors
/// When a file cannot be read, is malformed or needs `--model`, or a result cannot be written.
pub fn run(args: &CheckHistoryArgs, out: &mut Out) -> Result<Status, Error> {
    let mut outputs = Outputs::default();
    for path in &args.files {
        outputs.spare(if input::is_stdin(path) { Path::new("/dev/stdin") } else { path })?;
    }
    let output = outputs.open(args.result.json.as_deref(), Kind::Result)?;
    let page = outputs.open(args.html.as_deref(), Kind::Page)?;
    if args.files.iter().filter(|path| input::is_stdin(path)).count() > 1 {
        return Err(Error::new("standard input (`-`) can be read only once"));
    }
    let mut files = Vec::new();
    // The page of the first file that is not linearizable, or else of the first file.
    let mut drawn: Option<(Status, String)> = None;
    for path in &args.files {
        let (events, source) = input::read(path, args)?;
        let (judgement, wall_ms) = timed(|| choice::judge(path, &events, source, args));
        let mut judgement = judgement?;
        let is_better =
            |(status, _): &(Status, String)| judgement.status == Status::Failed && *status != Status::Failed;
        let is_wanted = page.is_some() && drawn.as_ref().is_none_or(is_better);
        if let Some(drawing) = judgement.drawing.take().filter(|_| is_wanted) {
            drawn = Some((judgement.status, drawing.page(&input::name(path))));
        }
        files.push((path, judgement, wall_ms));
    }
    if let (Some(_), None, Some((_, judgement, _))) = (&page, &drawn, files.first()) {
        let model = judgement.model;
        return Err(Error::new(format!("`--html` draws only models of linearizability, not {model}")));
    }
    for (path, judgement, wall_ms) in &files {
        judgement.status.note();
        print(path, judgement, *wall_ms, out);
    }
    if let Some((_, text)) = drawn {
        write_text(page, || text)?;
    }
    let results = files.iter().map(|(path, judgement, wall_ms)| result(path, judgement, *wall_ms));
    write_json(output, || json!({ "files": results.collect::<Vec<_>>() }))?;
    let occurs = |status: &Status| files.iter().any(|(_, judgement, _)| judgement.status == *status);
    Ok([Status::Failed, Status::NotAPass].into_iter().find(occurs).unwrap_or(Status::Clean))
}

#[expect(clippy::disallowed_methods, reason = "it measures the duration; no verdict depends on it")]
fn timed<T>(work: impl FnOnce() -> T) -> (T, f64) {
    let begun = Instant::now();
    let result = work();
    (result, begun.elapsed().as_secs_f64() * 1e3)
}

fn print(path: &Path, judgement: &Judgement, wall_ms: f64, out: &mut Out) {
    let mut facts = vec![counted(judgement.operations as u64, "operation")];
    if judgement.model.is_linearizability() {
        facts.push(counted(judgement.keys.len() as u64, "key"));
    }
    let level = judgement.level.map(|level| format!(" at {level}")).unwrap_or_default();
    facts.push(format!("model {}{level}", judgement.model));
    say!(
        out,
        "{}: {} ({}, {wall_ms:.1} ms)",
        escaped(&input::name(path)),
        judgement.verdict(),
        facts.join(", ")
    );
    for line in judgement.explanations.iter().chain(&judgement.notes) {
        say!(out, "  {}", escaped_lines(line));
    }
}

fn result(path: &Path, judgement: &Judgement, wall_ms: f64) -> Value {
    let keys = judgement.keys.iter().map(|(key, verdict)| json!({ "key": key, "verdict": verdict }));
    json!({
        "file": path.display().to_string(),
        "verdict": judgement.verdict(),
        "model": judgement.model.name(),
        "consistency_model": judgement.level.map(|level| level.name()),
        "anomalies": judgement.anomalies,
        "keys": keys.collect::<Vec<_>>(),
        "operations": judgement.operations,
        "wall_ms": wall_ms,
        "explanation": judgement.explanations.join("\n"),
        "notes": judgement.notes,
    })
}
