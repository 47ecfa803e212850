//! A deadpool pool is closed or shrunk while it is in use.

mod common;

use common::no_hang;
use deadpool::managed::{Manager, Metrics, Pool, PoolError, RecycleResult};
use futures::FutureExt;
use tokio::{spawn, task::yield_now};

struct FakeSource;

impl Manager for FakeSource {
    type Type = ();
    type Error = ();

    async fn create(&self) -> Result<(), ()> {
        Ok(())
    }

    async fn recycle(&self, _: &mut (), _: &Metrics) -> RecycleResult<()> {
        Ok(())
    }
}

async fn use_object(pool: Pool<FakeSource>) {
    match pool.get().await {
        Ok(_object) => yield_now().await,
        Err(error) => assert!(matches!(error, PoolError::Closed)),
    }
}

/// Runs `change` in a task beside three users, and waits for all four.
async fn change_in_use(pool: &Pool<FakeSource>, change: fn(&Pool<FakeSource>)) {
    let mut tasks: Vec<_> = (0..3).map(|_| spawn(use_object(pool.clone()))).collect();
    let pool = pool.clone();
    tasks.push(spawn(async move { change(&pool) }));

    for task in tasks {
        task.await.unwrap();
    }
}

/// `Pool::close` "resizes the pool to 0", and waiters "will return `PoolError::Closed` immediately".
#[tokio::test]
async fn close_ends_waiters_and_empties_the_pool() {
    no_hang(async {
        let pool = Pool::builder(FakeSource).max_size(1).build().unwrap();
        change_in_use(&pool, Pool::close).await;

        assert!(matches!(pool.get().await, Err(PoolError::Closed)));
        assert_eq!(pool.status().size, 0, "a closed, unused pool still holds objects");
    })
    .await
}

/// `Pool::resize` changes `max_size`, "the maximum size of the pool".
#[tokio::test]
async fn shrinking_in_use_keeps_the_new_limit() {
    no_hang(async {
        let pool = Pool::builder(FakeSource).max_size(2).build().unwrap();
        change_in_use(&pool, |pool| pool.resize(1)).await;

        let _only = pool.get().await.unwrap();
        assert!(pool.get().now_or_never().is_none(), "two objects out of a pool of one");
    })
    .await
}
