//! A story follows an application: its workers, its connections, and its own errors.
//!
//! n1 is a store with a queue, a list of finished jobs and a counter. It answers each line with a line. None of the programs reports events.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use futures::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use sim_io::checks::histories::{Model, Options};
use sim_io::checks::{self, Invocation};
use sim_io::nemesis::faults::{Kill, Pause};
use sim_io::nemesis::{PlannedFault, Target};
use sim_io::net::{NetConfig, SocketAddr, TcpListener, TcpStream, addr_of};
use sim_io::simulation::{Node, Simulation};
use sim_runner::scenario::Scenario;
use sim_runtime::time::{sleep, timeout};
use sim_runtime::{NodeId, spawn};

use crate::story_reasons::{assert_says, fault, server};

const STORE: SocketAddr = addr_of(NodeId(1), 7);
const JOB: u64 = 1_005;

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn print(line: &str) {
    tracing::info!(line, "stderr");
}

#[derive(Default)]
struct Data {
    queue: VecDeque<u64>,
    done: Vec<u64>,
    counter: u64,
}

/// It does not queue the job `dropped`.
async fn store(dropped: u64) -> io::Result<()> {
    let (listener, data) = (TcpListener::bind(STORE).await?, Rc::new(RefCell::new(Data::default())));
    loop {
        let (stream, data) = (listener.accept().await?.0, data.clone());
        drop(spawn(async move { drop(serve(BufReader::new(stream), &data, dropped).await) }));
    }
}

async fn serve(mut peer: BufReader<TcpStream>, data: &RefCell<Data>, dropped: u64) -> io::Result<()> {
    let mut line = String::new();
    while peer.read_line(&mut line).await? > 0 {
        let (verb, number) =
            line.trim().split_once(' ').map_or((line.trim(), 0), |(verb, n)| (verb, n.parse().unwrap()));
        if verb == "SLOW" {
            sleep(ms(50)).await;
        }
        let answer = {
            let (Data { queue, done, counter }, ok) = (&mut *data.borrow_mut(), "OK".to_owned());
            match verb {
                "PUSH" if number != dropped => queue.push_back(number),
                "DONE" => done.push(number),
                "SET" => *counter = number,
                "PING" => print("checkpoint complete"),
                _ => {}
            }
            match verb {
                "POP" => queue.pop_front().map_or("none".to_owned(), |job| format!("job {job}")),
                "LIST" => format!("{done:?}"),
                "GET" => counter.to_string(),
                "SLOW" => "[7]".to_owned(),
                _ => ok,
            }
        };
        peer.write_all(format!("{answer}\n").as_bytes()).await?;
        line.clear();
    }
    Ok(())
}

struct Session(BufReader<TcpStream>);

impl Session {
    async fn open() -> io::Result<Self> {
        sleep(ms(5)).await;
        Ok(Self(BufReader::new(TcpStream::connect(STORE).await?)))
    }

    async fn ask(&mut self, request: &str) -> io::Result<String> {
        self.0.write_all(format!("{request}\n").as_bytes()).await?;
        let mut answer = String::new();
        self.0.read_line(&mut answer).await?;
        Ok(answer.trim().to_owned())
    }

    async fn read(&mut self, request: &str) -> io::Result<()> {
        let read = Invocation::begin(0, "read", ());
        read.ok(serde_json::from_str::<serde_json::Value>(&self.ask(request).await?)?);
        Ok(())
    }
}

/// What the worker does with [`JOB`].
#[derive(Copy, Clone, PartialEq)]
enum Worker {
    Correct,
    Slow,
    GivesUp,
}

async fn work(worker: Worker) -> io::Result<()> {
    let mut session = Session::open().await?;
    loop {
        let answer = session.ask("POP").await?;
        match answer.strip_prefix("job ").map(|job| job.parse().unwrap()) {
            Some(JOB) if worker == Worker::Slow => sleep(ms(1_000)).await,
            Some(JOB) if worker == Worker::GivesUp => break,
            Some(job) => drop(session.ask(&format!("DONE {job}")).await?),
            None => sleep(ms(5)).await,
        }
    }
    for attempt in 1..=3 {
        for line in [
            "Traceback (most recent call last):",
            "  File \"worker.py\"",
            &format!("queue.Gone: attempt {attempt}"),
        ] {
            print(line);
        }
    }
    print("waiting for the supervisor");
    loop {
        session.ask("PING").await?;
        sleep(ms(5)).await;
    }
}

async fn submit() -> io::Result<()> {
    let mut session = Session::open().await?;
    for job in 1_001..=1_020 {
        let submit = Invocation::begin(0, "submit", job);
        session.ask(&format!("PUSH {job}")).await?;
        submit.ok(job);
        sleep(ms(20)).await;
    }
    sleep(ms(400)).await;
    session.read("LIST").await
}

fn story(simulation: Simulation, model: Model, faults: &[PlannedFault]) -> String {
    let simulation = simulation.invariant(move || checks::history(model, Options::default()));
    let simulation = simulation.network(NetConfig::reliable()).duration(ms(600)).grace(ms(2_000));
    let mut timeline = simulation.timeline(1);
    timeline.plan.faults = faults.iter().cloned().map(Into::into).collect();
    let story = simulation.tell(&timeline).1.to_string();
    println!("{story}");
    story
}

fn jobs(dropped: u64, worker: Worker, faults: &[PlannedFault]) -> String {
    let server = move |me: Node| async move {
        if me.id == NodeId(1) { store(dropped).await } else { work(worker).await }
    };
    story(Simulation::new("jobs").processes(2, server).workloads(1, |_| submit()), Model::Jobs, faults)
}

#[test]
fn a_job_is_followed_to_the_worker_that_was_killed_with_it() {
    let story = jobs(0, Worker::Slow, &[fault(1, 200, Kill { target: Target::Nodes(vec![NodeId(2)]) })]);
    assert_says(
        &story,
        &[
            ": PUSH 1005 ⇒ OK",
            ": POP ⇒ job 1005",
            "n2 killed",
            "The last message in which 1005 can be read is `job 1005`",
            "n2 went down at 200.000 ms",
        ],
    );
    assert!(!story.contains("PUSH 1004") && !story.contains("no request of that kind"), "{story}");
}

#[test]
fn a_worker_that_has_stopped_is_shown_with_its_errors_and_last_lines() {
    let story = jobs(0, Worker::GivesUp, &[]);
    assert_says(
        &story,
        &[
            "n2 sent `POP`",
            "and no request of that kind",
            "Since then, it has sent `PING` ×",
            "n2 stderr: queue.Gone: attempt 1 [3 such lines",
            "n2 stderr: waiting for the supervisor",
        ],
    );
    assert!(
        ["checkpoint", "worker.py", "Traceback"].iter().all(|routine| !story.contains(routine)),
        "{story}"
    );
}

#[test]
fn a_worker_that_never_got_a_job_is_shown_with_the_next_one() {
    assert_says(
        &jobs(JOB, Worker::Correct, &[]),
        &[
            ": POP ⇒ job 1006",
            ": DONE 1006 ⇒ OK",
            "n2 got 1006 in the answer to `POP`",
            "no message to it contains 1005 in that form",
        ],
    );
}

#[test]
fn a_lost_update_shows_both_clients_and_nothing_after_the_read() {
    async fn client(me: Node) -> io::Result<()> {
        let is_slow = me.id == NodeId(2);
        sleep(ms(if is_slow { 0 } else { 30 })).await;
        let mut session = Session::open().await?;
        let (amount, process) = if is_slow { (2, 1) } else { (5, 2) };
        let add = Invocation::begin(process, "add", amount);
        let old: u64 = session.ask("GET").await?.parse().unwrap();
        sleep(ms(if is_slow { 80 } else { 0 })).await;
        session.ask(&format!("SET {}", old + amount)).await?;
        add.ok(amount);
        if is_slow {
            sleep(ms(10)).await;
            session.read("GET").await?;
        }
        Ok(())
    }
    let counter = Simulation::new("counter").processes(1, |_| store(0)).workloads(2, client);
    let story = story(counter, Model::Counter, &[fault(1, 300, Pause { target: server() })]);
    assert_says(
        &story,
        &[
            "n2→n1 c0: GET ⇒ 0",
            "n3→n1 c1: SET 5 ⇒ OK",
            "n2→n1 c0: SET 2 ⇒ OK",
            "overlaps 1 successful write",
            "No fault",
        ],
    );
    assert!(!story.contains("paused"), "{story}");
}

#[test]
fn a_request_that_was_given_up_is_shown_with_the_next_use_of_its_connection() {
    async fn client() -> io::Result<()> {
        let (mut session, add) = (Session::open().await?, Invocation::begin(0, "add", 1));
        assert!(timeout(ms(20), session.ask("SLOW")).await.is_err());
        add.info("timeout");
        sleep(ms(5)).await;
        session.read("LIST").await
    }
    assert_says(
        &story(
            Simulation::new("late").processes(1, |_| store(0)).workloads(1, |_| client()),
            Model::Set,
            &[],
        ),
        &[
            "c0: SLOW",
            "The operation `add 1 -> info (timeout)`",
            "ended before `SLOW`",
            "used the same connection, c0, for `LIST`",
        ],
    );
}
