//! The simulator's end of the crate `sim-hooks`, whose functions and macros production code calls.

use sim_hooks::backend::Backend;

use crate::{assert, event, fail_point, probe};

inventory::submit! {
    Backend { assertion: assert::judge, fail_point: fail_point::fires, point: probe::pass, fact: event::report_fact }
}
