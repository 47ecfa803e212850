//! Ends the run of a node that takes too much of the real machine's memory.
//!
//! Touched pages are measured from time to time. A resource limit would count reservations, which are huge in the JVM, Go and V8,
//! and a cgroup needs privileges.
//!
//! Invariant: measuring only reads, so a run within the limit is the same without it.

use std::rc::Rc;
use std::sync::LazyLock;
use std::time::Duration;

use sim_ordered::OrderedSet;
use sim_runner::variables;
use sim_runtime::Handle;
use sim_runtime::counter::Counter;
use sim_runtime::external::end_run_undecided;
use sim_runtime::verdict::MEMORY_LIMIT;
use sim_runtime::words::escaped;

use super::{Ended, Machine, Process, facts};
use crate::abi::Signal;
use crate::native::footprint::{coarse_time, is_machine_short, shell_limit};
use crate::output::Stream;

/// Twice the heap that a JVM allows itself in a node.
const DEFAULT_BYTES: u64 = 4 << 30;
/// The default while the machine is short of memory, as when a node grows in many seeds at once.
const SHORTAGE_BYTES: u64 = 256 << 20;
/// About the most that a thread can touch in a millisecond.
const BYTES_PER_MS: u64 = 4 << 20;
const INTERVAL: Duration = Duration::from_millis(25);

/// Tests and commands have reported an invalid value before their first run.
static CHOSEN_BYTES: LazyLock<Option<u64>> =
    LazyLock::new(|| sim_guard::unwatched(variables::memory_limit_bytes).ok().flatten());

impl Machine {
    /// `running` has run, or still runs. If the node exceeds its limit, this kills that process and ends the run.
    pub(crate) fn enforce_memory_limit(&self, running: &Process) {
        running.space.borrow().occupied_bytes.take();
        let now = coarse_time();
        if now < self.next_memory_check.get() || running.launch.has_ended_run.get() {
            return;
        }
        // A node that has just booted is small, and many runs end before a second look.
        if self.next_memory_check.replace(now + INTERVAL).is_zero() {
            return;
        }
        let (mut processes, mut spaces) = (self.processes(), OrderedSet::new());
        // After `vfork`, two processes have one address space.
        processes.retain(|process| !process.has_ended() && spaces.insert(Rc::as_ptr(&process.space())));
        let at_most: u64 = processes.iter().map(|process| process.occupied_bytes()).sum();
        let is_short = CHOSEN_BYTES.is_none() && at_most > SHORTAGE_BYTES && is_machine_short();
        let limit = CHOSEN_BYTES.unwrap_or(if is_short { SHORTAGE_BYTES } else { DEFAULT_BYTES });
        if at_most <= limit {
            return;
        }
        if let Some(room) = limit.checked_sub(processes.iter().map(|it| it.memory.proportional_bytes()).sum())
        {
            self.next_memory_check.set(coarse_time() + INTERVAL + Duration::from_millis(room / BYTES_PER_MS));
            return;
        }
        end_run_undecided(MEMORY_LIMIT, evidence(&processes, limit, is_short));
        running.launch.has_ended_run.set(true);
        running.threads().iter().take(1).for_each(|thread| thread.real.kill());
        running.end(Ended::Killed(libc::SIGKILL));
    }
}

fn evidence(processes: &[Rc<Process>], limit: u64, is_short: bool) -> String {
    let largest = processes.iter().max_by_key(|process| process.occupied_bytes());
    let name = largest.and_then(|process| Some(process.threads().first()?.name.borrow().clone()));
    let (when, cure) = match is_short {
        true => (" while this machine is short of memory", "run fewer seeds at once (`--jobs`), or "),
        false => ("", ""),
    };
    format!(
        "{} uses more than {} MiB of real memory, the limit for a node{when}; its largest process is `{}`\n  \
         help: if it needs that much, {cure}raise the limit, as in `SIM_MEMORY_LIMIT={}g`",
        facts::host_name(),
        limit >> 20,
        escaped(&String::from_utf8_lossy(&name.unwrap_or_default())),
        (2 * limit).div_ceil(1 << 30),
    )
}

impl Process {
    fn occupied_bytes(&self) -> u64 {
        let space = self.space();
        let bytes = space.occupied_bytes.get().unwrap_or_else(|| self.memory.occupied_bytes());
        space.occupied_bytes.set(Some(bytes));
        bytes
    }

    /// Notes a limit of the shell that may have ended this process. Linux enforces it, so the simulator sees no allocation fail.
    pub(crate) fn note_shell_limit(&self, is_first: bool) {
        let has_failed = match self.ended() {
            Some(Ended::Killed(signal)) => Signal(signal).is_crash(),
            Some(Ended::Exited(0) | Ended::Returned(None)) | None => false,
            Some(Ended::Exited(_) | Ended::Returned(_)) => true,
        };
        let Some((limit, command)) = has_failed.then(shell_limit).flatten() else { return };
        // A buffer that doubles fails from a third of the limit on. A refused reservation shows only in the output.
        let output = self.launch.output.borrow();
        let printed = [Stream::Stdout, Stream::Stderr]
            .map(|stream| output.recent(stream))
            .concat()
            .concat()
            .to_lowercase();
        let complains = ["alloc", "memory", "reserve"].iter().any(|word| printed.contains(word));
        if complains || self.memory.peak_reserved_bytes() > limit / 3 {
            let note = format!(
                "a process may have failed at the memory limit of your shell ({} MiB; raise it with `{command}`)",
                limit >> 20
            );
            // The parent of a descendant may hide its failure.
            if !is_first && let Some(world) = Handle::try_current() {
                world.count(Counter::Note(&note).interned(), 1);
            }
            self.launch.shell_limit_note.replace(Some(note));
        }
    }
}
