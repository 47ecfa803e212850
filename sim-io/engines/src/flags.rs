//! The flags with which a command line chooses an engine.

use clap::Args;
use sim_io::fs::DiskConfig;
use sim_io::simulation::Simulation;

use crate::drivers::Driver;
use crate::{Options, Workload, engine_with};

/// Flags of storage engines.
#[derive(Args, Clone, Debug)]
pub struct EngineFlags {
    /// Program that answers commands for the engine, with its arguments; or one of `duckdb`, `leveldb`,
    /// `lmdb`, `redb`, `rocksdb`, `sled`, `sqlite`.
    #[arg(long, value_parser = Driver::new)]
    driver: Driver,
    /// Number of commands that the driver executes at once, on threads of its own.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=16))]
    clients: u64,
    /// Assume no more of the file system than POSIX promises: a failure may be impossible on ext4.
    #[arg(long)]
    posix: bool,
    /// Also report an engine that cannot be opened after a crash while its database was created.
    #[arg(long)]
    creation: bool,
    /// Syncs, reads and writes fail, or the disk is full. The engine may stop then, and is started again.
    #[arg(long)]
    disk_errors: bool,
}

impl EngineFlags {
    /// The engine as a program under test.
    pub fn simulation(&self) -> Simulation<Workload> {
        let Self { clients, creation, disk_errors, .. } = *self;
        let driver = self.driver.clone();
        let start = move || driver.start(clients);
        let options = Options { clients, creation, disk_errors };
        let simulation = engine_with(options, start);
        if self.posix { simulation.disk(DiskConfig::default()) } else { simulation }
    }
}
