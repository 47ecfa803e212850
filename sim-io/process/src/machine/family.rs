//! Exits, orphans, and the reports of a child to its parent.
//!
//! ```text
//!   running ──end──► ended ──scheduler: release──► zombie ──wait, or no parent──► reaped
//! ```

use std::ffi::c_int;
use std::iter::successors;
use std::rc::Rc;

use sim_ordered::CompactSort;

use super::{Change, Ended, Machine, Process, Work};
use crate::abi::{Pid, SigInfo, Signal};
use crate::objects::Events;

impl Change {
    /// As `wait4` reports it.
    pub(crate) fn status(self) -> c_int {
        match self {
            Self::Exited(status) => status << 8,
            Self::Killed(signal) => signal.0,
            Self::Stopped(signal) => signal.0 << 8 | 0x7f,
            Self::Continued => 0xffff,
        }
    }

    /// As `waitid` and SIGCHLD report it.
    pub(crate) fn info(self, child: &Process) -> SigInfo {
        let (user, child) = (child.credentials().user.real, child.id);
        match self {
            Self::Exited(status) => SigInfo::from_child(child, user, libc::CLD_EXITED, status),
            Self::Killed(signal) => SigInfo::from_child(child, user, libc::CLD_KILLED, signal.0),
            Self::Stopped(signal) => SigInfo::from_child(child, user, libc::CLD_STOPPED, signal.0),
            Self::Continued => SigInfo::from_child(child, user, libc::CLD_CONTINUED, libc::SIGCONT),
        }
    }
}

impl Process {
    /// `None` if the parent is not simulated.
    pub(crate) fn parent_process(&self) -> Option<Rc<Self>> {
        self.machine().process(self.parent.get()).ok()
    }

    pub(crate) fn children(&self) -> Vec<Rc<Self>> {
        let machine = self.machine();
        self.children.borrow().iter().filter_map(|id| machine.process(*id).ok()).collect()
    }

    /// `None` stands for a parent that is not simulated.
    pub(crate) fn set_parent(&self, parent: Option<&Self>) {
        self.parent.set(parent.map_or_else(|| self.machine().outside_parent(), |parent| parent.id));
        if let Some(parent) = parent {
            parent.children.borrow_mut().insert(self.id);
        }
    }

    /// No code of the process runs from now on. The first reason counts.
    pub(crate) fn end(&self, how: Ended) {
        if !self.has_ended() {
            self.ended.replace(Some(how));
            let process = self.machine().process(self.id).expect("only a process that has ended is reaped");
            self.launch.queue.push(Work::Release(process));
        }
    }

    /// Makes a zombie of a process that has ended.
    pub(crate) fn release(&self) {
        let (machine, threads, children) = (self.machine(), self.threads(), self.children());
        self.last_name
            .replace(threads.first().map(|thread| thread.name.borrow().clone()).unwrap_or_default());
        threads.iter().for_each(|thread| thread.release_futexes());
        machine.lead();
        threads.iter().take(1).for_each(|thread| thread.real.kill());
        threads.iter().for_each(|thread| thread.remove());
        self.undo_semaphores();
        self.descriptors.close_all();
        self.timers.clear();
        self.space.take();
        self.is_stopped.set(false);

        let relatives = children.iter().map(|child| &**child).chain([self]);
        let mut groups: Vec<Pid> =
            relatives.filter(|process| process.connects_group()).map(|process| process.group.get()).collect();
        groups.compact_sort();
        groups.dedup();
        machine.leave_container(self);
        self.hand_over(&children);
        self.report(match self.ended().expect("the process has ended") {
            Ended::Returned(error) => Change::Exited(error.is_some().into()),
            Ended::Exited(status) => Change::Exited(status & 0xff),
            Ended::Killed(signal) => Change::Killed(Signal(signal)),
        });
        groups.into_iter().for_each(|group| machine.hang_up_if_orphaned(group));
        self.changed.notify(Events::IN);
    }

    fn hand_over(&self, children: &[Rc<Self>]) {
        let mut ancestors = successors(self.parent_process(), |process| process.parent_process());
        let reaper = ancestors.find(|process| process.is_subreaper.get() && !process.has_ended());
        let init = self.machine().process(Pid::INIT).ok().filter(|init| !init.has_ended());
        self.children.take();
        for child in children {
            // A program that is given up, such as a slow health check, is killed as a whole. Process 1 must not learn of that, since
            // servers take a killed child for a crash of their own.
            let init =
                init.as_deref().filter(|init| Rc::ptr_eq(&init.launch, &child.launch) || !child.has_ended());
            child.set_parent(reaper.as_deref().or(init));
            child.exit_signal.set(Some(Signal(libc::SIGCHLD)));
            child.creator_ended(self);
            if let Some(change) = child.change.get().filter(|_| child.is_zombie()) {
                child.report(change);
            }
        }
    }

    pub(crate) fn creator_ended(&self, parent: &Self) {
        self.creator.set(None);
        if let Some(signal) = self.parent_death_signal.get() {
            self.send_signal(SigInfo::from_process(
                signal,
                libc::SI_USER,
                parent.id,
                parent.credentials().user.real,
            ));
        }
    }

    /// Tells the parent of a change. A zombie that nobody will wait for is reaped.
    pub(super) fn report(&self, change: Change) {
        const SIGCHLD: Signal = Signal(libc::SIGCHLD);
        self.change.set(Some(change));
        let mut is_awaited = false;
        if let Some(parent) = self.parent_process() {
            let action = parent.actions.get(SIGCHLD);
            let signal = if self.is_zombie() {
                self.exit_signal.get()
            } else {
                (!action.has(libc::SA_NOCLDSTOP)).then_some(SIGCHLD)
            };
            let is_ignored = signal == Some(SIGCHLD) && action.handler == libc::SIG_IGN;
            is_awaited = !(is_ignored || signal == Some(SIGCHLD) && action.has(libc::SA_NOCLDWAIT));
            if let Some(signal) = signal.filter(|_| !is_ignored) {
                let mut info = change.info(self);
                info.number = signal.0;
                parent.send_signal_near(info, self.creator.get());
            }
            parent.child_changed.notify(Events::IN);
        }
        if self.is_zombie() && !is_awaited {
            self.reap();
        }
    }

    /// Removes a zombie from the machine.
    pub(crate) fn reap(&self) {
        if let Some(parent) = self.parent_process() {
            parent.children.borrow_mut().remove(&self.id);
        }
        self.machine().processes.borrow_mut().remove(&self.id);
        self.changed.notify(Events::IN | Events::HUP);
    }

    /// Whether its parent could continue its group, as a shell does.
    fn connects_group(&self) -> bool {
        let connects = |parent: Rc<Self>| parent.group != self.group && parent.session == self.session;
        !self.is_zombie() && self.parent_process().is_some_and(connects)
    }
}

impl Machine {
    pub(super) fn is_orphaned(&self, group: Pid) -> bool {
        !self.group(group).iter().any(|member| member.connects_group())
    }

    /// POSIX: a newly orphaned group with a stopped member gets SIGHUP and SIGCONT.
    fn hang_up_if_orphaned(&self, group: Pid) {
        let members = self.group(group);
        if members.iter().any(|member| member.is_stopped()) && self.is_orphaned(group) {
            for signal in [libc::SIGHUP, libc::SIGCONT] {
                members.iter().for_each(|member| member.send_signal(SigInfo::from_kernel(Signal(signal))));
            }
        }
    }
}
