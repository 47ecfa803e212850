//! A body has the subscriber, files and thread that it has under `#[tokio::test]`, and only one of its runs prints.

use crate::outputs::{AS_PROCESS, USED_COPIES, assert_has, assert_lacks, output_in};

const KINDS: [(&str, &str); 2] = [("SIM_TOKIO", "task"), ("SIM_TOKIO", "process")];

#[track_caller]
fn output(test: &str, variables: &[(&str, &str)], passes: bool) -> String {
    output_in(".".as_ref(), &format!("surroundings::user::{test}"), variables, passes)
}

#[test]
fn a_missing_runtime_is_not_the_panic_or_error_that_a_body_expects() {
    for test in ["caught_panic", "expected_error", "caught_panic_beside_sim_io"] {
        assert_has(&output(test, &[], false), &["an overdraft was accepted"]);
    }
}

#[test]
fn the_subscriber_of_a_body_sees_its_events_and_so_does_the_run() {
    for kind in KINDS {
        let text = output("global_subscriber", &[kind, ("SIM_SEED", "1"), ("SIM_LOGS", "1")], true);
        assert_has(&text, &["logs in"]);
        output("global_subscriber", &[kind], true);
        output("scoped_subscriber", &[kind], true);
    }
    output("span_of_outer_attribute", &[], true);
}

#[test]
fn a_body_can_read_and_change_the_files_of_its_workspace_in_a_copy() {
    for kind in KINDS {
        assert_lacks(&output("files", &[kind], true), &["warning", USED_COPIES]);
    }
    assert!(std::fs::exists("../../LICENSE").unwrap() && !std::fs::exists("src/new").unwrap());
}

#[test]
fn a_body_has_the_name_and_the_stack_of_its_thread() {
    for kind in KINDS {
        output("thread", &[kind, ("RUST_MIN_STACK", "33554432")], true);
    }
}

#[test]
fn a_backtrace_needs_no_process_also_in_a_test_that_fails() {
    let text = output("backtrace", &[], false);
    let frame = text.split("the first frame is at ").nth(1).and_then(|rest| rest.lines().next());
    assert!(frame.is_some_and(|frame| frame.contains("surroundings.rs:")), "{text}");
    assert_has(&text, &["SIM_TOKIO=task"]);
    assert_lacks(&text, &[AS_PROCESS, "note: the test has looked for", USED_COPIES]);
}

#[test]
fn a_failure_for_the_date_says_so() {
    assert_has(&output("recent", &[], false), &["passes on today's date", "start_date = \""]);
    output("dated", &[], true);
    assert_lacks(&output("caught_panic", &[], false), &["date"]);
}

#[test]
fn a_real_file_that_a_body_misses_is_copied_and_named() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let path = file.path().to_str().unwrap();
    let note = format!("{USED_COPIES}: {path}\n");

    for kind in KINDS {
        let variables = [("FILE", path), kind];
        assert_has(&output("needs_file", &variables, true), &[&note]);
        assert_has(&output("expects_no_file", &variables, false), &[&note]);
        assert_lacks(&output("removes_file", &variables, true), &["warning"]);
        assert!(file.path().exists());
    }
    output("panics_without_file", &[("FILE", path)], false);
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the socket is meant to be real")]
fn a_file_that_cannot_be_copied_is_named() {
    let file = tempfile::Builder::new().make(|path| std::os::unix::net::UnixListener::bind(path)).unwrap();
    let path = file.path().to_str().unwrap();

    for kind in KINDS {
        let variables = [("FILE", path), kind];
        assert_has(&output("needs_file", &variables, false), &[&format!("has looked for {path}")]);
        assert_has(&output("expects_no_file", &variables, true), &[&format!("the simulation lacks {path}")]);
    }
    let text = output("panics_without_file", &[("FILE", path)], false);
    assert_has(&text, &["not the panic that `#[should_panic]` expects"]);
}

#[test]
#[ignore = "slow"]
fn slow_only_the_failing_run_prints_or_else_the_first() {
    // The story of a node process also quotes its lines.
    let prints = |text: &str| text.lines().filter(|line| line.starts_with("the order is")).count();
    for kind in KINDS {
        let text = output("prints_and_passes", &[kind], true);
        assert!(prints(&text) == 1 && text.contains("the order is [0, 1]"), "{text}");

        let text =
            output("prints_and_fails", &[kind, ("SIM_SUMMARY", "/dev/null"), ("SIM_SHRINK", "1")], false);
        assert!(prints(&text) == 1 && text.contains("the order is [1, 0]"), "{text}");
    }
    for (test, variable, passes) in [
        ("prints_and_fails", ("SIM_SEEDS", "50"), false),
        ("prints_before_a_thread", ("SIM_SEED", "1"), true),
        ("cluster_prints", ("SIM_SEEDS", "5"), true),
    ] {
        let text = output(test, &[variable], passes);
        assert_eq!(prints(&text), 1, "{text}");
    }
}

#[allow(clippy::disallowed_methods, reason = "users call these")]
mod user {
    use std::backtrace::Backtrace;
    use std::panic::AssertUnwindSafe;
    use std::sync::{Arc, LazyLock, Mutex};
    use std::time::{Duration, SystemTime};
    use std::{env, fs, io};

    use futures::FutureExt;
    use sim_tokio::{Simulation, on_tokio_task};
    use tokio::time::sleep;

    const MS: Duration = Duration::from_millis(1);

    /// The defect: it should panic at an overdraft.
    async fn withdraw(balance: u32, amount: u32) -> u32 {
        drop(sleep(MS));
        balance.saturating_sub(amount)
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn caught_panic() {
        assert!(AssertUnwindSafe(withdraw(5, 10)).catch_unwind().await.is_err(), "an overdraft was accepted");
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn caught_panic_beside_sim_io() {
        sim_tokio::time::sleep(MS).await;
        assert!(AssertUnwindSafe(withdraw(5, 10)).catch_unwind().await.is_err(), "an overdraft was accepted");
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn expected_error() {
        let result = tokio::runtime::Handle::try_current().map(|runtime| runtime.spawn(withdraw(5, 10)));
        assert!(result.is_err(), "an overdraft was accepted");
    }

    #[derive(Clone, Default)]
    struct Log(Arc<Mutex<Vec<u8>>>);

    /// Receives the events of a global subscriber.
    static LOG: LazyLock<Log> = LazyLock::new(Log::default);

    impl io::Write for Log {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().unwrap().write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    impl Log {
        fn subscriber(&self) -> tracing::Dispatch {
            let log = self.clone();
            let plain = tracing_subscriber::fmt().without_time().with_target(false).with_ansi(false);
            plain.with_writer(move || log.clone()).into()
        }

        async fn check(&self, outer_span: &str) {
            self.0.lock().unwrap().clear();
            let _entered = tracing::info_span!("session", user = 7).entered();
            tokio::spawn(async { tracing::info!("logs in") }).await.unwrap();
            tracing::debug!("below the level of the subscriber");

            let text = String::from_utf8(std::mem::take(&mut self.0.lock().unwrap())).unwrap();
            assert_eq!(text, format!(" INFO {outer_span}session{{user=7}}: logs in\n"));
        }
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn global_subscriber() {
        tracing::info!("before there is a subscriber");
        let _ = tracing::dispatcher::set_global_default(LOG.subscriber());
        LOG.check("").await;
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn scoped_subscriber() {
        let log = Log::default();
        let _default = tracing::dispatcher::set_default(&log.subscriber());
        log.check("").await;
    }

    /// As `#[traced_test]` does it below our attribute, whose expansion is written out here.
    #[test]
    #[ignore = "its caller runs it"]
    fn span_of_outer_attribute() {
        use sim_tokio::attribute::{Settings, run};
        use sim_tokio::runner::testing::Test;

        tracing::dispatcher::set_global_default(LOG.subscriber()).unwrap();
        let _entered = tracing::info_span!("test").entered();
        let test = Test {
            name: "span_of_outer_attribute",
            module: module_path!(),
            package: "sim-tokio",
            file: file!(),
            is_integration_test: true,
            seeds: 3,
            check_determinism: 0,
            accept: &[],
        };
        let package_folder = env!("CARGO_MANIFEST_DIR");
        let settings = Settings {
            flavor: None,
            start_date: None,
            simulated: None,
            names_seeds: true,
            package_folder,
            build_folders: [None; 2],
        };
        run(&test, || LOG.check("test:"), settings);
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn files() -> io::Result<()> {
        assert_eq!(env::current_dir()?, fs::canonicalize(env!("CARGO_MANIFEST_DIR"))?);
        assert!(tokio::fs::read_to_string("../../LICENSE").await?.starts_with("MIT"));

        fs::remove_file("../../LICENSE")?;
        assert!(!fs::exists("../../LICENSE")?);
        fs::File::create_new("src/new")?;
        fs::File::create_new(concat!(env!("OUT_DIR"), "/new in each seed"))?;
        fs::File::create_new(concat!(env!("CARGO_TARGET_TMPDIR"), "/new in each seed")).map(drop)
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn thread() {
        fn descend(depth: u32) -> u32 {
            let frame = std::hint::black_box([1_u8; 10_000]);
            if depth == 0 { 0 } else { descend(depth - 1) + u32::from(frame[0]) }
        }

        assert_eq!(std::thread::current().name(), Some("surroundings::user::thread"));
        assert_eq!(descend(1_000), 1_000);
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn backtrace() {
        let stack = Backtrace::force_capture().to_string();
        tokio::fs::write("after the backtrace", "").await.unwrap();
        // On AArch64, std also shows the frames that take the backtrace.
        let mut places = stack.lines().map(str::trim).filter(|line| line.starts_with("at "));
        panic!("the first frame is {}", places.find(|place| !place.contains("/library/std/")).unwrap());
    }

    fn days_since_1970() -> u64 {
        SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() / 86_400
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn recent() {
        assert!(days_since_1970() > 53 * 365, "the certificate is not valid yet");
    }

    #[sim_tokio::test(seeds = 2, start_date = "2024-02-29")]
    #[ignore = "its caller runs it"]
    async fn dated() {
        assert_eq!(days_since_1970(), 19_782);
    }

    async fn read_file() -> io::Result<Vec<u8>> {
        tokio::fs::read(env::var("FILE").unwrap()).await
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn needs_file() {
        read_file().await.unwrap();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn expects_no_file() {
        read_file().await.unwrap_err();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn removes_file() {
        let path = env::var("FILE").unwrap();
        fs::write(&path, "new").unwrap();
        fs::remove_file(&path).unwrap();
        assert!(!fs::exists(path).unwrap());
    }

    #[sim_tokio::test(seeds = 2)]
    #[should_panic]
    #[ignore = "its caller runs it"]
    async fn panics_without_file() {
        read_file().await.unwrap();
    }

    async fn print_order() -> [u8; 2] {
        let (sender, mut receiver) = tokio::sync::mpsc::unbounded_channel();
        for (number, sender) in (0..).zip([sender.clone(), sender]) {
            tokio::spawn(async move { sender.send(number) });
        }
        let order = [receiver.recv().await.unwrap(), receiver.recv().await.unwrap()];
        println!("the order is {order:?}");
        order
    }

    #[sim_tokio::test(seeds = 10)]
    #[ignore = "its caller runs it"]
    async fn prints_and_passes() {
        print_order().await;
    }

    #[sim_tokio::test(seeds = 50)]
    #[ignore = "its caller runs it"]
    async fn prints_and_fails() {
        if print_order().await != [0, 1] {
            panic!("the second task was first");
        }
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn prints_before_a_thread() {
        print_order().await;
        std::thread::spawn(|| {}).join().unwrap();
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    fn cluster_prints() -> Simulation {
        Simulation::new("prints").workloads(1, |_| on_tokio_task(print_order().map(drop)))
    }
}
