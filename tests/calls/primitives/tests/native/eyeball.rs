use eyeball::{AsyncLock, SharedObservable};

use crate::{hangs, waiting};

/// A `next` that is cancelled behind a writer leaves its idle subscriber with a read lock, so `set` waits for ever.
#[tokio::test(start_paused = true)]
async fn a_cancelled_next_blocks_all_writers() {
    let observable = SharedObservable::<u8, AsyncLock>::new_async(0);
    let mut subscriber = observable.subscribe().await;
    let writer = observable.write().await;
    drop(waiting(subscriber.next()).await);
    drop(writer);
    assert!(hangs(observable.set(1)).await);
    drop(subscriber);
    assert!(!hangs(observable.set(1)).await);
}
