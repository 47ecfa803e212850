//! One module per public report. The simulator must find each bug, and must accept each fix (`control`).
//! `NAME::show` (ignored) is the plain test that a user writes for the bug `NAME`: use it with SIM_SEED and SIM_SHRINK.

/// One of the seeds must fail, with `$words` in the failure.
macro_rules! finds {
    ($name:ident, $seeds:tt, $words:expr, $simulation:expr) => {
        #[sim_tokio::test]
        fn $name() {
            crate::common::must_find($simulation, $seeds, $words);
        }
        mod $name {
            use super::*;
            #[sim_tokio::test(seeds = $seeds)]
            #[ignore = "fails when the bug is found"]
            fn show() -> Simulation {
                $simulation
            }
        }
    };
}

mod common;

mod bb8_threads;
mod child_process;
mod dns_change;
mod half_open;
mod hyper_idle;
mod large_write;
mod logging;
mod rdtsc;
mod replay;
mod service;
mod sigterm;
mod tls_dates;
mod truncate_kill;
