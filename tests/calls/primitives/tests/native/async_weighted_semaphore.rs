use async_weighted_semaphore::{Semaphore, TryAcquireError};

use crate::{hangs, waiting};

/// After the only waiter is cancelled, `try_acquire` refuses free permits that `acquire` then gets.
#[tokio::test(start_paused = true)]
async fn try_acquire_refuses_free_permits_after_a_cancelled_acquire() {
    let semaphore = Semaphore::new(3);
    let _held = semaphore.try_acquire(1).unwrap();
    drop(waiting(semaphore.acquire(3)).await);
    assert!(matches!(semaphore.try_acquire(1), Err(TryAcquireError::WouldBlock)));
    assert!(!hangs(semaphore.acquire(1)).await);
}
