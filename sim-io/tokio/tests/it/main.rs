//! What a test gets by linking this crate alone.
#![cfg(all(target_os = "linux", target_env = "gnu"))]

mod attribute;
mod busy;
mod calls;
mod calls_on_threads;
mod copied_values;
#[cfg(target_arch = "x86_64")]
mod freed_memory;
mod freedoms;
mod hangs;
mod harsh_links;
mod hooks;
mod known_panics;
mod large_tasks;
mod late_code;
mod library_panics;
mod nestings;
mod occurrences;
mod orders;
mod ordinary_calls;
mod outputs;
mod paused_clock;
mod pools;
#[cfg(target_arch = "x86_64")]
mod racing_jobs;
mod shared_pools;
mod real_machine;
mod real_threads;
mod spawned_threads;
mod surroundings;
mod surviving_statics;
mod stores;
mod task_nodes;
#[cfg(target_arch = "x86_64")]
mod threads;
#[cfg(target_arch = "x86_64")]
mod time_of_threads;

use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::time::Duration;

use sim_tokio::probe::{self, Moment};
use sim_tokio::{Category, Node, Scenario, Simulation, cancellable, on_tokio, script};

#[inline(never)]
fn give_up_the_log() {
    std::process::abort();
}

#[sim_tokio::test]
fn a_crash_shows_its_stack() {
    let simulation = Simulation::new("crash").workloads(1, |_| on_tokio(async { give_up_the_log() }));
    let report = simulation.run_seed(1);
    let evidence = &report.findings.first().expect("it fails").evidence;
    assert!(evidence.contains("at SIGABRT\n") && evidence.contains("it::give_up_the_log"), "{evidence}");
}

#[sim_tokio::test]
fn a_runtime_starts_after_the_test_has_closed_a_pair_of_sockets() {
    drop(std::os::unix::net::UnixStream::pair().unwrap());
    let report = Simulation::new("late").workloads(1, |_| on_tokio(async {})).run_seed(1);
    assert_eq!(report.findings.first(), None);
}

/// It loses its permit if it is dropped in its second wait.
#[inline(never)]
async fn use_a_permit(permits: &AtomicU32) {
    tokio::task::yield_now().await;
    permits.fetch_sub(1, SeqCst);
    tokio::time::sleep(Duration::from_millis(5)).await;
    permits.fetch_add(1, SeqCst);
}

fn permits() -> Simulation {
    Simulation::new("permits").workloads(1, |_| {
        on_tokio(async {
            let user = tokio::spawn(async {
                let permits = AtomicU32::new(8);
                for _ in 0..8 {
                    cancellable(use_a_permit(&permits)).await;
                }
                permits.into_inner()
            });
            assert_eq!(user.await.unwrap(), 8);
        })
    })
}

#[sim_tokio::test]
fn a_future_of_a_tokio_task_is_dropped_and_named() {
    let seed = (1..=20).find(|seed| permits().run_seed(*seed).findings.category() == Category::Crash);
    let (_, story) = permits().tell(&permits().timeline(seed.expect("a seed fails")));
    let told = story.observations().join("\n");
    assert!(
        told.contains("of `it::use_a_permit` that is marked at") && told.contains("in its wait 2"),
        "{told}"
    );
    assert!(told.contains("at the `.await` in `it::use_a_permit`"), "{told}");

    let swept = permits().sweep(1).run().total;
    assert_eq!((swept.tried, swept.failed), (8 * 2 * 3, 8 * 3));
}

#[sim_tokio::test]
fn a_tokio_node_marks_moments_and_causes_faults() {
    const READY: Moment = Moment::new("ready");
    let server = |me: Node| {
        on_tokio(async move {
            assert!(me.incarnation < 3, "the server was restarted twice");
            if me.incarnation == 2 {
                probe::point(READY);
            }
            std::future::pending::<()>().await
        })
    };
    let client = |_| {
        on_tokio(async {
            tokio::time::sleep(Duration::from_millis(100)).await;
            script::restart("n1");
        })
    };
    let simulation = Simulation::new("marks").processes(1, server).workloads(1, client).script(|_| async {
        script::restart(probe::next(READY, None).await.node);
    });
    let report = simulation.run_seed(1);
    assert!(
        report.findings.first().is_some_and(|failure| failure.evidence.contains("restarted twice")),
        "{report:?}"
    );
}

#[sim_tokio::test(seeds = 1)]
#[should_panic(expected = "wrap the future in `on_tokio`")]
fn tokio_code_in_a_plain_task_is_told_the_cure() -> Simulation {
    Simulation::new("plain").workloads(1, |_| async { tokio::time::sleep(Duration::from_millis(1)).await })
}
