//! The interface of `native` for systems without task nodes.

use std::future::pending;
use std::path::PathBuf;
use std::pin::Pin;

use futures::future::LocalBoxFuture;
use sim_io::runtime::external::needs_process;
use sim_io::runtime::tokio_order::{Obstacle, note_obstacle};
use tokio::runtime::Builder;

pub(crate) fn run_in_process(builder: fn() -> Builder, main: Pin<&mut dyn Future<Output = ()>>) {
    note_obstacle(Obstacle::NotFound);
    builder().enable_all().build().expect("the simulation has all that a runtime needs").block_on(main);
}

pub(crate) async fn run_in_task(_: fn() -> Builder, readable: Vec<PathBuf>, _: LocalBoxFuture<'static, ()>) {
    run_confined(readable, Box::new(|| {})).await;
}

pub(crate) async fn run_confined(_: Vec<PathBuf>, _: Box<dyn FnOnce()>) {
    needs_process("cannot start, because task nodes need Linux with glibc on x86-64");
    pending().await
}

pub(crate) fn keep_order() {}

pub(crate) fn seed_this_thread() {}

pub(crate) fn let_polls_take_time() {}
