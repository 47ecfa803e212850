//! A service that keeps orders in SQLite, and customers who look whether all of theirs are still there.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use rusqlite::Connection;
use sim_tokio::{PlanConfig, Simulation, on_tokio};
use test_needs::quick;

type Database = Arc<Mutex<Connection>>;

/// How the service stores orders.
#[derive(Copy, Clone)]
struct Storage {
    synchronous: &'static str,
    /// What it does with an order, which it may have already.
    insert: &'static str,
}

const SAFE: Storage = Storage { synchronous: "full", insert: "replace into orders values (?)" };

fn open(synchronous: &str) -> rusqlite::Result<Connection> {
    let database = Connection::open("orders.db")?;
    database.pragma_update(None, "journal_mode", "wal")?;
    database.pragma_update(None, "synchronous", synchronous)?;
    database.execute("create table if not exists orders (id integer primary key)", ())?;
    Ok(database)
}

/// Runs `query` on a thread on which it may wait for the disk.
async fn run<T: Send + 'static>(
    database: Database,
    query: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
) -> Result<T, StatusCode> {
    let query = move || query(&database.lock().unwrap());
    let result = tokio::task::spawn_blocking(query).await.unwrap();
    result.map_err(|error| {
        tracing::info!(%error, "a query failed");
        StatusCode::INTERNAL_SERVER_ERROR
    })
}

async fn buy(database: Database, insert: &'static str, id: u32) -> Result<(), StatusCode> {
    run(database, move |database| database.execute(insert, [id])).await?;
    Ok(())
}

async fn list(State(database): State<Database>) -> Result<String, StatusCode> {
    let ids = run(database, |database| {
        let mut orders = database.prepare("select id from orders")?;
        orders.query_map((), |row| row.get::<_, u32>(0))?.collect::<rusqlite::Result<Vec<_>>>()
    });
    Ok(ids.await?.iter().map(u32::to_string).collect::<Vec<_>>().join(" "))
}

async fn serve(storage: Storage) -> std::io::Result<()> {
    let database = loop {
        match open(storage.synchronous) {
            Ok(database) => break Arc::new(Mutex::new(database)),
            Err(error) => tracing::info!(%error, "cannot open the database"),
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    };
    let buy = move |State(database), Path(id)| buy(database, storage.insert, id);
    let app = axum::Router::new().route("/", get(list)).route("/{id}", post(buy)).with_state(database);
    axum::serve(tokio::net::TcpListener::bind("0.0.0.0:80").await?, app).await
}

async fn customer(number: u32) -> Result<(), String> {
    let http = reqwest::Client::builder().no_proxy().timeout(Duration::from_secs(1)).build().unwrap();
    let mut bought: Vec<u32> = Vec::new();
    while bought.len() < 30 {
        tokio::time::sleep(Duration::from_millis(300)).await;
        let id = number * 1_000 + bought.len() as u32;
        let answers = async {
            http.post(format!("http://n1/{id}")).send().await?.error_for_status()?;
            bought.push(id);
            http.get("http://n1/").send().await?.error_for_status()?.text().await
        };
        let Ok(orders) = answers.await else { continue };
        let orders: Vec<u32> = orders.split(' ').map(|id| id.parse().unwrap()).collect();
        if let Some(lost) = bought.iter().find(|id| !orders.contains(id)) {
            return Err(format!("order {lost} is lost"));
        }
    }
    Ok(())
}

fn orders(storage: Storage) -> Simulation {
    Simulation::new("orders")
        .processes(1, move |_| on_tokio(serve(storage)))
        .workloads(2, |me| on_tokio(customer(me.workload().into())))
        .faults(PlanConfig::all())
}

#[quick(seeds = 15, check_determinism = 1)]
#[sim_tokio::test(seeds = 100, check_determinism)]
fn committed_orders_survive() -> Simulation {
    orders(SAFE)
}

#[sim_tokio::test(seeds = 300)]
#[should_panic(expected = "is lost")]
fn orders_that_are_not_synced_are_lost() -> Simulation {
    orders(Storage { synchronous: "off", ..SAFE })
}

/// The service is killed while it syncs an order. When it is back, the customer tries again. SQLite has found the order in its log
/// and has nothing to insert, so it syncs nothing: the service confirms an order that a power loss can still take.
#[sim_tokio::test(seeds = 1_000)]
#[ignore = "takes two minutes"]
#[should_panic(expected = "is lost")]
fn orders_that_are_found_after_a_kill_are_not_durable_yet() -> Simulation {
    orders(Storage { insert: "insert or ignore into orders values (?)", ..SAFE })
}
