//! Some seeds of every simulation have faults at rare moments, and after broken premises.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use sim_io::nemesis::{Entry, PlannedCustomFault};
use sim_io::net::UdpSocket;
use sim_io::time::sleep;
use sim_io::{FaultKind, PlanConfig, Scenario, Simulation, fs};
use sim_runtime::Handle;
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::verdict::{Category, Findings};
use sim_world::nemesis::Trigger;

/// Sends all the time, and rarely replaces a file. A kill between the two calls that do so leaves it empty.
async fn keeper() -> io::Result<()> {
    assert!(fs::read("/state").await.ok().is_none_or(|state| !state.is_empty()), "the state is empty");
    let socket = UdpSocket::bind("0.0.0.0:7").await?;
    loop {
        fs::write("/state", "ready").await?;
        for _ in 0..100 {
            socket.send_to(b"alive", "n1:8").await?;
            sleep(Duration::from_millis(1)).await;
        }
    }
}

fn keeping(faults: &[FaultKind]) -> Simulation {
    let faults = PlanConfig::only(faults);
    Simulation::new("keeper").processes(1, |_| keeper()).faults(faults).duration(Duration::from_secs(1))
}

fn first_failure(simulation: &Simulation) -> Option<u64> {
    (1..=40).find(|seed| simulation.run_seed(*seed).findings.category().is_failure())
}

fn is_at_a_class(fault: &Entry) -> bool {
    matches!(fault.trigger, Trigger::Class { .. })
}

#[test]
fn a_kill_between_two_calls_of_one_instant_is_found_and_named() {
    assert_eq!(first_failure(&keeping(&[FaultKind::Kill]).rare_moments(0)), None);
    let simulation = keeping(&[FaultKind::Kill]);
    let seed = first_failure(&simulation).expect("a seed fails");
    let story = simulation.tell(&simulation.timeline(seed)).1.to_string();
    let story = story.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(story.contains("the state is empty") && !story.contains("in question"), "{story}");
}

#[test]
fn a_timeline_that_names_the_calls_repeats_the_run() {
    let kinds = [FaultKind::Kill, FaultKind::Pause, FaultKind::LossBurst, FaultKind::SlowLinks];
    let simulation = keeping(&kinds).rare_moments(100);
    let mut named = 0;
    for seed in 1..=30 {
        let mut timeline = simulation.timeline(seed);
        timeline.plan.faults.retain(is_at_a_class);
        let concrete = simulation.concrete(&timeline).swap_remove(0);
        assert!(!concrete.plan.faults.iter().any(is_at_a_class));
        named += concrete.plan.faults.len();
        let [planned, repeated] = [&timeline, &concrete].map(|timeline| simulation.replay(timeline));
        assert_eq!(planned.behaviour, repeated.behaviour, "seed {seed}");
    }
    assert!(named > 20, "{named}");
}

#[test]
fn the_faults_are_of_enabled_kinds_and_change_no_other() {
    for kinds in [&[][..], &[FaultKind::Partition], &[FaultKind::Pause, FaultKind::Drift]] {
        let (with, without) = (keeping(kinds), keeping(kinds).rare_moments(0));
        let (mut seeds, mut struck_by) = (0, BTreeSet::new());
        for seed in 1..=200 {
            let mut timeline = with.timeline(seed);
            assert_eq!(timeline.plan, with.plan(seed, &timeline.config));
            assert!(PlannedCustomFault::all_in(&timeline).is_empty());
            let added: Vec<_> =
                timeline.plan.faults.extract_if(.., |fault| fault.trigger.is_aimed()).collect();
            assert_eq!(timeline, without.timeline(seed), "seed {seed}");
            seeds += u32::from(!added.is_empty());
            struck_by.extend(added.iter().filter_map(|fault| fault.action.kind()));
        }
        let pauses = kinds.contains(&FaultKind::Pause);
        assert_eq!(struck_by, BTreeSet::from_iter(pauses.then_some(FaultKind::Pause)));
        assert!(!pauses || seeds == 50, "{seeds}");
    }
}

/// Reports a premise for each event `careless`.
#[derive(Default)]
struct Careful(Cursor);

impl Invariant for Careful {
    fn name(&self) -> &'static str {
        "careful"
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        view.unexpected("careless", &mut self.0).for_each(|_| found.premise("careful", String::new));
    }
}

#[test]
fn a_fault_follows_a_broken_premise_of_a_process_and_not_of_a_workload() {
    async fn be_careless(is_careless: bool) {
        sleep(Duration::from_millis(950)).await;
        if is_careless {
            tracing::info!("careless");
        }
        sleep(Duration::from_millis(100)).await;
    }
    let struck = |careless: u16| {
        let faults = PlanConfig::only(&[FaultKind::Isolate]);
        let simulation = Simulation::new("careless")
            .processes(3, move |me| be_careless(me.id.0 == careless))
            .workloads(1, move |me| be_careless(me.id.0 == careless))
            .invariant(Careful::default)
            .faults(faults)
            .duration(Duration::from_secs(1))
            .draw_faults(|_, timeline| {
                timeline.plan.faults.retain(|fault| matches!(fault.trigger, Trigger::Premise { .. }))
            });
        let coverage = simulation.run_seed(4).coverage;
        assert_eq!(coverage.get("aimed faults never fired"), 0);
        let began = simulation
            .concrete(&simulation.timeline(4))
            .into_iter()
            .next()
            .filter(|_| coverage.get("isolations") > 0);
        let faults = began.into_iter().flat_map(|timeline| timeline.plan.faults);
        faults.flat_map(|fault| fault.action.nodes()).map(|node| node.0).collect::<BTreeSet<_>>()
    };
    assert_eq!(struck(2), BTreeSet::from([2]));
    assert_eq!([struck(4), struck(0)], [BTreeSet::new(), BTreeSet::new()]);
}

#[test]
fn an_explanation_names_the_premises_that_were_broken_before_the_failure() {
    let observed = |harm_ms: u64| {
        let simulation =
            Simulation::new("careless").invariant(Careful::default).workloads(2, move |me| async move {
                if me.id.0 == 1 {
                    sleep(Duration::from_millis(100)).await;
                    tracing::info!("careless");
                } else {
                    sleep(Duration::from_millis(harm_ms)).await;
                    Handle::current().fail(Category::Invariant, "no harm", "", "harm is done".to_owned());
                }
            });
        let (report, story) = simulation.tell(&simulation.timeline(1));
        assert_eq!(report.findings.premise["careful"], 1);
        story.observations().join("\n")
    };
    assert!(
        observed(200).starts_with("The protocol rule \"careful\" was first broken at 1"),
        "{}",
        observed(200)
    );
    assert!(!observed(20).contains("careful"));
}

#[test]
fn a_failing_disk_fails_a_rare_write() {
    /// Ignores errors of its log, and does not expect one of its snapshot.
    async fn logger() -> io::Result<()> {
        let log = fs::File::create("/log").await?;
        loop {
            for _ in 0..100 {
                let _ = log.append(b"entry").await;
                sleep(Duration::from_millis(1)).await;
            }
            fs::write("/snapshot", "state").await.expect("the snapshot is written");
        }
    }
    let simulation = || {
        let seldom = fs::DiskConfig { io_error_per_million: 1, ..fs::DiskConfig::default() };
        let logging = keeping(&[FaultKind::Drift]).processes(1, |_| logger());
        logging.configure(|config| config.bad_disks = [(sim_io::NodeId(1), seldom)].into())
    };
    assert_eq!(first_failure(&simulation().rare_moments(0)), None);
    assert!(first_failure(&simulation()).is_some());
}
