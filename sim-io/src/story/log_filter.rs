//! The choice of the lines of a log.

use sim_runtime::NodeId;

use super::log::{LineKind, Log, LogLine};

/// A place in a run.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum LogBound {
    /// A virtual time. It is compared in microseconds, as a log prints it.
    TimeNs(u64),
    /// The ordinal of a record.
    Record(u64),
}

impl LogBound {
    /// The positions of `line` and of this bound, in one unit.
    fn positions(self, line: &LogLine) -> (u64, u64) {
        match self {
            Self::TimeNs(ns) => (line.time_ns / 1_000, ns / 1_000),
            Self::Record(record) => (line.record, record),
        }
    }
}

/// A line must meet all conditions. An empty list sets none.
#[derive(Clone, Debug, Default)]
pub struct LogFilter {
    /// Faults and failures belong to every node.
    pub nodes: Vec<NodeId>,
    /// The first place.
    pub from: Option<LogBound>,
    /// The last place, which may be after the failure.
    pub until: Option<LogBound>,
    /// The time before the failure, or before the end of a run that has none.
    pub last_ns: Option<u64>,
    /// The text of a line contains one of these, in any case.
    pub texts: Vec<String>,
    /// [Names](LineKind::name) of kinds.
    pub kinds: Vec<String>,
    /// Goes on after the failure.
    pub is_whole_run: bool,
}

impl LogFilter {
    /// The chosen lines, and the number of further ones that are left out because they follow the failure.
    pub fn apply<'a>(&self, log: &'a Log) -> (Vec<&'a LogLine>, usize) {
        let end_ns = log.failure.map_or(log.end_ns, |at| log.lines[at].time_ns);
        let first_ns = self.last_ns.map_or(0, |last_ns| end_ns.saturating_sub(last_ns));
        let texts: Vec<_> = self.texts.iter().map(|text| text.to_lowercase()).collect();
        let has_text = |line: &LogLine| {
            let own = line.text.to_lowercase();
            texts.iter().any(|text| own.contains(text))
        };
        let is_chosen = |line: &&LogLine| {
            line.time_ns >= first_ns
                && self.from.map(|from| from.positions(line)).is_none_or(|(own, from)| own >= from)
                && self.until.map(|until| until.positions(line)).is_none_or(|(own, until)| own <= until)
                && (self.nodes.is_empty() || is_of_run(line) || self.nodes.contains(&line.node))
                && (self.kinds.is_empty() || self.kinds.iter().any(|kind| kind == line.kind.name()))
                && (texts.is_empty() || has_text(line))
        };
        let last = log.failure.filter(|_| !self.is_whole_run && self.until.is_none());
        let (shown, later) = log.lines.split_at(last.map_or(log.lines.len(), |at| at + 1));
        (shown.iter().filter(is_chosen).collect(), later.iter().filter(is_chosen).count())
    }
}

fn is_of_run(line: &LogLine) -> bool {
    matches!(line.kind, LineKind::Fault | LineKind::Failure)
}
