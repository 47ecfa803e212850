//! Finds the two places of a use after free, and warns if a test cannot find one.

use sim_process::task::threads::{self, Inquiry, Moment, Stand};
use sim_runner::refused::print_for_test;
use sim_runner::testing::Test;

use super::{Failed, Forked, text};

/// While no run is under way.
pub(super) fn warn_if_not_covered(test: &Test) {
    if !threads::sees_frees() {
        print_for_test(
            &test.path(),
            "warning: not covered: atomic operations on freed memory, since not every free reaches the simulator's `free`: \
             leave your `#[global_allocator]` out of the tests",
        );
    }
}

/// The lines for the report of a run that has used freed memory.
pub(super) fn find(forked: &Forked, failed: &Failed) -> String {
    // In the seed's own run, an unrelated value may have had the block in between, and its free would be blamed.
    let without_reuse = stands(forked, failed, true).and_then(|it| text::of_use_after_free(&it, "freed"));
    let as_in_seed = || text::of_use_after_free(&stands(forked, failed, false)?, "last freed");
    without_reuse.or_else(as_in_seed).unwrap_or_default()
}

/// One run learns the number of the free, and a second one takes the stacks. `None` unless both use the memory of that free.
fn stands(forked: &Forked, failed: &Failed, avoids_reuse: bool) -> Option<Vec<Stand>> {
    let course_with = |free| {
        let stacks = Some(Moment::UseAfterFree { avoids_reuse, free });
        forked.inquire(&failed.timeline, Inquiry { continuation: None, stacks }).1
    };
    let free = course_with(0).free?;
    let course = course_with(free);
    (course.free == Some(free)).then_some(course.stands)
}
