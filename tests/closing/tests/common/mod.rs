//! Steps that several test files share.

#![allow(dead_code, reason = "each test file uses only some of them")]

use std::time::Duration;

use tokio::task::{JoinHandle, yield_now};

/// Turns a hang into a failure. The timer is polled first, so that its wake-up cannot hide a lost one.
pub async fn no_hang<T>(test: impl Future<Output = T>) -> T {
    tokio::select! {
        biased;
        () = tokio::time::sleep(Duration::from_secs(10)) => panic!("hang: not finished after 10 s"),
        output = test => output,
    }
}

/// Aborts `task` from a new task, so that the order of tasks decides how far it gets.
pub fn abort_soon<T>(task: &JoinHandle<T>) {
    let victim = task.abort_handle();
    tokio::spawn(async move {
        yield_now().await;
        victim.abort();
    });
}

/// Returns the output of `task`, or `None` if it was aborted. Panics if the task has panicked.
pub async fn join_unless_aborted<T>(task: JoinHandle<T>) -> Option<T> {
    match task.await {
        Ok(output) => Some(output),
        Err(error) if error.is_cancelled() => None,
        Err(error) => panic!("{error}"),
    }
}
