//! In a debug build, tokio erases the type of a large future. Its task keeps its name.

use std::sync::{Arc, Mutex};

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use sim_tokio::{Scenario, Simulation, on_tokio, on_tokio_task};
use tokio::task::{JoinSet, LocalSet, spawn_local};

use crate::outputs::assert_has;

type Price = Arc<Mutex<u32>>;

/// It exceeds the limit of a release build too.
async fn store(price: Price, cents: u32) {
    let buffer = [0_u8; 20_000];
    std::future::ready(()).await;
    *price.lock().unwrap() = cents + u32::from(std::hint::black_box(&buffer)[0]);
}

async fn with_spawn(price: Price) {
    for task in [100, 80].map(|cents| tokio::spawn(store(price.clone(), cents))) {
        task.await.unwrap();
    }
}

async fn with_own_box(price: Price) {
    for task in [100, 80].map(|cents| tokio::spawn(store(price.clone(), cents).boxed())) {
        task.await.unwrap();
    }
}

async fn with_join_set(price: Price) {
    JoinSet::from_iter([100, 80].map(|cents| store(price.clone(), cents))).join_all().await;
}

async fn with_spawn_local(price: Price) {
    let spawn = async {
        for task in [100, 80].map(|cents| spawn_local(store(price.clone(), cents).boxed_local())) {
            task.await.unwrap();
        }
    };
    LocalSet::new().run_until(spawn).await;
}

type Style = fn(Price) -> LocalBoxFuture<'static, ()>;

async fn the_last_price_counts(style: Style) {
    let price = Price::default();
    style(price.clone()).await;
    assert!(*price.lock().unwrap() == 80, "the old price is back");
}

#[track_caller]
fn assert_names_store(simulation: Simulation) {
    let seed = (1..=40).find(|seed| simulation.run_seed(*seed).findings.first().is_some());
    let (_, story) = simulation.tell(&simulation.timeline(seed.expect("a seed fails")));
    assert_has(&story.observations().join("\n"), &["(`it::large_tasks::store` at "]);
}

#[sim_tokio::test]
fn a_race_names_a_large_or_boxed_task() {
    let styles: [Style; 4] = [
        |price| with_own_box(price).boxed_local(),
        |price| with_spawn(price).boxed_local(),
        |price| with_join_set(price).boxed_local(),
        |price| with_spawn_local(price).boxed_local(),
    ];
    let new = || Simulation::new("price");
    for style in styles {
        assert_names_store(new().workloads(1, move |_| on_tokio_task(the_last_price_counts(style))));
    }
    assert_names_store(new().workloads(1, move |_| on_tokio(the_last_price_counts(styles[0]))));
}
