//! A new beginning for a cluster that has lost its quorum for good.
//!
//! Not here: the checks that make it safe to use, which need the other servers (`raft-kv recover`).

use crate::config::Config;
use crate::disk::hard_state::HardState;
use crate::disk::storage::{self, Recovered};
use crate::halt::Halt;
use crate::membership::{Configuration, Members};
use crate::types::{Command, Entry, Term};
use sim_runtime::Handle;

/// Changes the files of a stopped server so that it is the only voter, and commits its whole log at its next start.
///
/// **This gives up Raft's guarantees.** Acknowledged writes that this server lacks are lost. No other former member may ever reach
/// it again: remove them from its `servers`.
///
/// # Errors
/// If its files are missing or damaged, or the disk fails. After a failure of the disk it can be called again.
pub async fn make_sole_voter(config: &Config) -> Result<(), Halt> {
    let config = &Config { may_be_new: false, ..config.clone() };
    let Recovered { hard_state, mut segments, mut entries, .. } =
        storage::recover(config, &Handle::current()).await?;
    let term = Term(hard_state.get().term.0 + 1);
    hard_state.save(HardState { term, voted_for: Some(config.id) }).await?;
    entries.append(Entry { term, command: Command::Configure(Configuration::of(Members::one(config.id))) });
    segments.encode_batch(&entries);
    segments.write().await
}
