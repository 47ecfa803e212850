//! Which bodies reach the real machine, and that no value of a task node does.
#![allow(clippy::disallowed_methods, reason = "the files and sockets are meant to be real")]

use std::fs;
use std::net::TcpListener;

use crate::outputs::{ON_REAL_MACHINE, assert_has, assert_lacks, output_in};

/// Runs a test in a folder with the file `keep`, beside a real server and a real file elsewhere. Returns its output, and whether it has
/// changed the folder or reached the server.
#[track_caller]
fn run(test: &str, passes: bool) -> (String, bool) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("keep"), "real").unwrap();
    let outside = tempfile::NamedTempFile::new().unwrap();
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    server.set_nonblocking(true).unwrap();

    let address = server.local_addr().unwrap().to_string();
    let variables = [("SERVER", address.as_str()), ("FILE", outside.path().to_str().unwrap())];
    let text = output_in(folder.path(), &format!("real_machine::user::{test}"), &variables, passes);

    let is_kept = fs::read(folder.path().join("keep")).is_ok_and(|bytes| bytes == b"real");
    let is_unchanged = is_kept && folder.path().read_dir().unwrap().count() == 1;
    (text, !is_unchanged || server.accept().is_ok())
}

#[test]
fn a_body_stays_in_its_node_if_it_uses_the_runtime_or_writes_or_lacks_nothing() {
    for (test, passes) in [
        ("cleans_up_and_fails", false),
        ("lacks_file_after_a_write", false),
        ("lacks_file_after_a_timer", false),
        ("lacks_file_after_a_timer_in_a_process", false),
        ("lacks_server_of_tokio", false),
        ("writes_beside_a_thread", true),
        ("calls_sim_io_and_spawns", true),
    ] {
        let (text, has_changed_machine) = run(test, passes);
        assert!(!has_changed_machine, "{test}: {text}");
        assert_lacks(&text, &[ON_REAL_MACHINE]);
    }
}

#[test]
fn a_body_without_a_runtime_keeps_its_way_to_the_real_machine_and_says_so() {
    for (test, why) in [
        ("calls_sim_io", "it calls `sim-io`"),
        ("calls_sim_io_after_a_thread", "it calls `sim-io`"),
        ("lacks_file", "without a file or a server"),
        ("lacks_server", "without a file or a server"),
    ] {
        let (text, has_changed_machine) = run(test, true);
        assert!(has_changed_machine, "{test}: {text}");
        assert_has(&text, &[ON_REAL_MACHINE, why]);
    }
}

#[test]
fn a_guard_that_leaves_a_task_node_changes_nothing_real() {
    for test in ["returned", "shared", "sent_to_a_script", "kept_beside_the_simulation"] {
        let (text, has_changed_machine) = run(test, true);
        assert!(!has_changed_machine, "{test}: {text}");
    }
    assert_has(&run("returned", true).0, &["socket on the real machine, beside a task node"]);
}

#[test]
fn a_script_beside_task_nodes_can_write_real_files() {
    assert!(run("script_writes", true).1);
}

mod user {
    use std::cell::RefCell;
    use std::net::TcpStream;
    use std::process::Command;
    use std::sync::{Arc, Mutex};
    use std::time::Duration;
    use std::{env, fs, thread};

    use sim_tokio::{Node, Simulation, on_tokio_task};

    const MS: Duration = Duration::from_millis(1);

    fn read_and_clean_up() {
        fs::read(env::var("FILE").unwrap()).unwrap();
        let _ = fs::remove_file("keep");
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn cleans_up_and_fails() {
        fs::remove_file("keep").unwrap();
        "80a".parse::<u16>().unwrap();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn lacks_file_after_a_write() {
        let _ = fs::remove_file("no such file");
        read_and_clean_up();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn lacks_file_after_a_timer() {
        tokio::time::sleep(MS).await;
        read_and_clean_up();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn lacks_file_after_a_timer_in_a_process() {
        thread::spawn(|| {}).join().unwrap();
        tokio::time::sleep(MS).await;
        read_and_clean_up();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn lacks_server_of_tokio() {
        tokio::net::TcpStream::connect(env::var("SERVER").unwrap()).await.unwrap();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn writes_beside_a_thread() {
        thread::spawn(|| fs::write("new", "")).join().unwrap().unwrap();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn calls_sim_io_and_spawns() {
        fs::write("new", "").unwrap();
        sim_tokio::time::sleep(MS).await;
        tokio::spawn(async {});
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn calls_sim_io() {
        fs::write("new", "").unwrap();
        sim_tokio::time::Instant::now();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn calls_sim_io_after_a_thread() {
        thread::spawn(|| fs::write("new", "")).join().unwrap().unwrap();
        sim_tokio::spawn(async {}).await.unwrap();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn lacks_file() {
        read_and_clean_up();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn lacks_server() {
        TcpStream::connect(env::var("SERVER").unwrap()).unwrap();
    }

    /// Removes its file, which is on the node's disk.
    struct LockFile;

    impl LockFile {
        fn create() -> Self {
            fs::write("keep", "locked").unwrap();
            Self
        }
    }

    impl Drop for LockFile {
        fn drop(&mut self) {
            fs::remove_file("keep").unwrap_or_default();
        }
    }

    /// Has every kind of effect at its drop, and has created nothing before.
    struct Session;

    impl Drop for Session {
        fn drop(&mut self) {
            let _ = fs::write("last words", "");
            let _ = fs::create_dir("archive");
            let _ = fs::rename("keep", "kept");
            let _ = fs::remove_dir_all(env::current_dir().unwrap());
            let _ = TcpStream::connect(env::var("SERVER").unwrap());
            let _ = Command::new("touch").arg("touched").status();
        }
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    fn returned() -> Simulation {
        Simulation::new("guard").workloads(1, |_| async { drop(on_tokio_task(async { Session }).await) })
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    fn shared() -> Simulation {
        let node = |me: Node| async move { me.shared::<RefCell<Vec<Session>>>().borrow_mut().push(Session) };
        Simulation::new("guard").workloads(1, move |me| on_tokio_task(node(me)))
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    fn sent_to_a_script() -> Simulation {
        type Slot = RefCell<Option<LockFile>>;
        let node = |me: Node| async move { drop(me.shared::<Slot>().replace(Some(LockFile::create()))) };
        Simulation::new("guard").workloads(1, move |me| on_tokio_task(node(me))).script(|run| async move {
            sim_tokio::time::sleep(100 * MS).await;
            drop(run.shared::<Slot>().take().unwrap());
        })
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    fn kept_beside_the_simulation() {
        let locks = Arc::new(Mutex::new(Vec::new()));
        let of_node = locks.clone();
        let simulation = Simulation::new("guard").workloads(1, move |_| {
            let locks = of_node.clone();
            on_tokio_task(async move { locks.lock().unwrap().push(LockFile::create()) })
        });
        sim_tokio::Scenario::run_seed(&simulation, 1);
        drop(locks.lock().unwrap().pop().unwrap());
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    fn script_writes() -> Simulation {
        Simulation::new("script").workloads(1, |_| on_tokio_task(async {})).script(|_| async {
            sim_tokio::time::sleep(100 * MS).await;
            fs::write("report", "").unwrap();
        })
    }
}
