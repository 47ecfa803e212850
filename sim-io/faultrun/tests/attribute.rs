//! `faultrun test` on an executable that has tests with `#[sim_tokio::test]`. This is that executable, and `user` has its tests.
#![cfg(all(target_os = "linux", target_env = "gnu"))]
#![allow(clippy::disallowed_methods, reason = "the command is real")]

use std::process::Command;

use serde_json::Value;

/// Runs the tests of `user` whose names begin with `names`. Returns the output and the JSON.
#[track_caller]
fn search(seeds: u64, names: &[&str], variables: &[(&str, &str)], status: i32) -> (String, Value) {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_faultrun"));
    command.args(["test", "--json", "result.json", "--jobs", "1", "--seeds", &seeds.to_string(), "--"]);
    command.arg(std::env::current_exe().unwrap()).arg("--ignored");
    command.args(names.iter().map(|name| format!("user::{name}"))).envs(variables.iter().copied());
    command.env_remove("RUST_BACKTRACE").env_remove("CARGO_MANIFEST_DIR");

    let output = command.current_dir(folder.path()).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(status), "{text}");
    (text, serde_json::from_slice(&std::fs::read(folder.path().join("result.json")).unwrap()).unwrap())
}

fn sorted_names(tests: &Value) -> Vec<&str> {
    let mut names =
        Vec::from_iter(tests.as_array().into_iter().flatten().map(|test| test["name"].as_str().unwrap()));
    names.sort_unstable();
    names
}

#[test]
fn correct_bodies_pass() {
    for variables in [&[][..], &[("SIM_TOKIO", "native")], &[("SIM_TOKIO", "process")]] {
        let (text, _) = search(2, &["correct"], variables, 0);
        assert!(!text.contains("warning"), "{text}");
    }
}

#[test]
fn the_tasks_of_a_body_and_of_a_plain_test_beside_it_are_ordered() {
    let (text, result) = search(8, &["correct", "race"], &[], 1);
    assert_eq!(
        sorted_names(&result["tests"]),
        ["user::race_in_a_body", "user::race_in_a_plain_test"],
        "{text}"
    );
}

#[test]
fn a_test_that_needs_its_own_simulation_is_no_failure_and_no_pass() {
    let (text, _) = search(2, &["correct", "simulated"], &[], 0);
    assert!(text.contains("warning: not covered: 3 tests (`user::simulated_"), "{text}");

    let (text, _) = search(2, &["simulated"], &[], 3);
    assert!(text.contains("the command has skipped 3 tests, and run none"), "{text}");
}

#[test]
fn a_plain_test_that_starts_nodes_is_no_failure_and_no_pass() {
    let (text, _) = search(2, &["correct", "plain"], &[], 0);
    assert!(text.contains("warning: not covered: 4 tests (`user::plain_"), "{text}");

    let (text, _) = search(1, &["plain"], &[], 3);
    assert!(text.contains("the command has skipped 4 tests, and run none"), "{text}");
}

#[test]
fn a_plain_test_that_starts_nodes_hides_no_failure() {
    let (text, result) = search(1, &["always_fails", "plain"], &[], 1);
    assert_eq!(sorted_names(&result["tests"]), ["user::always_fails"], "{text}");
}

#[test]
fn a_script_that_stops_at_a_plain_test_with_nodes_is_undecided() {
    let folder = tempfile::tempdir().unwrap();
    let script = r#""$0" --ignored user::correct user::plain_task && false"#;
    let mut command = Command::new(env!("CARGO_BIN_EXE_faultrun"));
    command
        .args(["test", "--seeds", "1", "--", "env", "sh", "-c", script])
        .arg(std::env::current_exe().unwrap());

    let output = command.env_remove("RUST_BACKTRACE").current_dir(folder.path()).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.code() == Some(3) && text.contains("has tried to start a node"), "{text}");
}

#[test]
fn a_failure_that_needs_an_empty_budget_is_a_warning() {
    let (text, result) = search(32, &["empty_budget"], &[], 0);
    assert!(text.contains("can happen: not on today's tokio"), "{text}");
    assert_eq!(sorted_names(&result["warnings"]), ["user::empty_budget"]);
    assert_eq!(result["warnings"][0]["can_happen"], "not_on_tokio");
    assert_eq!(result["runs"], 32);
}

#[test]
fn a_warning_hides_no_other_failure_and_each_says_where_it_can_happen() {
    let (text, result) = search(32, &["empty_budget", "always_fails", "race_in_a_plain_test"], &[], 1);
    assert_eq!(sorted_names(&result["warnings"]), ["user::empty_budget"], "{text}");

    let tests = result["tests"].as_array().unwrap().iter();
    let found =
        Vec::from_iter(tests.map(|test| (test["name"].as_str().unwrap(), test["can_happen"].as_str())));
    let expected =
        [("user::race_in_a_plain_test", Some("with_other_order")), ("user::always_fails", Some("as_it_is"))];
    assert_eq!(found, expected, "{text}");
}

mod user {
    use std::sync::{Arc, Mutex};
    use std::time::Duration;

    use sim_tokio::{Scenario, Simulation, on_tokio, on_tokio_task};

    async fn nap() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }

    async fn race() {
        let log = Arc::new(Mutex::new(Vec::new()));
        let step = |number: u8| {
            let log = log.clone();
            tokio::spawn(async move { log.lock().unwrap().push(number) })
        };
        for task in [1, 2, 3].map(step) {
            task.await.unwrap();
        }
        assert_eq!(*log.lock().unwrap(), [1, 2, 3]);
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn correct_body() {
        nap().await;
    }

    #[sim_tokio::test(seeds = 500)]
    #[ignore = "its caller runs it"]
    async fn correct_body_with_seeds() {
        tokio::spawn(nap()).await.unwrap();
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn race_in_a_body() {
        race().await;
    }

    #[tokio::test]
    #[ignore = "its caller runs it"]
    async fn race_in_a_plain_test() {
        race().await;
    }

    #[tokio::test]
    #[ignore = "its caller runs it"]
    async fn always_fails() {
        assert_eq!(tokio::spawn(async { 1 }).await.unwrap(), 2);
    }

    #[tokio::test]
    #[ignore = "its caller runs it"]
    async fn empty_budget() {
        let is_ready =
            async { futures::FutureExt::now_or_never(tokio::sync::Mutex::new(()).lock()).is_some() };
        assert!(tokio::spawn(is_ready).await.unwrap());
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    fn simulated_cluster() -> Simulation {
        Simulation::new("cluster").workloads(1, |_| on_tokio(nap()))
    }

    #[test]
    #[ignore = "its caller runs it"]
    fn plain_cluster() {
        let report = Simulation::new("cluster").workloads(1, |_| on_tokio(nap())).run_seed(1);
        assert_eq!(report.findings.first().map(|failure| &failure.evidence), None);
    }

    #[test]
    #[ignore = "its caller runs it"]
    fn plain_task_node_on_another_thread() {
        let run = || Simulation::new("cluster").workloads(1, |_| on_tokio_task(nap())).run_seed(1);
        let report = std::thread::spawn(run).join().unwrap();
        assert_eq!(report.findings.first().map(|failure| &failure.evidence), None);
    }

    #[test]
    #[ignore = "its caller runs it"]
    fn plain_program() {
        let program = |_| sim_process::exec(&mut std::process::Command::new("true"));
        let report = Simulation::new("cluster").workloads(1, program).run_seed(1);
        assert_eq!(report.findings.first().map(|failure| &failure.evidence), None);
    }

    #[test]
    #[ignore = "its caller runs it"]
    fn plain_without_a_check() {
        Simulation::new("cluster").workloads(1, |_| on_tokio_task(nap())).run_seed(1);
    }

    #[sim_tokio::test]
    #[should_panic(expected = "left == right")]
    #[ignore = "its caller runs it"]
    async fn simulated_failure() {
        race().await;
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn simulated_time() {
        sim_tokio::time::sleep(Duration::from_millis(1)).await;
    }
}
