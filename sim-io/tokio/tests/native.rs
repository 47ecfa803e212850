//! The attribute where nodes cannot run. On Linux, `SIM_TOKIO=native` asks for the same. Each test starts one of `user`.
#![expect(clippy::disallowed_methods, reason = "these bodies use the real machine")]

use std::process::{Command, Stdio};

const HAS_NODES: bool = cfg!(all(target_os = "linux", target_env = "gnu"));
const RAN_ONCE: &str = "the body has run once, with real files, sockets and time";

/// The bodies of `user` that must fail do so only with this variable, since they are not ignored.
const MAY_FAIL: &str = "MAY_FAIL";

/// The output of a test, which must pass or fail as given.
#[track_caller]
fn output(test: &str, variables: &[(&str, &str)], passes: bool) -> String {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args([&format!("user::{test}"), "--exact", "--show-output"]).stdin(Stdio::null());
    command.envs(HAS_NODES.then_some(("SIM_TOKIO", "native"))).envs(variables.iter().copied());
    let output = command.output().unwrap();

    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(text.contains("running 1 test") && output.status.success() == passes, "{test}: {text}");
    text
}

#[test]
fn a_body_runs_once_with_real_files_and_says_why() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("runs");
    let text = output("appends", &[("FILE", file.to_str().unwrap())], true);

    assert_eq!(std::fs::read(file).unwrap(), b"x");
    let why = if HAS_NODES { "`SIM_TOKIO=native`" } else { "a node needs Linux with glibc" };
    assert!(text.contains(RAN_ONCE) && text.contains(why), "{text}");
}

#[test]
fn the_arguments_of_tokio_take_effect() {
    for test in ["paused", "workers", "local"] {
        assert!(output(test, &[], true).contains(RAN_ONCE));
    }
}

#[test]
fn a_panic_or_an_error_fails_the_test() {
    for (test, words) in [("panics", "the price is wrong"), ("returns_error", "Error: \"broken\"")] {
        let text = output(test, &[(MAY_FAIL, "1")], false);
        assert!(text.contains(words), "{text}");
    }
}

#[test]
fn a_body_for_sim_io_gets_its_seeds() {
    assert!(output("sleeps_in_sim_io", &[], true).contains("runs as under `#[sim_io::test]`"));
    assert!(output("sleeps_in_sim_io", &[(MAY_FAIL, "1")], false).contains("reproduce: SIM_SEED="));
    assert!(output("needs_both", &[(MAY_FAIL, "1")], false).contains("help: add `seeds = 100`"));
}

#[test]
fn a_call_of_sim_io_is_noticed_whatever_the_failure_says() {
    let may_fail = (MAY_FAIL, "1");
    assert!(output("rewords_panic", &[may_fail], true).contains("runs as under `#[sim_io::test]`"));
    assert!(output("calls_on_thread", &[may_fail], false).contains("help: add `seeds = 100`"));

    if HAS_NODES {
        let text = output("rewords_panic", &[may_fail, ("SIM_TOKIO", "process")], false);
        assert!(text.contains("the body calls `sim-io`, which does not work"), "{text}");
    }
}

#[test]
fn a_test_that_needs_a_simulation_never_runs_without_one() {
    for (test, what) in [
        ("with_seeds", "`seeds`"),
        ("is_checked", "`check_determinism`"),
        ("has_date", "`start_date`"),
        ("expects_panic", "`should_panic`"),
        ("cluster", "a cluster"),
    ] {
        let text = output(test, &[], true);
        let expected = match HAS_NODES {
            false => format!("ignored, {what} needs Linux with glibc"),
            true if test == "cluster" => "1 passed".to_owned(),
            true => format!("stays in the simulation, which its {what} needs"),
        };
        assert!(text.contains(&expected) && !text.contains(RAN_ONCE), "{text}");
    }
}

mod user {
    use std::io::Write;
    use std::time::{Duration, SystemTime};

    use sim_tokio::{Simulation, on_tokio_task};
    use tokio::runtime::Handle;

    const HOUR: Duration = Duration::from_secs(3_600);

    fn may_fail() -> bool {
        std::env::var_os(super::MAY_FAIL).is_some()
    }

    #[sim_tokio::test(seeds = 2)]
    async fn with_seeds() {
        tokio::time::sleep(HOUR).await;
    }

    #[sim_tokio::test(check_determinism = 1, seeds = 1)]
    async fn is_checked() {
        tokio::time::sleep(HOUR).await;
    }

    #[sim_tokio::test(start_date = "1970-01-02")]
    async fn has_date() {
        assert!(SystemTime::UNIX_EPOCH.elapsed().unwrap() < 48 * HOUR);
    }

    #[sim_tokio::test]
    #[should_panic(expected = "on purpose")]
    async fn expects_panic() {
        panic!("on purpose");
    }

    #[sim_tokio::test(seeds = 2)]
    fn cluster() -> Simulation {
        Simulation::new("one").workloads(1, |_| on_tokio_task(async {}))
    }

    #[sim_tokio::test]
    async fn appends() {
        let Some(path) = std::env::var_os("FILE") else { return };
        let open = || std::fs::File::options().append(true).create(true).open(path);
        tokio::task::spawn_blocking(open).await.unwrap().unwrap().write_all(b"x").unwrap();
    }

    #[sim_tokio::test(start_paused = true)]
    async fn paused() {
        tokio::time::sleep(HOUR).await;
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 3)]
    async fn workers() {
        assert_eq!(Handle::current().metrics().num_workers(), 3);
    }

    #[sim_tokio::test(flavor = "local")]
    async fn local() {
        tokio::task::spawn_local(async {}).await.unwrap();
    }

    #[sim_tokio::test]
    async fn panics() {
        assert!(!may_fail(), "the price is wrong");
    }

    #[sim_tokio::test]
    async fn returns_error() -> Result<(), &'static str> {
        if may_fail() { Err("broken") } else { Ok(()) }
    }

    #[sim_tokio::test]
    async fn sleeps_in_sim_io() {
        sim_tokio::time::sleep(HOUR).await;
        assert!(!may_fail());
    }

    #[sim_tokio::test]
    async fn rewords_panic() {
        assert!(!may_fail() || std::panic::catch_unwind(sim_tokio::time::Instant::now).is_ok(), "no clock");
    }

    #[sim_tokio::test]
    async fn calls_on_thread() {
        if may_fail() {
            assert!(tokio::task::spawn_blocking(sim_tokio::time::Instant::now).await.is_ok(), "no clock");
        }
    }

    #[sim_tokio::test]
    async fn needs_both() {
        sim_tokio::time::sleep(HOUR).await;
        if may_fail() {
            tokio::spawn(async {}).await.unwrap();
        }
    }
}
