//! Removes compacted segments of the log, while the log writer continues.
//!
//! Each removal takes a sync of the directory, and one snapshot can cover hundreds of segments.
//!
//! Invariant: the oldest segment is removed first, and durably before the next, so that the log never has a gap.
//! Not here: which segments are no longer needed (`segments.rs`).

use crate::config::Config;
use crate::disk::storage::sync_dir;
use crate::disk::{path_in, wal};
use crate::halt::Halt;
use crate::planted::Planted;
use sim_io::fs;
use sim_runtime::Handle;
use sim_runtime::sync::Notify;
use std::cell::RefCell;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::path::PathBuf;

/// Removes segment files.
pub(crate) struct Remover {
    dir: PathBuf,
    world: Handle,
    planted: Planted,
    /// Numbers of segments. Each stays here until its removal is durable.
    queue: RefCell<VecDeque<u64>>,
    queued: Notify,
    removed: Notify,
}

impl Remover {
    pub(super) fn new(config: &Config, world: &Handle) -> Self {
        Self {
            dir: config.dir.clone(),
            world: world.clone(),
            planted: config.planted,
            queue: RefCell::default(),
            queued: Notify::new(),
            removed: Notify::new(),
        }
    }

    /// Removes a segment durably.
    pub(super) async fn remove(&self, number: u64) -> Result<(), Halt> {
        fs::remove_file(path_in(&self.dir, &wal::segment_name(number))).await.map_err(Halt::DiskFailed)?;
        sync_dir(&self.dir, self.planted).await?;
        self.world.count("log segment removed", 1);
        Ok(())
    }

    /// Queues a segment for [`Remover::run`].
    pub(super) fn remove_later(&self, number: u64) {
        self.queue.borrow_mut().push_back(number);
        self.queued.notify_one();
    }

    /// Waits until all queued segments are removed.
    pub(super) async fn finished(&self) {
        while !self.queue.borrow().is_empty() {
            self.removed.notified().await;
        }
    }

    /// Removes queued segments, for ever.
    pub(crate) async fn run(&self) -> Result<Infallible, Halt> {
        loop {
            let Some(oldest) = self.queue.borrow().front().copied() else {
                self.queued.notified().await;
                continue;
            };
            self.remove(oldest).await?;
            self.queue.borrow_mut().pop_front();
            self.removed.notify_one();
        }
    }
}
