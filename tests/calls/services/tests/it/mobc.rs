use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use mobc::Pool;
use sim_calls::{Object, Operations, Search};

use crate::finds;
use crate::mocks::database::{Database, HEALTHS};

/// The timers of mobc are real, so none of them ends in a sequence.
const PATIENCE: Duration = Duration::from_secs(1_000);

fn declare_pool(object: &mut Object, size: u64) -> Operations<'_, Pool<Database>> {
    let database = Database::default();
    let pool = Pool::builder()
        .max_open(size)
        .max_idle(object.choose("max_idle", 0..=1))
        .test_on_check_out(object.choose("test_on_check_out", [true, false]))
        .get_timeout(None)
        .build(database.clone());
    object.handle("database", database.clone()).op("refuse next", async |database, _| database.refuse_next());
    object
        .handle("pool", pool)
        .cloned()
        .op("get", async |pool, call| {
            let health = call.choose(HEALTHS);
            let mut connection = pool.get().await.ok()?;
            connection.health = health;
            call.hold(connection).await;
            Some(())
        })
        .must_end()
        .op("get_timeout", async |pool, call| {
            call.hold(pool.get_timeout(PATIENCE).await.ok()?).await;
            Some(())
        })
        .must_end()
        .op("into_inner", async |pool, _| pool.get().await.map(|connection| drop(connection.into_inner())))
        .must_end()
        .op("state", async |pool, _| pool.state().await.connections)
        .must_end()
        .check("none in use", async |pool| pool.state().await.in_use == 0)
        .check("counts connections", async move |pool| {
            pool.state().await.connections as usize == database.open_connections()
        })
}

#[test]
fn pool() {
    let declaration = async |object: &mut Object| {
        let size = object.choose("max_open", 1..=3);
        object.limit_holders(size as usize);
        declare_pool(object, size);
    };
    Search::new(declaration).run();
}

#[test]
fn resized_pool() {
    let declaration = async |object: &mut Object| {
        let size = object.choose("max_open", 1..=3);
        let limit = Arc::new(AtomicU64::new(size));
        let checked_limit = limit.clone();
        declare_pool(object, size)
            .op("set_max_open_conns", async move |pool, call| {
                let size = call.choose(1..=3);
                pool.set_max_open_conns(size).await;
                limit.store(size, Ordering::Relaxed);
            })
            .must_end()
            .op("set_max_idle_conns", async |pool, call| pool.set_max_idle_conns(call.choose(0..=2)).await)
            .must_end()
            .op("set_conn_max_lifetime", async |pool, call| {
                pool.set_conn_max_lifetime(call.choose([None, Some(PATIENCE)])).await
            })
            .must_end()
            .check("lends max_open connections", async move |pool| {
                let mut connections = Vec::new();
                while connections.len() as u64 != checked_limit.load(Ordering::Relaxed) {
                    connections.extend(pool.get().await);
                }
                true
            });
    };
    finds(Search::new(declaration), &["check: lends max_open connections, after set_max_open_conns"]);
}
