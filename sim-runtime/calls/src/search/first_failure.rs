//! Prints the first new failure while its search goes on, so that a test which is killed has still told it.
#![expect(clippy::disallowed_methods, reason = "a user waits in real time")]

use std::time::{Duration, Instant};

use super::failure::Failure;
use super::report::{self, Test};

/// A search or a shrinking that ends sooner needs no second copy of its story.
const DELAY: Duration = Duration::from_secs(1);

pub(super) struct FirstFailure<'a> {
    test: &'a Test,
    /// `None` once a shrunk story is printed.
    due: Option<Instant>,
    /// The same for a story that is being shrunk.
    long_story_due: Option<Instant>,
}

impl<'a> FirstFailure<'a> {
    /// Unless the sequences run in a worker, the next one may hang or end this process. So nothing is delayed then.
    pub(super) fn new(test: &'a Test, has_workers: bool) -> Self {
        let now = Instant::now();
        Self { test, due: Some(if has_workers { now + DELAY } else { now }), long_story_due: Some(now) }
    }

    pub(super) fn print(&mut self, failure: &Failure) {
        if self.due.take_if(|due| *due <= Instant::now()).is_some() {
            self.long_story_due = None;
            report::print_early(failure, self.test, "searches on for other failures");
        }
    }

    pub(super) fn begin_shrinking(&mut self) {
        self.long_story_due = self.long_story_due.map(|_| Instant::now() + DELAY);
    }

    /// `so_far` gives the shortest story, unless the test may yet pass with it.
    pub(super) fn print_while_shrinking(&mut self, so_far: impl FnOnce() -> Option<Failure>) {
        if self.long_story_due.is_some_and(|due| due <= Instant::now())
            && let Some(failure) = so_far()
        {
            self.long_story_due = None;
            report::print_early(&failure, self.test, "shrinks this story");
        }
    }
}
