//! Description: what a record says in words, and how much it matters.
//!
//! ```text
//!   record, message ──Program::describe──► Description { text, weight, causes, .. }
//!                     └─ nothing to say ─► `devices`
//! ```
//!
//! Not here: the path of a message from sender to receiver (`entries.rs`), what is shown (`causal_slice.rs`).

use std::borrow::Cow;
use std::collections::BTreeMap;

use sim_ordered::CompactSort;
use sim_runtime::NodeId;
use sim_runtime::event::{Event, Value};
use sim_runtime::trace::Record;

use super::frames::{self, Frame};
use super::labels::Track;
use crate::checks::{OPERATION_BEGINS, OPERATION_ENDS};

/// After a stall, a stream delivers hundreds of messages at once. Those after so many bytes of text are only counted.
const LONGEST_JOINED: usize = 200;

/// How much an entry matters by itself, to a reader who wants to know how it came to the end.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Weight {
    /// Shown only when everything is, or when it proves something: it says again what another record says, or what
    /// goes without saying. What it follows from is told for all that.
    #[default]
    Detail,
    /// Shown when something follows from it.
    Cause,
    /// Shown where there is room: it sets the scene.
    Scene,
    /// Shown before other things that set the scene: somebody goes down, or comes back.
    Turn,
}

/// Who makes an entry happen.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub enum Origin {
    /// The program.
    #[default]
    Program,
    /// The runtime or a device: at the program's request, or because of a fault that began before.
    Device,
    /// A fault that begins.
    Fault,
}

/// The beginning or the end of something that lasts, for tracks of time.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum Span {
    /// Neither.
    #[default]
    None,
    /// Something begins on that track of the node; what was there ends.
    Begins(String, String),
    /// What was on that track ends.
    Ends(String),
}

/// What a record says.
#[derive(Clone, Debug, Default)]
pub struct Description {
    /// In words. Of a message: what it means, without sender and receiver.
    pub text: String,
    /// What a message meets where it arrives, for the receiver's record.
    pub note: String,
    /// What entries of this kind are called where they are only counted, in the plural; empty for those that are not.
    pub label: &'static str,
    /// How much it matters.
    pub weight: Weight,
    /// Ordinals of the records that it follows from. (A receipt follows from the sending without being told.)
    pub causes: Vec<u64>,
    /// The entry before it on its node, where it is not known whether this follows from it.
    pub before: Option<u64>,
    /// Who makes it happen.
    pub origin: Origin,
    /// How the node's line is drawn from here on, when that changes.
    pub line: Option<char>,
    /// Its mark in the node's column.
    pub mark: char,
    /// Other nodes that it happens to.
    pub struck: Vec<NodeId>,
    /// What begins or ends.
    pub span: Span,
}

impl Description {
    /// Keeps the note that it has.
    pub(super) fn add_note(&mut self, note: &str) {
        if !self.note.is_empty() {
            self.note += "; ";
        }
        self.note += note;
    }

    /// Words of a weight.
    pub fn new(weight: Weight, text: impl Into<String>) -> Self {
        Self { text: text.into(), weight, mark: '●', ..Self::default() }
    }

    /// The same, following from these records.
    #[must_use]
    pub fn after(mut self, causes: impl IntoIterator<Item = u64>) -> Self {
        self.causes.extend(causes);
        self
    }

    /// Several messages that leave or arrive together, as one: `heartbeat t3 (×2); vote granted, t3`.
    pub fn joined(messages: impl IntoIterator<Item = Self>) -> Self {
        let mut all = Self::new(Weight::Cause, "");
        let mut texts: Vec<(String, u32)> = Vec::new();
        for message in messages {
            // A note is about the state of the receiver, which is known only before the first message.
            all.note = if texts.is_empty() { message.note } else { all.note };
            all.causes.extend(message.causes);
            all.label = message.label;
            match texts.iter_mut().find(|(text, _)| *text == message.text) {
                Some((_, times)) => *times += 1,
                None => texts.push((message.text, 1)),
            }
        }
        let text = |(text, times)| if times == 1 { text } else { format!("{text} (×{times})") };
        let mut texts = texts.into_iter();
        let mut shown = Vec::<String>::new();
        while shown.iter().map(String::len).sum::<usize>() < LONGEST_JOINED
            && let Some(next) = texts.next()
        {
            shown.push(text(next));
        }
        let more: u32 = texts.map(|(_, times)| times).sum();
        if more > 0 {
            shown.push(format!("and {more} more"));
        }
        all.text = shown.join("; ");
        all
    }

    /// The same, counted under this name when not told.
    #[must_use]
    pub fn counted(mut self, label: &'static str) -> Self {
        self.label = label;
        self
    }

    /// The same, made to happen by something else than the program.
    #[must_use]
    pub fn by(mut self, origin: Origin) -> Self {
        self.origin = origin;
        self
    }

    /// The same with another mark.
    #[must_use]
    pub fn marked(mut self, mark: char) -> Self {
        self.mark = mark;
        self
    }
}

/// A record with what belongs to it.
#[derive(Debug)]
pub struct Seen<'a> {
    /// Its place among all records.
    pub ordinal: u64,
    /// The record.
    pub record: &'a Record,
    /// The `tracing` event that it stands for.
    pub event: Option<&'a Event>,
    /// The messages that leave or arrive with it: one for a datagram, any number for a piece of a stream. Of one that
    /// arrives, the record of its sending.
    pub messages: Vec<(&'a [u8], Option<u64>)>,
    /// The other end of those.
    pub peer: NodeId,
    /// Whether they arrive; else they leave.
    pub arrives: bool,
    /// Of a receipt: the record of the (first) sending.
    pub sent: Option<u64>,
}

/// A program that says what its records and messages mean. Records come in their order.
pub trait Program {
    /// What a node is called in its column: two characters, or a few more.
    fn name(&self, node: NodeId) -> String {
        node.to_string()
    }

    /// The messages in one direction of a connection; `None` where none are known, and each piece is a message.
    fn frames(&self, stream: &[u8]) -> Option<Vec<Frame>> {
        frames::detect(stream)
    }

    /// What a record says; `None` where the usual words will do.
    fn describe(&mut self, seen: &Seen<'_>) -> Option<Description>;

    /// Adds to the usual words for a record.
    fn amend(&mut self, seen: &Seen<'_>, description: &mut Description) {
        let _ = (seen, description);
    }

    /// What passed without being told, by [`Description::label`], the most first.
    fn summary(&self, counts: &BTreeMap<&'static str, u64>) -> Vec<String> {
        let mut counts: Vec<_> = counts.iter().map(|(label, count)| (*count, *label)).collect();
        counts.compact_sort_by(|a, b| b.cmp(a));
        counts.into_iter().map(|(count, label)| format!("{label} ×{count}")).collect()
    }

    /// A line on what marks and lines mean.
    fn legend(&self) -> String {
        "o─> message  ● event  # fault  x down  ^ up".to_owned()
    }
}

/// What an event begins or ends: a role, which it names in its field `role`, or an operation of a client, as
/// [`crate::checks::linearizable`] reads it.
pub fn span(event: &Event) -> Span {
    let operation = || event.u64("operation").map(|number| Track::Operation.numbered(number));
    match (event.name.as_str(), operation()) {
        (OPERATION_BEGINS, Ok(track)) => {
            let field = |name| event.text(name).unwrap_or_default();
            Span::Begins(track, format!("{} {}", field("key"), field("input")))
        }
        (OPERATION_ENDS, Ok(track)) => Span::Ends(track),
        _ => match event.text("role") {
            Ok(role) => Span::Begins(Track::Role.name().to_owned(), role.to_lowercase()),
            Err(_) => Span::None,
        },
    }
}

/// A long text without its end: a node may log whole files.
fn shortened(text: &str) -> Cow<'_, str> {
    const LONGEST: usize = 200;
    const KEPT: usize = 60;
    match text.char_indices().nth(LONGEST) {
        None => Cow::Borrowed(text),
        Some(_) => {
            let kept: String = text.chars().take(KEPT).collect();
            Cow::Owned(format!("{kept}... ({} characters)", text.chars().count()))
        }
    }
}

/// Stands in place of the middle of a long text.
const GAP: &str = " .. ";

/// At most `longest` characters of a text: its beginning and its end.
pub fn without_middle(text: &str, longest: usize) -> String {
    let count = text.chars().count();
    if count <= longest {
        return text.to_owned();
    }
    let end = longest / 4;
    let begin: String = text.chars().take(longest - end - GAP.len()).collect();
    let end: String = text.chars().skip(count - end).collect();
    [begin.trim_end(), GAP, end.trim_start()].concat()
}

/// An event's name and fields.
pub fn describe(event: &Event) -> String {
    let field = |(name, value): &(&str, Value)| match value {
        Value::U64(value) => format!(" {name}={value}"),
        Value::I64(value) => format!(" {name}={value}"),
        Value::Bool(value) => format!(" {name}={value}"),
        Value::Text(value) => format!(" {name}={}", shortened(value)),
    };
    event.name.clone() + &event.fields().iter().map(field).collect::<String>()
}
