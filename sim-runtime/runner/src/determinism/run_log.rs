//! Everything that happens in a run, in order, so that two runs can be compared.
//!
//! ```text
//!   executor, fields, streams, trace, events, host calls ──► RunLog ──► Recording { entries, tasks, report, .. }
//! ```
//!
//! Invariants: the fingerprint of an entry covers its time, task and content; results of the run are entries too.
//! Host calls are shown and not compared: a program that reads a variable once per process does nothing wrong.
//! Not here: how runs are started (`perform.rs`), where an entry comes from (`origin.rs`).

use std::cell::RefCell;
use std::fmt;

use serde::{Deserialize, Serialize};
use sim_ordered::OrderedMap;
use sim_runtime::ambient::HostCall;
use sim_runtime::counter::Counter;
use sim_runtime::event::Event;
use sim_runtime::observer::{ConditionRead, FiredTimer, RunObserver, SpawnedTask};
use sim_runtime::rng::{hash_bytes, hash_name, mix};
use sim_runtime::trace::Record;
use sim_runtime::verdict::RunReport;

use super::known::{Accepted, KnownCause};
use super::origin::{Call, Calls, Mark, Origin, Search};

/// One thing that happened.
#[derive(Debug)]
pub(crate) struct Entry {
    time_ns: u64,
    /// The task that ran, as its place in the order of spawns from 1; 0 for none.
    task: u32,
    what: What,
}

#[derive(Debug)]
enum What {
    /// The scheduler chose the task of the entry.
    Poll {
        woken_by: Call,
    },
    /// A timer fired.
    Fire {
        kind: &'static str,
        token: u64,
        set_by: Call,
    },
    Condition(ConditionRead),
    Draw {
        stream: u64,
        value: u64,
    },
    Record(Record),
    /// The text of the `tracing` event whose record is the entry before.
    Event(String),
    HostCall(HostCall),
    /// What the run came to, in one respect.
    End {
        what: String,
        text: String,
    },
}

impl Entry {
    /// Time, task and kind in the upper half, content in the lower one.
    fn fingerprint(&self) -> u64 {
        let (kind, content) = match &self.what {
            What::Poll { .. } => (1, 0),
            What::Fire { kind, token, .. } => (2, mix(hash_name(kind), *token)),
            What::Condition(ConditionRead { name, key, bucket, bits }) => {
                (3, mix(mix(mix(hash_bytes(3, name.as_bytes()), *key), *bucket), *bits))
            }
            What::Draw { stream, value } => (4, mix(*stream, *value)),
            What::Record(record) => (5, record.digest(5)),
            What::Event(text) => (6, hash_bytes(6, text.as_bytes())),
            What::HostCall(host_call) => (7, *host_call as u64),
            What::End { what, text } => (8, hash_bytes(hash_bytes(8, what.as_bytes()), text.as_bytes())),
        };
        let shape = mix(mix(self.time_ns, u64::from(self.task)), kind);
        shape & !LOWER_HALF | mix(shape, content) & LOWER_HALF
    }

    /// The call of the program that it follows from, if it happens outside the program.
    fn call(&self) -> Call {
        match self.what {
            What::Poll { woken_by: call } | What::Fire { set_by: call, .. } => call,
            _ => 0,
        }
    }

    /// Host calls are not compared.
    fn is_compared(&self) -> bool {
        !matches!(self.what, What::HostCall(_))
    }
}

const LOWER_HALF: u64 = u32::MAX as u64;

/// Whether two fingerprints are of entries of one kind, at one time, in one task.
pub(super) fn have_same_shape(one: u64, other: u64) -> bool {
    one & !LOWER_HALF == other & !LOWER_HALF
}

#[derive(Debug, Default)]
struct Content {
    entries: Vec<Entry>,
    /// How many of the entries are compared.
    compared: usize,
    tasks: Vec<SpawnedTask>,
    /// Places in `tasks`, plus one, by the slot of a living task.
    by_slot: Vec<u32>,
    /// Tasks that run a node process.
    external: Vec<u32>,
    streams: OrderedMap<u64, String>,
    now_ns: u64,
    task: u32,
    calls: Calls,
    search: Option<Search>,
    accepted: Accepted,
}

impl Content {
    fn push(&mut self, what: What) {
        let entry = Entry { time_ns: self.now_ns, task: self.task, what };
        if entry.is_compared() {
            if let Some(search) = &mut self.search {
                search.at_entry(self.compared, self.task);
            }
            self.compared += 1;
        }
        self.entries.push(entry);
    }

    fn note_call(&mut self, call: Call) {
        if let Some(search) = &mut self.search {
            search.at_call(call);
        }
    }
}

/// Where a run is noted down.
#[derive(Debug, Default)]
pub(crate) struct RunLog(RefCell<Content>);

impl RunLog {
    /// One that also looks for the origin of an entry. Host calls by `known` causes are accepted.
    pub(super) fn new(mark: Option<Mark>, known: &[KnownCause]) -> Self {
        let (search, accepted) = (mark.map(Search::new), Accepted::new(known));
        Self(RefCell::new(Content { search, accepted, ..Content::default() }))
    }

    /// Moves the content out of a log that has other owners.
    pub(super) fn take(&self) -> Self {
        Self(RefCell::new(self.0.take()))
    }

    fn push(&self, what: What) {
        self.0.borrow_mut().push(what);
    }

    /// Notes a result of the run.
    pub(super) fn end(&self, what: &str, text: String) {
        self.push(What::End { what: what.to_owned(), text });
    }

    /// Notes what the run came to.
    pub(super) fn conclude(&self, report: &RunReport) {
        self.end("verdict", report.findings.category().name().to_owned());
        for failure in &report.findings.failures {
            self.end("failure", format!("{:?}", failure.without_stacks()));
        }
        self.end("broken protocol rules", format!("{:?}", report.findings.premise));
        self.end("evidence of protocol rules", format!("{:?}", report.findings.premise_evidence));
        self.end("steps", report.steps.to_string());
        self.end("virtual time in ns", report.virtual_ns.to_string());
        self.end("records", report.records.to_string());
        self.end(BEHAVIOUR, format!("{:016x}", report.behaviour));
        self.end(DRAWS, format!("{:016x}", report.draws));
        let is_stack = |name| matches!(Counter::of_stored_name(name), Counter::Stack(_));
        for (name, count) in report.coverage.iter().filter(|(name, _)| !is_stack(name)) {
            self.end("count", format!("{name}: {count}"));
        }
    }

    /// `is_shuffled` says whether `futures::select!` shuffled.
    pub(super) fn into_recording(self, report: Option<RunReport>, is_shuffled: Option<bool>) -> Recording {
        let Content { entries, tasks, external, streams, search, accepted, .. } = self.0.into_inner();
        let compared = entries.iter().enumerate().filter(|(_, entry)| entry.is_compared());
        let compared = compared.map(|(place, _)| place).collect();
        let origin = search.map(|search| search.into_origin(is_shuffled));
        Recording { entries, compared, tasks, external, streams, origin, report, accepted }
    }
}

impl RunObserver for RunLog {
    fn on_spawn(&self, slot: u32, task: SpawnedTask) {
        let mut content = self.0.borrow_mut();
        content.tasks.push(task);
        let number = content.tasks.len() as u32;
        if content.by_slot.len() <= slot as usize {
            content.by_slot.resize(slot as usize + 1, 0);
        }
        content.by_slot[slot as usize] = number;
        let call = content.calls.spawn(slot);
        content.note_call(call);
    }

    fn on_wake(&self, slot: u32) {
        let mut content = self.0.borrow_mut();
        let is_by_program = content.task != 0;
        let call = content.calls.wake(slot, is_by_program);
        content.note_call(call);
    }

    fn on_poll(&self, slot: u32) {
        let mut content = self.0.borrow_mut();
        content.task = content.by_slot.get(slot as usize).copied().unwrap_or(0);
        let woken_by = content.calls.poll(slot);
        content.push(What::Poll { woken_by });
    }

    fn on_idle(&self) {
        self.0.borrow_mut().task = 0;
    }

    fn on_sleep(&self, deadline_ns: u64, slot: Option<u32>) {
        let mut content = self.0.borrow_mut();
        let call = content.calls.set_timer(deadline_ns, slot.unwrap_or(u32::MAX));
        content.note_call(call);
    }

    fn on_wait(&self, reason: &'static str) {
        let Content { search, task, .. } = &mut *self.0.borrow_mut();
        search.iter_mut().for_each(|search| search.at_wait(reason, *task));
    }

    fn on_timer(&self, deadline_ns: u64, timer: FiredTimer) {
        let mut content = self.0.borrow_mut();
        content.now_ns = deadline_ns;
        let (kind, token, set_by) = match timer {
            FiredTimer::Wake(slot) => ("wake", 0, content.calls.fire(deadline_ns, slot)),
            FiredTimer::Device(device, token) => ("device", u64::from(device.0) << 56 ^ token, 0),
            FiredTimer::Release(node) => ("release", u64::from(node.0), 0),
        };
        content.push(What::Fire { kind, token, set_by });
    }

    fn on_stream(&self, id: u64, name: fmt::Arguments<'_>) {
        self.0.borrow_mut().streams.insert(id, name.to_string());
    }

    fn on_draw(&self, stream: u64, value: u64) {
        self.push(What::Draw { stream, value });
    }

    fn on_condition(&self, condition: ConditionRead) {
        self.push(What::Condition(condition));
    }

    fn on_record(&self, record: &Record) {
        self.push(What::Record(*record));
    }

    fn on_event(&self, event: &Event) {
        self.push(What::Event(event.to_string()));
    }

    /// The answer to a call with a known cause is the same in all runs. Must not fail, whatever is borrowed.
    fn on_host_call(&self, call: HostCall, argument: &[u8]) -> bool {
        let Ok(mut content) = self.0.try_borrow_mut() else { return false };
        content.push(What::HostCall(call));
        let task = content.task;
        if let Some(search) = &mut content.search {
            search.at_host_call(call, argument, task);
        }
        content.accepted.accepts(call, argument)
    }

    fn on_external_program(&self) {
        let content = &mut *self.0.borrow_mut();
        content.external.push(content.task);
    }

    fn on_output(&self, name: &str, text: &dyn Fn() -> String) {
        self.end(name, text());
    }
}

/// A run, noted down.
#[derive(Debug)]
pub(super) struct Recording {
    entries: Vec<Entry>,
    /// Places of the entries that are compared.
    compared: Vec<usize>,
    tasks: Vec<SpawnedTask>,
    external: Vec<u32>,
    streams: OrderedMap<u64, String>,
    /// Of the marked entry.
    pub(super) origin: Option<Origin>,
    /// `None` when the scenario itself panicked.
    pub(super) report: Option<RunReport>,
    /// Known causes that were found.
    pub(super) accepted: Accepted,
}

/// The results that sum up all entries.
const BEHAVIOUR: &str = "digest of behaviour";
const DRAWS: &str = "digest of draws";

/// Entries that are shown before the first that differs.
const BEFORE: usize = 10;

/// One line of a recording, for people.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Line {
    /// Its place among the entries that are compared, from 0; for a host call, that of the entry after it.
    pub number: u64,
    /// Global virtual time.
    pub time_ns: u64,
    /// At which node, by which task, spawned where; empty outside tasks.
    pub task: String,
    /// Where that task was spawned; empty outside tasks.
    pub spawned_at: String,
    /// What happened.
    pub what: String,
    /// The ordinal of the record that it is, if it is one.
    pub record: Option<u64>,
}

impl Recording {
    /// Of each entry that is compared.
    pub(super) fn fingerprints(&self) -> Vec<u64> {
        self.compared.iter().map(|place| self.entries[*place].fingerprint()).collect()
    }

    /// How many entries are compared.
    pub(super) fn len(&self) -> usize {
        self.compared.len()
    }

    /// The place of the entry that is compared as number `at`.
    fn place(&self, at: usize) -> usize {
        self.compared.get(at).copied().unwrap_or(self.entries.len())
    }

    /// Whether a node process can have made entry `at` differ, or an entry that is not known.
    pub(super) fn may_be_of_external_program(&self, at: Option<usize>) -> bool {
        match at.and_then(|at| self.entries.get(self.place(at))) {
            // The order of polls and timers follows from what any task did before.
            None | Some(Entry { task: 0, .. } | Entry { what: What::Poll { .. }, .. }) => {
                !self.external.is_empty()
            }
            Some(entry) => self.external.contains(&entry.task),
        }
    }

    /// To look for the origin of entry `at`.
    pub(super) fn mark(&self, at: usize) -> Mark {
        Mark { entry: at, call: self.entries.get(self.place(at)).map_or(0, Entry::call) }
    }

    /// The entries that sum up all others, and the text of the event that entry `at` records, if it does: they differ
    /// wherever that entry does.
    pub(super) fn depending_on(&self, at: usize) -> impl Iterator<Item = usize> {
        let is_digest =
            |what: &What| matches!(what, What::End { what, .. } if what == BEHAVIOUR || what == DRAWS);
        let is_event = |what: &What| matches!(what, What::Event(_));
        let depends = move |(number, place): (usize, &usize)| {
            let what = &self.entries[*place].what;
            (is_digest(what) || number == at + 1 && is_event(what)).then_some(number)
        };
        self.compared.iter().enumerate().filter_map(depends)
    }

    /// How many trace records come before entry `at`.
    pub(super) fn records_before(&self, at: usize) -> u64 {
        self.records_before_place(self.place(at))
    }

    fn records_before_place(&self, place: usize) -> u64 {
        let is_record = |entry: &&Entry| matches!(entry.what, What::Record(_));
        self.entries.iter().take(place).filter(is_record).count() as u64
    }

    /// Entry `at` with the ten before it. Fewer if there are none; without the entry itself if the recording ends
    /// there.
    pub(super) fn lines(&self, at: usize) -> Vec<Line> {
        let at = self.place(at);
        let end = (at + 1).min(self.entries.len());
        // The text of an event is printed with its record.
        let is_told = |place: &usize| !matches!(self.entries[*place].what, What::Event(_)) || *place == at;
        let mut places: Vec<usize> =
            (0..end).rev().filter(is_told).take(BEFORE + usize::from(at < end)).collect();
        places.reverse();
        places.into_iter().map(|place| self.line(place)).collect()
    }

    fn line(&self, at: usize) -> Line {
        let Entry { time_ns, task, what } = &self.entries[at];
        let task = task.checked_sub(1).and_then(|place| self.tasks.get(place as usize));
        let mut record = None;
        let what = match what {
            What::Poll { .. } => "the scheduler runs it".to_owned(),
            What::Fire { kind, .. } => format!("a timer fires: {kind}"),
            What::Condition(ConditionRead { name, key, bucket, bits }) => {
                format!(
                    "gets the random value {bits:016x} for {name:?} (subject {key:x}, time slot {bucket})"
                )
            }
            What::Draw { stream, value } => {
                let same =
                    |e: &&Entry| matches!(e.what, What::Draw { stream: other, .. } if other == *stream);
                let ordinal = self.entries[..at].iter().filter(same).count();
                let name = self.streams.get(stream).map_or("without a name", String::as_str);
                format!("draws {value:016x}, number {ordinal} of stream {name}")
            }
            What::Record(r) => {
                record = Some(self.records_before_place(at));
                let event = match self.entries.get(at + 1) {
                    Some(Entry { what: What::Event(text), .. }) => Some(format!("event {text}")),
                    _ => None,
                };
                event.unwrap_or_else(|| format!("records {}", r.in_words()))
            }
            What::Event(text) => format!("event {text}"),
            What::HostCall(host_call) => format!("asks the process: {host_call}"),
            What::End { what, text } => format!("at the end, {what}: {text}"),
        };
        Line {
            number: self.compared.partition_point(|place| *place < at) as u64,
            time_ns: *time_ns,
            task: task.map(task_text).unwrap_or_default(),
            spawned_at: task.map(|task| task.place.to_string()).unwrap_or_default(),
            what,
            record,
        }
    }
}

fn task_text(task: &SpawnedTask) -> String {
    let SpawnedTask { owner, name, key, .. } = task;
    let name = if name.is_empty() { "unnamed task" } else { name };
    let key = if *key == 0 { String::new() } else { format!("({key})") };
    format!("{name}{key} of {} (incarnation {})", owner.node, owner.incarnation)
}
