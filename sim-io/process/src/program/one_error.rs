//! Makes the compiler report a forgotten `|_|` briefly.
//!
//! In `processes(1, on_tokio(..))`, a [`Process`](super::Process) stands where a closure must be `Send` and `Sync`. The compiler would
//! report each of its fields that is not, which are more than thirty. It does not look into a type that has an implementation of its
//! own. The condition of these never holds, and has the cure as its message.
#![allow(unsafe_code, reason = "the implementations never apply")]

use super::{Settings, State};

#[diagnostic::on_unimplemented(
    message = "a `Process` stays on the thread that has made it",
    note = "`processes` and `workloads` take a closure that makes one, as in `|_| on_tokio(..)`"
)]
trait Shareable {}

// SAFETY: nothing implements `Shareable`. The unused lifetime keeps the compiler from refusing a condition that is always false.
unsafe impl Send for State where for<'a> &'a (): Shareable {}
// SAFETY: as above.
unsafe impl Sync for State where for<'a> &'a (): Shareable {}
// SAFETY: as above.
unsafe impl Send for Settings where for<'a> &'a (): Shareable {}
// SAFETY: as above.
unsafe impl Sync for Settings where for<'a> &'a (): Shareable {}
