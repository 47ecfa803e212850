//! What code gets that asks the process for random bytes and the time, under each policy.
#![cfg(all(target_os = "linux", target_env = "gnu"))]
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "that is what is tested")]

use std::collections::HashMap;
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use sim_runtime::ambient::{HostCall, Policy};
use sim_runtime::time::{sleep, wall_now};
use sim_runtime::verdict::{Category, RunReport};
use sim_runtime::{Options, World};

/// Goes through a hash map, and waits as the real clock says.
async fn careless() {
    let peers: HashMap<u32, u32> = (0..10).map(|n| (n, n)).collect();
    let begun = Instant::now();
    for peer in peers.keys() {
        tracing::info!(peer, waited = begun.elapsed().as_nanos() as u64, "is asked");
        sleep(Duration::from_millis(1)).await;
    }
}

/// On a thread without hash keys.
fn fresh<R: Send>(f: impl FnOnce() -> R + Send) -> R {
    thread::scope(|scope| scope.spawn(f).join().expect("it does not panic"))
}

fn run_careless(policy: Policy, seed: u64) -> RunReport {
    fresh(|| {
        let mut world = World::new(seed, Options { ambient: policy, ..Options::default() });
        world.run(careless());
        world.report()
    })
}

#[test]
fn different_seeds_go_through_a_hash_map_in_different_orders() {
    let behaviour = |seed| run_careless(Policy::Virtualise, seed).behaviour;
    assert_eq!(behaviour(1), behaviour(1));
    assert_ne!(behaviour(1), behaviour(2));
}

#[test]
fn clocks_show_virtual_time() {
    fresh(|| {
        let mut world = World::new(1, Options::default());
        world
            .run(async {
                let begun = Instant::now();
                sleep(Duration::from_secs(3_600)).await;
                assert_eq!(begun.elapsed(), Duration::from_secs(3_600));
                assert_eq!(SystemTime::now().duration_since(UNIX_EPOCH).ok(), Some(wall_now()));
            })
            .expect("the run goes to its end");
        assert_eq!(world.report().findings.category(), Category::Pass);
    });
}

#[test]
fn nobody_is_listed_unless_that_is_wanted() {
    let host_calls = |policy| run_careless(policy, 1).host_calls;
    assert!(host_calls(Policy::Virtualise).is_empty());
    let listed = host_calls(Policy::Report);
    let of =
        |host_call: HostCall| listed.iter().find(|used| used.host_call == host_call).expect("it was used");
    assert_eq!((listed.len(), of(HostCall::HashKeys).count, of(HostCall::Monotonic).count), (2, 1, 11));
    assert!(
        of(HostCall::Monotonic).backtrace.to_string().contains("careless"),
        "{}",
        of(HostCall::Monotonic).backtrace
    );
}

#[test]
fn what_is_forbidden_fails_where_it_happens() {
    let report = run_careless(Policy::Forbid, 1);
    let first = report.findings.first().expect("it fails");
    assert_eq!((first.category, first.time_ns), (Category::Nondeterministic, 0));
    assert!(
        first.evidence.contains("hash keys") && first.evidence.contains("careless"),
        "{}",
        first.evidence
    );
    assert!(report.virtual_ns < 1_000_000, "the run goes on for {} ns", report.virtual_ns);
}

#[test]
fn outside_a_poll_the_real_clock_answers() {
    fresh(|| {
        let mut world = World::new(1, Options::default());
        world.run(async {});
        let real = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970");
        assert!(real > Duration::from_secs(1_700_000_000), "{real:?}");
    });
}
