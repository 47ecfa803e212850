//! Runs a simulated node as a process of its own, whose system calls the simulation answers.
//!
//! ```text
//!   Simulation::processes(3, |me| process(move || main(me)))
//!
//!   node process                     simulation
//!   main() ──connect, read, futex──► Machine ─► sim_io::net, virtual time, seeded choices
//!      ▲            sleeps              │
//!      └────────────answer◄─────────────┘
//! ```
//!
//! A node runs a Linux program that uses the simulated system calls: std, tokio, C libraries. The
//! program needs no changes and no special build. Each start of a node is a new process, so a kill destroys memory, statics, threads,
//! child processes and open files.
//!
//! A node cannot change real files, or reach real sockets or other processes. It reads only the real files that
//! [`Process::reads`] describes. This protects against accidents. **It is not a sandbox for hostile code.**
//!
//! | module | contents |
//! |---|---|
//! | `program` | [`Process`], the main future of a node, and [`Container`] |
//! | `task` | task nodes, which use the same handlers without a process |
//! | `test_environment` | the folders and the thread of a test whose body runs in a node |
//! | `fork_hooks` | statics of libraries that a fork must not inherit |
//! | `copied_values` | refuses a run in which a process has a copy of a shared value |
//! | `faults` | [`kill_process`] and [`hold_threads`] |
//! | `run` | the loop that runs one thread at a time |
//! | `syscalls` | the table of system calls, and their handlers |
//! | `inspect` | a read-only view of processes, for stacks, core files and debuggers |
//! | `vfs` | path lookup over the disk, `/dev`, `/proc` and readable real files |
//! | `machine` | the machine of a node, its processes and threads |
//! | `objects` | the targets of descriptors: files, sockets, pipes |
//! | `tokio_tasks` | the order and the waits of tokio's tasks in an executable without our code |
//! | `native` | real processes, and the limits on their access to the real machine; all unsafe code |
//! | `abi` | the types of Linux's interface |
//! | `input` | lines that a process reads |
//! | `output` | printed lines as events |
//! | `mounts` | [`Tmpfs`] and [`Volume`] |
//! | `consulted` | reports the real paths that runs depend on |
//! | `engine` | the name server and other parts of a container engine |
//! | `tap` | a listener to files of reports |
//! | `watchpoint`, `effect` | types for debuggers |
//! | `tokio_report` | what `tokio_tasks` has seen |
//! | `child_end` | the end of a descendant |
//! | `program_tree` | the programs that a command has started |
//! | `signal_names` | the names of signals |
//! | `explanation` | the parts of the error of a program |
//! | `cause`, `stored` | the cause of an exit, read from the output; its name in earlier releases |
//! | `other_systems` | the same interface for systems on which node processes cannot run |
//!
//! The simulator's own interfaces (`sim_io::net`, `sim_io::time`, [`Run::shared`]) do not work in a node process: calls panic, or
//! have no effect on the run. Its `tracing` events reach invariants and checks.
//!
//! [`Run::shared`]: sim_io::simulation::Run::shared

// Linking it adds the explanations of real programs to all stories.
use sim_diagnosis as _;
use sim_runtime::probe::Moment;

#[cfg(supported)]
mod program;
#[cfg(supported)]
pub mod task;
pub mod test_environment;
pub mod fork_hooks;
#[cfg(supported)]
mod run;
pub mod inspect;
pub mod time_shares;
#[cfg(supported)]
mod syscalls;
#[cfg(supported)]
mod vfs;
#[cfg(supported)]
mod machine;
#[cfg(supported)]
mod objects;
#[cfg(supported)]
pub mod tokio_tasks;
#[cfg(supported)]
mod native;
#[cfg(supported)]
mod abi;
#[cfg(supported)]
mod copied_values;
#[cfg(supported)]
mod input;
#[cfg(supported)]
mod output;
#[cfg(supported)]
mod random;
pub mod tap;
pub mod engine;
#[cfg(supported)]
mod faults;
#[cfg(supported)]
pub use faults::{hold_threads, kill_process};
mod tokio_report;
mod watchpoint;
mod effect;
pub use effect::Effect;
pub mod child_end;
pub mod program_tree;
mod signal_names;
pub use signal_names::{signal_name, signal_number};
pub mod consulted;
mod mounts;
pub use mounts::{Tmpfs, Volume};
pub mod copy_rules;
mod cause;
pub use cause::without_colours;
mod stored;
mod explanation;
pub use explanation::{Explanation, HiddenFiles};
#[cfg(supported)]
pub use objects::stdio::Stdin;
#[cfg(supported)]
pub use program::{Container, Process, ProcessError, exec, process};
pub use sim_images::{Error as ImageError, Image};
#[cfg(supported)]
pub use {
    inspect::crash::note_all_stacks,
    machine::attempts::AttemptReader,
    native::confinement,
    native::host_call::UnwindingWatch,
    native::requirements::check_machine,
    objects::fs::{image_entry_of, origin_of},
    program::{Activity, forget_surroundings, guest},
    run::{SpinWatch, is_deadlocked, waits_of},
};
#[cfg(not(supported))]
mod other_systems;
#[cfg(not(supported))]
pub use other_systems::*;

/// A process has created, removed, renamed, cut or extended a file. File systems store that apart from the data, so that a power loss may
/// leave one without the other.
///
/// ```
/// # use sim_io::nemesis::{Aim, PlanConfig};
/// let faults = PlanConfig { aims: vec![Aim::Point(sim_process::METADATA_CHANGED)], ..PlanConfig::all() };
/// ```
pub const METADATA_CHANGED: Moment = sim_world::nemesis::METADATA_CHANGED;

/// The working folder of a process, on the disk of its node.
pub const HOME: &str = "/home/user";
