//! The two bugs of the page `async_rust.md`, and their explanations.

use std::cell::Cell;
use std::process::Command;
use std::rc::Rc;
use std::time::Duration;

use sim_io::time::sleep;
use sim_io::{Simulation, cancellable, spawn};

#[sim_io::test(seeds = 100)]
#[should_panic(expected = "an older version was stored last")]
async fn the_newest_version_is_stored_last() {
    let stored = Rc::new(Cell::new(0));
    let mut saves = Vec::new();
    for version in 1..=3 {
        let stored = stored.clone();
        // The bug: tasks need not run in the order in which they were spawned.
        saves.push(spawn(async move { stored.set(version) }));
    }
    futures::future::join_all(saves).await;
    assert!(stored.get() == 3, "an older version was stored last");
}

struct Pool {
    idle: Cell<u32>,
}

impl Pool {
    async fn query(&self) {
        self.idle.set(self.idle.get() - 1);
        sleep(Duration::from_millis(5)).await; // The bug: a drop at this point leaks the connection.
        self.idle.set(self.idle.get() + 1);
    }
}

fn queries() -> Simulation {
    Simulation::new("pool").workloads(1, |_| async {
        let pool = Pool { idle: Cell::new(10) };
        for _ in 0..5 {
            cancellable(pool.query()).await;
        }
        assert!(pool.idle.get() == 10, "a connection has leaked");
    })
}

#[sim_io::test(seeds = 20)]
#[should_panic(expected = "a connection has leaked")]
fn no_connection_leaks() -> Simulation {
    queries()
}

#[test]
#[should_panic(expected = "a connection has leaked")]
fn no_connection_leaks_at_any_wait() {
    queries().sweep(1).run().expect_clean();
}

/// The output of a failing test, when it is run again as its `reproduce` line says.
fn explanation_of(test: &str) -> String {
    let run = |seed: &str| {
        let mut command = Command::new(std::env::current_exe().expect("it has a name"));
        command.args([&format!("async_rust::{test}"), "--exact", "--nocapture"]).env("SIM_SEED", seed);
        let output = command.env_remove("SIM_SEEDS").output().expect("it starts");
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
    };
    let first = run("");
    let seed = first.split("reproduce: SIM_SEED=").nth(1).and_then(|rest| rest.split(' ').next());
    run(seed.unwrap_or_else(|| panic!("{first}")))
}

/// Without line breaks, and with the file and the crate that a user's test would have.
fn as_in_the_page(text: &str) -> String {
    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    text.replace(file!(), "tests/store.rs").replace("manual::async_rust::", "store::")
}

#[test]
fn the_explanations_are_those_of_the_page() {
    let shown = crate::blocks(crate::ASYNC_RUST, "text");
    let tests = ["the_newest_version_is_stored_last", "no_connection_leaks"];
    assert_eq!(shown.len(), tests.len());

    for (shown, test) in shown.into_iter().zip(tests) {
        let told = explanation_of(test);
        assert!(as_in_the_page(&told).contains(&as_in_the_page(shown)), "{told}");
    }
}
