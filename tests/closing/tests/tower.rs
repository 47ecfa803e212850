//! The worker or the callers of a tower buffer are aborted.

mod common;

use common::{abort_soon, join_unless_aborted, no_hang};
use tokio::{spawn, task::yield_now};
use tower::buffer::{Buffer, error::Closed};
use tower::{BoxError, ServiceExt, limit::ConcurrencyLimit, service_fn};

async fn echo(request: u32) -> Result<u32, BoxError> {
    yield_now().await;
    Ok(request)
}

/// `Closed` is the error for a worker that "closes unexpectedly".
#[tokio::test]
async fn aborted_worker_fails_callers_with_closed() {
    no_hang(async {
        let (buffer, worker) = Buffer::pair(ConcurrencyLimit::new(service_fn(echo), 1), 2);
        let worker = spawn(worker);
        let callers: Vec<_> = (0..5).map(|request| spawn(buffer.clone().oneshot(request))).collect();

        abort_soon(&worker);

        for (caller, request) in callers.into_iter().zip(0..) {
            match caller.await.unwrap() {
                Ok(answer) => assert_eq!(answer, request),
                Err(error) => assert!(error.is::<Closed>(), "{error}"),
            }
        }
    })
    .await
}

/// `Service::poll_ready`: reserved "resources are released if the service is dropped before `call`".
#[tokio::test]
async fn aborted_callers_release_their_slots() {
    no_hang(async {
        let buffer = Buffer::new(ConcurrencyLimit::new(service_fn(echo), 1), 1);
        let callers: Vec<_> = (0..5).map(|request| spawn(buffer.clone().oneshot(request))).collect();
        drop(buffer);

        abort_soon(&callers[0]);
        abort_soon(&callers[2]);

        for (caller, request) in callers.into_iter().zip(0..) {
            if let Some(answer) = join_unless_aborted(caller).await {
                assert_eq!(answer.unwrap(), request);
            }
        }
    })
    .await
}
