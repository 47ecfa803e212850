use std::sync::Arc;

use deadpool::managed::{self, Metrics, Object, Pool, PoolError, RecycleResult};
use futures_util::FutureExt;

use crate::waiting;

/// Each object is a clone of this `Arc`, which therefore counts them.
#[derive(Default)]
struct Manager(Arc<()>);

impl managed::Manager for Manager {
    type Type = Arc<()>;
    type Error = ();

    async fn create(&self) -> Result<Arc<()>, ()> {
        Ok(self.0.clone())
    }

    async fn recycle(&self, _: &mut Arc<()>, _: &Metrics) -> RecycleResult<()> {
        Ok(())
    }
}

fn pool(max_size: usize) -> Pool<Manager> {
    Pool::builder(Manager::default()).max_size(max_size).build().unwrap()
}

fn borrow_all(pool: &Pool<Manager>) -> Vec<Object<Manager>> {
    std::iter::from_fn(|| pool.get().now_or_never()).map(Result::unwrap).collect()
}

/// A pool that shrinks before it has made all its objects still lends as many as its old `max_size`.
#[tokio::test]
async fn shrinking_keeps_the_room_of_objects_not_yet_made() {
    let pool = pool(10);
    pool.resize(1);
    assert_eq!(pool.status().max_size, 1);
    assert_eq!(borrow_all(&pool).len(), 10);
}

/// A pool that shrinks and grows again while its objects are lent out lends more than any `max_size` it has had.
#[tokio::test]
async fn growing_after_shrinking_adds_room_that_was_never_taken() {
    let pool = pool(2);
    let lent = borrow_all(&pool);
    pool.resize(1);
    pool.resize(2);
    assert_eq!(lent.len() + borrow_all(&pool).len(), 3);
}

/// A pool that closes between the return of an object and the poll of its waiter keeps that object alive.
#[tokio::test]
async fn closing_keeps_the_object_of_a_woken_waiter() {
    let pool = pool(1);
    let lent = pool.get().await.unwrap();
    let waiter = waiting(pool.get()).await;
    drop(lent);
    pool.close();
    assert!(matches!(waiter.await, Err(PoolError::Closed)));
    assert_eq!((pool.status().max_size, pool.status().size), (0, 1));
    assert_eq!(Arc::strong_count(&pool.manager().0), 2);
}
