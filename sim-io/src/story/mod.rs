//! The story of a run: what happened, for a person, as a space-time account.
//!
//! A program that says nothing of itself gets the story of its `tracing` events, messages, crashes and faults
//! ([`Plain`]); one that does ([`Program`]) has its messages read and its reasons known.

// Modules in the order in which a run passes through them:
//
// | module | what is in it |
// |---|---|
// | `tape` | all records, events and messages of a run |
// | `description` | what a record says in words; what a program adds to that (`Program`) |
// | `labels` | the labels and tracks that stories interpret |
// | `cited` | sentences that cite records and moments, in full and in brief |
// | `frames` | messages in byte streams: HTTP/1, lines of text, length-prefixed frames; `gist`: those of databases in brief |
// | `plain` | the words for a program that says nothing of itself |
// | `output`, `operations` | the words for printed lines, and for operations of clients |
// | `devices`, `files`, `connections` | the words for what runtime, network, disks and nemesis record |
// | `entries` | records with words, what each follows from, and which message arrived when |
// | `traffic`, `search` | whole messages, requests with their answers, and the values in them |
// | `evidence` | the text of a failure: its sentences, and the nodes and values that it names |
// | `proof` | the records that show a violation: the events that an invariant compared |
// | `stall` | those of a stall: the request that waits, and the last round of its messages |
// | `cause` | what a program says about its own failure |
// | `suspects` | the records whose code can explain a violation |
// | `code` | the functions of the program that have made those records |
// | `causal_slice` | the causal past of the violation, as far as it fits |
// | `removable`, `necessity`, `difference` | a run without each of the faults, and what matters first in it |
// | `diagnosis` | the entries that connect faults and failure in any program, and observations about them |
// | `certainty`, `certainty_plot` | when the failure became certain, in words and as a plot |
// | `opening` | the broken rule, its cause and its code, with which every form begins |
// | `rows` | entries that are told in one line: a message with its receipt, one message to many |
// | `columns` | a column a node, the text at the right, time downwards |
// | `side_by_side` | two overlapping requests, a column each |
// | `lines` | for programs: one JSON object a line, or every record in a line |
// | `spans` | what lasts: lives, roles, syncs, operations, faults |
// | `page` | one HTML file, to look at and to search |
// | `perfetto` | the trace event format of Chrome and Perfetto |
// | `log`, `log_filter` | what all nodes printed and what happened to them, one line each |
// | `account` | `Story`: all of it, ready to be written |
// | `outline` | a failure in five lines |
//
// Invariant: a story is made of records, after the run. Nothing here is asked while one goes on, but for the copy of
// what is sent (`Net::keep_contents`).
// Not here: the protocols of databases, overlapping requests and races of threads (the crate `sim-diagnosis`).

pub(crate) mod tape;
pub(crate) mod description;
mod labels;
mod cited;
#[doc(hidden)]
pub mod frames;
pub(crate) mod gist;
mod plain;
#[doc(hidden)]
pub mod output;
pub(crate) mod operations;
pub(crate) mod devices;
pub(crate) mod files;
mod connections;
pub(crate) mod entries;
mod search;
pub(crate) mod traffic;
mod evidence;
pub(crate) mod proof;
mod stall;
mod cause;
pub(crate) mod suspects;
pub(crate) mod code;
pub(crate) mod causal_slice;
pub(crate) mod removable;
mod difference;
pub(crate) mod necessity;
pub(crate) mod diagnosis;
mod certainty;
mod certainty_plot;
mod opening;
mod rows;
pub(crate) mod columns;
pub(crate) mod side_by_side;
pub(crate) mod lines;
pub(crate) mod spans;
mod page;
pub(crate) mod perfetto;
mod log;
mod log_filter;
mod account;
mod outline;

pub use account::Story;
pub use causal_slice::Limit;
pub use cause::Cause;
pub use columns::Style;
pub use description::{Description, Origin, Program, Seen, Span, Weight};
pub use entries::{Passage, TimelineEntries, TimelineEntry};
pub use frames::Frame;
pub use operations::UNKNOWN_MARK;
pub use plain::{Framing, Plain, Reads};
pub use proof::Proof;
pub use tape::Tape;

// For the command line.
#[doc(hidden)]
pub use self::{
    causal_slice::select,
    lines::as_json_lines,
    log::{LineKind, Log, LogLine},
    log_filter::{LogBound, LogFilter},
    outline::{Outline, OutlineEvent},
    perfetto::as_trace_events,
};

pub(crate) use self::{necessity::Rerun, removable::Removable, tape::Recording};

/// The broken protocol rules that are not turned off, each with the virtual time at which it was first noticed.
fn broken_rules(found: &sim_runtime::verdict::Findings) -> impl Iterator<Item = (&'static str, u64)> {
    found.premise_times().filter(|(rule, _)| found.premise.contains_key(rule))
}
