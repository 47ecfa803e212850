use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use deadpool::managed::{self, Metrics, QueueMode, RecycleError, RecycleResult, Timeouts};
use deadpool::{Runtime, unmanaged};
use sim_calls::{Object, Operations, Search, Token};

use crate::finds;
use crate::jobs::pause;

struct Manager {
    milliseconds: u64,
    fails_next: AtomicBool,
}

impl Manager {
    async fn work(&self) -> Result<(), ()> {
        pause(self.milliseconds).await;
        if self.fails_next.swap(false, Ordering::Relaxed) { Err(()) } else { Ok(()) }
    }
}

impl managed::Manager for Manager {
    type Type = ();
    type Error = ();

    async fn create(&self) -> Result<(), ()> {
        self.work().await
    }

    async fn recycle(&self, _: &mut (), _: &Metrics) -> RecycleResult<()> {
        self.work().await.map_err(RecycleError::Backend)
    }
}

type Pool = managed::Pool<Manager>;

fn managed_pool(object: &mut Object, size: usize) -> Operations<'_, Pool> {
    let manager = Manager { milliseconds: object.choose("manager's ms", [0, 5]), fails_next: false.into() };
    let mode = object.choose("mode", [QueueMode::Fifo, QueueMode::Lifo]);
    let pool =
        Pool::builder(manager).max_size(size).queue_mode(mode).runtime(Runtime::Tokio1).build().unwrap();
    object
        .handle("pool", pool)
        .op("get", async |pool, call| Some(call.hold(pool.get().await.ok()?).await))
        .must_end()
        .op("timeout_get", async |pool, call| {
            let timeouts = Timeouts::wait_millis(call.choose([0, 5_000]));
            Some(call.hold(pool.timeout_get(&timeouts).await.ok()?).await)
        })
        .must_end()
        .op("take", async |pool, call| {
            let pooled = pool.get().await.ok()?;
            call.hold(&pooled).await;
            Some(managed::Object::take(pooled))
        })
        .must_end()
        .op("fail next", async |pool, _| pool.manager().fails_next.store(true, Ordering::Relaxed))
        .op("retain none", async |pool, _| pool.retain(|_, _| false).removed.len())
        .op("close", async |pool, _| pool.close())
        .check("size is at most max_size", async |pool| pool.status().size <= pool.status().max_size)
        .check("all are idle", async |pool| {
            let status = pool.status();
            status.available == status.size && status.waiting == 0
        })
}

#[test]
fn managed() {
    let declaration = async |object: &mut Object| {
        let size = object.choose("size", 1..=2);
        object.limit_holders(size);
        managed_pool(object, size);
    };
    finds(Search::new(declaration), &["check: size is at most max_size, after close"]);
}

#[test]
fn managed_with_resize() {
    let declaration = async |object: &mut Object| {
        let size = object.choose("size", 1..=2);
        object.limit_holders(3);
        // A check that fails is run again, and by then its own loans have repaired the pool.
        let has_failed = AtomicBool::new(false);
        managed_pool(object, size).op("resize", async |pool, call| pool.resize(call.choose(1..=3))).check(
            "lends exactly max_size",
            async move |pool| {
                pool.manager().fails_next.store(false, Ordering::Relaxed);
                let mut lent = Vec::new();
                while let Ok(pooled) = pool.timeout_get(&Timeouts::wait_millis(0)).await {
                    lent.push(pooled);
                }
                has_failed.fetch_or(lent.len() != pool.status().max_size, Ordering::Relaxed);
                !has_failed.load(Ordering::Relaxed)
            },
        );
    };
    finds(Search::new(declaration), &["too many holders", "check: lends exactly max_size, after resize"]);
}

#[test]
fn unmanaged() {
    let declaration = async |object: &mut Object| {
        let max_size = object.choose("size", 1..=2);
        let config = unmanaged::PoolConfig { max_size, timeout: None, runtime: Some(Runtime::Tokio1) };
        object.limit_holders(max_size);
        object
            .handle("pool", unmanaged::Pool::<Token>::from_config(&config))
            .op("add", async |pool, call| pool.add(call.token()).await)
            .op("try_add", async |pool, call| pool.try_add(call.token()))
            .op("get", async |pool, call| Some(call.hold(pool.get().await.ok()?).await))
            .op("try_get", async |pool, call| Some(call.hold(pool.try_get().ok()?).await))
            .op("timeout_get", async |pool, call| {
                let timeout = Duration::from_secs(call.choose([0, 5]));
                Some(call.hold(pool.timeout_get(Some(timeout)).await.ok()?).await)
            })
            .must_end()
            .op("remove", async |pool, _| pool.remove().await)
            .op("try_remove", async |pool, _| pool.try_remove())
            .op("close", async |pool, _| pool.close())
            .check("size is at most max_size", async move |pool| pool.status().size <= max_size)
            .check("all are idle", async |pool| pool.status().available == pool.status().size);
    };
    Search::new(declaration).run();
}
