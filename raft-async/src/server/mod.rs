//! A server: roles, log and applier.
//!
//! | module | section of the paper | contents |
//! |---|---|---|
//! | `run` | §5.1 | main function: recovery, then one role after another |
//! | `node` | Figure 2, state | state shared by the roles |
//! | `follower`, `voter` | §5.2, §5.3, §5.4.1 | replies to leaders and candidates |
//! | `election_timer`, `lazy_timer` | §5.2 | timers that nearly every message resets |
//! | `pre_vote` | thesis, §9.6 | whether an election could be won |
//! | `candidate` | §5.2 | elections |
//! | `leader`, `replicator`, `progress` | §5.3, §5.4.2 | commands, replication, commitment |
//! | `leader/goals` | §6; thesis, §3.10 | changes of the members, leadership transfer |
//! | `reads` | §8 | linearizable reads by a quorum round |
//! | `leader/lease` | thesis, §6.4.1 | linearizable reads without one |
//! | `leader/sessions` | thesis, §6.3 | sessions that the cluster opens, and ends when they are idle |
//! | `log` | §5.3 | the log of a running server, and the task that writes it to disk |
//! | `applier` | §5.3 | application of committed entries, replies to clients |
//! | `snapshots` | §7 | snapshots of the state machine, and log compaction |
//! | `retention` | §7 | entries that stay in the log behind a snapshot |
//! | `transfer`, `install` | §7 | snapshots for followers whose next entry is compacted |
//! | `planted` | | planted defects that need more than one line |

mod run;
mod node;
mod follower;
mod voter;
mod election_timer;
mod lazy_timer;
mod pre_vote;
mod candidate;
mod leader;
mod replicator;
mod progress;
mod reads;
mod log;
mod applier;
mod snapshots;
mod retention;
mod transfer;
mod install;
mod planted;

pub use election_timer::ELECTION_TIMEOUT;
pub use run::{run, run_with};
