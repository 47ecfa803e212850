//! Tests storage engines with power losses.
//!
//! The manual describes the test and its drivers in `sim-io/docs/guides/engines.md`.
//!
//! # Modules
//!
//! | module | contents |
//! |---|---|
//! | `workload` | what clients do |
//! | `command` | the text protocol |
//! | `node` | runs the driver |
//! | `judge` | the property that is checked |
//! | `recovery` | which contents are allowed after a crash |
//! | [`drivers`] | drivers for known engines |
//! | `flags` | the flags of a command line |
//!
//! Not here: the disk and its power losses (`sim_io::fs`), the operating system of a driver (`sim_process`).

mod command;
mod judge;
mod recovery;
mod node;
mod workload;
pub mod drivers;
mod flags;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

use sim_io::fs::{DiskConfig, FSYNC_IN_FLIGHT};
use sim_io::nemesis::{Aim, FaultKind, PlanConfig};
use sim_io::simulation::{Draws, Simulation};
use sim_process::{METADATA_CHANGED, Process};
use sim_runtime::NodeId;

pub use flags::EngineFlags;
pub use node::Session;
pub use workload::Workload;

use judge::Judge;
use node::{Answered, Lines, WRITING};

/// A storage engine as a program under test. `driver` starts the program that reads commands for it and answers them.
///
/// The disk is like ext4. With `.disk(DiskConfig::default())` it promises no more than POSIX does.
///
/// A crash while the database is created may leave files that the engine cannot open. They are removed, and the engine starts again.
pub fn engine(driver: impl Fn() -> Process + Send + Sync + 'static) -> Simulation<Workload> {
    engine_with(Options::default(), driver)
}

/// What is tested beside crashes in a database that is there.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Options {
    /// How many commands the driver may execute at once.
    pub clients: u64,
    /// An engine fails that cannot be opened after a crash while its database was created.
    pub creation: bool,
    /// Syncs, reads and writes fail, or the disk is full. The engine may stop then, and is started again.
    pub disk_errors: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { clients: 1, creation: false, disk_errors: false }
    }
}

/// The same as [`engine`], with more that can go wrong.
pub fn engine_with(
    options: Options,
    driver: impl Fn() -> Process + Send + Sync + 'static,
) -> Simulation<Workload> {
    let driver = move |lines| {
        let process = driver().input(lines);
        async { process.await.map_err(|error| error.to_string()) }
    };
    simulation(options, driver)
}

/// An engine that is written against `sim-io`, such as the storage of a protocol. `driver` answers the same commands.
///
/// It may crash while it creates its files, too.
pub fn engine_in_simulation<F, E>(
    driver: impl Fn(Session) -> F + Send + Sync + 'static,
) -> Simulation<Workload>
where
    F: Future<Output = Result<(), E>> + 'static,
    E: Display,
{
    let driver = move |lines| {
        let end = driver(Session::new(lines));
        async { end.await.map_err(|error| error.to_string()) }
    };
    simulation(Options { creation: true, ..Options::default() }, driver)
}

fn simulation<F>(
    options: Options,
    driver: impl Fn(Lines) -> F + Send + Sync + 'static,
) -> Simulation<Workload>
where
    F: Future<Output = Result<(), String>> + 'static,
{
    // Short runs with many crashes: what an engine does between two crashes is soon repeated.
    let faults = PlanConfig {
        first_ms: 5,
        every_min_ms: 10,
        every_max_ms: 100,
        lasts_min_us: 100,
        lasts_max_us: 1_000,
        aimed_per_million: 600_000,
        ..PlanConfig::only(&[FaultKind::PowerOff, FaultKind::Kill])
    };
    let driver = Arc::new(driver);
    Simulation::with_parameters("engine", Workload::default())
        .processes(1, move |me| {
            let driver = driver.clone();
            node::run(me, move |lines| driver(lines), options.creation)
        })
        .without_premises()
        .swarm(&[1])
        .draw(move |draws, config| {
            config.parameters = Workload::draw(draws);
            config.faults.heal_at_ms = draws.pick("duration", &[20, 40, 80, 160]);
            config.faults.kinds = BTreeMap::from([(FaultKind::PowerOff, 8), (FaultKind::Kill, 1)]);
            // Calls that change files take a microsecond each.
            config.faults.behind_point_us = draws.pick("calls behind a point", &[10, 100, 1_000]);
            if options.disk_errors {
                config.bad_disks = BTreeMap::from([(NodeId(1), failing_disk(draws, &config.disk))]);
                config.restart_after_ms = Some(1);
            }
        })
        .disk(DiskConfig { journalled: true, ..DiskConfig::default() })
        .faults(faults)
        .also_aiming_at(&[Aim::Point(WRITING), Aim::Window(FSYNC_IN_FLIGHT), Aim::Point(METADATA_CHANGED)])
        .settling(|run| run.shared::<Answered>().missing())
        .invariant(move || Judge::new(options.clients))
}

/// One kind of errors. They end before the run does.
fn failing_disk(draws: &Draws, usual: &DiskConfig) -> DiskConfig {
    let rate = draws.doubling("disk errors", 2_000, 100_000);
    let errors: fn(&mut DiskConfig, u64) = draws.pick(
        "kind of disk errors",
        &[
            |disk, rate| disk.fsync_error_per_million = rate as u32,
            |disk, rate| disk.io_error_per_million = rate as u32 / 10,
            |disk, rate| disk.capacity_bytes = Some(rate * 50),
        ],
    );
    let mut disk = usual.clone();
    errors(&mut disk, rate);
    disk
}
