//! A new beginning for a cluster that has lost its quorum for good.
//!
//! Not here: the checks that make it safe to use, which need the other servers (`raft-kv recover`).

use crate::config::Config;
use crate::disk::hard_state::HardState;
use crate::disk::storage::{self, Recovered};
use crate::entries::Entry;
use crate::halt::Halt;
use crate::membership::{Configuration, Members};
use crate::types::{Command, ServerId, Term};
use sim_runtime::Handle;

/// The files of a stopped server.
pub struct Survivor {
    id: ServerId,
    files: Recovered,
}

impl Survivor {
    /// Checks the files as a start of the server does. Like a start, it removes a write that a crash left unfinished.
    ///
    /// # Errors
    /// If files are missing or damaged, or the disk fails.
    ///
    /// # Cancel safety
    /// Dropping the future leaves the files as a kill during a start does. They can be opened again.
    pub async fn open(config: &Config) -> Result<Self, Halt> {
        let config = &Config { may_be_new: false, ..config.clone() };
        Ok(Self { id: config.id, files: storage::recover(config, &Handle::current()).await? })
    }

    /// The members of its latest configuration.
    pub fn members(&self) -> Members {
        self.files.entries.configuration().1.members()
    }

    /// Changes the files so that the server is the only voter, and commits its whole log at its next start.
    ///
    /// **This gives up Raft's guarantees.** Acknowledged writes that this server lacks are lost. No other former member may ever
    /// reach it again: remove them from its `servers`.
    ///
    /// # Errors
    /// If the disk fails. The files can then be opened for another attempt.
    ///
    /// # Cancel safety
    /// Not cancel safe: a dropped call may have made the change, a part of it, or none. Open the files again for another attempt.
    pub async fn make_sole_voter(self) -> Result<(), Halt> {
        let Recovered { hard_state, mut segments, mut entries, .. } = self.files;
        let term = Term(hard_state.get().term.0 + 1);
        hard_state.save(HardState { term, voted_for: Some(self.id) }).await?;
        entries.append(Entry { term, command: Command::Configure(Configuration::of(Members::one(self.id))) });
        segments.encode_batch(&entries);
        segments.write().await
    }
}
