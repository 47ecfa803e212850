//! An axum service and its clients, which use reqwest.

mod repeats;

use std::time::Duration;

use sim_tokio::{PlanConfig, Simulation, on_tokio, on_tokio_task};

async fn serve() -> std::io::Result<()> {
    let greet = |axum::extract::Path(name): axum::extract::Path<String>| async move {
        tokio::time::sleep(Duration::from_millis(5)).await;
        format!("hello {name}")
    };
    let app = axum::Router::new().route("/{name}", axum::routing::get(greet));
    axum::serve(tokio::net::TcpListener::bind("0.0.0.0:80").await?, app).await
}

async fn ask(client: u16) {
    let http = reqwest::Client::builder().no_proxy().timeout(Duration::from_millis(800)).build().unwrap();
    for request in 0..20 {
        let name = format!("c{client}-{request}");
        loop {
            let answer = async { http.get(format!("http://10.0.0.1/{name}")).send().await?.text().await };
            match answer.await {
                Ok(text) => {
                    assert_eq!(text, format!("hello {name}"));
                    break;
                }
                Err(error) => {
                    tracing::info!(%error, "tries again");
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            }
        }
    }
}

#[sim_tokio::test(seeds = 100, check_determinism = 5)]
fn every_request_is_answered_in_the_end() -> Simulation {
    Simulation::new("greetings")
        .processes(1, |_| on_tokio(serve()))
        .workloads(3, |me| on_tokio(ask(me.id.0)))
        .faults(PlanConfig::all())
}

/// To measure: 60 requests and four processes in each run.
#[sim_tokio::test(seeds = 50)]
fn without_faults_every_request_is_answered() -> Simulation {
    Simulation::new("calm greetings")
        .processes(1, |_| on_tokio(serve()))
        .workloads(3, |me| on_tokio(ask(me.id.0)))
}

fn task_nodes() -> Simulation {
    Simulation::new("greetings")
        .processes(1, |_| on_tokio_task(serve()))
        .workloads(3, |me| on_tokio_task(ask(me.id.0)))
        .faults(PlanConfig::all())
}

#[sim_tokio::test(seeds = 100, check_determinism = 5)]
fn task_nodes_answer_every_request() -> Simulation {
    task_nodes()
}

#[sim_tokio::test]
fn seeds_of_task_nodes_repeat() {
    repeats::assert_seeds_repeat(&task_nodes());
}
