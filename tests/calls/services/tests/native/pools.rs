use futures_util::FutureExt;

use crate::hangs;
use crate::mocks::database::Database;

/// A cancelled `get` counts as pending for ever.
#[tokio::test(start_paused = true)]
async fn bb8_counts_a_cancelled_get_as_pending() {
    let pool = bb8::Pool::builder().build_unchecked(Database::default());
    drop(pool.get().await.unwrap());
    assert_eq!(pool.state().statistics.pending_gets(), 0);

    assert!(pool.get().now_or_never().is_none());
    drop(pool.get().await.unwrap());
    assert_eq!(pool.state().statistics.pending_gets(), 1);
}

/// `set_max_open_conns` neither raises nor lowers the number of connections that the pool lends.
#[tokio::test(start_paused = true)]
async fn mobc_ignores_set_max_open_conns() {
    for (old_size, new_size) in [(1, 2), (2, 1)] {
        let pool = mobc::Pool::builder().max_open(old_size).get_timeout(None).build(Database::default());
        pool.set_max_open_conns(new_size).await;
        assert_eq!(pool.state().await.max_open, new_size);
        let _first = pool.get().await.unwrap();
        assert_eq!(hangs(pool.get()).await, old_size == 1);
    }
}
