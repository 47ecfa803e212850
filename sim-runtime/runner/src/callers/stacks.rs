//! Takes the stacks at records of a run.
//!
//! ```text
//!   the run again ──observer counts records──► a backtrace at each wanted one ──after the run──► functions and lines
//! ```
//!
//! A seed repeats, so only a run that is explained pays for this.
//!
//! Invariant: frames come only from a run with the digest of the explained one.

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::cmp::Reverse;
use std::rc::Rc;

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::NodeId;
use sim_runtime::frames::Frames;
use sim_runtime::observer::{RunContext, RunObserver};
use sim_runtime::trace::Record;
use sim_runtime::verdict::{Category, RunReport};
use sim_runtime::waits::site_of_caller;

use super::{Caller, of_program};
use crate::isolation::{as_repeat, isolated};

/// So many records of the run precede another. Each of those on its node costs a walk of the stack.
const PRECEDING_RECORDS: u64 = 20_000;
/// The names of so many of their stacks are looked up.
const MOST_PRECEDING: usize = 60;

/// The program's frames at records, the innermost first.
#[derive(Default, Debug)]
pub struct RecordCallers {
    /// It lacks the records that a timer or a device has made, and those of a node that runs a process, whose stack is not ours.
    pub by_record: OrderedMap<u64, Vec<Caller>>,
    /// The latest record of each stack that has preceded the given record on its node. Recent and rare ones come first.
    pub preceding: Vec<u64>,
}

/// Repeats the run of `report` with `run`, and returns the frames at `records`, and at those of a node `before` a record.
pub fn callers_at(
    run: &(dyn Fn(&RunContext) -> RunReport + Sync),
    report: &RunReport,
    records: &[u64],
    before: Option<(NodeId, u64)>,
) -> RecordCallers {
    let hosts = &report.findings.hosts;
    let before = before.filter(|(node, _)| !hosts.programs.contains(node));
    // A run of servers in other languages is long, and has only our own clients to show.
    let has_only_processes = hosts.runtimes.is_empty() && !hosts.programs.is_empty();
    let is_repeatable = !matches!(report.findings.category(), Category::Hung | Category::Nondeterministic);
    if records.is_empty() && before.is_none() || has_only_processes || !is_repeatable {
        return RecordCallers::default();
    }

    let observed = |context: RunContext| {
        let observer =
            Rc::new(StackObserver { wanted: records.to_vec(), before, ..StackObserver::default() });
        let digest = run(&context.with_observer(observer.clone())).digest();
        (digest, observer.stacks.take(), observer.preceding.take())
    };
    let (digest, stacks, preceding) = as_repeat(|| isolated(observed));
    if digest != report.digest() {
        return RecordCallers::default();
    }

    let mut preceding = Vec::from_iter(preceding.into_values());
    recent_and_rare_first(&mut preceding, &|stack| (stack.latest, stack.records));
    preceding.truncate(MOST_PRECEDING);

    let wanted = stacks.iter().filter(|(_, node, _)| !hosts.programs.contains(node));
    let wanted = wanted.map(|(record, _, backtrace)| (*record, backtrace));
    let mut found = RecordCallers::default();
    for (record, backtrace) in wanted.chain(preceding.iter().map(|stack| (stack.latest, &stack.backtrace))) {
        let callers = of_program(&Frames::parse(&backtrace.to_string()));
        if !callers.is_empty() {
            found.by_record.insert(record, callers);
        }
    }
    found.preceding = preceding.iter().map(|stack| stack.latest).collect();
    found
}

/// Sorts stacks by how likely they are to have left a wrong state. `usage` returns when one was last used, and how often.
///
/// Routine code has run a thousand times without harm, while a truncation or an install may lie far back. So a stack counts by the
/// number of others that have followed it, times the logarithm of its uses.
pub(crate) fn recent_and_rare_first<T>(stacks: &mut Vec<T>, usage: &dyn Fn(&T) -> (u64, u64)) {
    stacks.compact_sort_by_key(|stack| Reverse(usage(stack).0));
    let mut ranked = Vec::from_iter((1_u32..).zip(stacks.drain(..)));
    ranked.compact_sort_by_key(|(age, stack)| age * (1 + usage(stack).1.ilog2()));
    stacks.extend(ranked.into_iter().map(|(_, stack)| stack));
}

/// A stack that has made records.
struct Used {
    backtrace: Backtrace,
    records: u64,
    latest: u64,
}

/// The names in its backtraces are looked up after the run, since that reads files.
#[derive(Default)]
struct StackObserver {
    wanted: Vec<u64>,
    before: Option<(NodeId, u64)>,
    /// The ordinal of the next record.
    next: Cell<u64>,
    is_in_poll: Cell<bool>,
    stacks: RefCell<Vec<(u64, NodeId, Backtrace)>>,
    /// By the hash of the stack.
    preceding: RefCell<OrderedMap<u64, Used>>,
}

impl RunObserver for StackObserver {
    fn on_poll(&self, _: u32) {
        self.is_in_poll.set(true);
    }

    fn on_idle(&self) {
        self.is_in_poll.set(false);
    }

    fn on_record(&self, record: &Record) {
        let ordinal = self.next.replace(self.next.get() + 1);
        if self.wanted.contains(&ordinal) {
            self.stacks.borrow_mut().push((ordinal, record.node, Backtrace::force_capture()));
        }

        let precedes = |(node, end): (NodeId, u64)| {
            node == record.node && (end.saturating_sub(PRECEDING_RECORDS)..end).contains(&ordinal)
        };
        if self.is_in_poll.get()
            && self.before.is_some_and(precedes)
            && let Some(hash) = site_of_caller(usize::MAX)
        {
            let mut preceding = self.preceding.borrow_mut();
            // Within `or_insert_with`, the backtrace would have a frame of the map, which passes for the program's.
            if !preceding.contains_key(&hash) {
                preceding.insert(
                    hash,
                    Used { backtrace: Backtrace::force_capture(), records: 0, latest: ordinal },
                );
            }
            let stack = preceding.get_mut(&hash).expect("it is there now");
            stack.records += 1;
            stack.latest = ordinal;
        }
    }
}
