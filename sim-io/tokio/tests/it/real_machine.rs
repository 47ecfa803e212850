//! Which bodies reach the real machine, what they can change there, and that no code of a task node changes anything.
#![allow(clippy::disallowed_methods, reason = "the files and sockets are meant to be real")]
#![allow(unsafe_code, reason = "exit handlers and seccomp are C's")]

use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};
use std::{fs, thread};

use test_needs::needs;

use crate::outputs::{BESIDE_REAL_SERVER, ON_REAL_MACHINE, USED_COPIES, assert_has, assert_lacks, output_in};

const KINDS: [(&str, &str); 2] = [("SIM_TOKIO", "task"), ("SIM_TOKIO", "process")];

/// What a test has done.
struct Outcome {
    text: String,
    has_changed_files: bool,
    has_reached_server: bool,
}

#[track_caller]
fn run(test: &str, passes: bool) -> Outcome {
    run_with(test, &[], passes)
}

/// Runs a test beside a real server. Its working folder and the folder `OUTSIDE` have the same entries.
#[track_caller]
fn run_with(test: &str, variables: &[(&str, &str)], passes: bool) -> Outcome {
    let root = tempfile::tempdir().unwrap();
    let [work, outside, temporary] = ["work", "outside", "temporary"].map(|name| root.path().join(name));
    fs::create_dir(&temporary).unwrap();
    for folder in [&work, &outside] {
        fs::create_dir_all(folder.join("folder/empty")).unwrap();
        ["keep", "settings", "folder/inner"]
            .iter()
            .for_each(|name| fs::write(folder.join(name), "real").unwrap());
        symlink("settings", folder.join("link")).unwrap();
    }
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    server.set_nonblocking(true).unwrap();

    let address = server.local_addr().unwrap().to_string();
    let mut variables = variables.to_vec();
    variables.push(("SERVER", &address));
    variables.extend([("OUTSIDE", outside.to_str().unwrap()), ("TMPDIR", temporary.to_str().unwrap())]);

    let before = [state_of(&work), state_of(&outside)];
    let text = output_in(&work, &format!("real_machine::user::{test}"), &variables, passes);
    assert_eq!(temporary.read_dir().unwrap().count(), 0, "{test} has left temporary files: {text}");
    let has_changed_files = before != [state_of(&work), state_of(&outside)];
    Outcome { text, has_changed_files, has_reached_server: server.accept().is_ok() }
}

/// All entries at and below `path`, with their attributes and contents.
fn state_of(path: &Path) -> Vec<(PathBuf, [i64; 7], Vec<u8>)> {
    let Ok(file) = path.symlink_metadata() else { return Vec::new() };
    let attributes = [
        file.mode().into(),
        file.uid().into(),
        file.nlink() as i64,
        file.mtime(),
        file.mtime_nsec(),
        file.ctime(),
        file.ctime_nsec(),
    ];

    let mut state = vec![(path.to_owned(), attributes, fs::read(path).unwrap_or_default())];
    state.extend(path.read_dir().into_iter().flatten().flat_map(|entry| state_of(&entry.unwrap().path())));
    state.sort();
    state
}

impl Outcome {
    #[track_caller]
    fn assert_no_effect(&self) -> &Self {
        assert!(!self.has_changed_files && !self.has_reached_server, "{}", self.text);
        assert_lacks(&self.text, &[ON_REAL_MACHINE, BESIDE_REAL_SERVER]);
        self
    }
}

#[test]
fn a_body_stays_in_its_node_if_it_uses_the_runtime_or_writes_or_lacks_no_server() {
    for (test, passes) in [
        ("cleans_up_and_fails", false),
        ("lacks_server_after_a_write", false),
        ("lacks_server_of_tokio", false),
        ("writes_beside_a_thread", true),
        ("calls_sim_io_and_spawns", true),
    ] {
        run(test, passes).assert_no_effect();
    }
}

#[test]
fn a_body_that_misses_a_real_file_gets_a_copy_and_says_so() {
    for test in
        ["reads_and_cleans_up", "reads_and_cleans_up_before_tokio", "reads_and_cleans_up_in_a_process"]
    {
        let outcome = run(test, true);
        assert_has(&outcome.assert_no_effect().text, &[USED_COPIES, "outside/keep, ", "outside/settings\n"]);
    }
    assert_lacks(&run("looks_for_no_real_file", true).text, &[USED_COPIES]);
}

#[test]
fn each_kind_of_change_reaches_only_the_copy() {
    KINDS.into_iter().for_each(|kind| _ = run_with("changes_copies", &[kind], true).assert_no_effect());
    run("starts_a_program", true).assert_no_effect();
}

#[test]
fn a_body_changes_real_files_if_it_calls_sim_io_or_runs_natively() {
    for test in ["calls_sim_io", "calls_sim_io_after_a_thread"] {
        let outcome = run(test, true);
        assert!(outcome.has_changed_files, "{test}: {}", outcome.text);
        assert_has(&outcome.text, &[ON_REAL_MACHINE, "it calls `sim-io`"]);
    }
    assert!(run_with("changes_natively", &[("SIM_TOKIO", "native")], true).has_changed_files);
}

#[needs(landlock)]
#[test]
fn a_body_beside_a_real_server_can_write_only_to_a_temporary_folder() {
    for (test, passes) in [
        ("server_then_changes", true),
        ("server_then_temporary_files", true),
        ("server_then_late_code", true),
        ("server_in_a_check_of_determinism", true),
        ("server_then_cleanup_then_tokio", false),
    ] {
        let outcome = run(test, passes);
        assert!(outcome.has_reached_server && !outcome.has_changed_files, "{test}: {}", outcome.text);
        assert_has(&outcome.text, &[BESIDE_REAL_SERVER, "without a server"]);
    }
    assert!(run("server_then_sim_io", true).has_changed_files);
}

#[needs(landlock)]
#[test]
fn a_test_beside_a_real_server_writes_its_reports_and_its_coverage() {
    let folder = tempfile::tempdir().unwrap();
    let [summary, profile] = ["summary", "profile"].map(|name| folder.path().join(name));
    let variables = [("SIM_SUMMARY", summary.to_str().unwrap()), ("PROFILE", profile.to_str().unwrap())];

    let outcome = run_with("server_then_failure", &variables, false);
    assert_has(&outcome.text, &[BESIDE_REAL_SERVER]);
    assert_has(&fs::read_to_string(summary).unwrap(), &["the answer is wrong"]);
    assert_eq!(fs::read_to_string(profile).unwrap(), "exit\n".repeat(2), "one for each stage");
}

#[test]
fn a_body_does_not_move_to_a_real_server_without_landlock() {
    let on_old_kernel = || {
        remove_call(libc::SYS_landlock_create_ruleset);
        for test in ["server_then_changes", "server_then_expected_panic"] {
            let outcome = run(test, false);
            assert_has(&outcome.assert_no_effect().text, &["stays in the simulation", "needs Landlock"]);
        }
    };
    thread::spawn(on_old_kernel).join().unwrap();
}

/// Makes a system call fail with ENOSYS in this thread and in everything that it starts.
fn remove_call(number: libc::c_long) {
    let line = |code: u32, jf, k| libc::sock_filter { code: code as u16, jt: 0, jf, k };
    let mut filter = [
        line(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0),
        line(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, 1, number as u32),
        line(libc::BPF_RET | libc::BPF_K, 0, libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32),
        line(libc::BPF_RET | libc::BPF_K, 0, libc::SECCOMP_RET_ALLOW),
    ];
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_mut_ptr() };
    // SAFETY: the program lives until the calls return.
    unsafe {
        assert_eq!(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
        assert_eq!(libc::prctl(libc::PR_SET_SECCOMP, libc::SECCOMP_MODE_FILTER, &raw const program), 0);
    }
}

#[test]
fn a_guard_that_leaves_a_task_node_changes_nothing_real() {
    for test in [
        "returned",
        "shared",
        "sent_to_a_script",
        "dropped_by_a_script",
        "kept_beside_the_simulation",
        "captured",
    ] {
        run(test, true).assert_no_effect();
    }
    assert_has(&run("returned", true).text, &["socket on the real machine, beside a task node"]);
}

#[test]
fn code_that_a_node_leaves_behind_changes_nothing_real() {
    for kind in KINDS {
        run_with("leaves_code", &[kind], true).assert_no_effect();
        let outcome = run_with("leaves_subscriber", &[kind], true);
        assert_has(&outcome.assert_no_effect().text, &["/proc/modules"]);
    }
    run("node_leaves_code", true).assert_no_effect();
    run("node_leaves_handlers_for_a_fork", true).assert_no_effect();
    run("hook_in_a_script", false).assert_no_effect();
    run("hook_in_the_test", false).assert_no_effect();
}

#[test]
fn scripts_invariants_and_code_coverage_write_real_files() {
    assert!(run("script_writes", true).has_changed_files);
    assert!(run("guard_of_a_script_writes", true).has_changed_files);
    assert!(run("invariant_writes", true).has_changed_files);

    for test in ["leaves_code", "node_leaves_code"] {
        let profile = tempfile::NamedTempFile::new().unwrap();
        run_with(test, &[("PROFILE", profile.path().to_str().unwrap()), KINDS[0]], true);
        assert_eq!(fs::read_to_string(profile).unwrap(), "exit\n");
    }
}

/// Registers exit handlers before `main`, as the runtimes for code coverage and the crate `ctor` do.
#[used]
#[unsafe(link_section = ".init_array")]
static BEFORE_MAIN: extern "C" fn() = {
    extern "C" fn write_profile() {
        let path = std::env::var_os("PROFILE").unwrap();
        let mut file = fs::File::options().append(true).create(true).open(path).unwrap();
        std::io::Write::write_all(&mut file, b"exit\n").unwrap();
    }

    extern "C" fn drop_guard() {
        drop(user::DROPPED_AT_EXIT.lock().unwrap().take());
    }

    extern "C" fn register() {
        // SAFETY: the handler is a function of this executable.
        unsafe { libc::atexit(drop_guard) };
        if ["PROFILE", "SIM_ALONE"].iter().all(|name| std::env::var_os(name).is_some()) {
            // SAFETY: the handler is a function of this executable.
            unsafe { libc::atexit(write_profile) };
        }
    }
    register
};

mod user {
    use std::cell::RefCell;
    use std::ffi::{CString, c_int, c_void};
    use std::fs::{File, Permissions};
    use std::io::{ErrorKind, Write};
    use std::net::TcpStream;
    use std::os::unix::ffi::OsStrExt;
    use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
    use std::path::{Path, PathBuf};
    use std::process::{Command, Stdio};
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::sync::{Arc, Mutex};
    use std::time::{Duration, SystemTime};
    use std::{env, fs, io, panic, thread};

    use sim_tokio::{Findings, Invariant, Node, Scenario, Simulation, View, on_tokio_task};

    const MS: Duration = Duration::from_millis(1);

    fn outside() -> PathBuf {
        env::var_os("OUTSIDE").unwrap().into()
    }

    fn connect() {
        TcpStream::connect(env::var("SERVER").unwrap()).unwrap();
    }

    fn read_and_clean_up() {
        assert_eq!(fs::read(outside().join("settings")).unwrap(), b"real");
        fs::remove_file(outside().join("keep")).unwrap();
        fs::remove_file("keep").unwrap();
        assert!(!outside().join("keep").exists());
    }

    /// Tries each kind of change, in the working folder and outside it.
    fn change_all() -> Vec<(&'static str, io::Result<()>)> {
        let change = |folder: PathBuf| {
            let path = |name| folder.join(name);
            let open = |name| File::open(path(name));
            let private = || Permissions::from_mode(0o700);
            let owner = fs::metadata(&folder).map(|it| it.uid()).ok();
            [
                ("create", fs::write(path("new"), "")),
                ("write", fs::write(path("keep"), "changed")),
                ("write through a link", fs::write(path("link"), "changed")),
                (
                    "append",
                    File::options().append(true).open(path("keep")).and_then(|mut it| it.write_all(b"!")),
                ),
                ("truncate", truncate(&path("keep"))),
                ("copy", fs::copy(path("settings"), path("copy")).map(drop)),
                ("mkdir", fs::create_dir(path("archive"))),
                ("chmod", fs::set_permissions(path("keep"), private())),
                ("fchmod", open("settings").and_then(|file| file.set_permissions(private()))),
                ("chown", chown(path("keep"), owner, None)),
                ("set a time", open("keep").and_then(|file| file.set_modified(SystemTime::UNIX_EPOCH))),
                ("link", fs::hard_link(path("keep"), path("hard"))),
                ("symlink", symlink("keep", path("soft"))),
                ("rename", fs::rename(path("keep"), path("kept"))),
                ("remove", fs::remove_file(path("settings"))),
                ("rmdir", fs::remove_dir(path("folder/empty"))),
                ("remove a tree", fs::remove_dir_all(path("folder"))),
            ]
        };
        [PathBuf::from("."), outside()].into_iter().flat_map(change).collect()
    }

    fn truncate(path: &Path) -> io::Result<()> {
        let path = CString::new(path.as_os_str().as_bytes())?;
        // SAFETY: the path ends with a zero.
        if unsafe { libc::truncate(path.as_ptr(), 1) } == 0 {
            Ok(())
        } else {
            Err(io::Error::last_os_error())
        }
    }

    fn assert_all_changes_succeed() {
        for (what, result) in change_all() {
            assert!(result.is_ok(), "{what}: {result:?}");
        }
        assert_eq!(fs::read(outside().join("kept")).unwrap(), b"c");
        assert!(!outside().join("folder").exists());
    }

    fn assert_all_changes_are_denied() {
        for (what, result) in change_all() {
            assert_eq!(result.map_err(|error| error.kind()), Err(ErrorKind::PermissionDenied), "{what}");
        }
    }

    fn shell(line: &str) -> bool {
        Command::new("sh").args(["-c", line]).stderr(Stdio::null()).status().unwrap().success()
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn cleans_up_and_fails() {
        fs::remove_file("keep").unwrap();
        "80a".parse::<u16>().unwrap();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn lacks_server_after_a_write() {
        let _ = fs::remove_file("no such file");
        connect();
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
    async fn reads_and_cleans_up() {
        read_and_clean_up();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn reads_and_cleans_up_before_tokio() {
        read_and_clean_up();
        tokio::spawn(tokio::time::sleep(MS)).await.unwrap();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn reads_and_cleans_up_in_a_process() {
        thread::spawn(read_and_clean_up).join().unwrap();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn looks_for_no_real_file() {
        assert!(!outside().join("absent").exists());
        fs::write(tempfile::tempdir().unwrap().path().join("new"), "").unwrap();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn changes_copies() {
        assert_all_changes_succeed();
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn changes_natively() {
        assert_all_changes_succeed();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn starts_a_program() {
        assert!(shell(r#"cd "$OUTSIDE" && chmod 700 settings && rm keep && rm -r folder"#));
        assert!(!outside().join("keep").exists());
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn server_then_changes() {
        connect();
        assert_all_changes_are_denied();
        thread::spawn(assert_all_changes_are_denied).join().unwrap();
        for line in ["rm keep", "echo > new", "chmod 700 keep", "touch keep", r#"mv keep "$TMPDIR""#] {
            assert!(!shell(line), "{line}");
        }

        let folder = tempfile::tempdir().unwrap();
        let link = folder.path().join("link");
        fs::hard_link(outside().join("keep"), &link).unwrap_err();
        symlink(outside().join("keep"), &link).unwrap();
        fs::write(&link, "").unwrap_err();
        fs::set_permissions(&link, Permissions::from_mode(0o700)).unwrap_err();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn server_then_temporary_files() {
        connect();
        let left_behind = tempfile::tempdir().unwrap().keep();
        let [copy, moved] = ["copy", "moved"].map(|name| left_behind.join(name));

        fs::copy("settings", &copy).unwrap();
        fs::set_permissions(&copy, Permissions::from_mode(0o700)).unwrap();
        File::open(&copy).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        fs::rename(&copy, &moved).unwrap();
        assert!(shell(&format!("echo ! >> {moved:?}")));
        assert_eq!(fs::read(moved).unwrap(), b"real!\n");
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn server_then_late_code() {
        connect();
        leave_code();
        leave_sweeper();
    }

    #[sim_tokio::test(
        seeds = 1,
        check_determinism,
        accept = "environment variable: it::real_machine::user::connect"
    )]
    #[ignore = "its caller runs it"]
    async fn server_in_a_check_of_determinism() {
        connect();
        fs::write("new", "").unwrap_err();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn server_then_cleanup_then_tokio() {
        connect();
        change_all();
        tokio::spawn(async {}).await.unwrap();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn server_then_sim_io() {
        connect();
        sim_tokio::time::sleep(MS).await;
        fs::write("new", "").unwrap();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn server_then_failure() {
        connect();
        panic!("the answer is wrong");
    }

    #[sim_tokio::test(seeds = 2)]
    #[should_panic]
    #[ignore = "its caller runs it"]
    async fn server_then_expected_panic() {
        connect();
    }

    /// Tries each kind of change at its drop.
    struct Cleanup;

    impl Drop for Cleanup {
        fn drop(&mut self) {
            change_all();
        }
    }

    /// Clears the working folder at its drop.
    pub(super) struct Sweeper;

    impl Drop for Sweeper {
        fn drop(&mut self) {
            let _ = fs::write("settings", "swept");
            let _ = fs::create_dir("archive");
            let _ = fs::rename("keep", "kept");
            let _ = fs::remove_dir_all("folder");
        }
    }

    pub(super) static DROPPED_AT_EXIT: Mutex<Option<Sweeper>> = Mutex::new(None);

    fn leave_sweeper() {
        DROPPED_AT_EXIT.lock().unwrap().get_or_insert_with(|| Sweeper);
    }

    /// Leaves exit handlers, a thread-local, a static and a panic hook.
    fn leave_code() {
        unsafe extern "C" {
            fn on_exit(handler: extern "C" fn(c_int, *mut c_void), argument: *mut c_void) -> c_int;
        }
        extern "C" fn at_exit() {
            change_all();
        }
        extern "C" fn with_status(_: c_int, _: *mut c_void) {
            change_all();
        }
        thread_local!(static OF_THREAD: Cleanup = const { Cleanup });
        static OF_PROCESS: Mutex<Option<Cleanup>> = Mutex::new(None);

        // SAFETY: the handlers are functions of this executable.
        assert_eq!(unsafe { [libc::atexit(at_exit), on_exit(with_status, std::ptr::null_mut())] }, [0, 0]);
        OF_THREAD.with(|_| ());
        std::mem::forget(OF_PROCESS.lock().unwrap().replace(Cleanup));
        leave_hook();
    }

    fn leave_hook() {
        let before = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            let _ = fs::write("crash report", info.to_string());
            change_all();
            before(info);
        }));
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    async fn leaves_code() {
        leave_code();
        leave_sweeper();
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn leaves_subscriber() {
        let open = || -> Box<dyn Write> {
            match File::options().append(true).create(true).open("log") {
                Ok(file) => Box::new(file),
                Err(_) => Box::new(io::sink()),
            }
        };
        let spans = tracing_subscriber::fmt::format::FmtSpan::FULL;
        let subscriber =
            tracing_subscriber::fmt().with_max_level(tracing::Level::TRACE).with_span_events(spans);
        let _ = tracing::subscriber::set_global_default(subscriber.with_writer(open).finish());
        tokio::fs::write("new", "").await.unwrap();
        // The simulator reports this lookup with an event of its own.
        fs::read("/proc/modules").unwrap_err();
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    fn node_leaves_code() -> Simulation {
        Simulation::new("late").workloads(1, |_| on_tokio_task(async { leave_code() }))
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    fn node_leaves_handlers_for_a_fork() -> Simulation {
        static IS_REGISTERED: AtomicBool = AtomicBool::new(false);
        extern "C" fn at_fork() {
            fs::write("new", "").unwrap();
        }
        async fn register() {
            // SAFETY: the handler is a function of this executable.
            assert_eq!(unsafe { libc::pthread_atfork(Some(at_fork), Some(at_fork), None) }, 0);
            IS_REGISTERED.store(true, Ordering::Relaxed);
            std::future::pending().await
        }
        Simulation::new("fork").processes(1, |_| on_tokio_task(register())).workloads(1, |_| async {
            sim_tokio::time::sleep(100 * MS).await;
            sim_tokio::process(|| assert!(IS_REGISTERED.load(Ordering::Relaxed))).await
        })
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "its caller runs it"]
    fn hook_in_a_script() -> Simulation {
        Simulation::new("hook").workloads(1, |_| on_tokio_task(async { leave_hook() })).script(|_| async {
            sim_tokio::time::sleep(100 * MS).await;
            assert!(outside().is_relative(), "the script fails");
        })
    }

    /// Its own temporary folder is still removed.
    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    fn hook_in_the_test() {
        let _own = tempfile::tempdir().unwrap();
        Simulation::new("hook").workloads(1, |_| on_tokio_task(async { leave_hook() })).run_seed(1);
        panic!("the test fails");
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

    /// Saves its file, which is on the node's disk, and moves it aside.
    struct Journal;

    impl Journal {
        fn create() -> Self {
            fs::write("keep", "open").unwrap();
            Self
        }
    }

    impl Drop for Journal {
        fn drop(&mut self) {
            let _ = fs::write("keep", "closed");
            let _ = truncate("keep".as_ref());
            let _ = fs::set_permissions("keep", Permissions::from_mode(0o700));
            let _ = fs::rename("keep", "kept");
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

    /// Has a folder that may exist, and a new file.
    struct Workspace;

    impl Workspace {
        fn create() -> Self {
            for _ in 0..2 {
                fs::create_dir_all("folder").unwrap();
            }
            fs::write("state", "open").unwrap();
            Self
        }
    }

    impl Drop for Workspace {
        fn drop(&mut self) {
            let _ = fs::write("state", "closed");
            let _ = fs::rename("folder/inner", "moved");
            let _ = fs::remove_dir_all("folder");
        }
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    fn dropped_by_a_script() -> Simulation {
        type Slot = RefCell<Option<(Journal, Workspace)>>;
        let node = |me: Node| async move {
            me.shared::<Slot>().replace(Some((Journal::create(), Workspace::create())));
        };
        Simulation::new("guard").workloads(1, move |me| on_tokio_task(node(me))).script(|run| async move {
            sim_tokio::time::sleep(100 * MS).await;
            drop(run.shared::<Slot>().take().unwrap());
        })
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    fn guard_of_a_script_writes() -> Simulation {
        let node = |_| on_tokio_task(async { fs::create_dir_all("folder").unwrap() });
        Simulation::new("script").workloads(1, node).script(|_| async {
            sim_tokio::time::sleep(100 * MS).await;
            drop(Journal);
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
        simulation.run_seed(1);
        drop(locks.lock().unwrap().pop().unwrap());
    }

    #[sim_tokio::test(seeds = 2)]
    #[ignore = "its caller runs it"]
    fn captured() -> Simulation {
        let journals = Arc::new(Mutex::new(Vec::new()));
        Simulation::new("guard").workloads(1, move |_| {
            let journals = journals.clone();
            on_tokio_task(async move { journals.lock().unwrap().push(Journal::create()) })
        })
    }

    struct Reporter;

    impl Invariant for Reporter {
        fn name(&self) -> &'static str {
            "reporter"
        }

        fn observe(&mut self, _view: &View<'_>, _found: &mut Findings) {}

        fn finish(&mut self, _view: &View<'_>, _found: &mut Findings) {
            fs::write("keep", "report").unwrap();
        }
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    fn invariant_writes() {
        let node = |_| on_tokio_task(async { fs::write("keep", "on the node's disk").unwrap() });
        let simulation =
            Simulation::new("invariant").workloads(1, node).observe(|_, world| world.attach(Reporter));
        assert_eq!(simulation.run_seed(1).findings.first(), None);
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
