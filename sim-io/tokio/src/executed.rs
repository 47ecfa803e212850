//! Reports the tokio of a program under `exec`, whose tasks keep their order.
//!
//! Not here: the programs that it starts in turn, and those of images.

use std::env;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use sim_guard::unwatched;
use sim_io::runtime::Handle;
use sim_io::runtime::tokio_order::{self, Obstacle};
use sim_ordered::OrderedMap;
use sim_process::tokio_tasks::{has_tokio, is_tool};

/// That of `execvp`, if the command has no `PATH`.
const DEFAULT_PATH: &str = "/bin:/usr/bin";

pub(crate) fn note_tokio_of(command: &Command) {
    // Each start of a node asks.
    static KNOWN: Mutex<OrderedMap<PathBuf, bool>> = Mutex::new(OrderedMap::new());

    let keeps_order = || {
        let Some(program) = real_program(command) else { return false };
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        *known.entry(program.clone()).or_insert_with(|| !is_tool(&program) && has_tokio(&program))
    };
    if Handle::try_current().is_some() && unwatched(keeps_order) {
        tokio_order::note_obstacle(Obstacle::Foreign);
    }
}

fn real_program(command: &Command) -> Option<PathBuf> {
    let path = command.get_envs().find_map(|(name, value)| value.filter(|_| name == "PATH"));
    // An absolute path replaces the folder.
    let folders = env::split_paths(path.unwrap_or(DEFAULT_PATH.as_ref()));
    folders.map(|folder| folder.join(command.get_program())).find(|program| program.is_file())
}
