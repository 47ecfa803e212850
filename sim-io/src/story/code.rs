//! The code behind a failure: which stacks are shown, and their words.
//!
//! ```text
//!   n1 acknowledges 1 entry of n2, at 12.000 ms (#180)
//!     in `answer` at src/follower.rs:120, from `follow` at follower.rs:60
//! ```
//!
//! Invariant: after the first, a stack is shown only if it names code that no other does.
//! Not here: the choice of the records (`suspects.rs`), the code of a stall (`hang` in crate `sim-runner`).

use sim_ordered::{CompactSort, OrderedSet};
use sim_runner::callers::{Caller, Shown};
use sim_runtime::NodeId;

use super::cited::Mention;
use super::description::{Origin, Weight, without_middle};
use super::devices::millis;
use super::entries::{Passage, TimelineEntries, TimelineEntry};
use super::labels::Label;
use super::proof::cited;
use super::suspects::Suspects;

const HELP_FOR_LINES: &str = "help: for lines, build with `CARGO_PROFILE_DEV_DEBUG=line-tables-only`, or with \
    `CARGO_PROFILE_RELEASE_DEBUG` for `--release`";

/// The frames of a stack that is not blamed. Its outer ones are mostly the main loop.
const MOST_FRAMES_OF_HINT: usize = 5;
/// The text of its record then fits a line.
const LONGEST_TEXT_OF_HINT: usize = 70;

/// Why a stack is of interest; see [`Suspects`]. They are shown in this order.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Role {
    Blamed,
    Sending,
    /// The same server has done this before: what changes its role or its members, other changes of its state, or I/O.
    Turn,
    Change,
    Io,
    Cause,
    Noticing,
    /// A node that is stuck has done this last.
    LastTurn,
    LastChange,
}

impl Role {
    /// So many stacks are shown. Together they fill about a screen.
    fn most(self) -> usize {
        match self {
            Self::Blamed => 3,
            Self::Change | Self::LastTurn | Self::LastChange => 2,
            Self::Sending | Self::Turn | Self::Io | Self::Cause => 1,
            Self::Noticing => 0,
        }
    }

    /// `None` for a printed line, a receipt, or a record that only an invariant reads. Their code changes no state.
    pub(super) fn of_preceding(entry: &TimelineEntry) -> Option<Self> {
        if entry.description.is(Label::LogLine) {
            return None;
        }
        match (&entry.passage, entry.description.origin, entry.description.weight) {
            (Passage::Received { .. }, ..) | (Passage::None, Origin::Program, Weight::Detail) => None,
            (Passage::None, Origin::Program, Weight::Cause) => Some(Self::Change),
            (Passage::None, Origin::Program, _) => Some(Self::Turn),
            _ => Some(Self::Io),
        }
    }

    /// The sentence before the stacks that `node` has in this role.
    fn introduction(self, node: &str) -> Option<String> {
        match self {
            Self::Blamed | Self::Noticing => None,
            Self::Sending => Some(format!("That follows from a message of {node}:")),
            Self::Turn | Self::Change | Self::Io => Some(format!("Before that, {node} has run:")),
            Self::LastTurn | Self::LastChange => Some(format!("The last changes of state on {node}:")),
            Self::Cause => Some(format!("It also follows from a step of {node}:")),
        }
    }
}

/// Records that the same code has made.
#[derive(Clone, Debug)]
pub(crate) struct Stack {
    pub(super) records: Vec<u64>,
    /// Those among them that are blamed.
    blamed: Vec<u64>,
    pub(super) callers: Vec<Caller>,
    role: Role,
    /// The words for its frames. Only programs get a stack that has none.
    frames: Vec<String>,
}

impl Stack {
    /// A blamed record of each node, the earliest first. If two nodes contradict each other in the same code, either of them
    /// can be the wrong one.
    fn blamed_of_each_node(&self, entries: &TimelineEntries) -> Vec<u64> {
        let mut nodes = OrderedSet::new();
        let mut records = self.blamed.clone();
        records.retain(|record| nodes.insert(entries[*record].node));
        records.compact_sort();
        records
    }
}

/// The code behind a failure, the most telling first.
#[derive(Clone, Debug, Default)]
pub(crate) struct Code {
    pub(crate) stacks: Vec<Stack>,
    /// About the frames of those.
    warnings: Vec<String>,
    /// The sentences about the callers of a library that has panicked.
    pub(crate) panics: Vec<String>,
    /// The sentences about futures that were dropped in the middle of I/O, unless the failure is a stall.
    pub(crate) dropped: Vec<String>,
    /// Sentences about the code of a stall or a slowdown, which no record shows.
    pub(crate) lost_work: Vec<String>,
    /// The nodes that are stuck in that stall.
    pub(crate) stuck: Vec<NodeId>,
    /// The sentence about their blocked wait.
    pub(crate) blocked: Option<String>,
}

/// The part of a story or a page that has the code.
#[derive(Default)]
pub(super) struct Section {
    pub(super) heading: &'static str,
    pub(super) sentences: Vec<String>,
    /// For each sentence: the frames that follow it.
    pub(super) frames: Vec<Vec<String>>,
}

impl Section {
    pub(super) fn is_empty(&self) -> bool {
        self.sentences.is_empty()
    }

    /// A line has as many whole frames as fit. `wrap` breaks what is still too long.
    pub(super) fn lines(&self, width: usize, wrap: &dyn Fn(&str, usize) -> Vec<String>) -> Vec<String> {
        let mut lines = Vec::<String>::new();
        for (sentence, frames) in self.sentences.iter().zip(&self.frames) {
            lines.push(sentence.clone());
            for (depth, frame) in frames.iter().enumerate() {
                let last = lines.last_mut().expect("the sentence is there");
                if depth > 0 && last.len() + frame.len() + 2 <= width {
                    *last += &format!(", {frame}");
                } else {
                    lines.push(format!("    {frame}"));
                }
            }
        }
        lines.iter().flat_map(|line| wrap(line, width)).collect()
    }

    fn push(&mut self, sentence: String, frames: &[String]) {
        self.sentences.push(sentence);
        self.frames.push(frames.to_vec());
    }
}

impl Code {
    pub(crate) fn new(suspects: &Suspects, entries: &TimelineEntries) -> Self {
        let Suspects { blamed, noticing, sending, causes, last, callers } = suspects;
        let with_role = |records: &[u64], role| {
            let has_role = |record: &u64| Role::of_preceding(&entries[*record]) == Some(role);
            Vec::from_iter(records.iter().copied().filter(has_role))
        };
        let preceding = |role| (role, with_role(&callers.preceding, role));

        let mut code = Self::default();
        let mut shown = Shown::default();
        for (role, records) in [
            (Role::Blamed, blamed.clone()),
            (Role::Sending, sending.clone()),
            preceding(Role::Turn),
            preceding(Role::Change),
            preceding(Role::Io),
            (Role::Cause, causes.clone()),
            (Role::Noticing, noticing.clone()),
            (Role::LastTurn, with_role(last, Role::Turn)),
            (Role::LastChange, with_role(last, Role::Change)),
        ] {
            for (record, callers) in records.iter().filter_map(|it| Some((*it, callers.by_record.get(it)?))) {
                code.add(role, record, callers, &mut shown);
            }
        }

        code.warnings = shown.warnings();
        let has_lines = code.stacks.iter().flat_map(|it| &it.callers).any(|caller| caller.source.is_some());
        if !code.stacks.is_empty() && !has_lines {
            code.warnings.push(HELP_FOR_LINES.to_owned());
        }
        code
    }

    fn add(&mut self, role: Role, record: u64, callers: &[Caller], shown: &mut Shown) {
        let is_evidence = matches!(role, Role::Blamed | Role::Noticing);
        let blamed = Vec::from_iter((role == Role::Blamed).then_some(record));
        if let Some(same) = self.stacks.iter_mut().find(|stack| stack.callers == callers) {
            if is_evidence && !same.records.contains(&record) {
                same.records.push(record);
                same.blamed.extend(blamed);
            }
            return;
        }

        let of_role = self.stacks.iter().filter(|stack| stack.role == role && !stack.frames.is_empty());
        let own = shown.without_known(callers);
        let own = if is_evidence { own } else { &own[..own.len().min(MOST_FRAMES_OF_HINT)] };
        let is_shown = of_role.count() < role.most() && shown.is_news(own);
        if is_shown || is_evidence {
            let frames = if is_shown { shown.frames(own) } else { Vec::new() };
            self.stacks.push(Stack {
                records: vec![record],
                blamed,
                callers: callers.to_vec(),
                role,
                frames,
            });
        }
    }

    /// Whether the records of the failure itself name code.
    pub(crate) fn has_blame(&self) -> bool {
        self.stacks.iter().any(|stack| stack.role == Role::Blamed)
    }

    pub(super) fn section(&self, entries: &TimelineEntries) -> Section {
        let heading = if self.lost_work.is_empty() {
            "The code behind the failure:"
        } else {
            "The code behind the lost work:"
        };
        let mut section = Section { heading, sentences: Vec::new(), frames: Vec::new() };
        // A blocked wait says more than what has come before it.
        let is_last = |stack: &Stack| matches!(stack.role, Role::LastTurn | Role::LastChange);
        let is_shown =
            |stack: &&Stack| !stack.frames.is_empty() && (self.blocked.is_none() || !is_last(stack));
        let stacks = self.stacks.iter().filter(is_shown);
        let (blamed, hints): (Vec<_>, Vec<_>) = stacks.partition(|stack| stack.role == Role::Blamed);

        self.panics.iter().for_each(|sentence| section.push(format!("T{}.", &sentence[1..]), &[]));
        for stack in blamed {
            let records = stack.blamed_of_each_node(entries);
            let (last, earlier) = records.split_last().expect("a blamed stack has a blamed record");
            earlier.iter().for_each(|record| section.push(cited(*record, entries), &[]));
            section.push(cited(*last, entries), &stack.frames);
        }
        self.dropped.iter().for_each(|sentence| section.push(sentence.clone(), &[]));
        for Stack { records, role, frames, .. } in hints {
            let record = records[0];
            let introduction = role.introduction(&entries.name(entries[record].node));
            if let Some(introduction) = introduction.filter(|it| !section.sentences.contains(it)) {
                section.push(introduction, &[]);
            }
            let text = without_middle(&entries.sentence(record), LONGEST_TEXT_OF_HINT);
            section.push(
                format!("  {text}, at {} ({})", millis(entries[record].time_ns), Mention(record)),
                frames,
            );
        }
        self.lost_work.iter().chain(&self.warnings).for_each(|sentence| section.push(sentence.clone(), &[]));
        section
    }
}
