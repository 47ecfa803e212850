//! Threads that are lists of operations.

use sim_ordered::OrderedSet;
use sim_runtime::rng::mix;

use super::fairness::LONGEST_TURN;
use super::focus::{MOST_SKIPPED, Scope};
use super::holds::{HoldAfterCheck, HoldAtNewSite, Overlap};
use super::sampling::{PartialOrder, RoundRobin, WokenFirst};
use super::strategy::SHORT_OPENING;
use super::*;

type Operation = (Access, Origin);

const OF_PROGRAM: Origin = Origin::Program { site: 1 };

fn of_seed(seed: u64, has_switches: bool, continuation: Option<Continuation>) -> Schedule {
    Schedule::new(seed, mix(seed, 0), has_switches, continuation)
}

fn with_policy(seed: u64, policy: Policy, scope: Scope) -> Schedule {
    Schedule { policy, focus: Focus::new(scope, 0), opening_left: 0, ..of_seed(seed, true, None) }
}

/// So many writes, each to the `address` of its index.
fn writes(count: u64, address: fn(u64) -> u64, origin: Origin) -> Vec<Operation> {
    Vec::from_iter((1..=count).map(|index| (Access::Write(address(index)), origin)))
}

/// The operations of the `threads` in the order in which they are made, as a thread and an index.
fn run(mut schedule: Schedule, threads: &[&[Operation]]) -> Vec<(usize, usize)> {
    let mut done = vec![0; threads.len()];
    let mut stands = vec![false; threads.len()];
    threads.iter().for_each(|_| _ = schedule.add());

    let mut order = Vec::new();
    while let Some(thread) = schedule.best() {
        loop {
            if std::mem::take(&mut stands[thread]) {
                schedule.note_operation(thread);
                order.push((thread, done[thread]));
                done[thread] += 1;
            }
            let Some((access, origin)) = threads[thread].get(done[thread]) else {
                schedule.block(thread);
                break;
            };
            stands[thread] = true;
            if !schedule.should_continue_at(thread, *access, *origin) {
                break;
            }
        }
    }
    order
}

fn order(schedule: Schedule, threads: &[&[Operation]]) -> Vec<usize> {
    Vec::from_iter(run(schedule, threads).into_iter().map(|(thread, _)| thread))
}

#[test]
fn the_seeds_reach_every_order_of_a_few_operations_and_calm_ones_only_whole_threads() {
    for origin in [OF_PROGRAM, Origin::Infrastructure] {
        let thread = writes(3, |_| 8, origin);
        let orders = |has_switches| {
            let of_seed = |seed| order(of_seed(seed, has_switches, None), &[&thread, &thread]);
            OrderedSet::from_iter((0..4_000).map(of_seed))
        };
        assert_eq!(orders(true).len(), 20);
        assert_eq!(Vec::from_iter(orders(false)), [[0, 0, 0, 1, 1, 1], [1, 1, 1, 0, 0, 0]]);
    }
}

#[test]
fn threads_that_line_up_all_reach_the_program_before_one_of_them_enters_it() {
    let thread =
        |start| [writes(start, |it| 8 * it, Origin::Infrastructure), writes(1, |_| 8, OF_PROGRAM)].concat();
    for seed in 0..50 {
        let policy = Strategy::of_seed(seed, seed).policy;
        let order = run(with_policy(seed, policy, Scope::LinedUp), &[&thread(5), &thread(100)]);
        assert_eq!(OrderedSet::from_iter(order[105..].to_vec()), [(0, 5), (1, 100)].into(), "seed {seed}");
    }
}

#[test]
fn a_long_stretch_without_the_program_is_not_skipped() {
    let long = writes(3 * u64::from(MOST_SKIPPED), |it| 8 * it, Origin::Infrastructure);
    let schedule = with_policy(1, Policy::RoundRobin(RoundRobin), Scope::LinedUp);
    let order = order(schedule, &[&long, &writes(1, |_| 8, OF_PROGRAM)]);
    assert!(order[..2 * MOST_SKIPPED as usize + 10].contains(&1));
}

#[test]
fn the_first_seed_with_switches_takes_turns_for_its_opening_and_not_for_ever() {
    let thread = writes(1_000, |it| 8 * it, OF_PROGRAM);
    let order = order(of_seed(2, true, None), &[&thread, &thread]);
    let switches = |part: &[usize]| part.chunk_by(|a, b| a == b).count();

    let (opening, rest) = order.split_at(SHORT_OPENING as usize);
    assert!(switches(opening) > opening.len() * 3 / 4, "{opening:?}");
    assert!(switches(rest) < rest.len() / 2, "{rest:?}");
}

/// Whether one of two ready threads is held at one of its `operations`.
fn is_held(seed: u64, policy: Policy, operations: &[Operation]) -> bool {
    let mut schedule = with_policy(seed, policy, Scope::Program);
    (0..2).for_each(|_| _ = schedule.add());
    let thread = schedule.best().unwrap();
    !operations.iter().all(|(access, origin)| schedule.should_continue_at(thread, *access, *origin))
}

#[test]
fn some_seeds_hold_a_thread_only_where_it_relies_on_a_read() {
    let is_held = |seed, last| {
        let accesses = [Access::Read(8), Access::Write(16), Access::Read(24), last];
        is_held(seed, Policy::HoldAfterCheck(HoldAfterCheck::new(2)), &accesses.map(|it| (it, OF_PROGRAM)))
    };
    assert!((0..50).any(|seed| is_held(seed, Access::Write(8))));
    assert!(!(0..50).any(|seed| is_held(seed, Access::Write(16)) || is_held(seed, Access::Write(24))));
}

#[test]
fn a_change_of_a_count_that_the_program_has_just_read_is_a_point_of_the_program() {
    let policy = Policy::HoldAtNewSite(HoldAtNewSite::new(1, Overlap::KeepsFirst));
    let is_held = |first, count| {
        is_held(1, policy, &[(first, OF_PROGRAM), (Access::Write(count), Origin::Infrastructure)])
    };
    assert!(is_held(Access::Read(8), 8));
    assert!(!is_held(Access::Read(8), 16));
    // That is a lock and its release.
    assert!(!is_held(Access::Write(8), 8));
}

#[test]
fn a_thread_falls_behind_one_that_it_has_woken_and_only_then() {
    let mut schedule = with_policy(1, Policy::WokenFirst(WokenFirst::new(1)), Scope::Everything);
    let (sleeper, waker) = (schedule.add(), schedule.add());
    schedule.block(sleeper);
    assert!(schedule.should_continue_at(waker, Access::Write(8), OF_PROGRAM));

    schedule.wake(sleeper);
    assert!(!schedule.should_continue_at(waker, Access::Write(16), OF_PROGRAM));
    assert!(schedule.should_continue_at(sleeper, Access::Write(16), OF_PROGRAM));
}

#[test]
fn no_policy_passes_a_thread_over_for_ever() {
    let thread = writes(30_000, |it| 8 * it, OF_PROGRAM);
    for (seed, has_switches) in (0..18).map(|seed| (seed, seed > 0)) {
        let order = order(of_seed(seed, has_switches, None), &[&thread, &thread]);
        let longest = order.chunk_by(|a, b| a == b).rev().skip(1).map(<[_]>::len).max().unwrap();
        assert!(longest <= LONGEST_TURN as usize + 1, "seed {seed}: {longest}");
    }
}

#[test]
fn two_threads_that_take_turns_do_not_keep_a_demoted_one_waiting() {
    let busy = writes(3 * STEPS_OF_RANKS, |it| 8 * it, OF_PROGRAM);
    let yielding = [(Access::Pause, OF_PROGRAM), (Access::Write(4), OF_PROGRAM)];
    let policy = Policy::PartialOrder(PartialOrder { redraws_conflicts: true });
    let schedule = Schedule { longest_spin: 0, ..with_policy(1, policy, Scope::Everything) };

    let last = order(schedule, &[&busy, &busy, &yielding]).iter().rposition(|thread| *thread == 2);
    assert!(last < Some(3 * STEPS_OF_RANKS as usize), "{last:?}");
}

#[test]
fn most_seeds_let_a_runtime_reach_its_next_poll_without_a_switch() {
    let reaches_poll = |seed| {
        let mut schedule = of_seed(seed, true, None);
        let (_, worker) = (schedule.add(), schedule.add());
        schedule.set_between_polls(worker, true);
        // The other thread has come to the program.
        schedule.queue.set_hurried(0, false);
        schedule.best() == Some(worker)
            && (1..500).all(|word| schedule.should_continue_at(worker, Access::Write(8 * word), OF_PROGRAM))
    };
    let count = (0..200).filter(|seed| reaches_poll(*seed)).count();
    assert!((160..190).contains(&count), "{count}");
}

#[test]
fn a_continuation_shares_its_steps_with_the_run() {
    let thread = writes(40, |it| 8 * it, OF_PROGRAM);
    for seed in 0..50 {
        let run = |continuation| order(of_seed(seed, true, continuation), &[&thread, &thread, &thread]);
        let plain = run(None);
        let continued = [0, 1, 2, 3, 4, 5].map(|number| run(Some(Continuation { steps: 30, number })));

        // Each thread stands before one operation, whose step has been made.
        assert!(continued.iter().all(|order| order[..27] == plain[..27]), "seed {seed}");
        assert!(continued.iter().any(|order| *order != plain), "seed {seed}");
    }
}
