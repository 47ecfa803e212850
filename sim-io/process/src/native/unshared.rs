//! Makes the compiler report a forgotten `|_|` briefly.
//!
//! In `processes(1, on_tokio(..))`, a `Process` stands where a closure must be `Send` and `Sync`. The compiler would report each of
//! its fields that is not, which are more than thirty. It does not look into a type that has an implementation of its own. The
//! condition of these never holds, and has the cure as its message.

use std::ops::{Deref, DerefMut};

/// A field that is neither `Send` nor `Sync`.
#[derive(Default)]
pub(crate) struct Unshared<T>(pub T);

#[diagnostic::on_unimplemented(
    message = "a `Process` stays on the thread that has made it",
    note = "`processes` and `workloads` take a closure that makes one, as in `|_| on_tokio(..)`"
)]
trait Shareable {}

// SAFETY: nothing implements `Shareable`. The unused lifetime keeps the compiler from refusing a condition that is always false.
unsafe impl<T> Send for Unshared<T> where for<'a> &'a (): Shareable {}
// SAFETY: as above.
unsafe impl<T> Sync for Unshared<T> where for<'a> &'a (): Shareable {}

impl<T> Deref for Unshared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> DerefMut for Unshared<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}
