//! The interface of `threads` for systems on which nodes cannot run.

use std::sync::Arc;

use sim_io::runtime::verdict::RunReport;
use sim_io::simulation::Core;
use sim_runner::campaign::FailedRun;
use sim_runner::testing::{Supervision, Test};

use super::body::Body;
use super::stage::Ending;

pub(super) fn prepare(_test: &Test) -> Result<(), &'static str> {
    Err("its runtime has threads")
}

pub(super) enum Forked {}

impl Forked {
    pub(super) fn new(_: Core, _: Arc<Body>) -> Self {
        unreachable!("no test gets to the stage of threads")
    }

    pub(super) fn run_seeds(&self, _: &Test, _: Supervision<'_>) {
        match *self {}
    }

    pub(super) fn run_one(&self, _seed: u64) -> RunReport {
        match *self {}
    }

    pub(super) fn ending_of(&self, _: &FailedRun) -> Option<Ending> {
        match *self {}
    }

    pub(super) fn examine(&self, _: &FailedRun) -> String {
        match *self {}
    }
}
