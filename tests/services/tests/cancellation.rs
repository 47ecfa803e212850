//! One test of cancellation for any pool or cache. It knows no cause: some users drop their futures, and then the crate must still work.
//!
//! - <https://github.com/importcjj/mobc/issues/63>: in mobc 0.7.3, a `get` that is dropped keeps its place in the pool.
//! - <https://github.com/moka-rs/moka/issues/59>: in moka 0.6.2, an initializer that is dropped makes later callers panic.

use std::io;
use std::time::Duration;

use sim_tokio::{Category, Process, Scenario, Simulation, cancellable, on_tokio};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const MS: Duration = Duration::from_millis(1);
const SEEDS: u64 = 20;

/// Four tasks use the operation five times each. Afterwards it must still work, twice at once.
async fn exercise<F>(operation: impl Fn() -> F + Clone + Send + 'static)
where
    F: Future<Output: Send> + Send,
{
    let mut users = JoinSet::new();
    for _ in 0..4 {
        let operation = operation.clone();
        users.spawn(async move {
            for _ in 0..5 {
                let _held = cancellable(operation()).await;
                sleep(3 * MS).await;
            }
        });
    }

    let use_it_again = async {
        users.join_all().await;
        tokio::join!(operation(), operation())
    };
    assert!(timeout(2_000 * MS, use_it_again).await.is_ok(), "it no longer works after the cancellations");
}

fn library(program: fn() -> Process) -> Simulation {
    Simulation::new("cancellation").workloads(1, move |_| program())
}

/// The explanation of the first seed that fails.
fn explained_failure(program: fn() -> Process) -> String {
    let simulation = library(program);
    let failing = Vec::from_iter(
        (1..=SEEDS).filter(|seed| simulation.run_seed(*seed).findings.category() == Category::Crash),
    );
    let seed = *failing.first().expect("a seed finds the bug");

    let told = simulation.tell(&simulation.timeline(seed)).1.observations().join("\n");
    println!("seeds {failing:?} fail\n{told}");
    told
}

struct Database;

macro_rules! pool {
    ($function:ident, $mobc:ident) => {
        #[async_trait::async_trait]
        impl $mobc::Manager for Database {
            type Connection = ();
            type Error = io::Error;

            async fn connect(&self) -> io::Result<()> {
                sleep(5 * MS).await;
                Ok(())
            }

            async fn check(&self, (): ()) -> io::Result<()> {
                sleep(MS).await;
                Ok(())
            }
        }

        fn $function() -> Process {
            on_tokio(async {
                let pool: &_ = Box::leak(Box::new($mobc::Pool::builder().max_open(2).build(Database)));
                exercise(move || pool.get()).await
            })
        }
    };
}

pool!(old_pool, mobc_0_7);
pool!(fixed_pool, mobc);

async fn load() -> u8 {
    sleep(5 * MS).await;
    7
}

fn old_cache() -> Process {
    on_tokio(async {
        let cache: &_ = Box::leak(Box::new(moka_0_6::future::Cache::<u8, u8>::new(10)));
        exercise(move || cache.get_or_insert_with(1, load())).await
    })
}

fn fixed_cache() -> Process {
    on_tokio(async {
        let cache: &_ = Box::leak(Box::new(moka::future::Cache::<u8, u8>::new(10)));
        exercise(move || cache.get_with(1, load())).await
    })
}

#[sim_tokio::test]
fn mobc_0_7_3_loses_connections() {
    let told = explained_failure(old_pool);
    assert!(
        told.contains("dropped the future of `mobc::Pool::get`") && told.contains("the `.await` in `mobc::"),
        "{told}"
    );
}

#[sim_tokio::test]
fn moka_0_6_2_panics_after_a_dropped_initializer() {
    let told = explained_failure(old_cache);
    assert!(told.contains("Cache::get_or_insert_with` that is marked at"), "{told}");
    assert!(told.contains("at the `.await` in `cancellation::load` (tests/cancellation.rs:"), "{told}");
}

#[sim_tokio::test(seeds = 40)]
fn mobc_0_8_1_passes() -> Simulation {
    library(fixed_pool)
}

#[sim_tokio::test(seeds = 40)]
fn moka_0_12_passes() -> Simulation {
    library(fixed_cache)
}
