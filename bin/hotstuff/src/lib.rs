//! Two-chain HotStuff with timeout certificates (Jolteon), written for `sim-io`. It replicates registers on n replicas, of
//! which f < n / 3 may lie.
//!
//! ```text
//!   leader of v ──Proposal──► all ──Vote──► leader of v + 1      n - f votes: a certificate
//!   no certificate in time: all ──Timeout──► all                 n - f timeouts: a timeout certificate
//!
//!   block ◄── block ◄── certificate      if the views of the two blocks are consecutive, the first is committed
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `block` | views, commands, blocks |
//! | `certificate` | votes, timeouts and their certificates |
//! | `message` | messages and their encoding |
//! | `committee` | quorums, leaders, signing and verification |
//! | `safety` | the durable state, and the rules for voting and committing |
//! | `pacemaker` | the timer, and the collection of votes and timeouts |
//! | `chain` | known blocks, and which are committed or missing |
//! | `store` | the state machine |
//! | `journal` | stable storage |
//! | `replica`, `client` | the tasks |
//! | `records` | what they report to the oracles |
//! | `mutant` | defects that can be planted |
//! | `simulation` | [`HotStuff`]: faults, lies, oracles and explanations |

mod block;
mod certificate;
mod message;
mod committee;
mod safety;
mod pacemaker;
mod chain;
mod store;
mod journal;
mod replica;
mod client;
mod records;
mod mutant;
mod simulation;

pub use mutant::Mutant;
pub use simulation::{HotStuff, MOST_REPLICAS, Parameters, Property};
