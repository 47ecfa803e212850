//! A Rust test whose checks could not judge is no pass, unless its simulation accepts that.

use std::process::Command;
use std::time::Duration;

use sim_io::checks::histories::{Model, Options};
use sim_io::checks::linearizability::models::kv::{Input, Kv, Output, Value};
use sim_io::checks::{self, Invocation, Operations};
use sim_io::simulation::{Node, Simulation};
use sim_io::time::sleep;
use sim_io::{Category, Scenario};
use sim_runtime::Handle;
use sim_runtime::check::{Reason, State};

const SMALL_BUDGET: u64 = 5;
const ACCEPTED: &str = "undecided: cas-register";

/// Six clients write at once, and the register then changes its value seven times. In seed 1, nothing goes wrong.
async fn use_broken_register() {
    let write = |process: u64| Invocation::begin(process, "write", process % 2);
    if Handle::current().seed() == 1 {
        write(1).ok(1);
        return Invocation::begin(6, "read", ()).ok(1);
    }

    let writes: Vec<_> = (0..6).map(write).collect();
    for nth in 0..7 {
        Invocation::begin(6, "read", ()).ok(nth % 2);
    }
    writes.into_iter().zip(0..).for_each(|(write, process)| write.ok(process % 2));
}

fn broken_register(options: Options) -> Simulation {
    Simulation::new("register")
        .workloads(1, |_| use_broken_register())
        .invariant(move || checks::history(Model::CasRegister, options.clone()))
        .duration(Duration::ZERO)
}

fn hard_to_check() -> Simulation {
    broken_register(Options::default().budget(SMALL_BUDGET))
}

#[test]
fn the_register_is_not_linearizable() {
    let verdict = broken_register(Options::default()).run_seed(2).findings.category();
    assert_eq!(verdict, Category::Linearizability);
}

/// The same fault with 40 writes, which is too much for the default budget.
async fn record_broken_register(me: Node) {
    let operations = me.shared::<Operations<Kv>>();
    let write = |nth: u64| operations.begin("x", Input::Put(Value::Register(nth % 2)));

    let writes: Vec<_> = (0..40).map(write).collect();
    for nth in 0..41 {
        operations.begin("x", Input::Get).returned(Output::Value(Some(Value::Register(nth % 2))));
    }
    writes.into_iter().for_each(|write| write.returned(Output::Written));
}

#[test]
fn a_history_that_is_too_hard_is_over_budget() {
    let recording = Simulation::new("register").workloads(1, record_broken_register).linearizable::<Kv>();
    for simulation in [hard_to_check(), recording] {
        let checks = simulation.run_seed(2).findings.checks();
        assert!(matches!(checks[0].state, State::Undecided(Reason::OverBudget, _)), "{checks:?}");
    }
}

#[sim_io::test(seeds = 20)]
#[should_panic(expected = "not a pass: 19 of 20 runs undecided")]
fn one_run_that_could_be_judged_is_no_pass() -> Simulation {
    hard_to_check()
}

#[sim_io::test(seeds = 2)]
#[should_panic(expected = "add `.known_failure(\"undecided: cas-register\")` to the simulation")]
fn the_test_proposes_the_line_that_accepts_the_check() -> Simulation {
    hard_to_check()
}

#[sim_io::test(seeds = 20)]
fn that_line_makes_the_test_pass() -> Simulation {
    hard_to_check().known_failure(ACCEPTED)
}

#[sim_io::test(seeds = 20)]
#[should_panic(expected = "seed 2: linearizability")]
fn that_line_hides_no_violation() -> Simulation {
    broken_register(Options::default()).known_failure(ACCEPTED)
}

#[sim_io::test(seeds = 1)]
#[should_panic(expected = "seed 1: crash")]
fn that_line_hides_no_failure_that_quotes_it() -> Simulation {
    Simulation::new("quote").workloads(1, |_| async { Err::<(), _>(ACCEPTED) }).known_failure(ACCEPTED)
}

#[sim_io::test(seeds = 2)]
#[should_panic(expected = "no operation succeeded")]
fn a_history_without_an_answer_is_no_pass() -> Simulation {
    let client = |me: Node| async move {
        me.shared::<Operations<Kv>>().begin("x", Input::Put(Value::Register(5))).failed();
    };
    Simulation::new("store").workloads(1, client).linearizable::<Kv>()
}

/// Two clients hold the lock at once, and the check has a wrong name for the first event.
fn misspelt_lock() -> Simulation {
    let client = |_| async {
        tracing::info!("takes the lock");
        sleep(Duration::from_millis(50)).await;
        tracing::info!("releases the lock");
    };
    Simulation::new("lock")
        .workloads(2, client)
        .invariant(|| checks::exclusive("takes lock", "releases the lock"))
}

#[sim_io::test(seeds = 10)]
#[should_panic(expected = "the program has left no events named \"takes lock\"")]
fn releases_alone_do_not_show_that_a_lock_is_exclusive() -> Simulation {
    misspelt_lock()
}

/// For the test below, which runs it in a process of its own.
#[sim_io::test(seeds = 9)]
#[ignore = "it prints a warning"]
fn few_runs_without_the_event() -> Simulation {
    misspelt_lock().observe(|_, world| world.handle().check("snapshots").not_applicable("none was taken"))
}

#[test]
fn a_short_test_passes_and_names_the_checks_that_none_of_its_seeds_contained() {
    let mut command = Command::new(std::env::current_exe().expect("it has a name"));
    command.args(["undecided::few_runs_without_the_event", "--exact", "--ignored"]);
    let output = command.env_remove("SIM_SEED").env_remove("SIM_SEEDS").output().expect("it starts");

    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}");
    for check in ["exclusive (takes lock)", "snapshots: none was taken"] {
        assert!(stderr.contains(&format!("warning: not checked: {check}")), "{stderr}");
    }
}
