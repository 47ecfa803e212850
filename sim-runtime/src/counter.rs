//! What the counters of a [`Coverage`] mean, and where reports list them.
//!
//! ```text
//!   Counter ──stored_name──► key in a Coverage and in files ──of_stored_name──► Counter ──► reports
//! ```
//!
//! Results hold only names and counts, and those of every release can be merged. So a stored name never changes.
//!
//! Invariant: only these two functions know the form of a stored name.
//! Not here: the counters of built-in faults, which the table of faults in `sim-io` declares.

use std::borrow::Cow;

use crate::device::Coverage;
use crate::export::interned;

/// A part of the simulator that has counters.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Section {
    /// System calls of node processes.
    SystemCalls,
    /// Windows and points.
    Moments,
    /// The course of the plan: aims and probes.
    FaultPlan,
    /// Faults that began.
    Faults,
    /// Datagrams. Runs that send none cannot reach these counters.
    Datagrams,
    /// Connections and their bytes.
    Streams,
    /// Files, syncs, and the effects of power losses.
    Disks,
    /// Processes, clocks and scheduling.
    Nodes,
}

impl Section {
    /// The title under which reports list its counters.
    pub fn title(self) -> &'static str {
        match self {
            Self::SystemCalls => "system calls",
            Self::Moments => "marks",
            Self::FaultPlan => "fault plan",
            Self::Faults => "faults",
            Self::Datagrams | Self::Streams => "network",
            Self::Disks => "disks",
            Self::Nodes => "nodes",
        }
    }
}

/// A counter with a fixed name; see [`declare_counters!`](crate::declare_counters).
#[derive(PartialEq, Eq, Debug)]
pub struct Declaration {
    /// Where reports list it.
    pub section: Section,
    /// Its stored name.
    pub name: &'static str,
    /// Its name in tables.
    pub shown: &'static str,
}

/// The counters of one [`declare_counters!`](crate::declare_counters).
#[derive(Debug)]
pub struct Declarations(pub &'static [Declaration]);

inventory::collect!(Declarations);

/// Declares the section of counters, beside the code that counts them. After `=>` stands the name in tables, if it differs.
///
/// ```
/// use sim_runtime::counter::{Counter, Section};
///
/// const TRIMS: &str = "trims";
/// sim_runtime::declare_counters!(Disks: TRIMS, "wl" => "blocks moved");
///
/// assert_eq!(Counter::of_stored_name(TRIMS).section(), Some(Section::Disks));
/// assert_eq!(Counter::of_stored_name("wl").shown(), "blocks moved");
/// ```
#[doc(hidden)]
#[macro_export]
macro_rules! declare_counters {
    ($section:ident: $($name:expr $(=> $shown:expr)?),+ $(,)?) => {
        $crate::assert::inventory::submit! {
            $crate::counter::Declarations(&[$(
                $crate::counter::Declaration {
                    section: $crate::counter::Section::$section,
                    name: $name,
                    shown: [$($shown,)? $name][0],
                }
            ),+])
        }
    };
}

/// What a counter counts.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Counter<'a> {
    /// Calls of this system call, which is not simulated.
    RefusedCall(&'a str),
    /// Occurrences of this moment.
    WindowOpened(&'a str),
    /// Nodes that went down during this moment.
    WindowHit(&'a str),
    /// Occurrences of this custom fault.
    CustomFault(&'a str),
    /// Calls of the program that found this custom fault active.
    CustomFaultSeen(&'a str),
    /// Firings of the fail point with this name and place: `"name" at file:line`, or `at file:line`.
    FailPoint(&'a str),
    /// Probes with this kind of success. A test warns if it stays at 0.
    Probing(&'a str),
    /// An event that is no failure, and that a campaign reports.
    Note(&'a str),
    /// Runs that checked this property, which the user has not named.
    Checked(&'a str),
    /// Runs that did not check this property, although a reader of their result might expect that.
    NotChecked(&'a str),
    /// Runs that had a fact which checks need. If it stays at 0, these words say what was not checked.
    Needed(&'a str),
    /// Faults of a family that began on a service: `Struck("db", "kills")`.
    Struck(&'a str, &'a str),
    /// Crashes with this [stack](crate::stacks) that no failure shows.
    Stack(&'a str),
    /// What the simulator has declared.
    Declared(&'static Declaration),
    /// Anything else: a counter of the program.
    Other(&'a str),
}

const REFUSED_CALL: &str = "refused call: ";
const WINDOW_OPENED: &str = "window opened: ";
const WINDOW_HIT: &str = "window hit: ";
const CUSTOM_FAULT: &str = "custom fault: ";
const CUSTOM_FAULT_SEEN: &str = "custom fault seen by the program: ";
/// `fail_point!` forms its label with this prefix itself.
const FAIL_POINT: &str = "fail point ";
const PROBING: &str = "probing: ";
const CHECKED: &str = "runs that checked: ";
const NOT_CHECKED: &str = "not checked: ";
const NEEDED: &str = "runs with a fact; if none, not checked: ";
const STRUCK: &str = "faults of service ";
const STACK: &str = "stack of ";
/// Programs form the names of their notes with this prefix themselves.
pub const NOTE: &str = "note: ";
/// A note that begins with this is always printed. Its further lines are details, which may differ from run to run.
///
/// It is a part of the name, since results store nothing else of a counter.
pub const WARNING: &str = "warning: ";

/// Counts the programs that start on a machine that forbids fixed addresses.
pub const RANDOM_ADDRESSES: Counter<'_> = Counter::Note(
    "a seed may not repeat, since `personality` is forbidden: a program started with random addresses",
);
/// The cure for [`RANDOM_ADDRESSES`].
pub const FIX_ADDRESSES: &str = "start the container with `--security-opt seccomp=unconfined`, or allow \
    `personality(ADDR_NO_RANDOMIZE)` in its seccomp profile";

impl<'a> Counter<'a> {
    /// Its key in a [`Coverage`].
    pub fn stored_name(self) -> String {
        let parts = match self {
            Self::RefusedCall(call) => [REFUSED_CALL, call],
            Self::WindowOpened(moment) => [WINDOW_OPENED, moment],
            Self::WindowHit(moment) => [WINDOW_HIT, moment],
            Self::CustomFault(fault) => [CUSTOM_FAULT, fault],
            Self::CustomFaultSeen(fault) => [CUSTOM_FAULT_SEEN, fault],
            Self::FailPoint(site) => [FAIL_POINT, site],
            Self::Probing(success) => [PROBING, success],
            Self::Note(event) => [NOTE, event],
            Self::Checked(property) => [CHECKED, property],
            Self::NotChecked(property) => [NOT_CHECKED, property],
            Self::Needed(checks) => [NEEDED, checks],
            Self::Struck(service, family) => return format!("{STRUCK}{service}: {family}"),
            Self::Stack(text) => [STACK, text],
            Self::Declared(declared) => ["", declared.name],
            Self::Other(name) => ["", name],
        };
        parts.concat()
    }

    /// The inverse of [`Counter::stored_name`]. It searches all declarations, so it is for reports and not for runs.
    pub fn of_stored_name(name: &'a str) -> Self {
        let after = |prefix: &str| name.strip_prefix(prefix);
        let mut declared = inventory::iter::<Declarations>.into_iter().flat_map(|list| list.0);
        (after(REFUSED_CALL).map(Self::RefusedCall))
            .or(after(WINDOW_OPENED).map(Self::WindowOpened))
            .or(after(WINDOW_HIT).map(Self::WindowHit))
            .or(after(CUSTOM_FAULT).map(Self::CustomFault))
            .or(after(CUSTOM_FAULT_SEEN).map(Self::CustomFaultSeen))
            .or(after(FAIL_POINT).filter(|site| site.contains(':')).map(Self::FailPoint))
            .or(after(PROBING).map(Self::Probing))
            .or(after(NOTE).map(Self::Note))
            .or(after(CHECKED).map(Self::Checked))
            .or(after(NOT_CHECKED).map(Self::NotChecked))
            .or(after(NEEDED).map(Self::Needed))
            .or(after(STRUCK).and_then(|rest| rest.rsplit_once(": ")).map(|(of, by)| Self::Struck(of, by)))
            .or(after(STACK).filter(|text| text.contains('\n')).map(Self::Stack))
            .or_else(|| declared.find(|declared| declared.name == name).map(Self::Declared))
            .unwrap_or(Self::Other(name))
    }

    /// Its stored name, for [`Handle::count`](crate::Handle::count). One copy is kept until the process ends.
    pub fn interned(self) -> &'static str {
        interned(&self.stored_name())
    }

    /// `None` for a counter that reports list under the name of the program.
    pub fn section(self) -> Option<Section> {
        match self {
            Self::RefusedCall(_) => Some(Section::SystemCalls),
            Self::WindowOpened(_) | Self::WindowHit(_) => Some(Section::Moments),
            Self::CustomFault(_) | Self::CustomFaultSeen(_) | Self::FailPoint(_) => Some(Section::Faults),
            Self::Probing(_) | Self::Struck(..) => Some(Section::FaultPlan),
            Self::Declared(declared) => Some(declared.section),
            Self::Note(_)
            | Self::Checked(_)
            | Self::NotChecked(_)
            | Self::Needed(_)
            | Self::Stack(_)
            | Self::Other(_) => None,
        }
    }

    /// Its name in tables.
    pub fn shown(self) -> Cow<'a, str> {
        match self {
            Self::WindowOpened(moment) => moment.into(),
            Self::WindowHit(moment) => format!("{moment}: a node went down").into(),
            Self::Declared(declared) => declared.shown.into(),
            _ => self.stored_name().into(),
        }
    }
}

impl Coverage {
    /// All counters with their counts, in the order of their stored names.
    pub fn counters(&self) -> impl Iterator<Item = (Counter<'_>, u64)> {
        self.iter().map(|(name, count)| (Counter::of_stored_name(name), count))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_names_are_those_of_released_results() {
        for (counter, name) in [
            (Counter::RefusedCall("bpf"), "refused call: bpf"),
            (Counter::WindowOpened("io: sync"), "window opened: io: sync"),
            (Counter::WindowHit("vote granted"), "window hit: vote granted"),
            (Counter::CustomFault("note: miss"), "custom fault: note: miss"),
            (Counter::CustomFaultSeen("miss"), "custom fault seen by the program: miss"),
            (Counter::FailPoint("at src/lib.rs:7"), "fail point at src/lib.rs:7"),
            (Counter::Probing("reads answered"), "probing: reads answered"),
            (Counter::Note("s exited by itself"), "note: s exited by itself"),
            (Counter::NotChecked("answers"), "not checked: answers"),
            (Counter::Other("window shoppers"), "window shoppers"),
        ] {
            assert_eq!((&*counter.stored_name(), Counter::of_stored_name(name)), (name, counter));
        }
    }

    #[test]
    fn a_counter_of_the_program_is_in_no_section_whatever_it_begins_with() {
        assert_eq!(Counter::of_stored_name("wakes held").section(), Some(Section::Nodes));
        assert_eq!(Counter::of_stored_name("wakes held by the cache").section(), None);
    }
}
