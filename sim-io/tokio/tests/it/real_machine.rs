//! No test with the attribute changes the real machine, except where it may, and a denied call is never a pass.
#![allow(clippy::disallowed_methods, reason = "the files and sockets are meant to be real")]
#![allow(unsafe_code, reason = "exit handlers and seccomp are C's")]

mod user;

use std::net::{TcpListener, UdpSocket};
use std::os::unix::fs::{MetadataExt, symlink};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::{fs, thread};

use crate::outputs::{DENIED, USED_COPIES, assert_has, assert_lacks, output_in};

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
    let datagrams = UdpSocket::bind("127.0.0.1:0").unwrap();
    let socket = root.path().join("socket");
    let local_server = UnixListener::bind(&socket).unwrap();
    server.set_nonblocking(true).unwrap();
    datagrams.set_nonblocking(true).unwrap();
    local_server.set_nonblocking(true).unwrap();

    let address = server.local_addr().unwrap().to_string();
    let address_of_datagrams = datagrams.local_addr().unwrap().to_string();
    let mut variables = variables.to_vec();
    variables.extend([
        ("SERVER", &*address),
        ("UDP", &address_of_datagrams),
        ("SOCKET", socket.to_str().unwrap()),
    ]);
    variables.extend([("OUTSIDE", outside.to_str().unwrap()), ("TMPDIR", temporary.to_str().unwrap())]);

    let before = [state_of(&work), state_of(&outside)];
    let text = output_in(&work, &format!("real_machine::user::{test}"), &variables, passes);
    assert_eq!(temporary.read_dir().unwrap().count(), 0, "{test} has left temporary files: {text}");
    let has_changed_files = before != [state_of(&work), state_of(&outside)];
    let has_reached_server =
        server.accept().is_ok() || local_server.accept().is_ok() || datagrams.recv(&mut [0]).is_ok();
    Outcome { text, has_changed_files, has_reached_server }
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
        self
    }
}

/// The test must fail for a denied call, with these `parts` in its report.
#[track_caller]
fn assert_denied(test: &str, variables: &[(&str, &str)], parts: &[&str]) {
    let outcome = run_with(test, variables, false);
    assert_has(&outcome.assert_no_effect().text, &[DENIED]);
    assert_has(&outcome.text, parts);
}

/// The place of the line of `user.rs` that ends with the comment `name`.
fn line_of(name: &str) -> String {
    let index =
        include_str!("real_machine/user.rs").lines().position(|line| line.ends_with(&format!("// {name}")));
    format!("user.rs:{}\n", index.unwrap() + 1)
}

#[test]
fn a_body_never_leaves_its_node() {
    for test in ["writes_beside_a_thread", "calls_sim_io_and_spawns", "calls_sim_io"] {
        run(test, true).assert_no_effect();
    }
    run("cleans_up_and_fails", false).assert_no_effect();

    for test in ["lacks_server", "lacks_server_of_tokio", "lacks_server_for_an_expected_panic"] {
        assert_has(&run(test, false).assert_no_effect().text, &["use `#[tokio::test]`"]);
    }
    assert_has(
        &run("calls_sim_io_after_a_thread", false).assert_no_effect().text,
        &["use `#[sim_io::test]`"],
    );
    assert_has(&run("allows_a_path_in_a_body", false).assert_no_effect().text, &["is called in a node"]);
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
fn a_test_reaches_the_real_machine_if_it_asks_for_that() {
    assert!(run_with("changes_natively", &[("SIM_TOKIO", "native")], true).has_changed_files);
    assert!(run("with_the_attribute_of_sim_io", true).has_changed_files);

    let outcome = run_with("argument_of_a_task_node", &[("SIM_UNCONFINED", "1")], true);
    assert!(outcome.has_changed_files);
    assert_has(&outcome.text, &["warning: code outside the nodes can change the real machine"]);
}

#[test]
fn without_the_attribute_the_nodes_are_confined_and_the_test_is_free() {
    for test in [
        "argument_in_a_plain_test",
        "argument_with_the_attribute_of_sim_io",
        "thread_of_a_closure_in_a_plain_test",
    ] {
        assert_denied(test, &[], &["outside/keep\n", &line_of("removes")]);
    }
    assert!(run_with("argument_in_a_plain_test", &[("SIM_UNCONFINED", "1")], true).has_changed_files);

    let outcome = run("own_code_of_a_plain_test", true);
    assert!(outcome.has_changed_files && outcome.has_reached_server, "{}", outcome.text);
    // The harness has captured it.
    assert_has(&outcome.text, &["stdout ----\nfrom the script"]);
}

#[test]
fn without_the_attribute_no_task_node_starts_beside_a_thread_of_the_test() {
    let start = line_of("starts the remover").replace('\n', ". That thread is not confined");
    let outcome = run("fixture_of_a_plain_test", true);
    assert_has(&outcome.assert_no_effect().text, &[&start, "`#[sim_tokio::test]`"]);

    run("harmless_threads_of_a_plain_test", true).assert_no_effect();
}

#[test]
fn the_closure_of_a_node_is_denied_with_its_line_and_the_remedy() {
    let parts = [
        "`unlink",
        "would remove ",
        "outside/keep\n",
        "caller: n1 in seed ",
        "Move the call into that future",
    ];
    assert_denied("argument_of_a_task_node", &[], &parts);
    assert_denied("argument_of_a_task_node", &[], &[&line_of("removes"), &line_of("makes the store")]);
    assert_denied("argument_of_a_process", &[], &parts);
    assert_denied("node_without_tokio", &[], &["would change ", "caller: n1"]);
    assert_denied("denial_as_the_expected_panic", &[], &[]);
    assert_denied("closure_in_a_check_of_determinism", &[], &[]);
}

#[test]
fn a_node_has_none_of_the_places_of_its_test() {
    for place in ["temporary", "build", "named", "server", "program"] {
        assert_denied("closure_uses_a_place_of_the_test", &[("PLACE", place)], &["caller: n1"]);
    }
}

#[test]
fn each_kind_of_change_is_denied() {
    for (name, _) in user::CHANGES {
        assert_denied(
            "changes_one_thing",
            &[("CHANGE", name)],
            &["caller: the test", "sim_tokio::allow_path("],
        );
    }
}

#[test]
fn each_way_past_the_c_library_or_the_temporary_folder_is_denied() {
    for (name, _) in user::DETOURS {
        assert_denied("changes_one_thing", &[("CHANGE", name)], &[]);
    }
}

#[test]
fn each_kind_of_server_is_denied() {
    for (name, _) in user::CLIENTS {
        assert_denied(
            "changes_one_thing",
            &[("CHANGE", name)],
            &["would reach the server", "sim_tokio::allow_"],
        );
    }
}

#[test]
fn threads_and_programs_are_denied() {
    assert_denied("pool_of_a_fixture", &[], &["the real thread `pool`", &line_of("removes")]);
    assert_denied("pool_of_a_constructor", &[("EARLY_POOL", "1")], &["the real thread `pool`"]);
    assert_denied("pool_in_the_build_folder", &[], &["the real thread `pool`"]);
    assert_denied("thread_without_signals", &[], &["would remove "]);
    assert_denied("program_of_the_test", &[], &["the program `rm`", &line_of("starts the program")]);
}

/// The program has the output of the test, so the test could not end before it.
#[test]
fn a_program_ends_with_its_test() {
    assert_lacks(&run("leaves_a_program", true).assert_no_effect().text, &["survives"]);
}

#[test]
fn the_test_has_a_temporary_folder_and_the_build_folder() {
    for test in ["uses_its_own_folders", "script_uses_the_folders", "thread_uses_the_temporary_folder"] {
        run(test, true).assert_no_effect();
    }
}

#[test]
fn a_test_can_name_further_paths_and_servers() {
    for test in ["changes_named_paths", "creates_a_named_folder", "script_writes", "invariant_writes"] {
        assert!(run_with(test, &[("NAMES", "1")], true).has_changed_files, "{test}");
    }
    for (name, _) in user::CLIENTS {
        assert!(
            run_with("changes_one_thing", &[("CHANGE", name), ("NAMES", "1")], true).has_reached_server,
            "{name}"
        );
    }
    assert_denied("script_writes", &[], &["sim_tokio::allow_path(", "work/report"]);
    assert_denied("invariant_writes", &[], &["caller: the test"]);
}

#[test]
fn a_confined_test_writes_its_reports_and_its_coverage() {
    let folder = tempfile::tempdir().unwrap();
    let [summary, page, profile] =
        ["summary", "page.html", "it.profraw"].map(|name| folder.path().join(name));
    let variables = [("SIM_SUMMARY", &summary), ("SIM_HTML", &page), ("PROFILE", &profile)];

    let outcome = run_with("fails", &variables.map(|(name, path)| (name, path.to_str().unwrap())), false);
    assert_lacks(&outcome.text, &[DENIED]);
    assert_has(&fs::read_to_string(summary).unwrap(), &["the answer is wrong"]);
    assert_has(&fs::read_to_string(page).unwrap(), &["the answer is wrong"]);
    assert_eq!(fs::read_to_string(profile).unwrap(), "exit\n");
}

#[test]
fn a_test_is_confined_without_landlock_and_refused_without_seccomp() {
    let on_old_kernel = || {
        remove_call(libc::SYS_landlock_create_ruleset);
        assert_denied("argument_of_a_task_node", &[], &[]);

        remove_call(libc::SYS_seccomp);
        for test in ["argument_of_a_task_node", "denial_as_the_expected_panic", "calls_sim_io"] {
            assert_has(&run(test, false).assert_no_effect().text, &["set `SIM_UNCONFINED=1`"]);
        }
        assert_has(&run("in_a_plain_test", false).assert_no_effect().text, &["set `SIM_UNCONFINED=1`"]);
        run_with("calls_sim_io", &[("SIM_UNCONFINED", "1")], true).assert_no_effect();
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
fn a_guard_that_removes_a_path_of_its_node_has_no_effect() {
    for test in [
        "returns_temporary_files",
        "sent_to_a_script",
        "kept_beside_the_simulation",
        "in_a_plain_test",
        "kept_by_a_plain_test",
    ] {
        run(test, true).assert_no_effect();
    }
}

#[test]
fn any_other_change_by_a_guard_is_denied() {
    for test in [
        "returned",
        "shared",
        "dropped_by_a_script",
        "captured",
        "saves_in_the_build_folder",
        "saves_in_a_plain_test",
        "shared_in_a_plain_test",
    ] {
        assert_denied(test, &[], &["`drop` at "]);
    }
    assert_denied("removes_a_path_of_a_node", &[], &["would remove "]);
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

    assert_denied("leaves_a_guard_for_the_exit", &[], &["work/settings"]);
    assert_denied("hook_in_a_script", &[], &["crash report"]);
    assert_denied("hook_in_the_test", &[], &["crash report"]);
}

/// Registers exit handlers and starts a thread before `main`, as the runtimes for code coverage and the crate `ctor` do.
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
        if std::env::var_os("EARLY_POOL").is_some() {
            std::sync::LazyLock::force(&user::POOL);
        }
        // SAFETY: the handler is a function of this executable.
        unsafe { libc::atexit(drop_guard) };
        if ["PROFILE", "SIM_ALONE"].iter().all(|name| std::env::var_os(name).is_some()) {
            // SAFETY: the handler is a function of this executable.
            unsafe { libc::atexit(write_profile) };
        }
    }
    register
};
