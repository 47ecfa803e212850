//! The life of a node: boot, kill, power off, exit, pause, shutdown, and the role that it plays.
//!
//! ```text
//!   boot ──► main task ──returns──► exit
//!               │ kill, power off: mark dead ──► drop its tasks ──► close its windows ──► tell the devices
//!               ├ pause, resume: its wakes are held meanwhile
//!               └ freeze, resume: that, and its devices take and finish nothing
//! ```
//!
//! Invariants: all nodes that a fault takes down are dead before the first of their tasks is dropped; devices hear
//! of it when the tasks are gone.
//! Not here: what a node is made of (`node.rs`), dropping tasks (`teardown.rs`).

use std::task::{Context, Poll};

use crate::device::DeviceApi;
use crate::guest;
use crate::handle::Handle;
use crate::node::{NodeId, Owner};
use crate::probe::Role;
use crate::rng::{Stream, hash_name, mix};
use crate::trace::{Down, NodeDown, NodePaused, NodeUp};

impl Handle {
    /// Boots a node that is down.
    ///
    /// # Panics
    /// If it is up.
    pub fn boot(&self, id: NodeId) {
        guest::as_host(|| self.start_incarnation(id));
    }

    fn start_incarnation(&self, id: NodeId) {
        let (owner, boot, place, _unheard) = {
            let mut executor = self.core.executor.borrow_mut();
            let node = &mut executor.nodes[id.index()];
            assert!(!node.up, "{id} is up already");
            node.incarnation += 1;
            node.up = true;
            node.copies = 0;
            (node.paused, node.frozen) = (false, false);
            node.clock.boot(self.now_ns());
            let unheard = std::mem::take(&mut node.shutdown);
            node.role = "";
            let owner = Owner { node: id, incarnation: node.incarnation };
            let key = mix(u64::from(id.0), u64::from(node.incarnation));
            let seed = mix(mix(self.core.seed, hash_name("program")), key);
            node.stream = Stream::new(seed, self.core.draws.clone());
            let incarnation = node.incarnation;
            self.core.observed(|observer| {
                observer.on_stream(seed, format_args!("the program's on {id}, incarnation {incarnation}"));
            });
            let boot = node.boot.clone().expect("every node but the host has a boot function");
            (owner, boot, node.place, unheard)
        };
        self.emit_for(owner, NodeUp {});
        for device in self.devices() {
            device.node_up(self, id);
        }
        // The boot function itself runs as code of the node.
        let main = self.acting_for(owner, || sim_guard::watched(&*self.core, || boot()));
        let handle = self.clone();
        let main = async move {
            main.await;
            handle.exit(owner);
        };
        drop(self.acting_for(owner, || self.spawn_task(owner, place, "main", 0, main)));
    }

    /// Kills the process of a node at this instant: its tasks are dropped where they stand, what it had
    /// written stays in the page cache. Nothing happens when it is down. `fault` is the id of the fault that
    /// does it, for the record.
    ///
    /// # Panics
    /// If it is the host, or there is no such node.
    pub fn kill(&self, id: NodeId, fault: u64) {
        guest::as_host(|| self.take_down(&[id], Down::Kill, fault));
    }

    /// Cuts the power of all `ids` at one instant: like [`Handle::kill`], and unsynced data is at risk, also that of
    /// machines whose process was down already.
    ///
    /// # Panics
    /// If the host is among them, or a node that does not exist; then none has lost its power.
    pub fn power_off(&self, ids: &[NodeId], fault: u64) {
        guest::as_host(|| self.take_down(ids, Down::PowerOff, fault));
    }

    pub(crate) fn exit(&self, owner: Owner) {
        if self.is_live(owner) {
            self.take_down(&[owner.node], Down::Exit, 0);
        }
    }

    fn take_down(&self, ids: &[NodeId], how: Down, fault: u64) {
        for id in ids {
            assert_ne!(*id, NodeId::HOST, "the host never goes down");
            assert!(id.0 < self.node_count(), "there is no {id}");
        }
        self.core.alive.set(Owner::NOBODY);
        let mut owners = Vec::with_capacity(ids.len());
        let mut struck = Vec::with_capacity(ids.len());
        for id in ids {
            let mut executor = self.core.executor.borrow_mut();
            let node = &mut executor.nodes[id.index()];
            let owner = Owner { node: *id, incarnation: node.incarnation };
            // A machine whose process is down already loses its page cache all the same when its power fails.
            if node.up || how == Down::PowerOff {
                struck.push(owner);
            }
            if node.up {
                node.up = false;
                node.shutdown.end = Some(NodeDown { how, fault });
                (node.paused, node.frozen) = (false, false);
                node.role = "";
                owners.push(owner);
            }
        }
        for owner in &struck {
            self.emit_for(*owner, NodeDown { how, fault });
        }
        if how != Down::Exit {
            owners.iter().for_each(|owner| self.count_window_hits(*owner));
        }
        for owner in &owners {
            self.drop_tasks_of(*owner);
            self.close_windows_of(*owner);
        }
        for owner in &struck {
            for device in self.devices() {
                device.node_down(self, owner.node, how, fault);
            }
        }
    }

    /// Stops the tasks of a node; its devices go on. Timers that fire are held until [`Handle::resume`].
    pub fn pause(&self, id: NodeId) {
        self.set_paused(id, true);
    }

    /// Lets a paused or frozen node go on.
    pub fn resume(&self, id: NodeId) {
        if self.set_paused(id, false) {
            let was_frozen = std::mem::take(&mut self.core.executor.borrow_mut().nodes[id.index()].frozen);
            if was_frozen {
                self.devices().for_each(|device| device.node_frozen(self, id, false));
            }
            self.core.executor.borrow_mut().release(id);
        }
    }

    /// False when there was nothing to change.
    fn set_paused(&self, id: NodeId, paused: bool) -> bool {
        assert_ne!(id, NodeId::HOST, "the host is never paused");
        let owner = {
            let mut executor = self.core.executor.borrow_mut();
            let node = &mut executor.nodes[id.index()];
            if !node.up || node.paused == paused {
                return false;
            }
            node.paused = paused;
            Owner { node: id, incarnation: node.incarnation }
        };
        if paused {
            let mut executor = self.core.executor.borrow_mut();
            let ready = executor.take_ready_of(owner);
            executor.nodes[id.index()].held.extend(ready);
            drop(executor);
            self.count_window_hits(owner);
        }
        self.emit_for(owner, NodePaused { paused });
        true
    }

    /// Asks a node to end by itself: see [`crate::node::shutdown_requested`]. A node process gets `SIGTERM`.
    pub fn shutdown(&self, id: NodeId) {
        let waiting = {
            let shutdown = &mut self.core.executor.borrow_mut().nodes[id.index()].shutdown;
            shutdown.requested = true;
            std::mem::take(&mut shutdown.waiting)
        };
        waiting.into_iter().for_each(crate::wait_reasons::wake);
    }

    pub(crate) fn poll_shutdown(&self, owner: Owner, cx: &mut Context<'_>) -> Poll<()> {
        let request = self.poll_shutdown_request(owner, cx);
        if request.is_pending() {
            self.note_wait(cx.waker(), "shutdown request");
        }
        request
    }

    /// The same, for a task that mainly waits for something else.
    pub(crate) fn poll_shutdown_request(&self, owner: Owner, cx: &Context<'_>) -> Poll<()> {
        let waker = cx.waker().clone();
        let mut executor = self.core.executor.borrow_mut();
        let node = &mut executor.nodes[owner.node.index()];
        if !node.is_live(owner.incarnation) || node.shutdown.requested {
            return Poll::Ready(());
        }
        if !node.shutdown.waiting.iter().any(|known| known.will_wake(&waker)) {
            node.shutdown.waiting.push(waker);
        }
        Poll::Pending
    }

    /// Whether the node is up (paused counts as up).
    pub fn is_up(&self, id: NodeId) -> bool {
        self.core.executor.borrow().nodes[id.index()].up
    }

    /// Whether the node is paused.
    pub fn is_paused(&self, id: NodeId) -> bool {
        self.core.executor.borrow().nodes[id.index()].paused
    }

    /// The latest incarnation of a node; 0 before its first boot.
    pub fn incarnation(&self, id: NodeId) -> u32 {
        self.core.executor.borrow().nodes[id.index()].incarnation
    }

    /// The name that a node was added under.
    pub fn node_name(&self, id: NodeId) -> String {
        self.core.executor.borrow().nodes[id.index()].name.clone()
    }

    /// Says which role the current node plays now, so that faults can aim at it.
    pub fn set_role(&self, role: Role) {
        let owner = self.owner();
        let since = self.core.roles_taken.get() + 1;
        self.core.roles_taken.set(since);
        let mut executor = self.core.executor.borrow_mut();
        let node = &mut executor.nodes[owner.node.index()];
        if node.is_live(owner.incarnation) {
            (node.role, node.role_since) = (role.name(), since);
        }
    }
}

#[doc(hidden)]
impl Handle {
    /// Starts the program of a node that is up a second time, beside the copy that runs, as an operator does by mistake. Both
    /// share the machine: disk, clock, ports and fate. The node stays up when the second copy returns. Nothing happens when
    /// the node is down.
    pub fn start_copy(&self, id: NodeId) {
        let (owner, boot, place, copy) = {
            let mut executor = self.core.executor.borrow_mut();
            let node = &mut executor.nodes[id.index()];
            let Some(boot) = node.boot.clone().filter(|_| node.up) else { return };
            node.copies += 1;
            (Owner { node: id, incarnation: node.incarnation }, boot, node.place, node.copies)
        };
        let main = self.acting_for(owner, || sim_guard::watched(&*self.core, || boot()));
        drop(self.acting_for(owner, || self.spawn_task(owner, place, "copy", copy.into(), main)));
    }

    /// How many copies of the program were started beside the first since the node booted; see [`Handle::start_copy`].
    pub fn copies(&self, id: NodeId) -> u32 {
        self.core.executor.borrow().nodes[id.index()].copies
    }

    /// Says that the run ends when this node has, among others. If the run does not end, what these nodes wait for tells
    /// one kind of failure from another.
    pub fn expect_end_of(&self, id: NodeId) {
        self.core.executor.borrow_mut().nodes[id.index()].is_expected_to_end = true;
    }

    /// Stops a whole machine, as a hypervisor does: its tasks, and its kernel and devices too, which take nothing
    /// and finish nothing until [`Handle::resume`]. One that is paused already stays as it is.
    pub fn freeze(&self, id: NodeId) {
        if self.set_paused(id, true) {
            self.core.executor.borrow_mut().nodes[id.index()].frozen = true;
            self.devices().for_each(|device| device.node_frozen(self, id, true));
        }
    }

    /// How an incarnation has ended; `None` if it is alive, or its node has booted since.
    pub fn end_of(&self, owner: Owner) -> Option<NodeDown> {
        let node = &self.core.executor.borrow().nodes[owner.node.index()];
        node.shutdown.end.filter(|_| node.incarnation == owner.incarnation)
    }

    /// Whether the whole machine stands still; then [`Handle::is_paused`] too.
    #[inline]
    pub fn is_frozen(&self, id: NodeId) -> bool {
        self.core.executor.borrow().nodes[id.index()].frozen
    }

    /// How many nodes there are, the host included.
    pub fn node_count(&self) -> u16 {
        self.core.executor.borrow().nodes.len() as u16
    }

    /// The node that took `role` last, among those that are up and still play it.
    pub fn latest_with_role(&self, role: Role) -> Option<NodeId> {
        self.latest_tenure(role).map(|(node, _)| node)
    }

    /// [`Handle::latest_with_role`], with a number that changes if that node takes the role again.
    pub fn latest_tenure(&self, role: Role) -> Option<(NodeId, u64)> {
        let executor = self.core.executor.borrow();
        let players =
            executor.nodes.iter().enumerate().filter(|(_, node)| node.up && node.role == role.name());
        players.max_by_key(|(_, node)| node.role_since).map(|(at, node)| (NodeId(at as u16), node.role_since))
    }
}
