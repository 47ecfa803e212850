//! The life of a program with several processes: daemons, kills, copies, and the end of the real processes.
#![allow(unsafe_code, reason = "processes are C's")]

use std::process::Command;
use std::ptr::null_mut;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, thread};

use sim_io::{Cursor, FaultKind, Findings, Invariant, PlanConfig, Scenario, Simulation, View};
use sim_process::{Process, exec};

/// Leaves a stopped child, a daemon in a session of its own and a pipeline, and then prints its id.
const TREE: &str = "sleep 999 & kill -STOP $!; setsid -f sleep 999; sleep 999 | cat & echo $$; sleep 999";

fn shell(script: &str) -> Process {
    exec(Command::new("sh").args(["-ec", script]).env("PATH", "/usr/bin:/bin"))
}

struct OnLine<F>(F, Cursor);

impl<F: Fn(&str) + 'static> Invariant for OnLine<F> {
    fn name(&self) -> &'static str {
        "lines"
    }

    fn observe(&mut self, view: &View<'_>, _: &mut Findings) {
        for event in view.since("stdout", &mut self.1) {
            self.0(event.text("line").unwrap());
        }
    }
}

/// The lines and failures of the first `count` seeds.
fn run(simulation: Simulation, count: u64) -> (Vec<String>, Vec<String>) {
    let lines = Arc::new(Mutex::new(Vec::new()));
    let shared = lines.clone();
    let add = move |line: &str| shared.lock().unwrap().push(line.to_owned());
    let simulation = simulation.invariant(move || OnLine(add.clone(), Cursor::default()));
    let failures = (1..=count)
        .filter_map(|seed| Some(simulation.run_seed(seed).findings.first()?.evidence.clone()))
        .collect();
    // SAFETY: a null pointer stands for no status.
    let child = unsafe { libc::waitpid(-1, null_mut(), libc::WNOHANG | libc::__WALL) };
    assert_eq!(child, -1, "a real process is left");
    (lines.lock().unwrap().clone(), failures)
}

#[sim_io::test]
fn a_daemon_goes_on_only_if_the_first_process_succeeds() {
    let exiting = |status: i32| {
        let script = format!("(sleep 3; echo daemon) & exit {status}");
        run(Simulation::new("daemon").workloads(1, move |_| shell(&script)), 1)
    };
    assert_eq!(exiting(0), (vec!["daemon".to_owned()], vec![]));
    let (lines, failures) = exiting(3);
    assert!(lines.is_empty() && failures[0].contains("exit status 3"), "{lines:?} {failures:?}");
}

#[sim_io::test]
fn the_failure_of_a_daemon_fails_the_run() {
    let node = |_| shell("setsid -f sh -c 'sleep 1; exit 4'");
    let (_, failures) = run(Simulation::new("daemon").workloads(1, node), 1);
    assert!(failures[0].contains("exit status 4"), "{failures:?}");
}

#[sim_io::test(seeds = 1)]
#[should_panic(expected = "n1 reports \"a child process crashed\"")]
fn checks_see_the_crashes_of_children() -> Simulation {
    Simulation::new("crashes")
        .workloads(1, |_| shell("for _ in 1 2; do sh -c 'kill -ABRT $$' || :; done"))
        .invariant(|| sim_io::checks::at_most_once("a child process crashed", "signal"))
}

#[sim_io::test]
fn a_sleeping_child_that_linux_has_killed_is_noticed() {
    let kill_sleeper = |_: &str| {
        let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
        let children = read("/proc/thread-self/children");
        let sleeper =
            children.split(' ').find(|id| read(&format!("/proc/{id}/cmdline")).contains("sleep\u{0}99999"));
        let id = sleeper.unwrap().parse().unwrap();
        // SAFETY: the process is a child of this thread, and a null pointer stands for no details.
        unsafe {
            libc::kill(id, libc::SIGKILL);
            libc::waitid(libc::P_PID, id as u32, null_mut(), libc::WEXITED | libc::WNOWAIT);
        }
    };
    let simulation = Simulation::new("lost")
        .workloads(1, |_| shell("sleep 99999 & sleep 1; echo started; sleep 1; sleep 1; wait $!"))
        .invariant(move || {
            OnLine(move |line: &str| sim_guard::unwatched(|| kill_sleeper(line)), Cursor::default())
        });
    let (_, failures) = run(simulation, 1);
    assert!(failures[0].contains("a SIGKILL that the simulation has not sent"), "{failures:?}");
}

#[sim_io::test]
fn a_kill_or_power_loss_ends_the_tree() {
    for fault in [FaultKind::Kill, FaultKind::PowerOff] {
        // Every descendant holds the lock.
        let node = |_| shell(&format!("exec 9>lock; flock -n 9; {TREE}"));
        let (ids, failures) =
            run(Simulation::new("tree").processes(1, node).faults(PlanConfig::only(&[fault])), 2);
        assert!(
            failures.is_empty() && ids.len() > 2 && ids.iter().all(|id| id == "1000"),
            "{ids:?} {failures:?}"
        );
    }
}

#[sim_io::test]
fn two_copies_share_the_locks_and_processes_of_their_node() {
    const SCRIPT: &str = "exec 9>lock
        if flock -n 9; then trap 'echo signalled' USR1; echo $$ >pid; while :; do sleep 999 & wait || :; done; fi
        sleep 0.01; kill -USR1 $(cat pid)";
    let simulation = Simulation::new("copies").processes(1, |_| shell(SCRIPT));
    let (lines, failures) = run(simulation.faults(PlanConfig::only(&[FaultKind::StartTwice])), 2);
    assert!(failures.is_empty() && lines.contains(&"signalled".to_owned()), "{lines:?} {failures:?}");
}

#[sim_io::test]
fn programs_in_turn_share_the_machine() {
    let node =
        |_| async { shell("echo $$ >/dev/shm/id").await.and(shell("echo $(cat /dev/shm/id) $$").await) };
    assert_eq!(run(Simulation::new("in turn").workloads(1, node), 1), (vec!["1000 1001".to_owned()], vec![]));
}

#[sim_io::test]
fn no_process_outlives_a_simulator_that_is_killed() {
    // SAFETY: the test runs alone, so it may fork. The other calls take integers and a writable status.
    unsafe {
        libc::prctl(libc::PR_SET_CHILD_SUBREAPER, 1);
        if libc::fork() == 0 {
            let kill = || OnLine(|_: &str| assert_eq!(libc::raise(libc::SIGKILL), 0), Cursor::default());
            Simulation::new("killed").workloads(1, |_| shell(TREE)).invariant(kill).run_seed(1);
            libc::_exit(1);
        }
        // A survivor would block the wait.
        libc::alarm(120);
        let (mut count, mut status) = (0, 0);
        while libc::waitpid(-1, &raw mut status, libc::__WALL) > 0 {
            assert_eq!(status, libc::SIGKILL);
            count += 1;
        }
        assert!(count >= 6, "{count} processes");
    }
}

#[sim_io::test]
#[expect(clippy::disallowed_methods, reason = "the threads and their states are real")]
fn idle_threads_are_parked_and_go_on_afterwards() {
    let main = || {
        let sleep = |seconds| thread::sleep(Duration::from_secs(seconds));
        let sleepers: Vec<_> = (0..60).map(|_| thread::spawn(move || sleep(3))).collect();
        sleep(1);
        assert!((0..1_100).all(|_| std::process::id() == 1_000));
        println!("idle");
        sleepers.into_iter().for_each(|sleeper| sleeper.join().unwrap());
    };
    let check = || {
        let child = fs::read_to_string("/proc/thread-self/children").unwrap();
        let threads = fs::read_dir(format!("/proc/{}/task", child.trim())).unwrap();
        let states = threads.map(|thread| fs::read_to_string(thread.unwrap().path().join("status")).unwrap());
        assert!(states.filter(|status| status.contains("tracing stop")).count() >= 44);
    };
    let simulation = Simulation::new("idle")
        .workloads(1, move |_| sim_process::process(main))
        .invariant(move || OnLine(move |_: &str| sim_guard::unwatched(check), Cursor::default()));
    assert_eq!(run(simulation, 1), (vec!["idle".to_owned()], vec![]));
}
