use std::time::Duration;

use bb8::{Pool, PooledConnection, QueueStrategy};
use sim_calls::{Call, Object, Search};

use crate::finds;
use crate::mocks::database::{Database, HEALTHS, Health};

/// Longer than the oracles wait, so that no timeout hides a hang.
const PATIENCE: Duration = Duration::from_secs(1_000_000);

async fn use_connection(mut connection: PooledConnection<'_, Database>, health: Health, call: Call) {
    connection.health = health;
    call.hold(connection).await;
}

async fn declare_pool(object: &mut Object) {
    let size = object.choose("max_size", 1..=3);
    let database = Database::default();
    let pool = Pool::builder()
        .max_size(size)
        .min_idle(object.choose("min_idle", [None, Some(1)]))
        .test_on_check_out(object.choose("test_on_check_out", [true, false]))
        .queue_strategy(object.choose("strategy", [QueueStrategy::Fifo, QueueStrategy::Lifo]))
        .max_lifetime(None)
        .idle_timeout(None)
        .connection_timeout(PATIENCE)
        .build_unchecked(database.clone());
    object.limit_holders(size as usize);
    object.handle("database", database.clone()).op("refuse next", async |database, _| database.refuse_next());
    let counted = database.clone();
    object
        .handle("pool", pool)
        .cloned()
        .op("get", async |pool, call| {
            let health = call.choose(HEALTHS);
            use_connection(pool.get().await.unwrap(), health, call).await
        })
        .must_end()
        .op("get_owned", async |pool, call| {
            let health = call.choose(HEALTHS);
            use_connection(pool.get_owned().await.unwrap(), health, call).await
        })
        .must_end()
        .op("add", async move |pool, _| pool.add(database.connect_at_once()).is_ok())
        .op("dedicated_connection", async |pool, _| pool.dedicated_connection().await.is_ok())
        .must_end()
        .check("all idle", async |pool| pool.state().idle_connections == pool.state().connections)
        .check("counts connections", async move |pool| {
            pool.state().connections as usize == counted.open_connections()
        })
        .check("keeps min_idle", async |pool| {
            pool.state().idle_connections >= pool.config().min_idle.unwrap_or(0)
        })
        .check("no pending gets", async |pool| pool.state().statistics.pending_gets() == 0);
}

#[test]
fn pool() {
    finds(Search::new(declare_pool), &["check: no pending gets"]);
}
