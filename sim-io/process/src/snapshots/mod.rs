//! Warm snapshots: runs that share their boot begin as copies of the running cluster.
//!
//! ```text
//!   worker ──fork──► snapshot: boots, and stops ──for each request: fork, with copies of all processes──► branch: ends the run
//!      ▲                                                                                                     │
//!      └─────────────────────────────────────────── result ──────────────────────────────────────────────────┘
//! ```
//!
//! Invariants: a snapshot is only a cache, so any trouble leads to a run from zero; it has one branch at a time, and there are no more
//! snapshots than workers; none outlives this process.

mod channel;
mod server;

use std::ffi::c_int;
use std::io::{self, ErrorKind};
use std::os::unix::net::UnixStream;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use sim_io::simulation::branching::Branch;
use sim_runner::{isolation, variables};
use sim_runtime::{status, waiting_loops};

use crate::native::footprint::is_machine_short;
use crate::native::own_fork;
use crate::time_shares;
use channel::{Channel, Message, PULSE};

/// After so many troubles in a row, no further snapshot is made.
const MOST_TROUBLES: u32 = 3;

struct Pool {
    /// The one that was used last comes last.
    idle: Vec<Snapshot>,
    troubles: u32,
    branches: u64,
}

fn pool() -> MutexGuard<'static, Pool> {
    static POOL: Mutex<Pool> = Mutex::new(Pool { idle: Vec::new(), troubles: 0, branches: 0 });
    POOL.lock().unwrap_or_else(PoisonError::into_inner)
}

/// See [`Snapshots`](sim_io::simulation::branching::Snapshots).
pub fn run(branch: &Branch<'_>) -> Option<String> {
    if variables::uses_snapshots() == Ok(false) || pool().troubles >= MOST_TROUBLES {
        return None;
    }
    let result = Snapshot::take(branch)
        .and_then(|snapshot| snapshot.serve(branch).inspect_err(|_| pool().troubles += 1));
    result.inspect_err(|why| note_fallback(branch.seed, why)).ok()
}

/// Ends the snapshots, so that their CPU time counts as that of this process. Returns the number of runs that began at one.
pub fn release() -> u64 {
    let idle = std::mem::take(&mut pool().idle);
    drop(idle);
    pool().branches
}

fn note_fallback(seed: u64, why: &io::Error) {
    status::announce(seed, &format!("snapshot: {why}"), &|| {
        format!("runs without a snapshot, which is slower: {why}")
    });
}

struct Snapshot {
    key: String,
    process: c_int,
    channel: Channel,
    /// It waits for a request, and ends by itself when its channel is closed.
    is_idle: bool,
}

impl Snapshot {
    fn take(branch: &Branch<'_>) -> io::Result<Self> {
        let idle = {
            let idle = &mut pool().idle;
            let at = idle.iter().position(|snapshot| snapshot.key == branch.key);
            (!idle.is_empty()).then(|| idle.remove(at.unwrap_or(0)))
        };
        let obstacles = [
            (!cfg!(target_arch = "x86_64"), "snapshots need x86-64"),
            (is_machine_short(), "this machine is short of memory"),
            // Each seed finds its own, and has their breakpoints from its start.
            (waiting_loops::any(&|_| true), waiting_loops::FOUND),
        ];
        if let Some((_, why)) = obstacles.into_iter().find(|(holds, _)| *holds) {
            return Err(io::Error::other(why));
        }
        if let Some(snapshot) = idle.filter(|snapshot| snapshot.key == branch.key) {
            return Ok(snapshot);
        }
        let ((ours, theirs), parent) = (UnixStream::pair()?, std::process::id());
        ours.set_read_timeout(Some(PULSE))?;
        let Some(process) = own_fork::fork()? else { server::run(branch, theirs, parent) };
        status::note_programs_of_fork();
        Ok(Self { key: branch.key.clone(), process, channel: Channel::new(ours), is_idle: false })
    }

    fn serve(mut self, branch: &Branch<'_>) -> io::Result<String> {
        // A new one knows its first request.
        if std::mem::take(&mut self.is_idle) {
            self.channel.send(&Message::Request(branch.request.clone()))?;
        }
        // A node that hangs is a verdict of the branch, which must come first.
        let (patience, mut silence) = (branch.monitor.hung_after().unwrap_or(Duration::MAX), Duration::ZERO);
        let mut result = None;
        while silence / 2 < patience {
            branch.monitor.note_progress();
            match isolation::outside(|| self.channel.receive()) {
                Ok(Message::Announcement { key, line }) => {
                    status::announce(branch.seed, &key, &|| line.clone())
                }
                Ok(Message::Result { text, shares }) => {
                    time_shares::add(shares);
                    result = text;
                }
                Ok(Message::Ended { goes_on }) => {
                    self.is_idle = true;
                    if goes_on && result.is_some() {
                        let mut pool = pool();
                        (pool.troubles, pool.branches) = (0, pool.branches + 1);
                        pool.idle.push(self);
                    }
                    return result.ok_or(io::Error::other("a run from the snapshot had no result"));
                }
                Ok(Message::Trouble(why)) => return Err(io::Error::other(why)),
                Ok(Message::Pulse | Message::Request(_)) => silence = Duration::ZERO,
                Err(error) if error.kind() == ErrorKind::WouldBlock => silence += PULSE,
                Err(_) => return Err(io::Error::other("the process of the snapshot has ended")),
            }
        }
        Err(io::Error::other("the process of the snapshot does not answer"))
    }
}

impl Drop for Snapshot {
    fn drop(&mut self) {
        if self.is_idle {
            self.channel.close()
        } else {
            own_fork::kill(self.process)
        }
        isolation::outside(|| own_fork::wait(Some(self.process)));
    }
}
