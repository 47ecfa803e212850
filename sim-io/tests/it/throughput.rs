//! `compare_throughput`, with a primary that copies each request to two backups.

use std::io;
use std::time::Duration;

use sim_io::checks::OPERATIONS_OK;
use sim_io::net::{NetConfig, UdpSocket, addr_of};
use sim_io::probe::Role;
use sim_io::time::{sleep, timeout};
use sim_io::{Category, Node, NodeId, Phase, PlanConfig, Scenario, Simulation};
use sim_runtime::Handle;
use sim_runtime::check::{Reason, State};
use sim_runtime::verdict::RunReport;

const PRIMARY: Role = Role::new("primary");
const FIRST: NodeId = NodeId(1);
const BACKUPS: [NodeId; 2] = [NodeId(2), NodeId(3)];
const TIMEOUT: Duration = Duration::from_millis(100);
const PORT: u16 = 7;
const SEEDS: u64 = 6;

#[derive(Copy, Clone, PartialEq, Debug)]
enum Primary {
    WaitsForOne,
    /// It waits for both backups, until one has been silent for four timeouts.
    DetectsFailure,
    /// The defect: each request waits for both, until a timeout.
    WaitsForAll,
}

#[derive(Copy, Clone, PartialEq, Debug)]
enum Client {
    Steady,
    /// It rests for half of the time.
    InBursts,
    Rare,
    Finishes,
    /// It has no more work soon after the calm period, and stays.
    Tires,
    /// It sends the backups messages whose answers it does not wait for.
    AsksBackupsToo,
    /// It reads at one of the backups after every fourth write, and gives up after this time.
    ReadsAtBackups(Duration),
}

async fn server(me: Node, style: Primary) -> io::Result<()> {
    let socket = UdpSocket::bind(me.address(PORT)).await?;
    if me.id != FIRST {
        loop {
            let (request, sender) = socket.recv().await?;
            socket.send_to(&request, sender).await?;
        }
    }

    let copies = UdpSocket::bind(me.address(0)).await?;
    let mut needed = if style == Primary::WaitsForOne { 1 } else { 2 };
    let patience = if style == Primary::DetectsFailure { 4 * TIMEOUT } else { TIMEOUT };
    Handle::current().set_role(PRIMARY);
    loop {
        let (request, client) = socket.recv().await?;
        for backup in BACKUPS {
            copies.send_to(&request, addr_of(backup, PORT)).await?;
        }
        let began = sim_io::time::Instant::now();
        let _ = timeout(patience, answers(&copies, &request, needed)).await;
        if style == Primary::DetectsFailure && began.elapsed() > TIMEOUT / 10 {
            needed = 1;
        }
        socket.send_to(&request, client).await?;
    }
}

async fn answers(socket: &UdpSocket, request: &[u8], mut needed: usize) -> io::Result<()> {
    while needed > 0 {
        let (answer, _) = socket.recv().await?;
        needed -= usize::from(answer[..] == *request);
    }
    Ok(())
}

async fn client(me: Node, style: Client) -> io::Result<()> {
    let socket = UdpSocket::bind(me.address(0)).await?;
    let world = Handle::current();
    let mut number = 0_u64;
    while me.phase() == Phase::Faults {
        number += 1;
        socket.send_to(&number.to_le_bytes(), addr_of(FIRST, PORT)).await?;
        answers(&socket, &number.to_le_bytes(), 1).await?;
        world.count(OPERATIONS_OK, 1);

        match style {
            Client::InBursts if number.is_multiple_of(25) => sleep(2 * TIMEOUT).await,
            Client::Rare => sleep(TIMEOUT).await,
            Client::Finishes if number == 130 => break,
            Client::Tires if number == 130 => me.until(Phase::Recovery).await,
            Client::AsksBackupsToo => {
                for backup in BACKUPS {
                    socket.send_to(b"status", addr_of(backup, PORT)).await?;
                }
            }
            Client::ReadsAtBackups(patience) if number.is_multiple_of(4) => {
                let backup = BACKUPS[(number / 4 % 2) as usize];
                socket.send_to(&number.to_be_bytes(), addr_of(backup, PORT)).await?;
                _ = timeout(patience, answers(&socket, &number.to_be_bytes(), 1)).await;
            }
            _ => {}
        }
    }
    Ok(())
}

fn unchecked(primary: Primary, style: Client) -> Simulation {
    Simulation::new("backups")
        .processes(3, move |me| server(me, primary))
        .workloads(1, move |me| client(me, style))
        .network(NetConfig::reliable())
        .duration(TIMEOUT)
}

fn simulation(primary: Primary, style: Client) -> Simulation {
    unchecked(primary, style).compare_throughput(100, Some(PRIMARY))
}

fn state(report: &RunReport) -> State {
    let mut checks = report.findings.checks().into_iter();
    checks.find(|check| check.name == "throughput").expect("the check is declared").state
}

#[test]
fn correct_primaries_pass_with_any_steady_client() {
    for primary in [Primary::WaitsForOne, Primary::DetectsFailure] {
        for client in
            [Client::Steady, Client::InBursts, Client::AsksBackupsToo, Client::ReadsAtBackups(TIMEOUT)]
        {
            for seed in 1..=SEEDS {
                let report = simulation(primary, client).run_seed(seed);
                assert_eq!(
                    state(&report),
                    State::Held { amount: 1, unit: "comparison" },
                    "{primary:?} {client:?} {seed}"
                );
            }
        }
    }
}

#[test]
fn a_primary_that_waits_for_all_fails_with_both_rates_and_its_wait() {
    for client in [Client::Steady, Client::InBursts, Client::ReadsAtBackups(TIMEOUT)] {
        let simulation = simulation(Primary::WaitsForAll, client);
        let fails = |seed: &u64| state(&simulation.run_seed(*seed)) == State::Broken;
        let seed = (1..=SEEDS).find(fails).expect("a seed fails");

        let (report, lines) = simulation.explain(&simulation.timeline(seed));
        let story = Vec::from_iter(lines.join(" ").split_whitespace()).join(" ");
        assert_eq!(report.findings.category(), Category::Invariant);
        for part in [
            "operations a second in a calm period",
            "while a minority (n",
            "The waits that grew",
            "of n1 waits for",
            "The code behind the lost work",
            "answers`",
        ] {
            assert!(story.contains(part), "no `{part}` in: {story}");
        }
    }
}

#[test]
fn a_run_without_its_premise_is_not_judged() {
    let cases = [
        (Client::Rare, Reason::NothingToJudge, "a comparison needs 60"),
        (Client::Finishes, Reason::Incomplete, "n4 has ended"),
        (Client::Tires, Reason::Inconclusive, "the rate has not returned"),
    ];
    for (client, reason, words) in cases {
        let report = simulation(Primary::WaitsForOne, client).run_seed(1);
        let state = state(&report);
        assert!(
            matches!(&state, State::Undecided(it, why) if *it == reason && why.text.contains(words)),
            "{state:?}"
        );
        assert_eq!(report.findings.first(), None);
    }

    let without_leader =
        unchecked(Primary::WaitsForAll, Client::Steady).compare_throughput(100, Some(Role::new("other")));
    assert!(matches!(state(&without_leader.run_seed(1)), State::Undecided(Reason::Incomplete, _)));

    let without_minority =
        simulation(Primary::WaitsForAll, Client::Steady).quorum(|_, living| living.len() == 3);
    assert!(matches!(state(&without_minority.run_seed(1)), State::NotApplicable(_)));
}

#[test]
fn clients_that_only_wait_for_the_minority_show_nothing() {
    let simulation = simulation(Primary::WaitsForOne, Client::ReadsAtBackups(50 * TIMEOUT));
    let states = Vec::from_iter((1..=SEEDS).map(|seed| state(&simulation.run_seed(seed))));

    let has_waited =
        |state: &State| matches!(state, State::Undecided(_, why) if why.text.contains("only waited"));
    assert!(states.iter().any(has_waited) && !states.contains(&State::Broken), "{states:?}");
}

#[test]
fn other_seeds_stay_as_they_are() {
    let usual = || unchecked(Primary::WaitsForOne, Client::Steady).faults(PlanConfig::all()).swarm(&[3]);
    let asking = usual().compare_throughput(4, None);
    let changed = (1..=100).filter(|seed| asking.timeline(*seed) != usual().timeline(*seed));
    assert_eq!(Vec::from_iter(changed), [25, 50, 75, 100]);

    let quiet = || unchecked(Primary::WaitsForOne, Client::Steady);
    let report = quiet().compare_throughput(4, None).run_seed(1);
    assert_eq!(report.digest(), quiet().run_seed(1).digest());
    assert!(matches!(state(&report), State::NotApplicable(_)));
}

#[test]
fn shrinking_a_slowdown_keeps_its_operations() {
    let simulation = simulation(Primary::WaitsForAll, Client::Steady);
    let seed =
        (1..=SEEDS).find(|seed| state(&simulation.run_seed(*seed)) == State::Broken).expect("a seed fails");
    let timeline = simulation.timeline(seed);
    let report = simulation.replay(&timeline);
    let failure = report.findings.first().unwrap();

    let mut reduced = simulation.reductions(&timeline, failure);
    reduced.extend(
        simulation.large_reductions(&timeline, failure).into_iter().map(|large| large.timeline().clone()),
    );
    assert!(!reduced.is_empty());
    assert!(reduced.iter().all(|smaller| smaller.config.operations == timeline.config.operations));
    assert!(simulation.coarse_reductions(&timeline, failure).is_empty());
}

#[test]
fn only_a_failure_to_recover_names_the_code_that_repeats_after_the_faults() {
    for (property, is_stall) in [("liveness", true), ("settling", true), ("safety", false)] {
        let retries = move |me: Node| async move {
            let socket = UdpSocket::bind(me.address(0)).await?;
            for _ in 0..20 {
                socket.send_to(b"again", addr_of(FIRST, PORT)).await?;
                sleep(TIMEOUT).await;
            }
            Handle::current().fail(Category::Invariant, property, "", "nobody answers".to_owned());
            io::Result::Ok(())
        };
        let simulation = Simulation::new("retries")
            .processes(1, retries)
            .workloads(1, |_| sleep(30 * TIMEOUT))
            .duration(TIMEOUT);

        let story = simulation.tell(&simulation.timeline(1)).1.to_string();
        assert_eq!(story.contains("The code that repeats without progress"), is_stall, "{story}");
    }
}
