//! The process of a snapshot, and its forks, the branches.

use std::io::{self, Write};
use std::os::unix::net::UnixStream;
use std::os::unix::process::parent_id;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::{Arc, Barrier, OnceLock};
use std::{process, thread};

use sim_guard::unwatched;
use sim_io::simulation::branching::Branch;
use sim_ordered::OrderedSet;
use sim_runtime::monitor::RunMonitor;
use sim_runtime::{Handle, NodeId, external, status};

use super::channel::{self, Channel, Message, PULSE, PULSE_BYTE};
use crate::machine::Machine;
use crate::native::copies::Originals;
use crate::native::own_fork;
use crate::native::shared_pages::Shared;
use crate::time_shares;

static WORKER: OnceLock<UnixStream> = OnceLock::new();

fn worker() -> &'static UnixStream {
    WORKER.get().expect("it is set first")
}

fn tell(message: &Message) {
    if channel::send(worker(), message).is_err() {
        own_fork::exit();
    }
}

pub(super) fn run(branch: &Branch<'_>, stream: UnixStream, parent: u32) -> ! {
    WORKER.get_or_init(|| stream);
    status::announce_to_parent(|_, key, line| {
        tell(&Message::Announcement { key: key.to_owned(), line: line() })
    });
    time_shares::take();
    let (first, monitor, snapshot) = (branch.request.clone(), branch.monitor.clone(), process::id());
    let next_request = move || {
        // The run would report a panic as its failure.
        let served = catch_unwind(AssertUnwindSafe(|| unwatched(|| serve(first, &monitor))));
        let served = served.unwrap_or_else(|_| Err(io::Error::other("copying the cluster has panicked")));
        served
            .inspect_err(|why| tell(&Message::Trouble(why.to_string())))
            .unwrap_or_else(|_| own_fork::exit())
    };
    let text = catch_unwind(AssertUnwindSafe(|| {
        start_pulse(branch.monitor.clone(), parent).ok()?;
        (branch.play)(Box::new(next_request))
    }));
    tell(&Message::Result { text: text.ok().flatten(), shares: time_shares::take() });
    if process::id() == snapshot {
        tell(&Message::Ended { goes_on: false });
    }
    own_fork::exit()
}

/// Shows the progress of the run to the worker, and ends this process after its `parent`. Linux then kills what it traces.
#[expect(clippy::disallowed_methods, reason = "the thread is outside the run")]
fn start_pulse(monitor: Arc<RunMonitor>, parent: u32) -> io::Result<()> {
    // A thread takes locks as it starts, so no fork may come before that is over.
    let started = Arc::new(Barrier::new(2));
    let (barrier, mut last) = (started.clone(), monitor.mark());
    thread::Builder::new().spawn(move || {
        barrier.wait();
        while parent_id() == parent {
            thread::sleep(PULSE);
            if std::mem::replace(&mut last, monitor.mark()) != last {
                _ = worker().write(&[PULSE_BYTE]);
            }
        }
        own_fork::exit()
    })?;
    started.wait();
    Ok(())
}

/// Returns in each branch, with its request. If the cluster cannot be copied, this process goes on with the `first`.
fn serve(first: String, monitor: &Arc<RunMonitor>) -> io::Result<String> {
    let world = Handle::current();
    let machines = Vec::from_iter((1..world.node_count()).filter_map(|node| Machine::of(NodeId(node))));
    let processes = machines.iter().flat_map(|machine| machine.processes()).filter(|it| !it.has_ended());
    let spaces: OrderedSet<_> = processes.clone().map(|process| Rc::as_ptr(&process.space())).collect();
    let threads = Vec::from_iter(processes.map(|process| process.threads()));
    let real = Vec::from_iter(threads.iter().map(|all| all.iter().map(|thread| &thread.real).collect()));
    let mirrors = Vec::from_iter(machines.iter().flat_map(|machine| machine.files.cache.mirrors()));
    let files = mirrors.iter().map(|mirror| Shared::File(mirror.memory())).collect();
    let originals = match spaces.len() == threads.len() {
        true => external::without_watchdog(|| Originals::of(&real, files)),
        false => Err(io::Error::other("two processes share their memory, as in `vfork`")),
    };
    match originals {
        Ok(originals) => make_branches(&originals, first, monitor),
        Err(why) => {
            super::note_fallback(world.seed(), &why);
            Ok(first)
        }
    }
}

fn make_branches(
    originals: &Originals<'_>,
    mut request: String,
    monitor: &Arc<RunMonitor>,
) -> io::Result<String> {
    let (mut requests, snapshot) = (Channel::new(worker().try_clone()?), process::id());
    originals.prepare()?;
    loop {
        let copies = external::without_watchdog(|| originals.fork())?;
        let Some(branch) = own_fork::fork()? else {
            start_pulse(monitor.clone(), snapshot)?;
            return originals.replace_by(&copies).map(|()| request);
        };
        // The first branch reports the time of the boot.
        time_shares::take();
        await_branch(originals, branch, copies.iter().map(|call| call.thread).collect())?;
        tell(&Message::Ended { goes_on: true });
        let Ok(Message::Request(next)) = requests.receive() else { break };
        request = next;
    }
    originals.ids().for_each(own_fork::kill);
    while own_fork::wait(None).is_some() {}
    own_fork::exit()
}

/// Also reaps the copies and their descendants, which are children of this process.
fn await_branch(originals: &Originals<'_>, branch: i32, mut left: Vec<i32>) -> io::Result<()> {
    left.push(branch);
    while !left.is_empty() {
        let (ended, has_exited) = own_fork::wait(None).ok_or(io::ErrorKind::NotFound)?;
        if ended == branch && !has_exited || originals.ids().any(|id| id == ended) {
            return Err(io::Error::other("a process of the snapshot was killed"));
        }
        left.retain(|id| *id != ended);
    }
    Ok(())
}
