//! Cancelled commands of the Redis client `redis`, on the server of mini-redis and on `redis-server`.
//!
//! <https://github.com/redis-rs/redis-rs/issues/325>: a command on an `aio::Connection` is cancelled, as by a timeout, after it was
//! sent. The next command gets its answer. So it is up to redis 0.29.5; from 0.30 on there is no `aio::Connection`.

mod repeats;

use std::process::Command;
use std::time::Duration;

use redis::aio::ConnectionLike;
use redis::{AsyncCommands, Client, RedisResult};
use sim_tokio::{PlanConfig, Process, Simulation, exec, on_tokio, on_tokio_task};
use test_needs::{needs, quick};
use tokio::time::timeout;

async fn serve() -> mini_redis::Result<()> {
    let listener = tokio::net::TcpListener::bind("0.0.0.0:6379").await?;
    mini_redis::server::run(listener, std::future::pending::<()>()).await
}

/// Looks up users in a cache, each within 100 ms, and adds those that are missing.
async fn look_up_users<C: ConnectionLike + Send + Sync>(connect: impl AsyncFn(&Client) -> RedisResult<C>) {
    const PATIENCE: Duration = Duration::from_millis(100);
    let client = Client::open("redis://10.0.0.1").unwrap();
    let mut requests = 0..60_u64;
    while !requests.is_empty() {
        let Ok(Ok(mut cache)) = timeout(10 * PATIENCE, connect(&client)).await else { continue };
        for request in &mut requests {
            let user = request % 5;
            match timeout(PATIENCE, cache.get::<_, Option<u64>>(user)).await {
                Ok(Ok(Some(found))) => assert_eq!(found, user, "the data of another user"),
                Ok(Ok(None)) => drop(timeout(PATIENCE, cache.set::<_, _, ()>(user, user)).await),
                Ok(Err(_)) => break,
                Err(_) => tracing::info!(user, "no answer in time"),
            }
        }
    }
}

#[expect(deprecated, reason = "it is the one with the defect")]
async fn plain_client() {
    look_up_users(async |client| client.get_async_connection().await).await
}

async fn multiplexed_client() {
    look_up_users(async |client| client.get_multiplexed_async_connection().await).await
}

fn cache(workload: fn() -> Process) -> Simulation {
    Simulation::new("cache")
        .processes(1, |_| on_tokio(serve()))
        .workloads(1, move |_| workload())
        .faults(PlanConfig::all())
}

#[sim_tokio::test]
#[should_panic(expected = "the data of another user")]
fn a_plain_connection_mixes_up_answers_after_a_timeout() -> Simulation {
    cache(|| on_tokio(plain_client()))
}

#[quick(seeds = 20)]
#[sim_tokio::test]
fn a_multiplexed_connection_does_not() -> Simulation {
    cache(|| on_tokio(multiplexed_client()))
}

fn redis_server() -> Process {
    let options = ["--protected-mode", "no", "--save", ""];
    exec(Command::new("redis-server").args(options).env("PATH", "/usr/local/bin:/usr/bin:/bin"))
}

/// The server is a process, and its client is a task node.
fn mixed_cluster<F: Future<Output = ()> + 'static>(client: fn() -> F) -> Simulation {
    Simulation::new("cache")
        .processes(1, |_| redis_server())
        .workloads(1, move |_| on_tokio_task(client()))
        .faults(PlanConfig::all())
        // The client is soon done, and later faults would only restart an idle server.
        .duration(Duration::from_secs(1))
}

#[needs(redis)]
#[sim_tokio::test]
#[should_panic(expected = "the data of another user")]
fn a_plain_connection_mixes_up_answers_in_a_task_node() -> Simulation {
    mixed_cluster(plain_client)
}

#[needs(redis)]
#[sim_tokio::test]
fn seeds_of_task_nodes_repeat() {
    repeats::assert_seeds_repeat(&mixed_cluster(multiplexed_client));
}
