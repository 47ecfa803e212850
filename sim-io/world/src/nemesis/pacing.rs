//! Lets a program decide when the faults of its plan begin: at a deadline, or in rounds.

use std::ops::Range;
use std::time::Duration;

use futures::future::LocalBoxFuture;

/// How the faults of one run are begun. By default, each waits for its time and its moment, however long that takes.
#[derive(Default)]
pub struct Pacing {
    /// A fault whose point or window has not come within this time begins anyway.
    pub aims_within: Option<Duration>,
    /// It gets faults in the order of their times. When it has returned and the other faults are over, the faults end, even before the
    /// time of the plan.
    pub rounds: Option<Conductor>,
    /// The faults that it gets.
    pub ids_of_rounds: Range<u32>,
}

/// See [`Pacing::rounds`].
pub type Conductor = Box<dyn FnOnce(Vec<Round>) -> LocalBoxFuture<'static, ()>>;

/// A fault that waits for the program.
pub struct Round {
    /// Its time in the plan.
    pub from_ns: u64,
    /// Its duration in the plan.
    pub lasts: Duration,
    /// Waits for its moment, and begins it. The result is false if it has found nothing to do.
    pub begin: LocalBoxFuture<'static, bool>,
    /// Ends it.
    pub end: Box<dyn FnOnce()>,
}
