//! An explanation begins with the broken rule, its cause and its code, in programs that have no words of their own.

use std::cell::Cell;
use std::future::pending;
use std::rc::Rc;
use std::time::Duration;

use sim_io::story::Cause;
use sim_io::time::sleep;
use sim_io::{Category, Node, NodeId, Scenario, Simulation, checks};
use sim_runtime::sync::{Mutex, Notify};
use sim_runtime::{Handle, task};

const STUCK: NodeId = NodeId(2);
const TICK: Duration = Duration::from_millis(10);

#[derive(Copy, Clone, PartialEq)]
enum Defect {
    /// The installer keeps the lock, and waits for the worker.
    Deadlock,
    /// The same, while another future of the worker's task goes on.
    DeadlockInJoin,
    LostWake,
}

struct Server {
    state: Mutex<()>,
    work: Notify,
    idle: Notify,
}

#[inline(never)]
fn hand_over(server: &Server) {
    server.work.notify_one();
}

async fn apply(server: &Server) {
    loop {
        server.work.notified().await;
        drop(server.state.lock().await);
        server.idle.notify_waiters();
    }
}

async fn install(server: &Server) {
    let _state = server.state.lock().await;
    hand_over(server);
    server.idle.notified().await;
}

async fn tick(is_wanted: bool) {
    if !is_wanted {
        return;
    }
    loop {
        sleep(TICK).await;
    }
}

async fn serve(me: Node, defect: Defect) {
    let server = Rc::new(Server { state: Mutex::new(()), work: Notify::new(), idle: Notify::new() });
    drop(task("worker").spawn({
        let server = server.clone();
        async move { futures::future::join(apply(&server), tick(defect == Defect::DeadlockInJoin)).await }
    }));
    drop(task("installer").spawn(async move {
        for turn in 0..u32::MAX {
            sleep(TICK).await;
            match defect {
                _ if me.id != STUCK || turn < 5 => hand_over(&server),
                Defect::LostWake => {}
                Defect::Deadlock | Defect::DeadlockInJoin => install(&server).await,
            }
        }
    }));
    pending::<()>().await;
}

fn stalling(defect: Defect) -> Simulation {
    let client = |_| async {
        sleep(100 * TICK).await;
        Handle::current().fail(Category::Invariant, "liveness", "", "the work has stopped".to_owned());
        sleep(TICK).await;
    };
    Simulation::new("stalling")
        .processes(3, move |me| serve(me, defect))
        .workloads(1, client)
        .duration(10 * TICK)
}

/// The text before the events, in one line.
fn opening(simulation: &Simulation) -> String {
    let story = simulation.tell(&simulation.timeline(1)).1.to_string();
    let (opening, _) = story.split_once("o─> message").expect(&story);
    Vec::from_iter(opening.split_whitespace()).join(" ")
}

#[track_caller]
fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("no `{part}` in its place: {text}")).1;
    }
}

#[test]
fn a_deadlock_names_the_waiter_and_the_holder_and_no_healthy_server() {
    for defect in [Defect::Deadlock, Defect::DeadlockInJoin] {
        let text = opening(&stalling(defect));
        let cause = "Cause: n2 is stuck: task `worker` waits for a Mutex that task `installer` holds.";
        assert_in_order(
            &text,
            &["LIVENESS", cause, "apply`", "The holder, task `installer` of n2", "install`"],
        );
        assert!(!text.contains("of n1") && !text.contains("of n3"), "{text}");
    }
}

#[test]
fn a_program_can_name_its_stuck_node_and_task() {
    let cause = |_: &_| Some(Cause::new("n2 has a backlog.").stuck([STUCK]).in_task("worker"));
    let text = opening(&stalling(Defect::LostWake).cause(cause));

    let waiter = "task `worker` of n2 waits for a notification";
    assert_in_order(&text, &["Cause: n2 has a backlog.", waiter, "apply`", "The last signal", "hand_over`"]);
    assert!(!text.contains("of n1") && !text.contains("of n3"), "{text}");
}

#[inline(never)]
fn restore(count: &Cell<u64>) {
    count.set(0);
    tracing::info!("restores");
}

#[inline(never)]
fn report(count: &Cell<u64>) {
    count.set(count.get() + 1);
    tracing::info!(count = count.get(), "counts");
}

#[test]
fn a_wrong_state_names_the_code_that_has_run_before_it_was_noticed() {
    let counter = |_| async {
        let count = Cell::new(0);
        for turn in 0..20 {
            sleep(TICK).await;
            if turn == 10 { restore(&count) } else { report(&count) }
        }
        pending::<()>().await;
    };
    let simulation = Simulation::new("counter")
        .processes(1, counter)
        .invariant(|| checks::never_decreases("counts", "count"))
        .duration(30 * TICK);

    let text = opening(&simulation);
    assert_in_order(
        &text,
        &["The code behind the failure", "report`", "Before that, n1 has run", "restore`"],
    );
    assert_eq!(text.matches("n1 counts count=1, at").count(), 1, "{text}");
}
