//! Explains why a program has failed: its status or signal, its output, the hidden files that it looked for, refused calls.
//!
//! Invariant: the first line, which gives the fingerprint, has no output and no note.

use sim_ordered::OrderedSet;
use sim_runtime::verdict::NOTE;
use sim_runtime::{Handle, NodeId};

use super::hidden_files::hidden_files;
use super::{Ended, Launch, Machine, Thread};
use crate::abi::Signal;
use crate::explanation::Explanation;
use crate::output::Stream;

/// How many of the last lines of a stream are shown, and how many earlier ones that report an error.
const LAST_LINES: usize = 4;
const ERROR_LINES: usize = 3;

const SHOWN_THREADS: usize = 8;

/// The error of a program that has ended; `None` if it has succeeded.
pub(crate) fn error_of(ended: &Ended, machine: &Machine, launch: &Launch) -> Option<Explanation> {
    let mut error = Explanation::new(match ended {
        Ended::Returned(None) | Ended::Exited(0) => return None,
        Ended::Returned(Some(error)) => error.clone(),
        Ended::Exited(status) => format!("exit status {status}"),
        Ended::Killed(signal) => format!("signal {signal} ({})", Signal(*signal)),
    });
    let output = launch.output.borrow();
    for (stream, name) in [(Stream::Stderr, "stderr"), (Stream::Stdout, "stdout")] {
        let recent = output.recent(stream);
        let (earlier, last) = recent.split_at(recent.len().saturating_sub(LAST_LINES));
        if stream == Stream::Stderr && !last.is_empty() && !matches!(ended, Ended::Returned(_)) {
            error.printed = Some(last.join("\n"));
        } else {
            error.notes += &quoted(&format!("{name} ended with"), last);
        }
        let errors: Vec<_> = earlier.iter().copied().filter(|line| reports_an_error(line)).collect();
        error.notes +=
            &quoted(&format!("earlier on {name}"), &errors[errors.len().saturating_sub(ERROR_LINES)..]);
    }
    error.hidden_files = hidden_files(machine, &error.to_string());
    error.notes += &refused_calls(Handle::current().owner().node);
    Some(error)
}

/// Notes on what the simulation has denied the current node, for a failure with this `text`.
pub(crate) fn notes(machine: &Machine, text: &str) -> String {
    denied(Handle::current().owner().node, machine, text)
}

fn denied(node: NodeId, machine: &Machine, text: &str) -> String {
    refused_calls(node) + &hidden_files(machine, text).map(|files| files.to_string()).unwrap_or_default()
}

/// For a run that is stuck: the calls in which the threads of a node wait, and what the node was denied.
pub(super) fn state(node: NodeId, machine: &Machine) -> Option<String> {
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
    let notes = denied(node, machine, "");
    (!waits.is_empty()).then(|| format!("threads of {node}: {}{more}{notes}", waits.join(", ")))
}

fn quoted(title: &str, lines: &[&str]) -> String {
    if lines.is_empty() { String::new() } else { format!("{NOTE}{title}:\n    {}", lines.join("\n    ")) }
}

/// Frames of a stack are indented, or have their arguments in parentheses.
fn reports_an_error(line: &str) -> bool {
    const WORDS: [&str; 8] =
        ["assertion", "crashed", "emerg", "error", "exception", "fatal", "panic", "panicked"];
    let line = line.to_ascii_lowercase();
    let ends_a_word = |(at, word): (usize, &str)| {
        !line[at + word.len()..].starts_with(|next: char| next.is_alphanumeric() || "()._".contains(next))
    };
    !line.starts_with([' ', '\t']) && WORDS.iter().any(|word| line.match_indices(word).any(ends_a_word))
}

fn refused_calls(node: NodeId) -> String {
    match Handle::current().calls_refused_to(node) {
        calls if calls.is_empty() => String::new(),
        calls => format!("{NOTE}refused system calls (not simulated): {}", calls.join(", ")),
    }
}
