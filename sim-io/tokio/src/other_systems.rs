//! The interface of `native` for systems on which nodes cannot run.

use std::future::pending;
use std::sync::Arc;

use futures::future::LocalBoxFuture;
use sim_io::runtime::external::end_run_undecided;
use sim_io::runtime::verdict::UNFIT_MACHINE;
use sim_process::test_environment::TestEnvironment;
use tokio::runtime::Builder;

#[derive(Copy, Clone)]
pub(crate) enum Threading {
    Jobs,
    Any,
}

pub(crate) const IN_TURNS: Threading = Threading::Jobs;

pub(crate) fn has_refused_thread() -> bool {
    false
}

pub(crate) fn run_in_process(builder: fn() -> Builder, main: LocalBoxFuture<'_, ()>) {
    builder().enable_all().build().expect("the simulation has all that a runtime needs").block_on(main);
}

pub(crate) async fn run_in_task(
    _: fn() -> Builder,
    _: Option<Arc<TestEnvironment>>,
    _: Threading,
    _: LocalBoxFuture<'static, ()>,
) {
    end_run_undecided(UNFIT_MACHINE, concat!("task nodes need ", env!("NEEDS")).to_owned());
    pending().await
}

pub(crate) mod confinement {
    use std::net::ToSocketAddrs;
    use std::path::{Path, PathBuf};

    pub(crate) const FOLDER_VARIABLE: &str = "SIM_TOKIO_FOLDER";

    pub(crate) fn begin(_: &Path, _: &[PathBuf]) -> Result<(), String> {
        Err(concat!("that needs ", env!("NEEDS")).to_owned())
    }

    pub(crate) fn allow_path(_: &Path) {}

    pub(crate) fn allow_server(_: impl ToSocketAddrs) {}
}

pub(crate) fn keep_order() {}

pub(crate) fn let_polls_take_time() {}

pub(crate) fn count_work() {}

pub(crate) fn watch_jobs() {}

pub(crate) fn has_had_job() -> bool {
    false
}

pub(crate) fn have_jobs_overlapped() -> bool {
    false
}

pub(crate) fn poll_body<T>(
    cx: &mut std::task::Context<'_>,
    mut poll: impl FnMut(&mut std::task::Context<'_>) -> T,
) -> T {
    poll(cx)
}
