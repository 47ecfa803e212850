//! Hangs on executors other than tokio, and in the blocking calls of std.
#![allow(clippy::disallowed_methods, reason = "the threads of a node are simulated")]

use std::sync::{Condvar, Mutex, mpsc};
use std::thread;
use std::time::Duration;

use futures::channel::oneshot;
use futures::executor::{LocalPool, block_on};
use futures::task::LocalSpawnExt;
use sim_tokio::{Simulation, on_tokio, on_tokio_task, process};

use super::report;
use crate::outputs::{assert_has, assert_lacks, line_in, output_in};

fn line(mark: &str) -> String {
    line_in(file!(), include_str!("executors.rs"), mark)
}

/// One line of `text` has `words`, and then the line with `mark`.
#[track_caller]
fn assert_line(text: &str, words: &str, mark: &str) {
    let has_both = |it: &str| it.split_once(words).is_some_and(|(_, rest)| rest.contains(&line(mark)));
    assert!(text.lines().any(has_both), "no `{words}` at {}: {text}", line(mark));
}

/// The reports of `program` in a process, within a process with tokio, and within a task node.
fn reports(program: fn()) -> [String; 3] {
    let new = || Simulation::new("hang");
    let simulations = [
        new().workloads(1, move |_| process(program)),
        new().workloads(1, move |_| on_tokio(async move { program() })),
        new().workloads(1, move |_| on_tokio_task(async move { program() })),
    ];
    simulations.map(|simulation| report(&simulation, 1)).map(|text| {
        assert_lacks(&text, &["play.rs", "incarnation", "are not shown"]);
        text
    })
}

async fn wait_in_vain() {
    let (_sender, receiver) = oneshot::channel::<()>();
    let _ = receiver.await; // in vain
}

async fn wait_briefly() {
    let (sender, receiver) = oneshot::channel();
    let send = async { sender.send(()).unwrap() };
    let receive = async {
        receiver.await.unwrap(); // briefly
    };
    futures::future::join(receive, send).await;
}

#[sim_tokio::test]
fn the_future_in_block_on_has_its_await_and_none_that_it_has_left() {
    fn program() {
        let main = async {
            wait_briefly().await;
            wait_in_vain().await;
        };
        block_on(main); // the executor
    }
    for text in reports(program) {
        assert_line(&text, "the future in `block_on` waits for a oneshot value at", "in vain");
        assert_line(&text, "block_on` at", "the executor");
        assert_lacks(&text, &[&line("briefly")]);
    }
}

#[sim_tokio::test]
fn spawned_tasks_have_their_awaits_unless_they_have_ended() {
    fn program() {
        let mut pool = LocalPool::new();
        for _ in 0..3 {
            pool.spawner().spawn_local(wait_in_vain()).unwrap();
        }
        pool.spawner().spawn_local(wait_briefly()).unwrap();
        pool.run();
    }
    for text in reports(program) {
        assert_line(&text, "3 tasks (`it::hangs::executors::wait_in_vain`) wait for", "in vain");
        assert_lacks(&text, &[&line("briefly"), "set of futures"]);
    }
}

#[sim_tokio::test]
fn a_wait_that_may_have_ended_is_not_stated_as_a_fact() {
    fn program() {
        let (sender, receiver) = oneshot::channel();
        thread::spawn(|| {
            thread::sleep(Duration::from_millis(50));
            sender.send(())
        });
        let receive = async { receiver.await.unwrap() };
        block_on(futures::future::join(wait_in_vain(), receive));
    }
    let text = report(&Simulation::new("hang").workloads(1, |_| process(program)), 1);
    assert_has(&text, &["may still wait for", "\n    or for", &line("in vain")]);
}

#[sim_tokio::test]
fn the_threads_of_a_process_have_their_calls() {
    fn program() {
        let (_sender, receiver) = mpsc::channel::<()>();
        thread::spawn(move || receiver.recv()); // the channel
        let waiter = thread::spawn(|| {
            let lock = Mutex::new(());
            drop(Condvar::new().wait(lock.lock().unwrap())); // the condition
        });
        waiter.join().unwrap(); // the join
    }
    let text = report(&Simulation::new("hang").workloads(1, |_| process(program)), 1);
    assert!(text.starts_with("3 threads wait\n"), "{text}");
    assert_line(&text, "Receiver::recv` at", "the channel");
    assert_line(&text, "Condvar::wait` at", "the condition");
    assert_line(&text, "JoinHandle::join` at", "the join");
}

#[sim_tokio::test]
fn a_task_of_sim_io_stays_in_the_list_beside_a_process() {
    async fn client() {
        sim_tokio::sync::Notify::new().notified().await; // the client
    }
    let server = |_| process(|| block_on(wait_in_vain()));
    let text = report(&Simulation::new("hang").processes(1, server).workloads(1, |_| client()), 1);
    assert!(text.starts_with("2 tasks wait\n"), "{text}");
    assert_line(&text, "of n2 waits", "the client");
    assert_line(&text, "of n1 waits", "in vain");
}

#[sim_tokio::test(seeds = 2)]
#[ignore = "is run for its report"]
async fn body_with_a_thread() {
    let waiter = thread::spawn(|| block_on(wait_in_vain())); // the thread
    waiter.join().unwrap();
}

#[sim_tokio::test(seeds = 2)]
#[ignore = "is run for its report"]
async fn body_with_a_channel_in_block_on() {
    block_on(wait_in_vain());
}

#[sim_tokio::test(seeds = 2)]
#[ignore = "is run for its report"]
async fn body_with_a_timer_in_block_on() {
    block_on(async {
        tokio::time::sleep(Duration::from_millis(5)).await; // the timer
    });
}

#[test]
fn block_on_is_the_cause_only_if_its_future_needs_the_runtime() {
    let output = |body| output_in(".".as_ref(), &format!("hangs::executors::{body}"), &[], false);

    let text = output("body_with_a_channel_in_block_on");
    assert_line(&text, "waits for a oneshot value at", "in vain");
    assert_lacks(&text, &["blocks the only thread"]);

    let text = output("body_with_a_timer_in_block_on");
    assert_has(&text, &["blocks the only thread", &line("the timer")]);
}

#[test]
fn the_body_of_a_test_has_the_awaits_of_its_threads() {
    let text = output_in(".".as_ref(), "hangs::executors::body_with_a_thread", &[], false);
    assert_has(&text, &["thread 2 is blocked", &line("the thread")]);
    assert_line(&text, "waits for a oneshot value at", "in vain");
}
