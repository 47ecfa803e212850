//! Finds the bugs of async objects for which nobody wrote a test.
//!
//! You list the operations of a channel, lock, pool, limiter, actor or client. Each seed then generates a *sequence*: calls, polls, new
//! wakers, cancellations, released guards, new and dropped handles, and time that passes. [Oracles](Oracle) that need no model of the
//! object judge it, and a failure is shrunk to a few steps.
//!
//! # Example
//!
//! ```
//! use sim_calls::{Object, Search};
//! use tokio::sync::mpsc;
//!
//! async fn channel(object: &mut Object) {
//!     let (tx, rx) = mpsc::channel(object.choose("capacity", 1..=3));
//!     object
//!         .handle("tx", tx)
//!         .cloned()
//!         .op("send", async |tx, call| tx.send(call.token()).await)
//!         .op("reserve", async |tx, call| call.hold(tx.reserve().await).await);
//!     object.handle("rx", rx).op_mut("recv", async |rx, _| rx.recv().await);
//! }
//!
//! // In a `#[test]`:
//! Search::new(channel).sequences(1_000).run();
//! ```
//!
//! An object that uses tokio's timers or spawns tasks needs the feature `tokio`. With [`Operations::on_threads`], calls can overlap on
//! threads. The manual has a tutorial (`start/calls.md`), and a reference with each step and oracle (`reference/calls.md`).

// For contributors, the modules:
//
// | module | contents |
// |---|---|
// | `declare` | what a user writes |
// | `pipe` | a connection in memory, which steps disturb |
// | `step`, `story` | the steps of a sequence, their text, and what came of them |
// | `sequence` | runs and judges one sequence |
// | `alarm`, `counts` | its results |
// | `panics` | notices the panics of calls and tasks |
// | `search` | runs many, shrinks their failures, and reports |
// | `parts` | what the crash tests of `sim-tokio` use of all this |
// | `text`, `random`, `park` | small tools, since this crate needs no other |

mod declare;
mod pipe;
#[allow(missing_docs, reason = "only `parts` exports its items")]
mod step;
#[allow(missing_docs, reason = "only `parts` exports its items")]
mod story;
#[allow(missing_docs, reason = "only `parts` exports its items")]
mod sequence;
#[allow(missing_docs, reason = "only `parts` exports most of its items")]
mod alarm;
mod counts;
mod panics;
mod search;
#[cfg(feature = "stores")]
#[doc(hidden)]
pub mod parts;
mod text;
#[allow(missing_docs, reason = "only `parts` exports its items")]
mod random;
mod park;

pub use self::alarm::Oracle;
pub use self::declare::call::Call;
pub use self::declare::object::Object;
pub use self::declare::operations::Operations;
pub use self::declare::thread_operations::ThreadOperations;
pub use self::declare::token::Token;
pub use self::pipe::Pipe;
pub use self::search::Search;
