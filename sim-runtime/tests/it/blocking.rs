//! Code that blocks or spins in a poll, which stops the clock: it has to come back all the same.
#![cfg(all(target_os = "linux", target_env = "gnu"))]
#![allow(clippy::disallowed_methods, reason = "that is what is tested")]

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Arc, Condvar, Mutex};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use sim_runtime::schedule::Schedule;
use sim_runtime::time::{self, sleep};
use sim_runtime::verdict::Category;
use sim_runtime::{Handle, Options, World, spawn, yield_now};

fn ms(n: u64) -> Duration {
    Duration::from_millis(n)
}

/// Runs `f` on another thread, which is given up after a minute.
fn in_a_minute<R: Send + 'static>(f: impl FnOnce() -> R + Send + 'static) -> R {
    let (tell, told) = channel();
    thread::spawn(move || tell.send(f()));
    told.recv_timeout(Duration::from_secs(60)).expect("it returns within a minute")
}

/// Nothing held back.
fn exact() -> Options {
    Options { hold_per_million: 0, long_hold_per_million: 0, ..Options::default() }
}

fn recv_timeout() {
    let (_tell, told) = channel::<()>();
    assert_eq!(told.recv_timeout(ms(30)), Err(RecvTimeoutError::Timeout));
}

fn wait_timeout() {
    let (lock, condition) = (Mutex::new(()), Condvar::new());
    let held = lock.lock().expect("nobody panicked");
    assert!(condition.wait_timeout(held, ms(30)).expect("nobody panicked").1.timed_out());
}

fn spin_on_instant() {
    let begun = Instant::now();
    while begun.elapsed() < ms(30) {}
}

fn spin_on_system_time() {
    let begun = SystemTime::now();
    while begun.elapsed().expect("it goes forward") < ms(30) {}
}

fn spin_on_virtual_instant() {
    let begun = time::Instant::now();
    while begun.elapsed() < ms(30) {}
}

#[test]
fn waits_of_std_end_when_their_time_is_up() {
    let waits: [(&str, fn()); 7] = [
        ("recv_timeout", recv_timeout),
        ("wait_timeout", wait_timeout),
        ("park_timeout", || thread::park_timeout(ms(30))),
        ("sleep", || thread::sleep(ms(30))),
        ("a loop on Instant", spin_on_instant),
        ("a loop on SystemTime", spin_on_system_time),
        ("a loop on sim_runtime's Instant", spin_on_virtual_instant),
    ];
    for (name, wait) in waits {
        let took = in_a_minute(move || {
            let mut world = World::new(1, exact());
            let took = world.run(async move {
                let begun = time::Instant::now();
                wait();
                begun.elapsed()
            });
            assert_eq!(world.finish().findings.failures, []);
            took.expect("the run goes to its end")
        });
        assert!((ms(30)..ms(31)).contains(&took), "{name} took {took:?}");
    }
}

#[test]
fn a_loop_that_waits_for_an_hour_ends_too() {
    let took = in_a_minute(|| {
        World::new(1, exact()).run(async {
            let begun = Instant::now();
            while begun.elapsed() < Duration::from_secs(3_600) {}
            begun.elapsed().as_secs()
        })
    });
    assert_eq!(took, Some(3_600));
}

#[test]
fn clocks_stand_still_while_a_program_works() {
    World::new(1, exact())
        .run(async {
            let begun = Instant::now();
            assert!((0..9_000).all(|_| begun.elapsed().is_zero()));
        })
        .expect("the run goes to its end");
}

#[test]
fn timers_that_come_due_meanwhile_fire_late_and_in_order() {
    let fired = in_a_minute(|| {
        let fired = Rc::new(RefCell::new(Vec::new()));
        let note = fired.clone();
        World::new(1, Options { schedule: Schedule::Fifo, ..exact() })
            .run(async move {
                for deadline_ms in [30, 1, 10_000, 20, 40_000] {
                    let note = note.clone();
                    drop(spawn(async move {
                        sleep(ms(deadline_ms)).await;
                        note.borrow_mut().push((deadline_ms, Handle::current().now_ns() / 1_000_000));
                    }));
                }
                yield_now().await;
                thread::sleep(Duration::from_secs(20));
                sleep(Duration::from_secs(30)).await;
            })
            .expect("the run goes to its end");
        Rc::into_inner(fired).expect("the world is gone").into_inner()
    });
    let late = [1, 20, 30, 10_000].map(|deadline_ms| (deadline_ms, 20_000));
    assert_eq!((&fired[..4], &fired[4..]), (&late[..], &[(40_000, 40_000)][..]));
}

#[test]
fn the_time_limit_holds_for_blocking_code() {
    let report = in_a_minute(|| {
        let mut world = World::new(1, Options { limit_ns: 1_000_000_000, ..exact() });
        world.run(async {
            thread::sleep(Duration::from_secs(3));
            sleep(ms(1)).await;
        });
        world.finish()
    });
    let first = report.findings.first().expect("it fails");
    assert_eq!((first.category, first.property.as_str()), (Category::Stuck, "time limit"));
    assert_eq!(report.coverage.get("calls that blocked the executor"), 1);
}

#[test]
fn a_wait_takes_its_time_on_the_clock_of_its_node() {
    let took = in_a_minute(|| {
        let mut world = World::new(1, exact());
        let (handle, took) = (world.handle(), Rc::new(Cell::new(None)));
        let tell = took.clone();
        let slow = handle.add_node("slow", move || {
            let tell = tell.clone();
            async move {
                let begun = Instant::now();
                recv_timeout();
                tell.set(Some(begun.elapsed()));
            }
        });
        handle.set_drift(slow, -500_000);
        handle.boot(slow);
        world.run(sleep(ms(100)));
        (took.get(), world.handle().now_ns())
    });
    assert_eq!(took, (Some(ms(30)), 100_000_000));
}

#[test]
fn threads_of_the_program_can_still_wake_it() {
    let got = in_a_minute(|| {
        World::new(1, exact()).run(async {
            let (tell, told) = channel();
            let lock = Arc::new(Mutex::new(0));
            let (its_lock, (locked, is_locked)) = (lock.clone(), channel());
            let worker = thread::spawn(move || {
                let mut held = its_lock.lock().expect("nobody panicked");
                locked.send(()).expect("somebody waits");
                thread::sleep(ms(30));
                *held = 5;
                drop(held);
                thread::sleep(ms(30));
                tell.send(7)
            });
            is_locked.recv().expect("the thread sends");
            let under_lock = *lock.lock().expect("nobody panicked");
            let from_channel = told.recv_timeout(Duration::from_secs(3_600));
            worker.join().expect("it returns").expect("somebody waits");
            (under_lock, from_channel)
        })
    });
    assert_eq!(got, Some((5, Ok(7))));
}

#[test]
fn a_yield_lets_every_ready_task_run_under_each_scheduler() {
    for schedule in [Schedule::Shuffled, Schedule::Fifo, Schedule::Pct { depth: 3, horizon_ms: 1 }] {
        for seed in 0..300 {
            let mut world = World::new(seed, Options { schedule, ..Options::default() });
            let handle = world.handle();
            let node = handle.add_node("n1", || async {
                for yields_by_sleep in [true, false] {
                    let ran = Rc::new(Cell::new(0));
                    for _ in 0..3 {
                        let ran = ran.clone();
                        drop(spawn(async move { ran.set(ran.get() + 1) }));
                    }
                    if yields_by_sleep {
                        sleep(Duration::ZERO).await
                    } else {
                        yield_now().await
                    }
                    assert_eq!(ran.get(), 3);
                }
            });
            handle.boot(node);
            world.run(sleep(ms(100)));
            assert_eq!(world.finish().findings.failures, [], "seed {seed}, {schedule:?}");
        }
    }
}

#[test]
fn a_loop_that_yields_until_a_timer_has_fired_ends() {
    let mut world = World::new(1, exact());
    let took = world.run(async {
        let timer = spawn(sleep(ms(20)));
        while !timer.is_finished() {
            yield_now().await;
        }
        Handle::current().now_ns()
    });
    assert_eq!(world.finish().findings.failures, []);
    assert!(took.is_some_and(|ns| (20_000_000..20_200_000).contains(&ns)), "{took:?}");
}

#[test]
fn a_task_can_yield_right_after_a_long_wait() {
    let mut world = World::new(1, exact());
    let ended = world.run(async {
        for _ in 0..3 {
            thread::sleep(ms(150));
            yield_now().await;
        }
    });
    assert!(ended.is_some(), "{:?}", world.finish().findings.first());
}
