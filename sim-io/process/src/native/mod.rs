//! The boundary between a node process and the real operating system.
//!
//! ```text
//!   system call ──filter──► simulation ──Answer──► Policy ──Reply──► Linux ──Landlock──► real file
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `inherited` | removes the descriptors and file mappings that a fork inherits |
//! | `seccomp` | the filter, and system calls of another process |
//! | `policy` | first barrier: the calls that Linux may run for a node |
//! | `grants` | the real files that a node may read or execute |
//! | `lookup` | resolves a real path as Linux would for the node |
//! | `interpreter` | the interpreters that Linux loads for a program |
//! | `landlock` | second barrier: Linux refuses changes of files, connections and signals |
//!
//! Invariant: no call of a node changes a real file, reads a hidden one, or reaches a real socket or a foreign process.
//! Not here: defence against hostile code. The policy reads a path before Linux does, and a program could change it in between.

pub(crate) mod inherited;
pub(crate) mod seccomp;
pub(crate) mod policy;
pub(crate) mod grants;
pub(crate) mod lookup;
mod interpreter;
pub(crate) mod landlock;
