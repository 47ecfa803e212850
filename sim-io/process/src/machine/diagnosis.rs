//! Explains why a program has failed: its status or signal, its output, the hidden files that it looked for, refused calls.
//!
//! Invariant: the first line, which gives the fingerprint, has no output and no note.

use sim_io::story::output::{Severity, severity};
use sim_ordered::OrderedSet;
use sim_runtime::details::Passage;
use sim_runtime::secrets;
use sim_runtime::{Handle, NodeId};

use super::hidden_files::hidden_files;
use super::{Ended, Launch, Machine, Thread};
use crate::abi::Signal;
use crate::cause::{self, Cause};
use crate::explanation::Explanation;
use crate::output::{Output, Stream};
use crate::stored;

/// How many of the last lines of a stream are shown, and how many earlier ones that report an error.
const LAST_LINES: usize = 4;
const ERROR_LINES: usize = 3;

const SHOWN_THREADS: usize = 8;

/// The error of a program that has ended; `None` if it has succeeded.
pub(crate) fn error_of(ended: &Ended, machine: &Machine, launch: &Launch) -> Option<Explanation> {
    let summary = match ended {
        Ended::Returned(error) => error.clone()?,
        Ended::Exited(status) => format!("exit status {status}"),
        Ended::Killed(signal) => format!("signal {signal} ({})", Signal(*signal)),
    };
    let output = launch.output.borrow();
    // For a server, status 0 is a failure too.
    note_cause_with_tokens(ended, &summary, &output);
    if matches!(ended, Ended::Exited(0)) {
        return None;
    }

    let mut error = Explanation::new(summary);
    for (stream, name) in [(Stream::Stderr, "stderr"), (Stream::Stdout, "stdout")] {
        let recent = output.recent(stream);
        let recent: Vec<&str> = recent.iter().map(String::as_str).collect();
        error.formerly_quoted += &secrets::current().masked(&stored::quoted(&recent));
        let (earlier, last) = recent.split_at(recent.len().saturating_sub(LAST_LINES));
        if stream == Stream::Stderr && !last.is_empty() && !matches!(ended, Ended::Returned(_)) {
            error.printed = Some(last.join("\n"));
        } else {
            error.notes.extend(quoted(&format!("{name} ended with"), last));
        }
        error.notes.extend(quoted(&format!("earlier on {name}"), &gravest(earlier)));
    }
    let world = Handle::current();
    error.cause = cause_of(ended, output.lines());
    error.frame = error.cause.as_ref().and_then(|_| cause::frame::of_exit(output.lines()));
    error.start_error = launch.start_error.take();
    if let Ended::Killed(signal) = ended {
        error.signal = Some(*signal);
    }
    error.hidden_files = hidden_files(machine, &error.to_string());
    error.notes.extend(refused_calls(world.owner().node));
    error.notes.extend(launch.shell_limit_note.take());
    if !matches!(ended, Ended::Returned(_)) {
        world.note_exit(error.to_string(), error.kind(), error.cause.is_none());
    }
    Some(error)
}

fn cause_of<'a>(ended: &Ended, lines: impl Iterator<Item = &'a cause::Line>) -> Option<Cause> {
    let status = match ended {
        Ended::Returned(_) => return None,
        Ended::Exited(status) => *status,
        Ended::Killed(signal) => 128 + signal,
    };
    cause::read(lines, status, Handle::current().now_ns())
}

/// Tells the run how the releases that showed issued tokens have named this exit.
fn note_cause_with_tokens(ended: &Ended, summary: &str, output: &Output) {
    let Some(with_tokens) = output.lines_with_tokens() else { return };
    let world = Handle::current();
    let now = cause_of(ended, output.lines());
    let former = cause_of(ended, with_tokens.iter());

    if let (Some(now), Some(former)) = (&now, &former) {
        world.note_with_tokens(now.line.clone(), former.line.clone());
    }
    let kind = |cause| Explanation { cause, ..Explanation::new(summary.to_owned()) }.kind();
    world.note_with_tokens(kind(now), kind(former));
}

/// Notes on what the simulation has denied the current node, for a failure with this `text`.
pub(crate) fn notes(machine: &Machine, text: &str) -> Vec<String> {
    denied(Handle::current().owner().node, machine, text)
}

fn denied(node: NodeId, machine: &Machine, text: &str) -> Vec<String> {
    let hidden = hidden_files(machine, text).map(|files| files.to_string());
    refused_calls(node).into_iter().chain(hidden).collect()
}

/// For a run that is stuck: the calls in which the threads of a node wait, and what the node was denied.
pub(super) fn state(node: NodeId, machine: &Machine) -> Vec<Passage> {
    let wait = |thread: &Thread| {
        let name = String::from_utf8_lossy(&thread.name.borrow()).into_owned();
        format!(
            "{name} in {}",
            thread.real.unfinished_call().map_or("no call".to_owned(), |call| call.name())
        )
    };
    let waits: OrderedSet<_> = machine.threads.borrow().values().map(|thread| wait(thread)).collect();
    let more = if waits.len() > SHOWN_THREADS { ", ..." } else { "" };
    let waits: Vec<_> = waits.into_iter().take(SHOWN_THREADS).collect();
    if waits.is_empty() {
        return Vec::new();
    }

    let threads = Passage::Text(format!("threads of {node}: {}{more}", waits.join(", ")));
    [threads].into_iter().chain(denied(node, machine, "").into_iter().map(Passage::Note)).collect()
}

fn quoted(title: &str, lines: &[&str]) -> Option<String> {
    (!lines.is_empty()).then(|| format!("{title}:\n    {}", lines.join("\n    ")))
}

/// The last of the lines that report an error, with preference for fatal ones.
fn gravest<'a>(lines: &[&'a str]) -> Vec<&'a str> {
    let rated = lines.iter().enumerate().map(|(at, line)| (severity(line), at));
    let errors: OrderedSet<_> = rated.filter(|(severity, _)| *severity >= Severity::Error).collect();
    let shown: OrderedSet<_> = errors.into_iter().rev().take(ERROR_LINES).map(|(_, at)| at).collect();
    shown.into_iter().map(|at| lines[at]).collect()
}

fn refused_calls(node: NodeId) -> Option<String> {
    let calls = Handle::current().calls_refused_to(node);
    (!calls.is_empty()).then(|| format!("refused system calls (not simulated): {}", calls.join(", ")))
}
