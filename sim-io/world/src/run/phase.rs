//! The phases of a run, which every node can read: also one that is a process of its own.
//!
//! ```text
//!   Simulation ──begin──► CurrentPhase ──written into its memory──► node process ──► Run::phase, Run::until
//! ```

use std::cell::Cell;
use std::sync::OnceLock;
use std::thread;
use std::time::Duration;

use futures::channel::oneshot;
use sim_runtime::Handle;
use sim_runtime::device::{Device, DeviceId};

/// The phases of a run, in their order.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Phase {
    /// Faults are injected.
    Faults,
    /// Everything is healed, disks are repaired, and the workloads finish.
    Recovery,
    /// All workloads have finished, and the processes catch up; see
    /// `Simulation::settling`.
    Settling,
    /// The run ends.
    End,
}

/// The phase of a world, for code that does not know the type of its run.
#[derive(Debug)]
pub struct CurrentPhase {
    phase: Cell<Phase>,
}

impl CurrentPhase {
    /// The phase.
    pub fn get(&self) -> Phase {
        self.phase.get()
    }

    pub(super) fn set(&self, phase: Phase) {
        self.phase.set(phase);
    }
}

impl Device for CurrentPhase {
    const ID: DeviceId = DeviceId(3);

    fn new(_world: &Handle) -> Self {
        Self { phase: Cell::new(Phase::Faults) }
    }

    fn fire(&self, _world: &Handle, _token: u64) {}
}

static READ: OnceLock<fn() -> u64> = OnceLock::new();

/// Sets how this node process reads the phase: as a number, in the order of the phases.
pub fn read_phase_with(read: fn() -> u64) {
    // Each process sets it once.
    let _ = READ.set(read);
}

/// The phase, in a node process.
pub(super) fn phase_of_process() -> Phase {
    let phases = [Phase::Faults, Phase::Recovery, Phase::Settling];
    phases.get(READ.get().map_or(0, |read| read()) as usize).copied().unwrap_or(Phase::End)
}

/// Waits for a phase in a node process, whatever executes its futures. The thread is simulated.
#[expect(clippy::disallowed_methods, reason = "in a node process, threads and sleeps of `std` are simulated")]
pub(super) async fn process_reaches(phase: Phase) {
    let (tell, told) = oneshot::channel();
    thread::spawn(move || {
        while phase_of_process() < phase && !tell.is_canceled() {
            thread::sleep(Duration::from_millis(20));
        }
        // Whoever waited may be gone.
        let _ = tell.send(());
    });
    let _ = told.await;
}
