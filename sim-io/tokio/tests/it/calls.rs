//! What a search of the crate `sim-calls` gains under the attribute.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use sim_calls::{Object, Search};
use tokio::sync::{Mutex, mpsc, oneshot};

use crate::outputs::output_in;

const SECOND: Duration = Duration::from_secs(1);

/// Each call of `set` stores its value in a task of its own, and so relies on the order of tasks.
async fn register(object: &mut Object) {
    let stored = Arc::new(AtomicU32::new(0));
    let latest = AtomicU32::new(0);
    object
        .handle("register", (stored, latest))
        .op("set", async |(stored, latest), _| {
            let value = latest.fetch_add(1, Ordering::Relaxed) + 1;
            let stored = stored.clone();
            drop(tokio::spawn(async move { stored.store(value, Ordering::Relaxed) }));
        })
        .check("has the latest value", async |(stored, latest)| {
            stored.load(Ordering::Relaxed) == latest.load(Ordering::Relaxed)
        });
}

/// It expires by the clock of `std`.
#[expect(clippy::disallowed_methods, reason = "the clock of a node is simulated")]
async fn lease(object: &mut Object) {
    object
        .handle("lease", std::time::Instant::now())
        .op("use", async |made, _| assert!(made.elapsed() < 9 * SECOND, "the lease has expired"));
}

/// With `keeps_guard`, the actor waits for its own lock after a caller has left.
async fn actor(object: &mut Object, keeps_guard: bool) {
    let (tx, mut requests) = mpsc::channel::<oneshot::Sender<()>>(1);
    tokio::spawn(async move {
        let state = Mutex::new(());
        while let Some(reply) = requests.recv().await {
            let guard = state.lock().await;
            tokio::time::sleep(SECOND / 100).await;
            if reply.send(()).is_err() && keeps_guard {
                drop(state.lock().await); // the actor waits
            }
            drop(guard);
        }
    });
    object
        .handle("actor", tx)
        .cloned()
        .op("ask", async |actor, _| {
            let (reply, answer) = oneshot::channel();
            actor.send(reply).await.ok()?;
            answer.await.ok() // the call waits
        })
        .must_end();
}

/// The same with a periodic task, which outlives it.
async fn ticking_actor(object: &mut Object, keeps_guard: bool) {
    tokio::spawn(async {
        loop {
            tokio::time::sleep(SECOND / 10).await;
        }
    });
    actor(object, keeps_guard).await;
}

/// Another test runs each of these, and reads its output.
mod bodies {
    use super::*;

    #[sim_tokio::test]
    #[ignore = "it fails"]
    async fn order() {
        Search::new(register).await;
    }

    #[sim_tokio::test]
    #[ignore = "it fails"]
    async fn clock() {
        Search::new(lease).await;
    }

    #[sim_tokio::test]
    #[ignore = "it fails"]
    async fn deadlock() {
        Search::new(async |object| actor(object, true).await).await;
    }

    #[sim_tokio::test]
    #[ignore = "it fails"]
    async fn deadlock_beside_a_periodic_task() {
        Search::new(async |object| ticking_actor(object, true).await).await;
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "it fails"]
    async fn handshake() {
        let declaration = async |object: &mut Object| {
            let (_greeting, greeted) = oneshot::channel::<()>();
            if object.choose("buffered", [false, true]) {
                greeted.await.unwrap(); // the handshake waits
            }
            object.handle("it", ()).op("call", async |(), _| ());
        };
        Search::new(declaration).await;
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "it fails"]
    async fn abort() {
        let declaration = async |object: &mut Object| {
            object.handle("it", ()).op("end", async |(), _| std::process::abort() as ());
        };
        Search::new(declaration).await;
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "only its output shows where it has run"]
    async fn passes() {
        Search::new(async |object| actor(object, false).await).sequences(40).await;
    }
}

fn output_of(body: &str, variables: &[(&str, &str)], passes: bool) -> String {
    output_in(Path::new("."), &format!("calls::bodies::{body}"), variables, passes)
}

/// The line of this file that ends with the comment `mark`.
fn line(mark: &str) -> String {
    let number = include_str!("calls.rs").lines().position(|line| line.ends_with(&format!("// {mark}")));
    format!("calls.rs:{}", number.expect("a line has it") + 1)
}

#[test]
fn the_order_of_tasks_and_the_clock_of_std_stay_as_usual_in_a_plain_test() {
    Search::new(register).sequences(500).run();
    Search::new(lease).sequences(500).run();
}

#[test]
fn the_seed_orders_background_tasks() {
    let output = output_of("order", &[], false);
    assert!(output.contains("failure: check: has the latest value"), "{output}");
    assert!(
        output.contains("call 2: register.set()") && !output.contains("call 4: register.set()"),
        "{output}"
    );

    let seed = output.split("reproduce: SIM_SEED=").nth(1).expect(&output).split(' ').next().unwrap();
    let again = output_of("order", &[("SIM_SEED", seed), ("SIM_TOKIO", "task")], false);
    assert!(again.contains("failure: check: has the latest value"), "{again}");
}

#[test]
fn the_clock_of_std_is_virtual() {
    let output = output_of("clock", &[], false);
    assert!(output.contains("wait 10 s") && output.contains("the lease has expired"), "{output}");
}

#[test]
fn a_call_that_never_ends_has_the_lines_of_the_waits() {
    let output = output_of("deadlock", &[], false);
    assert!(output.contains("failure: never ends: ask, after a cancelled ask"), "{output}");
    assert!(
        output.contains(&line("the actor waits")) && output.contains(&line("the call waits")),
        "{output}"
    );
}

#[test]
fn a_periodic_task_does_not_turn_that_failure_into_a_stuck_seed() {
    let output = output_of("deadlock_beside_a_periodic_task", &[], false);
    assert!(output.contains("failure: never ends: ask") && !output.contains("replays pass"), "{output}");
}

#[test]
fn a_declaration_that_waits_for_ever_has_its_choice_and_its_line() {
    let output = output_of("handshake", &[], false);
    for part in ["the declaration waits for ever", "choose buffered = true", &line("the handshake waits")] {
        assert!(output.contains(part), "{output}");
    }
}

#[test]
fn the_log_names_the_step_of_a_crash() {
    let output = output_of("abort", &[("SIM_LOGS", "1")], false);
    assert!(output.contains("call 1: it.end()"), "{output}");
}

#[test]
fn a_pass_says_what_it_did_in_each_kind_of_node_and_without_one() {
    for kind in ["task", "process", "native"] {
        let output = output_of("passes", &[("SIM_TOKIO", kind)], true);
        assert!(
            output.contains("120 sequences without a new failure") && output.contains("actor.ask"),
            "{output}"
        );
    }
}

#[sim_tokio::test(seeds = 9, start_paused = true)]
async fn a_paused_clock_works_too() {
    Search::new(async |object| actor(object, false).await).sequences(30).await;
}

#[sim_tokio::test(seeds = 9)]
async fn periodic_tasks_that_outlive_their_objects_do_not_make_a_seed_stuck() {
    Search::new(async |object| ticking_actor(object, false).await).await;
}

#[sim_tokio::test(seeds = 9)]
async fn a_check_that_few_sequences_reach_is_judged_in_each_seed() {
    let declaration = async |object: &mut Object| {
        object.handle("it", ()).op("make", async |(), call| {
            if call.choose(0..500) == 7 {
                call.keep("rare", ());
            }
        });
        object.kind::<()>("rare").check("true", async |()| true);
    };
    Search::new(declaration).sequences(10).await;
}
