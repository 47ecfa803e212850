//! A program without the defect passes what shrinking leaves of a failure, and few runs leave little.

use std::cell::RefCell;
use std::io;

use sim_io::checks::histories::{Model, Options};
use sim_io::checks::{self, Invocation};
use sim_io::nemesis::{FaultKind, PlanConfig};
use sim_io::net::{TcpListener, TcpStream, addr_of};
use sim_io::simulation::{Node, Phase, Simulation};
use sim_runner::scenario::Scenario;
use sim_runner::shrink::{Settings, Watch, shrink, shrink_large_first};
use sim_runtime::rng::mix;
use sim_runtime::time::{Duration, sleep};
use sim_runtime::verdict::Category;
use sim_runtime::{Handle, NodeId};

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

#[test]
fn the_harm_of_a_lossy_set_is_the_number_of_lost_values() {
    let harms = [1, 15].map(|lost| {
        let client = move |_| async move {
            (0..20).for_each(|value| Invocation::begin(0, "add", value).ok(value));
            Invocation::begin(0, "read", ()).ok((lost..20).collect::<Vec<_>>());
        };
        let set = Simulation::new("set").workloads(1, client);
        set.invariant(|| checks::history(Model::Set, Options::default())).run_seed(1).findings.harm()
    });
    assert_eq!(harms, [1, 15]);
}

/// The course of a run of [`chaotic`].
#[derive(Default)]
struct Course {
    digest: u64,
    latest_operation_ns: u64,
    is_armed: bool,
    is_harmed: bool,
}

/// Like a real cluster: the harm needs two particular faults and a client at work, is seen only at the end, and occurs in one of three
/// runs, which any earlier change draws anew.
fn chaotic() -> Simulation {
    let process = |me: Node| {
        let (course, now_ns) = (me.shared::<RefCell<Course>>(), Handle::current().now_ns());
        let mut course = course.borrow_mut();
        course.digest = mix(mix(course.digest, now_ns), Handle::current().seed());
        if me.incarnation > 1 && now_ns % 3 == 0 {
            let is_at_work = now_ns - course.latest_operation_ns < 100_000_000;
            course.is_harmed |= me.id.0 == 2 && course.is_armed && is_at_work && course.digest % 3 == 0;
            course.is_armed |= me.id.0 == 1;
        }
        std::future::pending::<()>()
    };
    let client = |me: Node| async move {
        let course = me.shared::<RefCell<Course>>();
        for _ in me.operations().take_while(|_| me.phase() == Phase::Faults) {
            course.borrow_mut().latest_operation_ns = Handle::current().now_ns();
            course.borrow_mut().digest += 1;
            sleep(Duration::from_millis(90)).await;
        }
        me.until(Phase::Recovery).await;
        assert!(!course.borrow().is_harmed, "a value is lost");
    };
    let faults = PlanConfig::only(&[FaultKind::Kill, FaultKind::Pause]);
    Simulation::new("chaotic").processes(3, process).workloads(3, client).operations(100).faults(faults)
}

#[test]
fn large_reductions_leave_few_faults_after_few_runs_whatever_the_number_of_threads() {
    let simulation = chaotic();
    let fails = |seed: &u64| simulation.run_seed(*seed).findings.category() == Category::Crash;
    let seeds: Vec<u64> = (1..200).filter(fails).take(4).collect();
    assert_eq!(seeds.len(), 4, "the defect is found");
    for seed in seeds {
        let start = simulation.timeline(seed);
        let of = |jobs| {
            let settings = Settings { jobs, most: 150, ..Settings::default() };
            shrink_large_first(&simulation, start.clone(), &settings, &Watch::default()).expect("it fails")
        };
        let alone = of(1);
        let faults = [&start, &alone.timeline].map(|timeline| timeline.plan.faults.len());
        assert!(faults[0] > 15 && faults[1] <= 3, "seed {seed}: {faults:?}");
        assert_eq!(of(3).timeline, alone.timeline, "seed {seed}");
    }
}

/// Any restart has a small chance to fail, which each earlier one draws anew.
fn rarely_failing() -> Simulation {
    let process = |me: Node| async move {
        let (course, world) = (me.shared::<RefCell<Course>>(), Handle::current());
        let digest = mix(mix(course.borrow().digest, world.now_ns()), world.seed());
        course.borrow_mut().digest = digest;
        assert!(me.incarnation == 1 || !digest.is_multiple_of(200), "a restart fails");
        std::future::pending::<()>().await;
    };
    let faults = PlanConfig::only(&[FaultKind::Kill]);
    Simulation::new("rare").processes(3, process).faults(faults).duration(Duration::from_secs(60))
}

#[test]
fn a_late_failure_that_can_occur_at_any_time_moves_to_the_start() {
    const SECOND: u64 = 1_000_000_000;
    let simulation = rarely_failing();
    let is_late =
        |seed: &u64| simulation.run_seed(*seed).findings.first().is_some_and(|it| it.time_ns > 40 * SECOND);
    let seeds: Vec<u64> = (1..200).filter(is_late).take(3).collect();
    assert_eq!(seeds.len(), 3, "the defect is found");

    for seed in seeds {
        let settings = Settings { most: 150, ..Settings::default() };
        let shrunk = shrink_large_first(&simulation, simulation.timeline(seed), &settings, &Watch::default());
        let time_ns = shrunk.expect("it fails").failure.time_ns;
        assert!(time_ns < 16 * SECOND, "seed {seed}: {time_ns}");
    }
}

#[test]
fn costly_runs_shrink_to_few_faults_in_dozens_of_runs_under_their_own_seed() {
    let simulation = chaotic().with_costly_runs().into_core();
    let fails = |seed: &u64| simulation.run_seed(*seed).findings.category() == Category::Crash;
    let mut results = Vec::new();
    for seed in (1..200).filter(fails).take(5) {
        let settings = Settings { jobs: 1, ..Settings::default() };
        let shrunk =
            simulation.shrink(simulation.timeline(seed), &settings, &Watch::default()).expect("it fails");
        assert_eq!(shrunk.timeline.seed, seed);
        assert_eq!(simulation.replay(&shrunk.timeline).findings.category(), Category::Crash);
        results.push((shrunk.timeline.plan.faults.len(), shrunk.tried));
    }
    let is_good = |(faults, runs): &&(usize, u64)| *faults <= 3 && *runs <= 60;
    assert!(results.iter().filter(is_good).count() >= 3, "{results:?}");
}
