//! The real processes of one program: the first one and its descendants.
//!
//! All are children of the simulator, in one real process group, and share one listener. Parents, groups and sessions as a node
//! sees them are virtual.
//!
//! Invariant: none outlives its [`RealTree`], or the thread that traces it.
#![allow(unsafe_code, reason = "processes are C's")]

use std::cell::RefCell;
use std::ffi::c_int;
use std::io::{self, ErrorKind};

use sim_ordered::OrderedMap;
use sim_runner::{isolation, unconfined};

use super::coverage::Coverage;
use super::policy::Policy;
use super::seccomp::Listener;

#[derive(Debug)]
pub(crate) struct RealTree {
    pub(super) group: RealGroup,
    pub(super) listener: Listener,
    pub(super) policy: Policy,
}

/// A real process group of children. Dropping it kills them, and waits until they are gone.
#[derive(Debug)]
pub(super) struct RealGroup {
    pub(super) id: c_int,
    /// The processes that have not been reaped, so that their ids cannot belong to others.
    members: RefCell<OrderedMap<c_int, Member>>,
    /// The processes that were reaped although the simulator had not killed them, with their signals.
    pub(super) lost: RefCell<Vec<(c_int, c_int)>>,
    pub(super) coverage: Coverage,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Member {
    Alive,
    Killed,
}

impl RealGroup {
    /// Moves the new child `first` to a group of its own. An interrupt from the terminal then reaches only the simulator.
    pub(super) fn new(first: c_int) -> Self {
        // SAFETY: only integers.
        unsafe { libc::setpgid(first, first) };
        Self {
            id: first,
            members: RefCell::new([(first, Member::Alive)].into()),
            lost: RefCell::default(),
            coverage: Coverage::default(),
        }
    }

    pub(super) fn add(&self, process: c_int) {
        self.members.borrow_mut().insert(process, Member::Alive);
    }

    pub(super) fn contains(&self, process: c_int) -> bool {
        self.members.borrow().contains_key(&process)
    }

    /// Sends a real signal to a thread of a member.
    pub(super) fn signal(&self, process: c_int, thread: c_int, signal: c_int) {
        if self.contains(process) {
            // SAFETY: only integers.
            unsafe { libc::syscall(libc::SYS_tgkill, process, thread, signal) };
        }
    }

    pub(super) fn kill(&self, process: c_int) {
        if let Some(member) = self.members.borrow_mut().get_mut(&process) {
            *member = Member::Killed;
            self.coverage.end(process);
            // SAFETY: only integers.
            unsafe { libc::kill(process, libc::SIGKILL) };
        }
    }

    /// The next thread that stops or ends, or `only` that one, and its status. `flags` are those of `waitpid`.
    pub(super) fn wait(&self, only: Option<c_int>, flags: c_int) -> Option<(c_int, c_int)> {
        // It spares Linux a look at the children of all other runs.
        let of_this_thread = if unconfined::has_thread() { 0 } else { libc::__WNOTHREAD };
        let mut status = 0;
        while !self.members.borrow().is_empty() {
            // SAFETY: the status may be written.
            match unsafe {
                libc::waitpid(
                    only.unwrap_or(-self.id),
                    &raw mut status,
                    flags | libc::__WALL | of_this_thread,
                )
            } {
                -1 if io::Error::last_os_error().kind() == ErrorKind::Interrupted => {}
                -1 if only.is_none() => self.members.borrow_mut().clear(),
                -1 | 0 => break,
                thread => {
                    if !libc::WIFSTOPPED(status)
                        && self.members.borrow_mut().remove(&thread) == Some(Member::Alive)
                    {
                        self.lost.borrow_mut().push((thread, fatal_signal(status)));
                    }
                    return Some((thread, status));
                }
            }
        }
        None
    }
}

/// No real process exits by itself, so each wait status of an end stands for a signal.
pub(super) fn fatal_signal(status: c_int) -> c_int {
    if libc::WIFSIGNALED(status) { libc::WTERMSIG(status) } else { libc::SIGKILL }
}

impl Drop for RealGroup {
    fn drop(&mut self) {
        self.members.get_mut().clone().into_keys().for_each(|process| self.kill(process));
        isolation::outside(|| while self.wait(None, 0).is_some() {});
    }
}
