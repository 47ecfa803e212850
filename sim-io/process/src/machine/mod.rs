//! The machine of a node, its processes and their threads.
//!
//! | module | contents |
//! |---|---|
//! | `state` | [`Machine`]: the state that all processes of a node share |
//! | `diagnosis` | why a program has failed or is stuck |
//! | `hidden_files` | the real files whose absence may have caused that |
//! | `attempts` | whether its programs have tried to write files or to reach a server |
//! | `launch` | the state that one program shares with its descendants |
//! | `process` | a process and its address space |
//! | `family` | exits, orphans and the reports to a parent |
//! | `pipelines` | the place of a process in a pipeline |
//! | `program_tree` | the place of a process among the programs of its command |
//! | `container` | the command of a container, and process 1 |
//! | `thread` | a thread |
//! | `lost` | a process that is killed from outside |
//! | `run_queue` | the choice of the next thread |
//! | `facts` | the name, kernel and memory that a node reports |
//! | `usage` | the resources that a process has used |
//! | `timing` | processors, timer slack and priorities |
//! | `pace` | the virtual time that running threads take |
//! | `readings` | the clocks that threads see |
//! | `rounds` | the loops in which threads wait |
//! | `holds`, `absence` | the places at which threads are held |
//! | `timers` | timers that send signals |
//! | `descriptors` | the descriptor table |
//! | `limits` | resource limits |
//! | `memory_limit` | the limit on real memory |
//! | `signals` | pending signals, masks and their effects |
//! | `futexes` | the queues of futexes, and robust lists |
//! | `semaphores` | System V semaphores |
//! | `signal_fd`, `pid_fd` | the objects that refer to processes |
//! | `io_signal` | SIGIO |
//!
//! Invariant: no real id is visible to a program or decides an order.

mod state;
mod launch;
pub(crate) mod attempts;
pub(crate) mod diagnosis;
pub(crate) mod hidden_files;
mod process;
mod family;
mod pipelines;
mod program_tree;
mod container;
mod thread;
mod lost;
mod run_queue;
pub(crate) mod facts;
pub(crate) mod usage;
pub(crate) mod timing;
pub(crate) mod pace;
mod readings;
mod rounds;
pub(crate) mod absence;
pub(crate) mod holds;
pub(crate) mod timers;
pub(crate) mod descriptors;
pub(crate) mod limits;
mod memory_limit;
mod signals;
pub(crate) mod futexes;
pub(crate) mod semaphores;
pub(crate) mod signal_fd;
pub(crate) mod pid_fd;
pub(crate) mod io_signal;

pub(crate) use container::Role;
pub(crate) use launch::{CrashListener, Launch};
pub(crate) use process::{AddressSpace, Change, Ended, Image, Process};
pub(crate) use run_queue::{Task, Work};
pub(crate) use signals::Pending;
pub(crate) use state::Machine;
pub(crate) use thread::Thread;
