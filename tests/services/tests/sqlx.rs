//! A database transaction whose `begin()` is cancelled, with sqlx and a real PostgreSQL.
//!
//! <https://github.com/transact-rs/sqlx/issues/4393>: the connection returns to the pool while its transaction is open. Statements
//! of others then belong to that transaction and are lost with it. So it is from sqlx 0.8.4 to 0.9.0; 0.9.1 rolls back.
//!
//! Cargo cannot have both 0.9.0 and 0.9.1. With 0.9.0, the second test fails as well:
//! `cargo update -p sqlx@0.9.1 --precise 0.9.0 && cargo test --test sqlx`.

mod postgres;

use std::time::Duration;

use sim_tokio::{PlanConfig, Simulation, on_tokio};
use test_needs::{needs, quick};
use tokio::time::timeout;

/// Places orders, beside requests that begin a transaction and are cancelled. The same program for each version of sqlx.
macro_rules! place_orders {
    ($sqlx:ident) => {
        async {
            let address = "postgres://shop@10.0.0.1/postgres";
            let pool = $sqlx::postgres::PgPoolOptions::new().max_connections(1).connect_lazy(address)?;
            let mut acknowledged = 0;
            for _ in 0..20 {
                // Its user has closed the page.
                let _ = timeout(Duration::from_millis(10), pool.begin()).await;
                let order = $sqlx::raw_sql("INSERT INTO orders DEFAULT VALUES").execute(&pool);
                if let Ok(Ok(_)) = timeout(Duration::from_secs(1), order).await {
                    acknowledged += 1;
                }
            }
            drop(pool);
            let audit = $sqlx::postgres::PgPoolOptions::new().connect_lazy(address)?;
            let stored = loop {
                let orders = $sqlx::raw_sql("TABLE orders").execute(&audit);
                if let Ok(Ok(orders)) = timeout(Duration::from_secs(1), orders).await {
                    break orders.rows_affected();
                }
            };
            assert!(
                stored >= acknowledged,
                "{acknowledged} orders were acknowledged, and {stored} are stored"
            );
            Ok::<_, $sqlx::Error>(())
        }
    };
}

fn shop(workload: fn() -> sim_tokio::Process) -> Simulation {
    let database = postgres::Database::create();
    Simulation::new("shop")
        .processes(1, move |_| database.server())
        .workloads(1, move |_| workload())
        .faults(PlanConfig::all())
}

#[needs(postgres)]
#[sim_tokio::test(seeds = 20)]
#[should_panic(expected = "orders were acknowledged")]
fn sqlx_0_8_6_loses_orders_after_a_cancelled_begin() -> Simulation {
    shop(|| on_tokio(place_orders!(sqlx_0_8)))
}

#[needs(postgres)]
#[quick(seeds = 4)]
#[sim_tokio::test(seeds = 20)]
fn sqlx_0_9_1_does_not() -> Simulation {
    shop(|| on_tokio(place_orders!(sqlx)))
}
