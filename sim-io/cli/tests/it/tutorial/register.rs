// The program of the tutorial, without `read`. `mod.rs` includes it once with the bug, and once with the fix.

use std::collections::BTreeMap;
use std::io;

use sim_io::net::UdpSocket;
use sim_io::time::{Duration, sleep, timeout};

/// Keeps the greatest value that it has received, and answers each request with it.
async fn server() -> io::Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:80").await?;
    let mut stored = 0;
    loop {
        let (request, client) = socket.recv().await?;
        stored = request[0].max(stored);
        socket.send_to(&[stored], client).await?;
    }
}

/// Sends `value` to the servers until two have answered, and returns the greater answer.
async fn ask_majority(value: u8) -> io::Result<u8> {
    let socket = UdpSocket::bind("0.0.0.0:0").await?; // A new port gets no old answers.
    let mut answers = BTreeMap::new();
    loop {
        for server in ["n1:80", "n2:80", "n3:80"] {
            socket.send_to(&[value], server).await?;
        }
        while let Ok(received) = timeout(Duration::from_millis(50), socket.recv()).await {
            let (answer, server) = received?;
            answers.insert(server, answer[0]);
            if answers.len() == 2 {
                return Ok(answers.into_values().fold(0, u8::max));
            }
        }
    }
}

use sim_io::checks::Operations;
use sim_io::checks::linearizability::models::kv::{Input, Kv, Output, Value};
use sim_io::{FaultKind, Node, PlanConfig, Simulation};

/// The first client writes 1, 2, 3 and so on. The others read.
async fn client(me: Node) -> io::Result<()> {
    let history = me.shared::<Operations<Kv>>();
    for number in me.operations() {
        sleep(Duration::from_millis(10)).await;
        if me.workload() == 1 {
            let operation = history.begin("x", Input::Put(Value::Register(number)));
            ask_majority(number as u8).await?;
            operation.returned(Output::Written);
        } else {
            let operation = history.begin("x", Input::Get);
            let value = u64::from(read().await?);
            operation.returned(Output::Value((value > 0).then_some(Value::Register(value))));
        }
    }
    Ok(())
}

fn simulation() -> Simulation {
    Simulation::new("register")
        .processes(3, |_| server())
        .workloads(3, client)
        .operations(50)
        .linearizable::<Kv>()
        .faults(PlanConfig::only(&[FaultKind::Partition, FaultKind::Pause]))
        .duration(Duration::from_secs(1))
}

fn main() -> std::process::ExitCode {
    sim_cli::run(simulation)
}
