//! The likely cause of a divergence: from the perturbations that matter, the host calls, and the difference.
//!
//! Where two runs under the same conditions differ, the process has changed between them, which confuses the other
//! comparisons. Then runs are compared once more in fresh processes: if two of those agree, something survives in a
//! process.
//!
//! It is a guess. Of two causes in a program, the second is reported when the first is fixed or accepted.

use std::fmt;

use serde::{Deserialize, Serialize};
use sim_ordered::OrderedSet;
use sim_runtime::ambient::HostCall;
use sim_runtime::frames::Frames;
use sim_runtime::verdict::FOREIGN_WAKE;

use super::divergence::{HostCallNote, Side};
use super::generator::Generator;
use super::known::KnownCause;
use super::origin::Origin;
use super::perturbation::Perturbation;

/// Kinds of causes.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[doc(hidden)]
pub enum CauseKind {
    /// The order of a std `HashMap` or `HashSet`.
    HashOrder,
    /// Random bytes of the system, mostly the seed of a generator.
    Entropy,
    /// `std::time::Instant`.
    MonotonicClock,
    /// `std::time::SystemTime`.
    WallClock,
    /// The time zone.
    TimeZone,
    /// A thread of the operating system.
    Thread,
    /// A real file.
    File,
    /// A real socket.
    Socket,
    /// An environment variable, set or not.
    Environment,
    /// The working directory.
    Folder,
    /// `std::thread::available_parallelism`.
    Processors,
    /// `std::process::id`.
    ProcessId,
    /// The shuffle of `futures::select!`.
    Select,
    /// A static that an earlier run has changed.
    SurvivingState,
    /// The order of addresses.
    AddressOrder,
    /// An address as a value.
    Address,
    /// Activity of other threads of the process.
    OtherThreads,
    /// A cause that no host call shows.
    Unknown,
}

impl CauseKind {
    /// All of them.
    pub const ALL: [Self; 18] = [
        Self::HashOrder,
        Self::Entropy,
        Self::MonotonicClock,
        Self::WallClock,
        Self::TimeZone,
        Self::Thread,
        Self::File,
        Self::Socket,
        Self::Environment,
        Self::Folder,
        Self::Processors,
        Self::ProcessId,
        Self::Select,
        Self::SurvivingState,
        Self::AddressOrder,
        Self::Address,
        Self::OtherThreads,
        Self::Unknown,
    ];

    /// Its name in files and on command lines.
    pub fn name(self) -> &'static str {
        match self {
            Self::HashOrder => "hash order",
            Self::Entropy => "entropy",
            Self::MonotonicClock => "std::time::Instant",
            Self::WallClock => "std::time::SystemTime",
            Self::TimeZone => "time zone",
            Self::Thread => "thread",
            Self::File => "file",
            Self::Socket => "socket",
            Self::Environment => "environment variable",
            Self::Folder => "working directory",
            Self::Processors => "number of processors",
            Self::ProcessId => "process id",
            Self::Select => "futures::select!",
            Self::SurvivingState => "surviving state",
            Self::AddressOrder => "address order",
            Self::Address => "address",
            Self::OtherThreads => "other threads",
            Self::Unknown => "unknown",
        }
    }

    /// In a few words.
    fn says(self) -> &'static str {
        match self {
            Self::HashOrder => "iteration order of a std HashMap or HashSet",
            Self::Entropy => {
                "random numbers from the operating system, as thread-local and global generators use them"
            }
            Self::MonotonicClock => "std::time::Instant is read",
            Self::WallClock => "std::time::SystemTime is read",
            Self::TimeZone => "the time zone of the process",
            Self::Thread => "a thread of the operating system takes part",
            Self::File => "a real file is read or written",
            Self::Socket => "a real socket is used",
            Self::Environment => "an environment variable is read",
            Self::Folder => "the working directory is read",
            Self::Processors => "the number of processors is read",
            Self::ProcessId => "the process id is read",
            Self::Select => {
                "futures::select! picked another branch: its shuffle is seeded by a counter of the process"
            }
            Self::SurvivingState => {
                "something survives from an earlier run in the process: a static, or a counter (thread ids are one)"
            }
            Self::AddressOrder => "the order of addresses: a map or a sort by pointer",
            Self::Address => "an address is used as a value, as `{:p}` prints it",
            Self::OtherThreads => "other threads of the process: a shared static, or real time",
            Self::Unknown if cfg!(windows) => {
                "unknown: two fresh processes differ, perhaps by std's clocks, a thread, a file or a socket, which are \
                 watched only on Linux"
            }
            Self::Unknown => {
                "unknown: two fresh processes differ, and no watched function was called (a raw system call, the \
                 vDSO, an instruction or an address)"
            }
        }
    }

    /// The host call behind it.
    fn host_call(self) -> Option<HostCall> {
        HostCall::ALL.into_iter().find(|host_call| Self::of_host_call(*host_call) == self)
    }

    /// The cause that a host call shows.
    pub(super) fn of_host_call(host_call: HostCall) -> Self {
        match host_call {
            HostCall::HashKeys => Self::HashOrder,
            HostCall::Entropy => Self::Entropy,
            HostCall::Monotonic => Self::MonotonicClock,
            HostCall::WallClock => Self::WallClock,
            HostCall::Thread => Self::Thread,
            HostCall::File => Self::File,
            HostCall::Socket => Self::Socket,
            HostCall::Environment => Self::Environment,
            HostCall::Folder => Self::Folder,
            HostCall::Processors => Self::Processors,
            HostCall::ProcessId => Self::ProcessId,
        }
    }
}

const NO_LINES: &str = "this executable has no debug information for the program, so it has no lines: build it with \
    `CARGO_PROFILE_DEV_DEBUG=line-tables-only`, or with `CARGO_PROFILE_RELEASE_DEBUG` for `--release`";

/// The likely cause.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Cause {
    /// What kind of cause.
    pub kind: CauseKind,
    /// Which file or variable, if one has a name; for hash maps, where the first one is created.
    pub what: String,
    /// What is known about the line that brings the nondeterminism in.
    pub source: Source,
    /// The innermost line of the program, as `path:line`. Where none was running, the task and the line that spawned it.
    pub place: String,
    /// The line of a dependency that the program called there, if one did it.
    pub dependency: String,
    /// The calls that lead there, innermost first.
    pub backtrace: String,
}

/// The line that brings nondeterminism in. Known causes match the kind and the place of a [`Cause`], so those do not change when its
/// source is found.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Source {
    /// It is the place of the cause.
    Place,
    /// No backtrace has a line of the program, so the place is at most a task.
    NoLine {
        /// Whether the executable lacks debug information.
        lacks_debug_info: bool,
    },
    /// It is not known, and the place is only where the runs first differ.
    Unknown {
        /// The other awaits at which the task that differs has last stopped.
        stops: Vec<String>,
    },
    /// A static that survives a run. The place is only where the runs first differ.
    Static {
        /// The line that writes it.
        line: String,
    },
    /// The same for a random generator that has another seed in each run.
    Generator {
        /// Which one.
        name: String,
        /// The first line that draws from it.
        line: String,
    },
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let remark = self.remark();
        match self.source {
            Source::Generator { .. } => f.write_str(&remark)?,
            _ if remark.is_empty() => f.write_str(self.kind.says())?,
            _ => write!(f, "{} ({remark})", self.kind.says())?,
        }
        if !self.place.is_empty() {
            let words = match self.source {
                Source::Place | Source::NoLine { .. } => ", in",
                _ => "; the runs first differ in",
            };
            write!(f, "{words} {}", self.place)?;
        }
        if self.dependency.is_empty() { Ok(()) } else { write!(f, ", by {}", self.dependency) }
    }
}

impl Cause {
    /// A cause of which only the kind is known.
    pub fn new(kind: CauseKind) -> Self {
        Self {
            kind,
            what: String::new(),
            source: Source::NoLine { lacks_debug_info: false },
            place: String::new(),
            dependency: String::new(),
            backtrace: String::new(),
        }
    }

    /// The words for its name and its source. Users' known causes may quote them.
    pub(super) fn remark(&self) -> String {
        let of_source = match &self.source {
            Source::Place | Source::NoLine { lacks_debug_info: false } => return self.what.clone(),
            Source::NoLine { lacks_debug_info: true } => NO_LINES.to_owned(),
            Source::Unknown { stops } if stops.is_empty() => "its own line is not known".to_owned(),
            Source::Unknown { stops } => {
                format!("its own line is not known; the task had last stopped at {}", stops.join(", "))
            }
            Source::Static { line } => format!("the static is written in {line}"),
            Source::Generator { name, line } => {
                format!("a random generator has another seed in each run: {name}, first in {line}")
            }
        };
        if self.what.is_empty() { of_source } else { format!("{}; {of_source}", self.what) }
    }

    /// To accept it in the function that it was found in.
    pub(crate) fn as_known(&self) -> KnownCause {
        let frames = Frames::parse(&self.backtrace);
        let text = match frames.program_function().unwrap_or_default() {
            // With line tables alone, an inlined async function has no name. Its file stands for it.
            function if function.starts_with('{') => self.place.rsplit_once(':').map_or("", |(file, _)| file),
            function => function,
        };
        KnownCause { kind: self.kind, text: text.to_owned() }
    }

    /// Whether its place is the line that brings the nondeterminism in.
    pub(super) fn is_at_source(&self) -> bool {
        self.source == Source::Place
    }

    pub(super) fn with_static_of(self, line: String) -> Self {
        Self { source: Source::Static { line }, ..self }
    }

    pub(super) fn with_generator(self, generator: &Generator, line: String) -> Self {
        Self { source: Source::Generator { name: generator.to_string(), line }, ..self }
    }

    /// Its source, if that is a static or a generator.
    pub(super) fn static_source(&self) -> Option<&Source> {
        matches!(self.source, Source::Static { .. } | Source::Generator { .. }).then_some(&self.source)
    }

    /// What a report offers to accept. The function in which the runs first differ is often innocent, and would hide other causes.
    pub(super) fn offer(&self) -> Option<KnownCause> {
        match self.kind {
            _ if self.is_at_source() => Some(self.as_known()),
            // All maps of a thread have their keys from one call, so they can be accepted only together.
            CauseKind::HashOrder => Some(KnownCause { kind: self.kind, text: String::new() }),
            _ => None,
        }
    }
}

/// What is known of a divergence.
pub(super) struct Evidence<'a> {
    /// Under which perturbations the seed diverges.
    pub(super) diverging: OrderedSet<Perturbation>,
    /// Which of them make fresh processes differ from a fresh process; `None` if that could not be tried.
    pub(super) isolated: Option<&'a OrderedSet<Perturbation>>,
    pub(super) first: &'a Side,
    pub(super) second: &'a Side,
    /// Of the entries that differ, in the first and the second run.
    pub(super) origins: &'a [Origin],
    /// The environment variable that matters, if several are read.
    pub(super) variable: Option<String>,
}

/// Makes the guess.
pub(super) fn explain(evidence: &Evidence<'_>) -> Cause {
    let kind = kind_of(evidence);
    let host_call = kind.host_call().and_then(|host_call| evidence.latest_use(host_call));
    let by_host_call = host_call.map(|note| note.backtrace.as_str());
    let what = match (kind, host_call) {
        // std asks for keys once a thread, so the host call says where the first map is made, not which one matters.
        (CauseKind::HashOrder, Some(note)) => {
            let line = Frames::parse(&note.backtrace).program_line();
            line.map(|line| format!("the first of the run is created in {line}")).unwrap_or_default()
        }
        (_, note) => note.map(|note| note.what.clone()).unwrap_or_default(),
    };
    let entries = evidence.origins.iter().map(|origin| origin.entry.as_str());
    let by_entry = entries.chain(evidence.origins.iter().map(|origin| origin.call.as_str()));
    let candidates: Vec<&str> = match kind {
        CauseKind::HashOrder => by_entry.chain(by_host_call).collect(),
        CauseKind::Select => {
            evidence.origins.iter().map(|origin| origin.select.as_str()).chain(by_entry).collect()
        }
        _ => by_host_call.into_iter().chain(by_entry).collect(),
    };
    let with_line = |text: &&'_ str| Some((Frames::parse(text), Frames::parse(text).program_line()?));
    let Some((frames, place)) = candidates.iter().find_map(with_line) else {
        let lacks_debug_info = candidates.iter().any(|text| Frames::parse(text).lacks_lines());
        let place = evidence.task().unwrap_or_default();
        return Cause { what, source: Source::NoLine { lacks_debug_info }, place, ..Cause::new(kind) };
    };

    let is_by_door = by_host_call.is_some_and(|text| Frames::parse(text) == frames);
    let is_source = match kind {
        CauseKind::HashOrder => false,
        CauseKind::Address => true,
        CauseKind::Select => evidence.origins.iter().any(|origin| !origin.select.is_empty()),
        _ => is_by_door,
    };
    let source = if is_source { Source::Place } else { Source::Unknown { stops: evidence.stops(&place) } };
    let dependency = if is_by_door { frames.dependency_line() } else { None };
    Cause {
        kind,
        what,
        source,
        place,
        dependency: dependency.unwrap_or_default(),
        backtrace: frames.to_string(),
    }
}

impl Evidence<'_> {
    /// The latest use of a host call before the runs differ, or else the first use of the runs.
    fn latest_use(&self, host_call: HostCall) -> Option<&HostCallNote> {
        let latest = self.origins.iter().flat_map(|origin| &origin.host_calls);
        let is_meant = |note: &&HostCallNote| {
            note.is(host_call) && self.variable.as_ref().is_none_or(|name| *name == note.what)
        };
        latest.chain(&self.first.host_calls).chain(&self.second.host_calls).find(is_meant)
    }

    fn uses(&self, host_call: HostCall) -> bool {
        self.first.host_calls.iter().chain(&self.second.host_calls).any(|note| note.is(host_call))
    }

    fn diverges(&self, perturbation: Perturbation) -> bool {
        self.diverging.contains(&perturbation)
    }

    /// Whether fresh processes differ from each other by this perturbation alone; `None` when that is not known.
    fn isolated(&self, perturbation: Perturbation) -> Option<bool> {
        self.isolated.map(|set| set.contains(&perturbation))
    }

    fn has_foreign_wake(&self) -> bool {
        [self.first, self.second].iter().any(|side| side.failures.iter().any(|f| f.property == FOREIGN_WAKE))
    }

    fn is_shuffled(&self) -> bool {
        self.origins.iter().any(|origin| origin.is_shuffled == Some(true))
    }

    /// Whether what differs are numbers that look like addresses, and nothing else.
    fn differs_in_addresses(&self) -> bool {
        let (Some(first), Some(second)) = (self.first.differing(), self.second.differing()) else {
            return false;
        };
        let (one, other) = (&first.what, &second.what);
        one != other && one.contains("0x") && without_addresses(one) == without_addresses(other)
    }

    /// The awaits at which the task that differs has last stopped, other than `place`.
    fn stops(&self, place: &str) -> Vec<String> {
        let of_origins = self.origins.iter().map(|origin| &origin.stops).find(|stops| !stops.is_empty());
        of_origins.into_iter().flatten().filter(|stop| *stop != place).cloned().collect()
    }

    /// The task that was running where the runs differ.
    fn task(&self) -> Option<String> {
        let lines = [self.first, self.second].into_iter().filter_map(Side::differing);
        let line = lines.into_iter().find(|line| !line.task.is_empty())?;
        Some(format!("task {}, spawned at {} (its line is not known)", line.task, line.spawned_at))
    }
}

/// `text` with every number from `0x` on taken out.
fn without_addresses(text: &str) -> String {
    let mut parts = text.split("0x");
    let mut rest = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        rest.push_str("0x");
        rest.push_str(part.trim_start_matches(|c: char| c.is_ascii_hexdigit()));
    }
    rest
}

fn kind_of(evidence: &Evidence<'_>) -> CauseKind {
    if evidence.has_foreign_wake() {
        CauseKind::Thread
    } else if evidence.differs_in_addresses() {
        CauseKind::Address
    } else {
        kind_of_steady(evidence).unwrap_or_else(|| kind_of_unsteady(evidence))
    }
}

/// When runs differ by a perturbation and not by themselves.
fn kind_of_steady(evidence: &Evidence<'_>) -> Option<CauseKind> {
    use Perturbation as P;
    const IN_PROCESS: [(P, HostCall); 3] = [
        (P::HashKeys, HostCall::HashKeys),
        (P::Entropy, HostCall::Entropy),
        (P::MonotonicClock, HostCall::Monotonic),
    ];
    const IN_FRESH_PROCESS: [(P, HostCall); 5] = [
        (P::WallClock, HostCall::WallClock),
        (P::Folder, HostCall::Folder),
        (P::Environment, HostCall::Environment),
        (P::Machine, HostCall::Processors),
        (P::Machine, HostCall::ProcessId),
    ];
    if evidence.diverges(P::Again) {
        return None;
    }
    let of_fresh_process = if evidence.diverges(P::FreshProcess) { &[][..] } else { &IN_FRESH_PROCESS };
    let mut host_calls = IN_PROCESS.iter().chain(of_fresh_process);
    let found = host_calls
        .find(|(perturbation, host_call)| evidence.diverges(*perturbation) && evidence.uses(*host_call));
    if let Some((_, host_call)) = found {
        return Some(CauseKind::of_host_call(*host_call));
    }
    if evidence.uses(HostCall::Thread) || evidence.is_shuffled() {
        // The runs differ by themselves, and did so under a perturbation by chance.
        return None;
    }
    // A counter of the process can make one repetition agree by chance, and this one differ.
    if evidence.diverges(P::HeapOrder) && evidence.isolated(P::HeapOrder) != Some(false) {
        return Some(CauseKind::AddressOrder);
    }
    if evidence.diverges(P::FreshProcess) || evidence.diverges(P::HeapOrder) {
        return None;
    }
    // Without a host call: the system's time zone, a file by its relative name, the list of all variables.
    let others = [
        (P::WallClock, CauseKind::TimeZone),
        (P::Folder, CauseKind::File),
        (P::Environment, CauseKind::Environment),
    ];
    if let Some((_, kind)) = others.into_iter().find(|(perturbation, _)| evidence.diverges(*perturbation)) {
        return Some(kind);
    }
    let by_threads = evidence.diverging.iter().all(|p| matches!(p, P::Workers | P::Busy));
    by_threads.then_some(CauseKind::OtherThreads)
}

/// When even a repetition differs, or a fresh process from this one.
fn kind_of_unsteady(evidence: &Evidence<'_>) -> CauseKind {
    use Perturbation as P;
    if evidence.uses(HostCall::Thread) {
        return CauseKind::Thread;
    }
    let fresh_ones_agree = evidence.isolated(P::Again).map(|differ| !differ);
    if fresh_ones_agree == Some(true) && evidence.isolated(P::HeapOrder) == Some(true) {
        return CauseKind::AddressOrder;
    }
    if evidence.is_shuffled() && fresh_ones_agree != Some(false) {
        return CauseKind::Select;
    }
    if fresh_ones_agree == Some(true) {
        // A file that reads the same in two processes does no harm.
        return CauseKind::SurvivingState;
    }
    if evidence.uses(HostCall::Socket) {
        return CauseKind::Socket;
    }
    if evidence.uses(HostCall::File) {
        return CauseKind::File;
    }
    if fresh_ones_agree == Some(false) { CauseKind::Unknown } else { CauseKind::SurvivingState }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_told_from_other_numbers() {
        assert_eq!(without_addresses("at 0x7f00a1 and 12"), without_addresses("at 0x5500ffee and 12"));
        assert_ne!(without_addresses("at 0x7f00a1 and 12"), without_addresses("at 0x7f00a1 and 13"));
    }
}
