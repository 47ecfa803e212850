//! Descriptors, and the ids of processes, threads and users. All are virtual.

use std::ffi::c_int;

/// The user of a program for which the test names none.
pub(crate) const USER: libc::uid_t = 1_000;
/// The only group of that user.
pub(crate) const GROUP: libc::gid_t = 1_000;
/// The user root, and its group.
pub(crate) const ROOT: u32 = 0;
/// -1, which is the id of no user or group.
pub(crate) const NO_ID: u32 = u32::MAX;

/// The number of a descriptor.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Fd(pub(crate) c_int);

/// The id of a process, a process group or a session.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Pid(pub(crate) c_int);

impl Pid {
    /// A process outside the container.
    pub(crate) const OUTSIDE: Self = Self(0);
    /// The parent of a node's programs and of orphans. It is not simulated, unless a program takes its place.
    pub(crate) const INIT: Self = Self(1);
    /// The first process after a boot.
    pub(crate) const FIRST: Self = Self(1_000);
}

/// The id of a thread. The first thread of a process has the id of the process.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Tid(pub(crate) c_int);
