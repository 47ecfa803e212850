//! What reports say about a user's protocol that has no words of its own: its panics, its datagrams and its operations.

use std::time::Duration;

use sim_io::checks::Operations;
use sim_io::checks::linearizability::models::kv::{Input, Kv, Output, Value};
use sim_io::net::{NetConfig, UdpSocket};
use sim_io::time::sleep;
use sim_io::{Node, Scenario, Simulation};
use sim_runtime::task;

fn story(simulation: &Simulation) -> String {
    let story = simulation.tell(&simulation.timeline(1)).1.to_string();
    Vec::from_iter(story.split_whitespace().filter(|word| *word != "│")).join(" ")
}

async fn echo() -> std::io::Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:80").await?;
    loop {
        let (bytes, from) = socket.recv().await?;
        socket.send_to(&bytes, from).await?;
    }
}

/// Sends `requests` to an echo server. The last one stands for a read, which misses the writes before it.
fn stale_read(requests: &'static [[u8; 2]]) -> Simulation {
    let client = move |me: Node| async move {
        let socket = UdpSocket::bind("0.0.0.0:0").await?;
        for request in requests {
            sleep(Duration::from_millis(10)).await;
            let (input, output) = match requests.last() == Some(request) {
                true => (Input::Get, Output::Value(None)),
                false => (Input::Put(Value::Register(5)), Output::Written),
            };
            let operation = me.shared::<Operations<Kv>>().begin("x", input);
            socket.send_to(request, "n1:80").await?;
            while socket.recv().await?.0 != request {}
            operation.returned(output);
        }
        std::io::Result::Ok(())
    };
    let store = Simulation::new("store").processes(1, |_| echo()).workloads(1, client);
    store.network(NetConfig::reliable()).linearizable::<Kv>()
}

#[test]
fn an_answer_names_its_operation_and_short_datagrams_keep_their_format() {
    let story = story(&stale_read(&const { [[b'A', 1], *b"A2"] }));
    assert!(story.contains("2 bytes: 41 01 [x: Put(Register(5)) returns Written]"), "{story}");
    assert!(story.contains("2 bytes: 41 32 [x: Get returns Value(None)]"), "{story}");
}

#[test]
fn the_code_is_that_of_both_answers_although_other_messages_arrive_with_them() {
    async fn replica() -> std::io::Result<()> {
        let socket = UdpSocket::bind("0.0.0.0:80").await?;
        loop {
            let (bytes, from) = socket.recv().await?;
            if bytes != b"gossip" {
                socket.send_to(&bytes, from).await?;
                socket.send_to(b"gossip", "n3:80").await?;
            }
        }
    }
    // n1 shows a write that is under way, and n2 then lacks it.
    let client = |me: Node| async move {
        let socket = UdpSocket::bind("0.0.0.0:0").await?;
        let operations = me.shared::<Operations<Kv>>();
        let _write = operations.begin("x", Input::Put(Value::Register(5)));
        for (server, value) in [("n1:80", Some(Value::Register(5))), ("n2:80", None)] {
            sleep(Duration::from_millis(10)).await;
            let read = operations.begin("x", Input::Get);
            socket.send_to(b"read", server).await?;
            socket.recv().await?;
            read.returned(Output::Value(value));
        }
        std::io::Result::Ok(())
    };
    let store = Simulation::new("store").processes(3, |_| replica()).workloads(1, client);

    let story = story(&store.network(NetConfig::reliable()).linearizable::<Kv>());
    let (opening, _) = story.split_once("o─> message").expect(&story);
    assert!(opening.contains("The code behind the failure: n1→n4 read"), "{story}");
    assert!(opening.contains("n2→n4 read") && !opening.contains("gossip"), "{story}");
}

#[test]
fn the_second_arrival_of_a_datagram_is_a_duplicate() {
    let mut network = NetConfig::reliable();
    network.duplicate_per_million = 1_000_000;
    let simulation = stale_read(&const { [*b"pu", *b"hi"] }).network(network);
    let story = simulation.tell(&simulation.timeline(1)).1;

    let at_server =
        story.entries.iter().filter(|(at, _)| story.entries.sentence(*at) == "n2→n1 pu, received");
    assert_eq!(
        Vec::from_iter(at_server.map(|(_, entry)| entry.description.note.as_str())),
        ["", "duplicate"]
    );
}

#[test]
fn a_panic_names_only_a_task_that_is_not_the_main_one_and_earlier_patterns_match() {
    async fn fail() {
        panic!("a bug");
    }
    let in_main = || Simulation::new("store").workloads(1, |_| fail());
    let in_task =
        || Simulation::new("store").workloads(1, |_| async { _ = task("writer").spawn(fail()).await });

    for (simulation, opening, former) in [
        (in_main(), "n1 panicked at ", "crash: panic: main of n1 (incarnation 1), spawned at "),
        (in_task(), "n1 (in task `writer`) panicked at ", "writer of n1 (incarnation 1), spawned at "),
    ] {
        let failure = simulation.run_seed(1).findings.first().unwrap().clone();
        assert!(failure.evidence.starts_with(opening), "{failure:?}");
        assert!(simulation.known_failure(former).is_known_failure(&failure));
    }
}

#[test]
fn a_panic_after_a_restart_says_so() {
    let server = |me: Node| async move {
        assert_eq!(me.incarnation, 1);
        std::future::pending::<()>().await;
    };
    let simulation = Simulation::new("store")
        .processes(1, server)
        .workloads(1, |_| sleep(Duration::from_secs(5)))
        .faults(sim_io::PlanConfig::all());

    let failure = (1..50).find_map(|seed| simulation.run_seed(seed).findings.first().cloned()).unwrap();
    assert!(failure.evidence.starts_with("n1 (after 1 restart) panicked at "), "{failure:?}");
}
