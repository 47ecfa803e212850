//! Each scene is a table of events, and of the call that each leads to. A task is a letter.

use sim_runtime::rng::Stream;

use super::Call::*;
use super::Event::*;
use super::*;

type Row = (Event<char>, Call<char>);

const A: Step = Step { task: 1, polls: 0, code: 0 };
const B: Step = Step { task: 2, polls: 0, code: 0 };
const M: Step = Step { task: MAIN, polls: 0, code: 0 };

const WITH_RIVALS: Event<char> = OfferMain { has_rivals: true };
const GATHER_IS_DUE: Event<char> = Polled { is_gather_due: true };

fn ask(arrived: &[Step], last: Option<Step>, candidates: usize) -> Call<char> {
    Ask(Choice { arrived: arrived.to_vec(), last, candidates })
}

#[track_caller]
fn play(rows: impl IntoIterator<Item = Row>) -> Scheduler<char> {
    let mut scheduler = Scheduler::default();
    for (index, (event, expected)) in rows.into_iter().enumerate() {
        assert_eq!(scheduler.on(event), expected, "row {index}: {event:?}");
    }
    scheduler
}

#[test]
fn a_later_task_overtakes_an_earlier_one() {
    let scheduler = play([
        (Offer(A, 'a'), SendSentinel),
        (Offer(B, 'b'), Return),
        (Event::Turn, ask(&[A, B], None, 2)),
        (Chosen(2), Poll('b')),
        (EndOfTurn, SendSentinel),
        (Event::Turn, ask(&[], None, 1)),
        (Chosen(1), Poll('a')),
        (EndOfTurn, FreeSentinel),
    ]);
    assert!(scheduler.is_idle());
}

#[test]
fn a_driver_that_sees_no_end_of_a_poll_frees_its_sentinel_in_an_empty_turn() {
    play([
        (Offer(A, 'a'), SendSentinel),
        (Event::Turn, ask(&[A], None, 1)),
        (Chosen(1), Poll('a')),
        (Offer(B, 'b'), Return),
        (Event::Turn, ask(&[B], None, 1)),
        (Chosen(2), Poll('b')),
        (Event::Turn, FreeSentinel),
    ]);
}

#[test]
fn a_main_future_without_rivals_needs_no_turn() {
    play([
        (OfferMain { has_rivals: false }, Return),
        (WakeMain, Return),
        (OfferMain { has_rivals: false }, PollMain(M)),
        (WakeMain, Return),
        (OfferMain { has_rivals: false }, PollMain(Step { polls: 1, ..M })),
    ]);
}

#[test]
fn an_offered_main_future_waits_for_the_tasks_in_the_queue() {
    play([
        (WakeMain, Return),
        (WITH_RIVALS, RepeatMain),
        (Offer(A, 'a'), SendSentinel),
        (WITH_RIVALS, Return),
        (Event::Turn, ask(&[M, A], None, 2)),
        (Chosen(1), Poll('a')),
        (EndOfTurn, FreeSentinel),
        (WITH_RIVALS, ask(&[], None, 1)),
        (Chosen(MAIN), PollMain(M)),
    ]);
}

#[test]
fn a_woken_main_future_comes_last_until_tokio_would_look_at_it() {
    let step = |polls| Step { polls, ..A };
    let turn = |polls, call| [(Offer(step(polls), 'a'), Return), (Event::Turn, call), (Chosen(1), Poll('a'))];
    let start = [(Offer(A, 'a'), SendSentinel), (Event::Turn, ask(&[A], None, 1)), (Chosen(1), Poll('a'))];

    let as_last = (1..EVENT_INTERVAL).flat_map(|polls| turn(polls, ask(&[step(polls)], Some(M), 2)));
    let as_ready = turn(EVENT_INTERVAL, ask(&[step(EVENT_INTERVAL), M], None, 2));
    play(start.into_iter().chain([(WakeMain, Return)]).chain(as_last).chain(as_ready));
}

#[test]
fn a_main_future_that_is_woken_early_lets_all_ready_tasks_run() {
    play([
        (WakeMainEarly, Return),
        (WITH_RIVALS, RepeatMain),
        (Offer(A, 'a'), SendSentinel),
        (WakeMain, Return),
        (WITH_RIVALS, Return),
        (Event::Turn, ask(&[A], None, 1)),
        (Chosen(1), Poll('a')),
        (Offer(B, 'b'), Return),
        (Event::Turn, ask(&[B], None, 1)),
        (Chosen(2), Poll('b')),
        (Event::Turn, ask(&[], Some(M), 1)),
        (Chosen(MAIN), PollMain(M)),
    ]);
}

#[test]
fn a_task_that_is_woken_early_lets_all_ready_tasks_run_and_then_competes_with_the_main_future() {
    let again = Step { polls: 1, ..A };
    play([
        (Offer(A, 'a'), SendSentinel),
        (OfferEarly(B, 'b'), Return),
        (WakeMainEarly, Return),
        (Event::Turn, ask(&[A], None, 1)),
        (Chosen(1), Poll('a')),
        (Offer(again, 'a'), Return),
        (Event::Turn, ask(&[again], None, 1)),
        (Chosen(1), Poll('a')),
        (Event::Turn, ask(&[M, B], None, 2)),
    ]);
}

#[test]
fn a_task_that_is_woken_early_waits_for_a_woken_main_future_but_not_for_its_new_tasks() {
    play([
        (WakeMain, Return),
        (OfferEarly(A, 'a'), SendSentinel),
        (Event::Turn, ask(&[], Some(M), 1)),
        (Chosen(MAIN), PollMain(M)),
        (Offer(B, 'b'), Return),
        (Event::Turn, ask(&[A, B], None, 2)),
    ]);
}

#[test]
fn a_task_that_is_woken_early_waits_no_longer_than_on_tokio() {
    let step = |polls| Step { polls, ..A };
    let turn = |polls, call| [(Offer(step(polls), 'a'), Return), (Event::Turn, call), (Chosen(1), Poll('a'))];

    let waiting = (0..EVENT_INTERVAL).flat_map(|polls| turn(polls, ask(&[step(polls)], None, 1)));
    let competing = turn(EVENT_INTERVAL, ask(&[step(EVENT_INTERVAL), B], None, 2));
    play([(OfferEarly(B, 'b'), SendSentinel)].into_iter().chain(waiting).chain(competing));
}

/// Each task is ready again at once, so only the limit of generations ends the wait.
#[test]
fn a_step_that_is_woken_early_waits_for_any_number_of_ready_tasks() {
    const YIELDER: u64 = 1_000;
    for (yielder, wake) in
        [(MAIN, WakeMainEarly), (YIELDER, OfferEarly(Step { task: YIELDER, ..A }, YIELDER))]
    {
        let mut scheduler = Scheduler::default();
        (1..=100).for_each(|task| _ = scheduler.on(Offer(Step { task, ..A }, task)));
        scheduler.on(wake);

        let mut ready = std::collections::VecDeque::new();
        let mut polls = [0; 101];
        for turn in 1.. {
            let Ask(choice) = scheduler.on(Event::Turn) else { panic!("tasks are ready") };
            ready.extend(choice.arrived.iter().map(|step| step.task));
            if ready.contains(&yielder) {
                break;
            }

            // The oldest step gets every other turn.
            let task = if turn % 2 == 0 { ready.pop_front() } else { ready.pop_back() }.unwrap();
            scheduler.on(Chosen(task));
            polls[task as usize] += 1;
            scheduler.on(Offer(Step { task, ..A }, task));
        }
        assert!(polls[1..].iter().all(|polls| *polls >= EVENT_INTERVAL), "{polls:?}");
    }
}

#[test]
fn a_gather_comes_before_the_next_choice() {
    play([
        (GATHER_IS_DUE, Return),
        (Offer(A, 'a'), SendSentinel),
        (Event::Turn, Call::Gather),
        (Event::Turn, SendSentinel),
        (Offer(B, 'b'), Return),
        (Event::Turn, ask(&[A, B], None, 2)),
    ]);
    play([
        (GATHER_IS_DUE, Return),
        (WakeMain, Return),
        (WITH_RIVALS, RepeatMain),
        (WITH_RIVALS, Call::Gather),
        (WITH_RIVALS, ask(&[M], None, 1)),
    ]);
}

#[test]
fn a_closed_scheduler_releases_its_tasks_and_polls_none() {
    play([
        (Offer(A, 'a'), SendSentinel),
        (Offer(B, 'b'), Return),
        (Close(None), Return),
        (Close(Some(2)), Release('b')),
        (Close(Some(2)), Return),
        (Event::Turn, FreeSentinel),
        (Close(Some(1)), Release('a')),
    ]);
}

#[test]
fn only_a_single_new_step_is_obvious() {
    for (arrived, last, candidates, expected) in [
        (vec![A], None, 1, Some(1)),
        (vec![A], None, 2, None),
        (vec![A], Some(M), 2, None),
        (vec![], None, 1, None),
    ] {
        assert_eq!(Choice { arrived, last, candidates }.obvious(), expected);
    }
}

#[test]
#[should_panic(expected = "task 1 is offered while it is held")]
fn the_tasks_of_two_schedulers_cannot_share_one() {
    play([(Offer(A, 'a'), SendSentinel), (Offer(A, 'b'), Return)]);
}

#[test]
fn each_offered_task_is_polled_once_under_any_choices() {
    let mut random = Stream::derive(1, "scheduler");
    for _ in 0..200 {
        let mut scheduler = Scheduler::default();
        let mut unoffered = 1..=8;
        let mut known = Vec::new();
        let mut polled = Vec::new();

        while scheduler.has_sentinel() || !unoffered.is_empty() {
            if !scheduler.has_sentinel() || random.below(2) == 0 {
                if let Some(task) = unoffered.next() {
                    let step = Step { task, ..A };
                    scheduler.on(if random.below(3) == 0 {
                        OfferEarly(step, task)
                    } else {
                        Offer(step, task)
                    });
                }
            } else if let Ask(choice) = scheduler.on(Event::Turn) {
                known.extend(choice.arrived);
                let chosen = known.swap_remove(random.below(known.len() as u64) as usize).task;
                assert_eq!(scheduler.on(Chosen(chosen)), Poll(chosen));
                polled.push(chosen);
                scheduler.on(Polled { is_gather_due: random.below(2) == 0 });
                scheduler.on(EndOfTurn);
            }
        }
        assert!(polled.len() == 8 && (1..=8).all(|task| polled.contains(&task)), "{polled:?}");
    }
}
