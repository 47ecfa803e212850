//! Finds the cause of an exit in the last output of a program.
//!
//! ```text
//!   lines ──`traces`──► messages, without frames ──choose──► the last error, the last statement ──► Cause
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `traces` | joins the lines of a trace of Python, Java, Node, PHP, Go or Rust |
//! | `message` | one message, from plain text, JSON or logfmt; how much it says |
//! | `words` | a text without its values |
//! | `frame` | the place in the source at which the program has failed |
//!
//! Invariant: if several messages could be the cause, all of them enter it. One cause may then have two kinds, which costs a second
//! pattern. Two causes in one kind would hide a bug.

mod traces;
mod message;
mod words;
#[cfg(supported)]
pub(crate) mod frame;
#[cfg(test)]
mod tests;

use sim_io::story::output::Severity;
use sim_ordered::CompactSort;
use sim_runtime::rng::hash_bytes;

use crate::signal_names::signal_number;
use message::Message;
pub use message::without_colours;

/// After a longer silence, no message explains an exit. Docker gives a program this long to shut down.
const SHUTDOWN_NS: u64 = 10_000_000_000;
/// The messages about one error are printed within this time, and are among so many.
const AT_ONCE_NS: u64 = 500_000_000;
const NEAR: usize = 10;
/// One error causes others, as in chained exceptions.
const MOST_ERRORS: usize = 4;
const MOST_VAGUE: usize = 2;
/// A hash stands for further words, so that a pattern fits in a line or two.
const MOST_WORDS: usize = 24;

/// Why a program has ended, in its own words.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cause {
    /// For people.
    pub line: String,
    /// For kinds: without times, numbers and ids.
    pub words: String,
}

/// A line that a program has printed.
#[derive(Clone, Debug)]
pub(crate) struct Line {
    pub(crate) text: String,
    pub(crate) time_ns: u64,
    /// Its place among the lines of both streams.
    pub(crate) number: u64,
    pub(crate) is_stderr: bool,
}

/// `status` is as a shell reports it. `None` if the program has printed nothing that could be the cause.
pub(crate) fn read<'a>(lines: impl Iterator<Item = &'a Line>, status: i32, exit_ns: u64) -> Option<Cause> {
    let died_of = |name| signal_number(name).is_some_and(|signal| status == 128 + signal);
    let is_sudden = ["ILL", "BUS", "FPE", "KILL", "SEGV", "PIPE"].into_iter().any(died_of);
    let is_crash = is_sudden || died_of("ABRT");
    let oldest_ns = if is_crash { exit_ns.saturating_sub(AT_ONCE_NS) } else { 0 };
    let (stderr, stdout): (Vec<_>, Vec<_>) =
        lines.filter(|line| line.time_ns >= oldest_ns).partition(|line| line.is_stderr);
    let mut messages = traces::messages(&stdout);
    messages.extend(traces::messages(&stderr));
    messages.retain(|message| !message.is_routine());
    messages.compact_sort_by_key(|message| message.line.number);
    match messages.iter().rposition(|message| message.severity == Severity::Fatal) {
        // A handler of the signal may print a long report.
        Some(fatal) if is_crash => messages.truncate(fatal + 1 + usize::from(messages[fatal].is_vague())),
        None if is_sudden => return None,
        _ => {}
    }
    let is_recent = messages.last()?.line.time_ns + SHUTDOWN_NS >= exit_ns;
    is_recent.then(|| joined(choose(&messages).into_iter().map(|at| &messages[at])))
}

/// The places of the messages that may name the cause, in order.
fn choose(messages: &[Message<'_>]) -> Vec<usize> {
    let statement = messages.iter().rposition(|message| !message.is_vague()).unwrap_or(0);
    let first =
        messages.partition_point(|it| it.line.time_ns + AT_ONCE_NS < messages[statement].line.time_ns);
    let mut chosen = vec![statement];
    // Buffered standard output appears at the exit, after the error.
    let on_stderr = (first..=statement).rfind(|at| messages[*at].line.is_stderr && !messages[*at].is_vague());
    chosen.extend(on_stderr);

    let near = first.max(statement.saturating_sub(NEAR))..=statement;
    // Other threads go on logging their work.
    chosen.extend(near.clone().rfind(|at| !messages[*at].is_informational() && !messages[*at].is_vague()));
    if let Some(error) = near.clone().rfind(|at| messages[*at].severity >= Severity::Error) {
        // A trace has its causes in it, so an ordinary error before it is another matter.
        let least = if messages[error].is_trace { Severity::Fatal } else { Severity::Error };
        let is_related = |at: &usize| messages[*at].is_trace || messages[*at].severity >= least;
        chosen.extend(near.rev().filter(is_related).take(MOST_ERRORS));
        // It may be a heading.
        chosen.extend((error < statement && messages[error].is_vague()).then_some(error + 1));
    }
    if messages[statement].severity < Severity::Fatal {
        chosen.extend((statement + 1..messages.len()).take(MOST_VAGUE));
    }
    chosen.compact_sort();
    chosen
}

fn joined<'a>(messages: impl Iterator<Item = &'a Message<'a>>) -> Cause {
    let (mut lines, mut kinds) = (Vec::new(), Vec::new());
    for message in messages {
        // A kind has no paths, so a password that is only a name in one would stand alone there.
        let kind = words::without_values(&sim_runtime::secrets::given().masked(&message.text)).join(" ");
        if !kinds.contains(&kind) {
            lines.push(message.text.as_str());
            kinds.push(kind);
        }
    }
    let mut words = kinds.join("; ");
    if let Some((end, _)) = words.match_indices(' ').nth(MOST_WORDS - 1) {
        words = format!("{} .. {:08x}", &words[..end], hash_bytes(0, words.as_bytes()) as u32);
    }
    Cause { line: lines.join("; "), words }
}
