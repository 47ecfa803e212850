//! The seed orders tokio's tasks, in task nodes and in processes.

use std::collections::BTreeSet;
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;

use sim_tokio::runner::shrink::{Settings, shrink};
use sim_tokio::runtime::decision::DecisionKind;
use sim_tokio::runtime::tokio_order;
use sim_tokio::{Category, Scenario, Simulation, keep_task_order, on_tokio, on_tokio_task, process};
use tokio::runtime::Builder;
use tokio::task::{LocalSet, spawn_local};

#[derive(Clone, Default)]
struct Log(Arc<Mutex<String>>);

impl Log {
    fn note(&self, name: char) {
        self.0.lock().unwrap().push(name);
    }

    fn text(&self) -> String {
        self.0.lock().unwrap().clone()
    }

    async fn one_step(self, name: char) {
        self.note(name);
    }

    async fn two_steps(self, name: char) {
        self.note(name);
        tokio::spawn(async {}).await.unwrap();
        self.note(name);
    }
}

fn order_in<F: Future<Output = ()> + 'static>(seed: u64, program: fn(Log) -> F) -> String {
    let log = Log::default();
    let shared = log.clone();
    let simulation = Simulation::new("orders").workloads(1, move |_| on_tokio_task(program(shared.clone())));
    assert_eq!(simulation.run_seed(seed).findings.first(), None, "seed {seed}");
    log.text()
}

fn orders<F: Future<Output = ()> + 'static>(seeds: u64, program: fn(Log) -> F) -> BTreeSet<String> {
    (1..=seeds).map(|seed| order_in(seed, program)).collect()
}

async fn three_tasks(log: Log) {
    for task in ['a', 'b', 'c'].map(|name| tokio::spawn(log.clone().two_steps(name))) {
        task.await.unwrap();
    }
}

#[test]
fn all_ninety_orders_of_three_tasks_are_reached() {
    let mut reached = BTreeSet::new();
    let has_all = (1..=3_000).any(|seed| reached.insert(order_in(seed, three_tasks)) && reached.len() == 90);
    assert!(has_all, "{} orders", reached.len());
}

#[test]
fn the_main_future_competes_with_tasks() {
    let after_a_task = |log: Log| async move {
        let [first, second] = ['a', 'b'].map(|name| tokio::spawn(log.clone().one_step(name)));
        first.await.unwrap();
        log.note('m');
        second.await.unwrap();
    };
    assert!(orders(60, after_a_task).iter().eq(["abm", "amb", "bam"]));

    let after_a_timer = |log: Log| async move {
        let deadline = tokio::time::Instant::now() + Duration::from_secs(1);
        let sleeper = |log: Log, name| async move {
            tokio::time::sleep_until(deadline).await;
            log.note(name);
        };
        let task = tokio::spawn(sleeper(log.clone(), 'a'));
        sleeper(log, 'm').await;
        task.await.unwrap();
    };
    assert!(orders(30, after_a_timer).iter().eq(["am", "ma"]));
}

#[test]
fn the_tasks_of_a_local_set_are_ordered_too() {
    let program = |log: Log| async move {
        let tasks = async {
            for task in ['a', 'b', 'c'].map(|name| spawn_local(log.clone().one_step(name))) {
                task.await.unwrap();
            }
        };
        LocalSet::new().run_until(tasks).await;
    };
    assert_eq!(orders(80, program).len(), 6);
}

#[sim_tokio::test]
fn seed_1_and_a_node_that_asks_for_it_have_the_native_order() {
    let first_seed = order_in(1, three_tasks);
    let kept = orders(20, |log| async {
        keep_task_order();
        three_tasks(log).await;
    });

    let native = Log::default();
    Builder::new_current_thread().enable_all().build().unwrap().block_on(three_tasks(native.clone()));
    assert_eq!(first_seed, native.text());
    assert_eq!(kept, BTreeSet::from([native.text()]));
}

#[test]
fn a_task_that_is_always_ready_starves_no_other() {
    let program = |log: Log| async move {
        let is_set = Arc::new(AtomicBool::new(false));
        let flag = is_set.clone();
        let spinner = tokio::spawn(poll_fn(move |cx| {
            cx.waker().wake_by_ref();
            if flag.load(Ordering::Relaxed) { Poll::Ready(()) } else { Poll::Pending }
        }));
        tokio::spawn(async move { is_set.store(true, Ordering::Relaxed) });
        tokio::time::timeout(Duration::from_millis(5), spinner).await.unwrap().unwrap();
        log.note('m');
    };
    assert!(orders(40, program).iter().eq(["m"]));
}

#[test]
fn the_seed_decides_the_branch_of_select() {
    let program = |log: Log| async move {
        for _ in 0..32 {
            tokio::select! {
                () = async {} => log.note('a'),
                () = async {} => log.note('b'),
            }
        }
    };
    assert_eq!(orders(5, program).len(), 5);
    assert_eq!(orders(5, program), orders(5, program));
}

const LINE_OF_WRITER: u32 = line!() + 5;

async fn relies_on_order() {
    let log = Log::default();
    let [writer, reader] = [log.clone(), log];
    tokio::spawn(async move { writer.note('w') });
    let reader = tokio::spawn(async move { reader.text() });

    three_tasks(Log::default()).await;
    assert_eq!(reader.await.unwrap(), "w");
}

#[sim_tokio::test]
fn a_failure_is_shrunk_to_one_overtaking_and_names_both_tasks() {
    let in_task = Simulation::new("task").workloads(1, |_| on_tokio_task(relies_on_order()));
    let in_process = Simulation::new("process").workloads(1, |_| on_tokio(relies_on_order()));
    for simulation in [&in_task, &in_process] {
        let seed = (1..=20).find(|seed| simulation.run_seed(*seed).findings.category() == Category::Crash);
        let timeline = simulation.timeline(seed.expect("a seed fails"));

        let told = simulation.tell(&timeline).1.observations().join("\n");
        assert!(
            told.contains("tokio task 2 of n1") && told.contains("ran before tokio task 1 of n1"),
            "{told}"
        );
        if cfg!(debug_assertions) {
            assert!(told.contains(&format!("orders.rs:{LINE_OF_WRITER})")), "{told}");
        }

        let shrunk = shrink(
            simulation,
            timeline,
            &Settings { seeds: 1, many_seeds: 1, ..Settings::default() },
            |_| {},
        );
        let kept = DecisionKind::TokioOrder.pinned_in(&shrunk.expect("it fails").timeline.overrides);
        assert_eq!(kept.map(|kept| kept.len()), Some(1));
    }
}

#[sim_tokio::test]
fn the_tokio_of_an_executable_is_reported_as_not_covered() {
    let warning = |program: std::path::PathBuf| {
        let start =
            move |_| sim_tokio::exec(std::process::Command::new(&program).args(["--list", "no test"]));
        let report = Simulation::new("exec").workloads(1, start).run_seed(2);
        assert!(report.findings.first().is_none(), "{:?}", report.findings);
        tokio_order::warning(&report.coverage)
    };
    assert!(warning(std::env::current_exe().unwrap()).is_some_and(|text| text.contains("program's own")));
    assert_eq!(warning("true".into()), None);
}

#[sim_tokio::test]
fn a_runtime_that_the_program_builds_is_reported_as_not_covered() {
    let warning = |simulation: Simulation| tokio_order::warning(&simulation.run_seed(2).coverage);
    let own = || Builder::new_current_thread().build().unwrap().block_on(three_tasks(Log::default()));

    let of_own = warning(Simulation::new("own").workloads(1, move |_| process(own)));
    assert!(of_own.is_some_and(|text| text.contains("not covered")));
    let job = move |_| on_tokio_task(async move { tokio::task::spawn_blocking(own).await.unwrap() });
    assert!(
        warning(Simulation::new("job").workloads(1, job)).is_some_and(|text| text.contains("not covered"))
    );
    assert_eq!(
        warning(Simulation::new("ours").workloads(1, |_| on_tokio(three_tasks(Log::default())))),
        None
    );
}

#[sim_tokio::test]
fn a_local_set_is_reported_as_not_covered_only_with_a_paused_clock() {
    let warning = |is_paused: bool| {
        let body = move || async move {
            if is_paused {
                tokio::time::pause();
            }
            let task = async { spawn_local(async {}).await.unwrap() };
            LocalSet::new().run_until(task).await;
        };
        let simulation = Simulation::new("local").workloads(1, move |_| on_tokio_task(body()));
        tokio_order::warning(&simulation.run_seed(2).coverage)
    };
    assert!(warning(true).is_some_and(|text| text.contains("`LocalSet` keep tokio's order")));
    assert_eq!(warning(false), None);
}

/// The order of the tasks is noticed two seconds later.
async fn notices_order_late() {
    tokio::time::sleep(Duration::from_secs(1)).await;
    let log = Log::default();
    three_tasks(log.clone()).await;

    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(!log.text().starts_with('c'), "the last task is first");
}

#[sim_tokio::test]
fn a_failure_becomes_certain_at_the_order_of_tokios_tasks() {
    let simulation = Simulation::new("task").workloads(1, |_| on_tokio_task(notices_order_late()));
    let seed = (1..=40).find(|seed| simulation.run_seed(*seed).findings.category() == Category::Crash);

    let story =
        simulation.tell_with_certainty(&simulation.timeline(seed.expect("a seed fails"))).1.to_string();
    assert!(story.contains("\nThe failure became certain at 100"), "{story}");
}

/// `tests/peers/tokio/versions` also runs this with an optimised tokio.
#[test]
#[allow(clippy::disallowed_methods, clippy::disallowed_macros, reason = "they are simulated in a node")]
fn a_runtime_on_a_further_thread_repeats_or_is_undecided() {
    let choose = |log: Log| async move {
        for _ in 0..32 {
            log.note(tokio::select! { () = async {} => 'a', () = async {} => 'b' });
        }
    };
    let program = move |log| {
        let runtime = Builder::new_current_thread().build().unwrap();
        runtime.block_on(runtime.spawn(choose(log))).unwrap();
    };
    let run = || {
        let log = Log::default();
        let shared = log.clone();
        let node = move |_| {
            let log = shared.clone();
            on_tokio_task(async move { std::thread::spawn(move || program(log)).join().unwrap() })
        };
        let report = Simulation::new("own runtime").workloads(1, node).run_seed(1);
        report.findings.first().map_or_else(|| Ok(log.text()), |failure| Err(failure.clone()))
    };

    match run() {
        Ok(choices) => assert_eq!(run(), Ok(choices)),
        Err(failure) => {
            let must_repeat = cfg!(debug_assertions) && std::env::consts::ARCH == "x86_64";
            assert!(!must_repeat, "{failure:?}");
            assert!(
                failure.category == Category::Undecided && failure.evidence.contains("a runtime of its own")
            );
        }
    }
}
