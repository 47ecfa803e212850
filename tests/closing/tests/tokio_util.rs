//! Tasks that use tokio-util's tracker, tokens and pipe are cancelled or aborted.

mod common;

use std::sync::{Arc, Mutex, Weak};

use common::{abort_soon, no_hang};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::{spawn, task::yield_now};
use tokio_util::{io::simplex, sync::CancellationToken, task::TaskTracker};

async fn work_until_cancelled(token: CancellationToken, _alive: Arc<()>) {
    // Cancellation must pass the middle token, although that is dropped at once.
    let grandchild = token.child_token().child_token();
    grandchild.cancelled().await;
    yield_now().await;
}

async fn wait_for_workers(tracker: TaskTracker, alive: Weak<()>) {
    tracker.wait().await;
    assert_eq!(alive.strong_count(), 0);
}

/// `TaskTracker`: after `wait`, "all tracked tasks have exited", and their futures are dropped.
/// `CancellationToken::cancel` also cancels "all child tokens".
#[tokio::test]
async fn cancel_abort_close_then_wait() {
    no_hang(async {
        let tracker = TaskTracker::new();
        let token = CancellationToken::new();
        let alive = Arc::new(());
        let workers: Vec<_> =
            (0..4).map(|_| tracker.spawn(work_until_cancelled(token.clone(), alive.clone()))).collect();
        let waiters: Vec<_> =
            (0..2).map(|_| spawn(wait_for_workers(tracker.clone(), Arc::downgrade(&alive)))).collect();
        drop(alive);

        let victim = workers[0].abort_handle();
        spawn(async move { victim.abort() });
        spawn(async move { token.cancel() });
        spawn(async move { tracker.close() });

        for waiter in waiters {
            waiter.await.unwrap();
        }
    })
    .await
}

/// `simplex::Receiver` can read "the remaining data from the buffer even if the write half has been dropped".
#[tokio::test]
async fn simplex_keeps_what_an_aborted_writer_wrote() {
    no_hang(async {
        let (mut sender, mut receiver) = simplex::new(4);
        let written = Arc::new(Mutex::new(Vec::new()));

        let log = written.clone();
        let writer = spawn(async move {
            for byte in 0..20 {
                let chunk = [byte; 3];
                let length = sender.write(&chunk).await.unwrap();
                log.lock().unwrap().extend(&chunk[..length]);
            }
        });
        let reader = spawn(async move {
            let mut received = Vec::new();
            receiver.read_to_end(&mut received).await.unwrap();
            received
        });
        abort_soon(&writer);

        let received = reader.await.unwrap();
        assert_eq!(received, *written.lock().unwrap());
    })
    .await
}
