//! A gRPC service and its clients, which use tonic: a call with one answer, and one with a stream of answers.

mod repeats;

use std::time::Duration;

use sim_tokio::{PlanConfig, Simulation, on_tokio, on_tokio_task};
use test_needs::quick;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::{Endpoint, Server};
use tonic::{Response, Status};

tonic::include_proto!("numbers.Numbers");

#[derive(Clone, PartialEq, prost::Message)]
pub struct Request {
    #[prost(uint64, tag = "1")]
    pub number: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Number {
    #[prost(uint64, tag = "1")]
    pub value: u64,
}

struct Service;

#[tonic::async_trait]
impl numbers_server::Numbers for Service {
    async fn double(&self, request: tonic::Request<Request>) -> Result<Response<Number>, Status> {
        Ok(Response::new(Number { value: 2 * request.into_inner().number }))
    }

    type CountStream = ReceiverStream<Result<Number, Status>>;

    /// All numbers from the requested one on, one every 50 ms.
    async fn count(&self, request: tonic::Request<Request>) -> Result<Response<Self::CountStream>, Status> {
        let (sender, numbers) = tokio::sync::mpsc::channel(1);
        tokio::spawn(async move {
            for value in request.into_inner().number.. {
                tokio::time::sleep(Duration::from_millis(50)).await;
                if sender.send(Ok(Number { value })).await.is_err() {
                    break;
                }
            }
        });
        Ok(Response::new(ReceiverStream::new(numbers)))
    }
}

async fn serve() -> Result<(), tonic::transport::Error> {
    let service = numbers_server::NumbersServer::new(Service);
    Server::builder().add_service(service).serve("0.0.0.0:50051".parse().unwrap()).await
}

/// Reads the numbers from 1 to 20 and doubles each of them. After an error it goes on where it was.
async fn read_numbers(server: Endpoint) {
    let mut next = 1;
    while next <= 20 {
        if let Err(error) = read_from(&mut next, &server).await {
            tracing::info!(%error, "tries again");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}

async fn read_from(next: &mut u64, server: &Endpoint) -> Result<(), Box<dyn std::error::Error>> {
    let mut client = numbers_client::NumbersClient::new(server.connect().await?);
    let mut numbers = client.count(Request { number: *next }).await?.into_inner();
    while let Some(number) = numbers.next().await {
        let number = number?.value;
        assert_eq!(number, *next);
        let double = client.double(Request { number }).await?.into_inner();
        assert_eq!(double.value, 2 * number);
        *next += 1;
        if *next > 20 {
            break;
        }
    }
    Ok(())
}

fn numbers(server: fn() -> Endpoint) -> Simulation {
    Simulation::new("numbers")
        .processes(1, |_| on_tokio(serve()))
        .workloads(2, move |_| on_tokio(read_numbers(server())))
        .faults(PlanConfig::all())
}

fn endpoint() -> Endpoint {
    Endpoint::from_static("http://10.0.0.1:50051").connect_timeout(Duration::from_secs(1))
}

fn keep_alive_endpoint() -> Endpoint {
    endpoint().http2_keep_alive_interval(Duration::from_secs(1)).keep_alive_timeout(Duration::from_secs(1))
}

/// The server loses power, and the client, which only waits for numbers, never learns that its connection is dead.
#[sim_tokio::test]
#[should_panic(expected = "stuck")]
fn a_stream_without_keep_alive_may_wait_for_ever() -> Simulation {
    numbers(endpoint)
}

#[quick(seeds = 20)]
#[sim_tokio::test]
fn a_stream_with_keep_alive_recovers() -> Simulation {
    numbers(keep_alive_endpoint)
}

fn task_nodes(server: fn() -> Endpoint) -> Simulation {
    Simulation::new("numbers")
        .processes(1, |_| on_tokio_task(serve()))
        .workloads(2, move |_| on_tokio_task(read_numbers(server())))
        .faults(PlanConfig::all())
}

/// A power loss must not close the connections of a task node either.
#[sim_tokio::test]
#[should_panic(expected = "stuck")]
fn task_nodes_without_keep_alive_may_wait_for_ever() -> Simulation {
    task_nodes(endpoint)
}

#[sim_tokio::test]
fn seeds_of_task_nodes_repeat() {
    repeats::assert_seeds_repeat(&task_nodes(keep_alive_endpoint));
}
