//! https://github.com/djc/bb8/issues/122 (real crate): another thread returns the connection between two locked sections of
//! `get`, and the waiter is never woken. Safe Rust, no data race.
use crate::common::*;

struct Unit;

#[async_trait::async_trait]
impl bb8::ManageConnection for Unit {
    type Connection = ();
    type Error = io::Error;
    async fn connect(&self) -> io::Result<()> {
        Ok(())
    }
    async fn is_valid(&self, _: &mut ()) -> io::Result<()> {
        Ok(())
    }
    fn has_broken(&self, _: &mut ()) -> bool {
        false
    }
}

#[tokio::main(worker_threads = 2)]
async fn contend(users: usize) {
    let pool = bb8::Pool::builder().max_size(1).connection_timeout(ms(3000)).build_unchecked(Unit);
    for round in 0..100 {
        let user = |pool: bb8::Pool<Unit>| {
            tokio::spawn(async move {
                let got = pool.get().await;
                assert!(got.is_ok(), "lost wake-up in round {round}: {:?}", pool.state());
                tokio::task::yield_now().await;
            })
        };
        for task in vec![pool.clone(); users].into_iter().map(user).collect::<Vec<_>>() {
            task.await.unwrap();
        }
    }
}

fn simulation(users: usize) -> Simulation {
    Simulation::new("pool").workloads(1, move |_| process(move || contend(users)).switches_at_atomics())
}

// Which seeds find it depends on the instructions of the build. One build needed 11.
finds!(bug, 60, "lost wake-up", simulation(2));

#[sim_tokio::test]
fn runs_with_switches_repeat() {
    let [first, second] = [(); 2].map(|()| simulation(2).run_seed(2));
    assert!(first.coverage.get("threads switched at an atomic instruction") > 0);
    assert_eq!(first.behaviour, second.behaviour);
}

#[sim_tokio::test(seeds = 2)]
fn control() -> Simulation {
    simulation(1)
}
