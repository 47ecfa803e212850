//! A program without the defect passes what shrinking leaves of a failure.

use std::io;

use sim_io::nemesis::{FaultKind, PlanConfig};
use sim_io::net::{TcpListener, TcpStream, addr_of};
use sim_io::simulation::Simulation;
use sim_runner::scenario::Scenario;
use sim_runner::shrink::{Settings, shrink};
use sim_runtime::NodeId;
use sim_runtime::time::{Duration, sleep};
use sim_runtime::verdict::Category;

/// A client calls 30 times. The defect: it gives up after a refused connection.
fn calls(gives_up: bool) -> Simulation {
    Simulation::new("calls")
        .processes(1, |me| async move {
            let listener = TcpListener::bind(me.address(80)).await?;
            while listener.accept().await.is_ok() {}
            io::Result::Ok(())
        })
        .workloads(1, move |_| async move {
            for _ in 0..30 {
                while TcpStream::connect(addr_of(NodeId(1), 80)).await.is_err() {
                    sleep(Duration::from_millis(10)).await;
                    if gives_up {
                        loop {
                            sleep(Duration::from_secs(1)).await;
                        }
                    }
                }
                sleep(Duration::from_millis(20)).await;
            }
        })
        .faults(PlanConfig::only(&[FaultKind::Kill]))
        .duration(Duration::from_secs(1))
}

#[test]
fn a_correct_client_finishes_under_the_shrunk_timeline_of_one_that_gives_up() {
    let (defective, correct) = (calls(true), calls(false));
    let is_stuck = |seed: &u64| defective.run_seed(*seed).findings.category() == Category::Stuck;
    let seeds: Vec<u64> = (1..200).filter(is_stuck).take(3).collect();
    assert_eq!(seeds.len(), 3, "the defect is found");
    for seed in seeds {
        let shrunk = shrink(&defective, defective.timeline(seed), &Settings::default(), |_| {});
        let shrunk = shrunk.expect("it fails");
        assert_eq!(shrunk.failure.category, Category::Stuck);
        assert_eq!(shrunk.timeline.plan.faults.len(), 1, "seed {seed}: {:?}", shrunk.timeline.plan);
        let verdict = correct.replay(&shrunk.timeline).findings.category();
        assert_eq!(verdict, Category::Pass, "seed {seed}: {:#?}", shrunk.timeline);
    }
}
