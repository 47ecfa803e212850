//! What every server reports. Checks read the events. In a server that is a task, some are also aims of faults.

use std::fmt::Debug;

use sim_tokio::fs::FSYNC_IN_FLIGHT;
use sim_tokio::nemesis::Aim;
use sim_tokio::probe::{Moment, point};

use crate::protocol::Command;

/// A server has become the leader of `term`.
pub const LEADS: &str = "leads";
/// A server applies a `command` as the one at `position`, counted from 1. Repeated commands do not count.
pub const APPLIES: &str = "applies";

const ELECTED: Moment = Moment::new("leader elected");
const VOTERS_CHANGED: Moment = Moment::new("voters changed");
const RESTORED: Moment = Moment::new("snapshot restored");

pub fn aims() -> Vec<Aim> {
    [ELECTED, VOTERS_CHANGED, RESTORED]
        .map(Aim::Point)
        .into_iter()
        .chain([Aim::Window(FSYNC_IN_FLIGHT)])
        .collect()
}

pub fn applies(position: u64, command: Command) {
    tracing::info!(position, command = format!("{}.{}", command.client, command.sequence), "{APPLIES}");
}

pub fn restores(position: u64) {
    tracing::info!(position, "restores a snapshot");
    point(RESTORED);
}

pub fn has_new_voters(voters: &impl Debug) {
    tracing::info!(?voters, "has new voters");
    point(VOTERS_CHANGED);
}

/// Reports once for each term that this server leads it.
#[derive(Default)]
pub struct Leadership {
    reported: u64,
}

impl Leadership {
    pub fn note(&mut self, term: u64) {
        if std::mem::replace(&mut self.reported, term) != term {
            tracing::info!(term, "{LEADS}");
            point(ELECTED);
        }
    }
}
