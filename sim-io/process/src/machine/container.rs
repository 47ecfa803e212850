//! The command of a container: the process with which all others of a node end.
//!
//! ```text
//!   ProcessOne:  0 ──► 1 (the command) ──► children, orphans        UnderInit:  1 (not simulated) ──► the command, orphans
//!                └───► other programs, as under `docker exec`
//! ```
//!
//! Not here: the signals that process 1 ignores (`signals`).

use std::cell::{Cell, RefCell};
use std::path::Path;
use std::rc::{Rc, Weak};

use sim_io::net::Tcp;
use sim_runtime::Handle;

use super::{Ended, Machine, Process};
use crate::abi::Pid;
use crate::engine::KeptNamespaces;

/// The place of a program among the processes of its node.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
pub(crate) enum Role {
    /// One program among others.
    #[default]
    Ordinary,
    /// See [`crate::Process::process_one`].
    ProcessOne,
    /// See [`crate::Process::init`].
    UnderInit,
}

#[derive(Default)]
pub(crate) struct Container {
    /// A program has been started with a user or as a command. `/proc` and `/sys` then have the entries of a container.
    pub(crate) is_in_use: Cell<bool>,
    command: RefCell<Weak<Process>>,
    /// The last command has ended, and the other processes with it.
    pub(crate) has_stopped: Cell<bool>,
}

impl Container {
    /// `None` once it is a zombie.
    pub(crate) fn command(&self) -> Option<Rc<Process>> {
        self.command.borrow().upgrade()
    }
}

impl Machine {
    /// The parent of a process whose parent is not simulated.
    pub(super) fn outside_parent(&self) -> Pid {
        if self.process(Pid::INIT).is_ok() { Pid::OUTSIDE } else { Pid::INIT }
    }

    /// The process that stands for process 1. An init passes signals and output on to its command.
    pub(crate) fn behind_init(&self, id: Pid) -> Pid {
        self.container.command().filter(|_| id == Pid::INIT).map_or(id, |command| command.id)
    }

    /// Gives a container that starts again new namespaces. The files at the paths `mounted` are not part of them.
    pub(crate) fn renew_namespaces(&self, kept: KeptNamespaces, mounted: &[&Path]) {
        let world = Handle::current();
        if self.container.has_stopped.get() {
            self.restart_ids();
        } else if world.owner().incarnation == 1 {
            return;
        }
        if !kept.network {
            world.device::<Tcp>().renew_ports(self.files.node);
        }
        if !kept.ipc {
            self.files.clear_shared_memory(mounted);
            self.shared.semaphores.borrow_mut().retain(|(node, _), _| *node != self.files.node);
        }
    }

    /// Makes the new first process of a program the command, if its role says so.
    pub(super) fn enter_container(&self, first: &Rc<Process>) {
        if first.launch.role == Role::Ordinary {
            return;
        }
        self.container.is_in_use.set(true);
        self.container.has_stopped.set(false);
        self.container.command.replace(Rc::downgrade(first));
        for process in self.processes().iter().filter(|process| process.parent.get() == Pid::INIT) {
            process.parent.set(self.outside_parent());
        }
    }

    /// If `ended` is the command, kills all other processes.
    pub(super) fn leave_container(&self, ended: &Process) {
        if self.container.command().is_some_and(|command| command.id == ended.id) {
            self.container.command.take();
            self.container.has_stopped.set(true);
            self.processes().iter().for_each(|process| process.end(Ended::Killed(libc::SIGKILL)));
        }
    }
}
