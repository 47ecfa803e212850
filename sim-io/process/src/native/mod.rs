//! The boundary between a node process and the real operating system.
//!
//! ```text
//!   system call ──filter──► simulation ──Answer──► Policy ──Reply──► Linux ──Landlock──► real file
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `requirements` | checks that the machine allows all this |
//! | `start` | starts the first process of a program |
//! | `node` | the simulator's own code in that process |
//! | `host_call` | messages from that code to the simulation |
//! | `limits` | real resource limits |
//! | `footprint` | the real memory that processes occupy |
//! | `layout` | the same addresses in each run |
//! | `signal_mask` | unblocks the signals that the simulator needs |
//! | `tree` | the real processes of a program |
//! | `tracee` | runs and stops a thread |
//! | `injection` | starts calls and signal handlers in a thread |
//! | `ptrace`, `registers`, `child_signal`, `alarm` | the kernel's interfaces for that |
//! | `memory` | memory of another process |
//! | `sharing` | finds the object behind shared memory |
//! | `exec` | the auxiliary vector of a new program |
//! | `loader` | maps a program for a dynamic linker that Linux cannot find |
//! | `vdso`, `tsc` | clocks without a system call |
//! | `tsc_switch` | cheaper switches between the simulator and a node |
//! | `rdrand` | random numbers of the processor |
//! | `spin` | threads that wait without a system call |
//! | `code` | the instructions before which a thread can be held |
//! | `tokio` | redirects the functions of tokio's tasks and wakers in an executable |
//! | `wakers` | finds the tables of the wakers of any executor |
//! | `own_wakers` | replaces their functions in our own process |
//! | `fresh` | removes the history of the test process from a fork |
//! | `coverage` | adds the code coverage of forks to the simulator's |
//! | `inherited` | removes the descriptors and file mappings that a fork inherits |
//! | `bpf` | the instructions of a filter |
//! | `seccomp` | the filter, and system calls of another process |
//! | `stack` | the position of a thread that hangs |
//! | `traps`, `operand` | hardware breakpoints and watchpoints, and a debugger's patches |
//! | `unshared` | a field that the compiler reports only once if it is sent to another thread |
//! | `policy` | first barrier: the calls that Linux may run for a node |
//! | `grants` | the real files that a node may read or execute |
//! | `interpreter` | the interpreters that Linux loads for a program |
//! | `landlock` | second barrier: Linux refuses changes of files, connections and signals |
//! | `confinement` | keeps the process of a test itself from changing the real machine |
//! | `fiber` | the threads of a task node, which has no process |
//! | `fork` | gives one seed of such a node the statics of the test to itself |
//! | `ownership` | drops a value in such a fork, to see which `Arc`s it owns |
//! | `callers` | from where such a node starts a thread |
//!
//! Invariant: no call of a node changes a real file, reads a hidden one, or reaches a real socket or a foreign process.
//! Not here: defence against hostile code. The policy reads a path before Linux does, and a program could change it in between.

pub(crate) mod requirements;
pub(crate) mod start;
pub(crate) mod host_call;
pub(crate) mod limits;
pub(crate) mod footprint;
pub(crate) mod layout;
pub(crate) mod tracee;
pub(crate) mod stack;
pub(crate) mod registers;
pub(crate) mod memory;
pub(crate) mod sharing;
pub(crate) mod exec;
pub(crate) mod loader;
pub(crate) mod vdso;
pub(crate) mod tsc;
pub(crate) mod tsc_switch;
pub(crate) mod rdrand;
pub(crate) mod spin;
pub(crate) mod code;
pub(crate) mod tokio;
pub(crate) mod wakers;
pub(crate) mod own_wakers;
pub(crate) mod traps;
pub(crate) mod operand;
pub(crate) mod unshared;
pub(crate) mod fresh;
mod coverage;
mod node;
mod tree;
mod injection;
mod ptrace;
mod child_signal;
mod alarm;
mod signal_mask;
pub(crate) mod inherited;
mod bpf;
pub(crate) mod seccomp;
pub(crate) mod policy;
pub(crate) mod grants;
pub(crate) mod interpreter;
pub(crate) mod landlock;
pub mod confinement;
pub(crate) mod fiber;
pub(crate) mod fork;
pub(crate) mod ownership;
pub(crate) mod callers;
