//! What the engine knows of one host.
//!
//! ```text
//!   Program   NotStarted ──► Running ◄──► Exited         Health   Starting ──► Up ◄──► Healthy
//!
//!   Duty      Serving ◄──► Periodic
//!                └──► Completed ──► Lost
//! ```
//!
//! The two are independent: a job that has completed runs again when a fault restarts its host, and nothing waits for it then.

use std::time::Duration;

use sim_process::Explanation;
use sim_runtime::device::DeviceApi;
use sim_runtime::{Handle, Owner};

use super::deploy::Stage;
use super::exceptions::ErrorLines;
use super::restarts::Restarts;
use crate::model::cluster::Version;

#[derive(Default)]
pub(crate) struct HostState {
    pub(crate) program: Program,
    pub(crate) duty: Duty,
    pub(crate) stage: Stage,
    pub(crate) restarts: Restarts,
    /// Its last exit or failed health check since it was healthy.
    pub(crate) trouble: Option<Trouble>,

    /// Whether any program of its container has been healthy.
    pub(crate) was_healthy: bool,
    /// Whether it has ever completed, or ended with 0 for no outside reason while the cluster was ready. A deploy keeps this.
    pub(crate) is_job: bool,
    /// The ports on which it listened before the faults. A deploy keeps these, too.
    pub(crate) usual_ports: Vec<u16>,
    /// The incarnation in which a fault has killed one of the processes of its program.
    pub(crate) lost_process: Option<u32>,
    /// The number of lines that its current program has printed.
    pub(super) printed_lines: usize,
    pub(crate) error_lines: ErrorLines,
    /// The number of commands of `post_start` that have succeeded.
    pub(crate) finished_hooks: usize,

    /// When the last check that it has passed began.
    pub(crate) checked_ns: u64,
    /// The least effort of the host during a check that it has passed.
    pub(super) cost_of_check: Option<u64>,
    /// How often its checks have made it unhealthy again since the faults.
    pub(crate) flaps: u32,

    /// The last incarnation with the old command.
    pub(crate) upgraded_from: Option<u32>,
    /// The version of its container, if a deploy has replaced the first.
    pub(crate) version: Option<Version>,
}

/// The program of a host, as its supervisor has last seen it.
#[derive(Copy, Clone, Default)]
pub(crate) enum Program {
    #[default]
    NotStarted,
    /// A fault that takes the host down also ends its supervisor, so the program runs only as long as `owner` is live.
    Running {
        owner: Owner,
        since_ns: u64,
        health: Health,
    },
    Exited,
}

#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Health {
    Starting,
    /// The start is over: the program has been healthy, or has listened for some time while no checks ran.
    Up,
    Healthy,
}

/// What the cluster expects of a host.
#[derive(Copy, Clone, PartialEq, Eq, Default)]
pub(crate) enum Duty {
    /// The host has to be healthy.
    #[default]
    Serving,
    /// Its program has ended as a job does, is restarted, and has not become healthy since.
    Periodic,
    /// Its program has exited with 0, and is not restarted.
    Completed {
        /// Whether that was after the cluster was ready, and outside a deploy.
        has_left: bool,
    },
    /// A fault has taken the host for good.
    Lost,
}

/// Why a host is not healthy.
#[derive(Clone)]
pub(crate) enum Trouble {
    Exit(Explanation),
    FailedCheck(Explanation),
    SlowCheck(Duration),
    ClosedPort(u16),
}

impl HostState {
    pub(crate) fn has_started(&self) -> bool {
        !matches!(self.program, Program::NotStarted)
    }

    /// Returns when its program was started, if that runs.
    pub(crate) fn running_since(&self) -> Option<u64> {
        let Program::Running { owner, since_ns, .. } = self.program else { return None };
        Handle::current().is_live(owner).then_some(since_ns)
    }

    pub(crate) fn is_healthy(&self) -> bool {
        matches!(self.program, Program::Running { health: Health::Healthy, .. })
            && self.running_since().is_some()
    }

    pub(super) fn has_come_up(&self) -> bool {
        matches!(self.program, Program::Running { health: Health::Up | Health::Healthy, .. })
    }

    pub(super) fn set_health(&mut self, new: Health) {
        if let Program::Running { health, .. } = &mut self.program {
            *health = new;
        }
    }

    /// Whether nothing waits for it any more, because it has completed or is lost.
    pub(crate) fn is_gone(&self) -> bool {
        matches!(self.duty, Duty::Completed { .. } | Duty::Lost)
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.duty == Duty::Lost
    }

    pub(crate) fn is_periodic(&self) -> bool {
        self.duty == Duty::Periodic
    }

    /// Changes between [`Duty::Serving`] and [`Duty::Periodic`]. A host that is gone stays so.
    pub(super) fn set_periodic(&mut self, is_periodic: bool) {
        if !self.is_gone() {
            self.duty = if is_periodic { Duty::Periodic } else { Duty::Serving };
        }
    }
}
