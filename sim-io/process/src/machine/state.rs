//! [`Machine`]: the state that all processes of a node share, from its boot until it goes down.

use std::cell::{Cell, RefCell};
use std::ffi::c_int;
use std::rc::{Rc, Weak};

use sim_io::net::Tcp;
use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::details::Passage;
use sim_runtime::device::{Device, DeviceId};
use sim_runtime::trace::Down;
use sim_runtime::{Handle, NodeId};

use super::container::Container;
use super::futexes::Futexes;
use super::pace::{Spinners, WaitTotals};
use super::semaphores::Semaphores;
use super::{Process, Thread, diagnosis};
use crate::abi::{Errno, Pid, Result, Tid, require};
use crate::native::memory::Memory;
use crate::objects::fs::{File, Files, Location, VolumeFiles};
use crate::objects::pipe::Fifos;
use crate::objects::socket::{Socket, SocketNames, Sockets, Summary};
use crate::objects::{OpenFile, WaitQueue};

type CheckOfNames = fn(&[&str]);

#[derive(Default)]
pub(crate) struct Machine {
    /// With the zombies.
    pub(super) processes: RefCell<OrderedMap<Pid, Rc<Process>>>,
    pub(super) threads: RefCell<OrderedMap<Tid, Rc<Thread>>>,
    /// How many ids of processes and threads have been used. None is used twice, until a container starts again.
    pub(crate) used_ids: Cell<c_int>,
    /// Added to an id, it gives a number that no earlier start of the container has had.
    pub(crate) id_offset: Cell<c_int>,
    /// The thread that runs, or whose call is handled.
    pub(crate) current_thread: RefCell<Weak<Thread>>,
    /// See [`crate::Process::host_name`].
    pub(crate) host_name: RefCell<Option<String>>,
    /// The process of its latest task node. It is not among [`Machine::processes`], since it is no real one.
    pub(crate) task_process: RefCell<Weak<Process>>,
    /// Once a task node has started: sees the names below `/proc/PID` of each lookup there, and `*` for a listing.
    pub(crate) check_of_proc: Cell<Option<CheckOfNames>>,
    pub(crate) attempts: super::attempts::AttemptLog,
    pub(crate) container: Container,
    pub(crate) sockets: Sockets,
    pub(crate) fifos: Fifos,
    pub(crate) spinners: Spinners,
    pub(crate) wait_totals: WaitTotals,
    pub(crate) holds: super::holds::MachineHolds,
    /// In a passive run: the functions of wakers whose calls lead to a fault, by their numbers.
    pub(crate) trapped_wakers: RefCell<Vec<(u64, sim_runtime::waits::passive::WakerUse)>>,
    /// See [`crate::Activity`].
    pub(crate) calls: Cell<u64>,
    pub(crate) executions: Cell<u64>,
    /// The paths of the programs that those have started.
    pub(crate) programs: RefCell<sim_ordered::OrderedSet<std::path::PathBuf>>,
    /// In real time.
    pub(super) next_memory_check: Cell<std::time::Duration>,
    pub(super) readings: super::readings::Readings,
    pub(crate) files: Rc<Files>,
    pub(crate) shared: Rc<SharedState>,
    /// Notified when a signal becomes pending.
    pub(crate) signal_sent: Rc<WaitQueue>,
}

/// The state that the machines of a run share, mostly for the files in volumes.
#[derive(Default)]
pub(crate) struct SharedState {
    files: VolumeFiles,
    pub(crate) fifos: Fifos,
    pub(crate) socket_names: Rc<SocketNames>,
    /// Those in shared memory. Their keys differ between machines, unless the memory is that of a file in a volume.
    pub(crate) futexes: Futexes,
    /// The [`Machine::activity`] of the machines that have gone down.
    past_activity: Cell<[u64; 3]>,
    /// The id and the longest hold of each active fault `hold_threads`. It outlasts a restart.
    pub(crate) hold_faults: RefCell<OrderedMap<NodeId, (u64, std::time::Duration)>>,
    /// By the node and the number of its power losses. They outlast a machine whose node is killed.
    pub(super) semaphores: RefCell<OrderedMap<(NodeId, u32), Rc<Semaphores>>>,
}

impl Machine {
    /// The machine of the node whose code runs.
    pub(crate) fn current() -> Rc<Self> {
        let world = Handle::current();
        let Machines(machines, shared) = &*world.device::<Machines>();
        let boot = || {
            let machine = Self { shared: shared.clone(), ..Self::default() };
            machine.files.join(&shared.files);
            Rc::new(machine)
        };
        machines.borrow_mut().entry(world.owner().node).or_insert_with(boot).clone()
    }

    /// `None` if no program has run on `node` since its boot.
    pub(crate) fn of(node: NodeId) -> Option<Rc<Self>> {
        Handle::current().device::<Machines>().0.borrow().get(&node).cloned()
    }

    pub(crate) fn shared_state() -> Rc<SharedState> {
        Handle::current().device::<Machines>().1.clone()
    }

    /// The activity of all machines that the run has had.
    pub(crate) fn activity_of_run() -> [u64; 3] {
        let Machines(machines, shared) = &*Handle::current().device::<Machines>();
        machines.borrow().values().fold(shared.past_activity.get(), |sum, machine| machine.activity(sum))
    }

    /// Its calls, executions and bytes read from files, added to `sum`.
    pub(crate) fn activity(&self, sum: [u64; 3]) -> [u64; 3] {
        [sum[0] + self.calls.get(), sum[1] + self.executions.get(), sum[2] + self.files.read_bytes.get()]
    }

    /// Gives the node a new address if it has restarted, and no process has run since.
    pub(crate) fn renew_address(&self) {
        let world = Handle::current();
        if world.owner().incarnation > 1 && self.used_ids.get() == 0 {
            world.device::<Tcp>().renew_address(&world, world.owner().node);
        }
    }

    pub(crate) fn new_id(&self) -> Tid {
        loop {
            let id = Pid::FIRST.0 + self.used_ids.replace(self.used_ids.get() + 1);
            // A program may have started while the container was stopped.
            if self.process(Pid(id)).is_err() && self.thread(Tid(id)).is_err() {
                return Tid(id);
            }
        }
    }

    pub(super) fn restart_ids(&self) {
        self.id_offset.update(|offset| offset.wrapping_add(Pid::FIRST.0 + self.used_ids.take()));
    }

    /// It may be a zombie.
    pub(crate) fn process(&self, id: Pid) -> Result<Rc<Process>> {
        self.processes.borrow().get(&id).cloned().ok_or(Errno(libc::ESRCH))
    }

    pub(crate) fn thread(&self, id: Tid) -> Result<Rc<Thread>> {
        self.threads.borrow().get(&id).cloned().ok_or(Errno(libc::ESRCH))
    }

    /// In the order of their ids, with the zombies.
    pub(crate) fn processes(&self) -> Vec<Rc<Process>> {
        self.processes.borrow().values().cloned().collect()
    }

    /// The memory of each living process.
    pub(crate) fn memories(&self) -> Vec<Memory> {
        let task_process = self.task_process.borrow().upgrade();
        let processes = self.processes.borrow();
        let running = processes.values().chain(&task_process).filter(|process| !process.has_ended());
        running.map(|process| process.memory).collect()
    }

    /// `aio-nr`: the requests for which contexts of kernel AIO are set up.
    pub(crate) fn aio_requests(&self) -> u32 {
        self.processes.borrow().values().map(|process| process.space().aio.requested()).sum()
    }

    /// The sockets that have a descriptor, oldest first. Each belongs to the user of the oldest process that has it.
    pub(crate) fn open_sockets(&self) -> Vec<Summary> {
        let mut sockets = Vec::new();
        for process in self.processes() {
            let own = process.descriptors.files().into_iter().filter_map(|file| file.downcast_rc::<Socket>());
            sockets.extend(own.map(|socket| socket.summary(process.credentials().user.effective)));
        }
        sockets.compact_sort_by_key(|socket| socket.inode);
        sockets.dedup_by_key(|socket| socket.inode);
        sockets
    }

    /// Fails with ETXTBSY if a process runs `file`.
    pub(crate) fn check_not_running(&self, file: &Location) -> Result<()> {
        let runs = |process: &Rc<Process>| {
            process.space().program.borrow().as_ref().is_some_and(|it| it.key() == file.key())
        };
        require(!self.processes.borrow().values().any(runs), libc::ETXTBSY)
    }

    /// Fails with ETXTBSY if a process has `file` open for writing.
    pub(crate) fn check_not_written(&self, file: &Location) -> Result<()> {
        let key = file.key();
        let writes = |open: &Rc<OpenFile>| {
            open.is_writable() && open.downcast::<File>().is_some_and(|it| it.key == key)
        };
        require(
            !self.processes().iter().any(|process| process.descriptors.files().iter().any(writes)),
            libc::ETXTBSY,
        )
    }

    pub(crate) fn group(&self, id: Pid) -> Vec<Rc<Process>> {
        self.processes.borrow().values().filter(|process| process.group.get() == id).cloned().collect()
    }

    pub(crate) fn process_count(&self) -> usize {
        self.processes.borrow().len()
    }

    pub(crate) fn thread_count(&self) -> usize {
        self.threads.borrow().len()
    }
}

/// The machines of a world. Programs that run side by side or one after the other on a node share its machine.
#[derive(Default)]
struct Machines(RefCell<OrderedMap<NodeId, Rc<Machine>>>, Rc<SharedState>);

impl Device for Machines {
    const ID: DeviceId = DeviceId(9);

    fn new(_world: &Handle) -> Self {
        Self::default()
    }

    fn fire(&self, _world: &Handle, _token: u64) {}

    fn node_down(&self, _world: &Handle, node: NodeId, _how: Down, _fault: u64) {
        let machine = self.0.borrow_mut().remove(&node);
        if let Some(machine) = &machine {
            self.1.past_activity.update(|past| machine.activity(past));
        }
        drop(machine);
    }

    fn describe(&self) -> Vec<Passage> {
        self.0.borrow().iter().flat_map(|(node, machine)| diagnosis::state(*node, machine)).collect()
    }

    fn clear(&self) {
        drop(self.0.take());
    }
}
