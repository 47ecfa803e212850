//! A shop on axum and its customers, who use reqwest: the examples of the tutorial.
//!
//! A request without an answer may have been carried out. Customers who repeat it pay twice, unless the shop remembers it.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::{io, time::Duration};

use axum::extract::State;
use axum::{Router, extract::Path, routing::post};
use sim_tokio::{PlanConfig, Simulation, checks, on_tokio_task};
use tokio::net::TcpListener;
use tokio::time::sleep;

async fn store(price: Arc<Mutex<u32>>, cents: u32) {
    *price.lock().unwrap() = cents;
}

#[sim_tokio::test]
#[should_panic(expected = "the old price is back")]
async fn the_last_price_counts() {
    let price = Arc::new(Mutex::new(0));
    let regular = tokio::spawn(store(price.clone(), 100));
    let sale = tokio::spawn(store(price.clone(), 80));

    regular.await.unwrap();
    sale.await.unwrap();
    assert!(*price.lock().unwrap() == 80, "the old price is back");
}

#[sim_tokio::test]
async fn the_last_price_counts_if_each_update_is_awaited() {
    let price = Arc::new(Mutex::new(0));
    tokio::spawn(store(price.clone(), 100)).await.unwrap();
    tokio::spawn(store(price.clone(), 80)).await.unwrap();
    assert!(*price.lock().unwrap() == 80, "the old price is back");
}

async fn charge(Path(order): Path<String>) {
    tracing::info!(order, "charged");
}

async fn shop() -> io::Result<()> {
    let routes = Router::new().route("/charge/{order}", post(charge));
    axum::serve(TcpListener::bind("0.0.0.0:80").await?, routes).await
}

async fn customer(name: u16) {
    let http = reqwest::Client::builder().timeout(Duration::from_secs(1)).build().unwrap();
    for order in 1..=20 {
        sleep(Duration::from_millis(200)).await;
        while http.post(format!("http://10.0.0.1/charge/{name}-{order}")).send().await.is_err() {
            sleep(Duration::from_millis(100)).await;
        }
    }
}

#[sim_tokio::test(seeds = 1000)]
#[should_panic(expected = "at most once")]
fn nobody_pays_twice() -> Simulation {
    Simulation::new("shop")
        .processes(1, |_| on_tokio_task(shop()))
        .workloads(2, |me| on_tokio_task(customer(me.id.0)))
        .invariant(|| checks::at_most_once("charged", "order"))
        .faults(PlanConfig::all())
}

type Paid = Arc<Mutex<BTreeSet<String>>>;

async fn charge_once(State(paid): State<Paid>, Path(order): Path<String>) {
    if paid.lock().unwrap().insert(order.clone()) {
        tracing::info!(order, "charged");
    }
}

async fn shop_that_remembers() -> io::Result<()> {
    let routes = Router::new().route("/charge/{order}", post(charge_once)).with_state(Paid::default());
    axum::serve(TcpListener::bind("0.0.0.0:80").await?, routes).await
}

#[test_needs::quick(seeds = 30)]
#[sim_tokio::test(seeds = 200)]
fn nobody_pays_a_shop_that_remembers_twice() -> Simulation {
    Simulation::new("shop")
        .processes(1, |_| on_tokio_task(shop_that_remembers()))
        .workloads(2, |me| on_tokio_task(customer(me.id.0)))
        .invariant(|| checks::at_most_once("charged", "order"))
        .faults(PlanConfig::all())
}

#[sim_tokio::test]
#[ignore = "a measurement: see results/raft.md"]
fn a_sweep_tries_every_fault_in_every_class() {
    let shop = Simulation::new("shop")
        .processes(1, |_| on_tokio_task(shop()))
        .workloads(2, |me| on_tokio_task(customer(me.id.0)))
        .invariant(|| checks::at_most_once("charged", "order"))
        .faults(PlanConfig::all());
    let report = shop.sweep(1).max_runs(200).run();
    let lines = [report.table(100), report.summary()].concat().join("\n");
    println!("{lines}");
    assert!(report.has_failure() && !lines.contains("never tried"));
}
