//! For each reason why a check can be undecided, a broken program reaches it, and the result is no pass.

use serde_json::{Value, json};
use sim_io::checks::histories::{Model, Options};
use sim_io::checks::{self, Invocation};
use sim_io::{Scenario, Simulation};
use sim_runner::conclusion::{Ending, Evidence};
use sim_runtime::Handle;
use sim_runtime::check::{CheckTable, Reason};
use test_needs::needs;

use crate::project::Project;

const NOT_A_PASS: i32 = 3;
const SERVER: &str = "python3 -IS /cluster/server.py";

/// The result of testing a broken program.
struct Tested {
    status: i32,
    /// The key `checks` of its JSON.
    checks: Value,
}

fn test_broken_program(reason: Reason) -> Tested {
    match reason {
        Reason::NotReached => campaign(crash_before_the_final_check()),
        Reason::NothingToJudge => campaign(suite_that_skips_everything()),
        Reason::Incomplete => campaign(open_lock_with_one_client()),
        Reason::Inconclusive => campaign(suite_that_hides_a_failure()),
        Reason::OverBudget => simulate(register_that_flickers()),
        Reason::Refused => campaign(server_that_refuses_each_create()),
        Reason::RateLimited => campaign(server_that_throttles_after_a_kill()),
    }
}

#[needs(python3)]
#[test]
fn each_reason_is_reached_by_a_broken_program_and_is_no_pass() {
    for &reason in Reason::ALL {
        let Tested { status, checks } = test_broken_program(reason);
        assert_eq!(status, NOT_A_PASS, "{reason:?}: {checks:#}");

        let has_reason = |row: &Value| row["need"] != "optional" && row["example"]["reason"] == json!(reason);
        assert!(checks.as_array().unwrap().iter().any(has_reason), "{reason:?}: {checks:#}");
    }
}

#[test]
fn good_runs_make_up_only_for_a_run_that_saw_nothing() {
    for &reason in Reason::ALL {
        // A harmless reason comes first, both in the campaign and in the run.
        let simulation = Simulation::new("rare").workloads(1, move |_| async move {
            let world = Handle::current();
            let check = world.check("data");
            check.held(1, "item");

            if world.seed() <= 2 {
                check.undecided(Reason::NothingToJudge, "no items");
            }
            if world.seed() == 2 {
                check.undecided(reason, "the symptom");
            }
        });
        let mut checks = CheckTable::default();
        (1..=5).for_each(|seed| checks.add(seed, &simulation.run_seed(seed).findings));

        let conclusion = Evidence { runs: 5, checks, ..Evidence::default() }.conclude();
        let saw_nothing = [Reason::NotReached, Reason::NothingToJudge, Reason::Incomplete].contains(&reason);
        assert_eq!(conclusion.ending == Ending::Passed, saw_nothing, "{reason:?}");
        assert_eq!(conclusion.explanation(None).concat().contains("the symptom"), !saw_nothing, "{reason:?}");
    }
}

#[test]
fn the_manual_lists_each_reason() {
    let page = include_str!("../../../docs/reference/verdicts.md");
    for reason in Reason::ALL {
        let name = json!(reason);
        assert!(page.contains(&format!("\n| `{}` |", name.as_str().unwrap())), "{name}");
    }
}

fn campaign(project: Project) -> Tested {
    let ended = project.run("campaign --seeds 1 --json -");
    let result: Value = serde_json::from_str(&ended.stdout).expect(&ended.stderr);
    Tested { status: ended.status, checks: result["checks"].clone() }
}

fn simulate(simulation: Simulation) -> Tested {
    let evidence = Evidence::of_run(&simulation.run_seed(1));
    let status = match evidence.conclude().ending {
        Ending::Passed => 0,
        Ending::Failed => 1,
        Ending::NotAPass => NOT_A_PASS,
    };
    Tested { status, checks: json!(evidence.checks) }
}

fn cluster(command: &str, keys: &str) -> Project {
    Project::new(&format!("services: {{app: {{command: {command}}}}}\nx-faultrun: {{faults: none, {keys}}}"))
}

/// The crash is a known failure, so it fails no run. But it ends each of them early.
fn crash_before_the_final_check() -> Project {
    cluster("sh -c 'sleep 30; echo out of memory; exit 1'", "check: 'true', known: [out of memory]")
}

fn suite_that_skips_everything() -> Project {
    cluster("sleep 1d", "tests: echo 2 skipped in 0.01s")
}

fn suite_that_hides_a_failure() -> Project {
    cluster("sleep 1d", "tests: sh suite.sh").with("suite.sh", "echo '--- FAIL: TestGet (0.00s)'")
}

/// The lock is granted to whoever asks, which a single client cannot notice.
fn open_lock_with_one_client() -> Project {
    Project::scripted("workload: lock, operations: 4", "ok")
}

/// Six writes overlap, and the register changes its value seven times. No key of a cluster file lowers the budget of the search,
/// so this is a Rust simulation.
fn register_that_flickers() -> Simulation {
    let client = |_| async {
        let writes: Vec<_> = (0..6).map(|process| Invocation::begin(process, "write", process % 2)).collect();
        for nth in 0..7 {
            Invocation::begin(6, "read", ()).ok(nth % 2);
        }
        writes.into_iter().zip(0..).for_each(|(write, process)| write.ok(process % 2));
    };
    let check = || checks::history(Model::Register, Options::default().budget(5));
    Simulation::new("register").workloads(1, client).invariant(check)
}

fn server_that_refuses_each_create() -> Project {
    cluster(SERVER, "duration: 1s").with("server.py", include_str!("reasons/refuses.py"))
}

fn server_that_throttles_after_a_kill() -> Project {
    cluster(SERVER, "first_start: fresh, duration: 6s, recovery_timeout: 5s")
        .edited("faults: none", "faults: [kill]")
        .with("server.py", include_str!("reasons/throttles.py"))
}
