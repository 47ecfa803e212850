//! In an executable without the simulator, no call formats a value or panics. `sim-tokio` tests the calls in a simulation.

use std::fmt;

use sim_hooks::probe::{self, Moment};
use sim_hooks::{NodeId, assert_always, assert_always_less_than, assert_unreachable, facts, fail_point};

#[test]
fn calls_do_nothing() {
    let unprintable = fmt::from_fn(|_| panic!("a value is formatted"));

    assert_always!(false, "it is false", "{unprintable}");
    assert_always_less_than!(2, 1, "it is greater", "{unprintable}");
    assert_unreachable!("it is reached");
    probe::point(Moment::new("passed"));
    facts::append(1, 1, &unprintable);
    facts::state(1, &unprintable);
    facts::members(&[NodeId(1)], &[]);
}

#[test]
fn no_fail_point_fires() {
    assert!((0..1_000).all(|_| !fail_point!() && !fail_point!("named")));
}

/// Only a build of this crate alone lacks the feature, as in `cargo test -p sim-hooks`.
#[cfg(not(feature = "simulator"))]
const _: () = assert!(!fail_point!("a constant"));
