//! The patterns for panics, and the panics that they cover.

use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use sim_runner::known::pattern_of;
use sim_tokio::{Scenario, Simulation, on_tokio, on_tokio_task};

const KNOWN: &str = "the known bug";

/// Its destructor panics once its lock is poisoned.
#[derive(Clone, Default)]
struct Store(Arc<Mutex<()>>);

impl Store {
    fn fail(&self) {
        let _guard = self.0.lock().unwrap();
        panic!("{KNOWN}");
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        drop(self.0.lock().unwrap());
    }
}

impl Future for Store {
    type Output = ();

    fn poll(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<()> {
        self.fail();
        Poll::Ready(())
    }
}

fn task_node<F: Future<Output = ()> + 'static>(main: fn() -> F) -> Simulation {
    Simulation::new("known").workloads(1, move |_| on_tokio_task(main()))
}

/// The evidence of the verdict, unless that is known.
fn new_failure(simulation: Simulation, pattern: &str) -> Option<String> {
    let findings = simulation.known_failure(pattern).run_seed(1).findings;
    assert!(findings.failures.iter().all(|failure| failure.category.is_failure()), "{findings:?}");
    let first = findings.first().expect("it panics");
    (!findings.are_all_known()).then(|| first.evidence.clone())
}

#[sim_tokio::test]
fn a_known_panic_covers_its_own_unwinding() {
    async fn with_task() {
        let store = Store::default();
        let of_task = store.clone();
        tokio::spawn(async move {
            let _store = of_task;
            std::future::pending::<()>().await
        });
        std::mem::ManuallyDrop::new(store).fail();
    }

    for simulation in [
        task_node(|| async { Store::default().fail() }),
        task_node(|| async { _ = tokio::spawn(async { Store::default().fail() }).await }),
        task_node(with_task),
        Simulation::new("process").workloads(1, |_| on_tokio(async { Store::default().fail() })),
        Simulation::new("process").workloads(1, |_| on_tokio(with_task())),
    ] {
        assert_eq!(new_failure(simulation, KNOWN), None);
    }
}

#[sim_tokio::test]
fn a_known_panic_covers_the_drop_of_its_future() {
    let simulation =
        Simulation::new("plain").workloads(1, |_| async { _ = sim_tokio::spawn(Store::default()).await });
    assert_eq!(new_failure(simulation, KNOWN), None);
}

#[sim_tokio::test(seeds = 20)]
fn a_test_passes_with_a_known_panic_that_aborts() -> Simulation {
    task_node(|| async {
        if std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), 0).is_multiple_of(4) {
            Store::default().fail();
        }
    })
    .known_failure(KNOWN)
}

#[sim_tokio::test]
fn a_known_panic_covers_no_other_panic() {
    async fn two_tasks() {
        let known = tokio::spawn(async { panic!("{KNOWN}") });
        let _ = tokio::join!(known, tokio::spawn(async { panic!("a new bug") }));
    }
    for simulation in
        [task_node(two_tasks), Simulation::new("process").workloads(1, |_| on_tokio(two_tasks()))]
    {
        assert!(new_failure(simulation, KNOWN).is_some_and(|evidence| evidence.contains("a new bug")));
    }

    let cause = new_failure(task_node(|| async { Store::default().fail() }), "PoisonError");
    assert!(cause.is_some_and(|evidence| evidence.contains(KNOWN)));
}

#[sim_tokio::test]
fn a_proposed_pattern_has_no_path_of_this_machine() {
    let simulation = || {
        task_node(|| async {
            let mut ready = futures::future::ready(());
            (&mut ready).await;
            (&mut ready).await;
        })
    };
    let failure = simulation().run_seed(1).findings.first().unwrap().clone();
    let pattern = pattern_of(&failure).unwrap();
    assert!(pattern.starts_with("panic: futures-util-") && pattern.contains("ready.rs"), "{pattern}");

    assert_eq!(new_failure(simulation(), &pattern), None);
    assert_eq!(new_failure(simulation(), &format!("panic: {}", failure.shape)), None);
}
