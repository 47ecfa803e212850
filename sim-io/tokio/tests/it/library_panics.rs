//! The report of a panic in a library or in std names the line of the program that has called it.
#![allow(clippy::disallowed_methods, reason = "the threads of a node are simulated")]

use std::time::Duration;

use futures::executor::block_on;
use sim_tokio::{Scenario, Simulation, on_tokio, on_tokio_task, process};

use crate::outputs::{assert_has, assert_lacks, line_in, output_in};

fn line(mark: &str) -> String {
    line_in(file!(), include_str!("library_panics.rs"), mark)
}

async fn misuse_a_library() {
    let mut ready = futures::future::ready(());
    (&mut ready).await;
    (&mut ready).await; // calls the library
}

async fn misuse_std() {
    let times = std::hint::black_box([Duration::MAX; 2]);
    std::hint::black_box(times.iter().sum::<Duration>()); // calls std
}

fn story(simulation: Simulation) -> String {
    // A story wraps its lines.
    Vec::from_iter(simulation.explain(&simulation.timeline(1)).1.join(" ").split_whitespace()).join(" ")
}

#[sim_tokio::test]
fn the_story_has_the_caller_in_each_kind_of_node() {
    let new = || Simulation::new("panic");
    let spawned = || async { drop(tokio::spawn(misuse_a_library()).await) };
    for simulation in [
        new().workloads(1, |_| misuse_a_library()),
        new().workloads(1, move |_| on_tokio_task(spawned())),
        new().workloads(1, move |_| on_tokio(spawned())),
        new().workloads(1, |_| process(|| block_on(misuse_a_library()))),
    ] {
        let parts = ["is within a call in `misuse_a_library` at", &line("calls the library")];
        assert_has(&story(simulation), &parts);
    }
    assert_has(&story(new().workloads(1, |_| misuse_std())), &[&line("calls std")]);
}

#[sim_tokio::test]
fn a_panic_of_the_program_has_only_its_own_line() {
    async fn fail() {
        panic!("a defect");
    }
    assert_lacks(&story(Simulation::new("panic").workloads(1, |_| fail())), &["within a call"]);
}

mod bodies {
    use super::*;

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "is run for its report"]
    async fn in_a_task() {
        tokio::spawn(misuse_a_library()).await.unwrap();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "is run for its report"]
    async fn in_a_thread() {
        std::thread::spawn(|| block_on(misuse_a_library())).join().unwrap();
    }
}

#[test]
fn the_failure_of_a_body_has_the_caller_of_the_panic_before_it() {
    for (body, node) in [("in_a_task", "task"), ("in_a_task", "process"), ("in_a_thread", "task")] {
        let text = output_in(
            ".".as_ref(),
            &format!("library_panics::bodies::{body}"),
            &[("SIM_TOKIO", node)],
            false,
        );
        assert_has(&text, &["the panic at futures-util-", &line("calls the library")]);
    }
}
