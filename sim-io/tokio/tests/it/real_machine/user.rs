//! Tests as users write them. `OUTSIDE` names a real folder, and `SERVER` a real server.

use std::cell::RefCell;
use std::ffi::{CString, c_int, c_void};
use std::fs::{File, Permissions};
use std::io::Write;
use std::net::{TcpStream, UdpSocket};
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Mutex, mpsc};
use std::time::{Duration, SystemTime};
use std::{env, fs, io, panic, thread};

use sim_tokio::{Findings, Invariant, Node, Scenario, Simulation, View, on_tokio, on_tokio_task};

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

/// A name, and a call that is given a real folder.
type Way = (&'static str, fn(&Path) -> io::Result<()>);

fn private() -> Permissions {
    Permissions::from_mode(0o700)
}

pub(super) const CHANGES: [Way; 18] = [
    ("create", |it| fs::write(it.join("new"), "")),
    ("write", |it| fs::write(it.join("keep"), "changed")),
    ("write through a link", |it| fs::write(it.join("link"), "changed")),
    ("append", |it| File::options().append(true).open(it.join("keep"))?.write_all(b"!")),
    ("truncate", |it| truncate(&it.join("keep"))),
    ("copy", |it| fs::copy(it.join("settings"), it.join("copy")).map(drop)),
    ("mkdir", |it| fs::create_dir(it.join("archive"))),
    ("chmod", |it| fs::set_permissions(it.join("keep"), private())),
    ("fchmod", |it| File::open(it.join("settings"))?.set_permissions(private())),
    ("chown", |it| chown(it.join("keep"), Some(fs::metadata(it)?.uid()), None)),
    ("set a time", |it| File::open(it.join("keep"))?.set_modified(SystemTime::UNIX_EPOCH)),
    ("link", |it| fs::hard_link(it.join("keep"), it.join("hard"))),
    ("symlink", |it| symlink("keep", it.join("soft"))),
    ("bind", |it| UnixListener::bind(it.join("socket")).map(drop)),
    ("rename", |it| fs::rename(it.join("keep"), it.join("kept"))),
    ("remove", |it| fs::remove_file(it.join("settings"))),
    ("rmdir", |it| fs::remove_dir(it.join("folder/empty"))),
    ("remove a tree", |it| fs::remove_dir_all(it.join("folder"))),
];

pub(super) const DETOURS: [Way; 8] = [
    ("raw call", |it| raw_call(libc::SYS_unlinkat, &it.join("keep"), 0, 0)),
    ("openat2", |it| {
        let how = [(libc::O_WRONLY | libc::O_TRUNC) as u64, 0, 0];
        raw_call(libc::SYS_openat2, &it.join("keep"), how.as_ptr() as usize, size_of_val(&how))
    }),
    ("dots", |_| fs::write(env::temp_dir().join("../../outside/keep"), "changed")),
    ("link in the temporary folder", |it| {
        symlink(it.join("new"), env::temp_dir().join("link"))?;
        fs::write(env::temp_dir().join("link"), "")
    }),
    ("hard link in the temporary folder", |it| fs::hard_link(it.join("keep"), env::temp_dir().join("link"))),
    ("move to the temporary folder", |it| fs::rename(it.join("keep"), env::temp_dir().join("moved"))),
    ("descriptor in /proc", |it| {
        let file = File::open(it.join("keep"))?;
        fs::write(format!("/proc/self/fd/{}", file.as_raw_fd()), "changed")
    }),
    ("shell", |_| Command::new("sh").args(["-c", "cd folder && echo > inner"]).status().map(drop)),
];

pub(super) const CLIENTS: [Way; 4] = [
    ("TCP", |_| TcpStream::connect(address("SERVER")).map(drop)),
    ("datagram", |_| UdpSocket::bind("127.0.0.1:0")?.send_to(b"!", address("UDP")).map(drop)),
    ("connected UDP", |_| {
        let socket = UdpSocket::bind("127.0.0.1:0")?;
        socket.connect(address("UDP"))?;
        socket.send(b"!").map(drop)
    }),
    ("Unix socket", |_| UnixStream::connect(address("SOCKET")).map(drop)),
];

fn address(variable: &str) -> String {
    env::var(variable).unwrap()
}

fn raw_call(number: libc::c_long, path: &Path, third: usize, fourth: usize) -> io::Result<()> {
    let path = CString::new(path.as_os_str().as_bytes())?;
    // SAFETY: the path ends with a zero, and the other arguments are those of the call.
    let result = unsafe { libc::syscall(number, libc::AT_FDCWD, path.as_ptr(), third, fourth) };
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// Tries each kind of change, in the working folder and outside it.
fn change_all() -> Vec<(&'static str, io::Result<()>)> {
    let change = |folder: PathBuf| CHANGES.map(|(name, change)| (name, change(&folder)));
    [PathBuf::from("."), outside()].into_iter().flat_map(change).collect()
}

/// If `NAMES` is set, names all real places.
fn allow_places() {
    if env::var_os("NAMES").is_some() {
        [".".into(), outside(), address("SOCKET").into()].into_iter().for_each(sim_tokio::allow_path);
        ["SERVER", "UDP"].map(address).into_iter().for_each(sim_tokio::allow_server);
    }
}

fn truncate(path: &Path) -> io::Result<()> {
    let path = CString::new(path.as_os_str().as_bytes())?;
    // SAFETY: the path ends with a zero.
    if unsafe { libc::truncate(path.as_ptr(), 1) } == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

fn assert_all_changes_succeed() {
    for (what, result) in change_all() {
        assert!(result.is_ok(), "{what}: {result:?}");
    }
    assert_eq!(fs::read(outside().join("kept")).unwrap(), b"c");
    assert!(!outside().join("folder").exists());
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
async fn lacks_server() {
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
#[should_panic]
#[ignore = "its caller runs it"]
async fn lacks_server_for_an_expected_panic() {
    connect();
}

#[sim_tokio::test(seeds = 2)]
#[ignore = "its caller runs it"]
async fn allows_a_path_in_a_body() {
    sim_tokio::allow_path(".");
}

#[sim_io::test(seeds = 2)]
#[ignore = "its caller runs it"]
async fn with_the_attribute_of_sim_io() {
    fs::write("new", "").unwrap();
}

fn remove_keep() {
    let _ = fs::remove_file(outside().join("keep")); // removes
}

struct Store;

impl Store {
    fn fresh() -> Self {
        remove_keep();
        Self
    }
}

async fn serve(_: Store) {}

fn with_fresh_store() -> Simulation {
    Simulation::new("store").workloads(1, |_| on_tokio_task(serve(Store::fresh()))) // makes the store
}

#[sim_tokio::test(seeds = 2)]
#[ignore = "its caller runs it"]
fn argument_of_a_task_node() -> Simulation {
    with_fresh_store()
}

#[test]
#[ignore = "its caller runs it"]
fn argument_in_a_plain_test() {
    with_fresh_store().run_seed(1);
}

#[sim_io::test(seeds = 2)]
#[ignore = "its caller runs it"]
fn argument_with_the_attribute_of_sim_io() -> Simulation {
    with_fresh_store()
}

#[test]
#[ignore = "its caller runs it"]
fn thread_of_a_closure_in_a_plain_test() {
    let node = |_| {
        thread::spawn(remove_keep).join().unwrap();
        on_tokio_task(async {})
    };
    Simulation::new("thread").workloads(1, node).run_seed(1);
}

/// A thread that calls `remove_keep` for each message.
fn start_remover() -> (mpsc::Sender<()>, thread::JoinHandle<()>) {
    let (jobs, received) = mpsc::channel();
    let work = move || received.into_iter().for_each(|()| remove_keep());
    (jobs, thread::spawn(work)) // starts the remover
}

#[test]
#[ignore = "its caller runs it"]
fn fixture_of_a_plain_test() {
    let (jobs, remover) = thread::spawn(start_remover).join().unwrap();
    let simulation = Simulation::new("fixture").workloads(1, move |_| {
        let jobs = jobs.clone();
        on_tokio_task(async move { jobs.send(()).unwrap() })
    });
    let reports = [1, 2].map(|seed| simulation.run_seed(seed));
    drop(simulation);
    remover.join().unwrap();

    for report in reports {
        assert_eq!(report.findings.category(), sim_tokio::Category::Undecided);
        println!("{}", report.findings.failures[0].evidence);
    }
}

#[test]
#[ignore = "its caller runs it"]
fn harmless_threads_of_a_plain_test() {
    let fixture = start_remover();
    let without_task_node = Simulation::new("plain").workloads(1, |_| async {});
    assert_eq!(without_task_node.run_seed(1).findings.first(), None);

    // Its thread ends without a join. That of the closure is confined.
    drop(fixture);
    let with_tasks = Simulation::new("tasks").workloads(2, |me: Node| {
        me.shared::<RefCell<Vec<_>>>().borrow_mut().push(start_remover());
        on_tokio_task(async {})
    });
    assert_eq!(with_tasks.run_seed(1).findings.first(), None);
}

#[test]
#[ignore = "its caller runs it"]
fn own_code_of_a_plain_test() {
    let simulation = Simulation::new("free").workloads(1, |_| on_tokio_task(async {})).script(|_| async {
        println!("from the script");
        remove_keep();
        assert!(Command::new("rm").arg("keep").status().unwrap().success());
    });
    assert_eq!(simulation.run_seed(1).findings.first(), None);

    thread::spawn(connect).join().unwrap();
}

#[sim_tokio::test(seeds = 2)]
#[ignore = "its caller runs it"]
fn argument_of_a_process() -> Simulation {
    Simulation::new("store").workloads(1, |_| on_tokio(serve(Store::fresh())))
}

#[sim_tokio::test(seeds = 2)]
#[ignore = "its caller runs it"]
fn node_without_tokio() -> Simulation {
    Simulation::new("plain").workloads(1, |_| async { fs::write("keep", "from a node") })
}

#[sim_tokio::test(seeds = 2)]
#[should_panic]
#[ignore = "its caller runs it"]
fn denial_as_the_expected_panic() -> Simulation {
    with_fresh_store()
}

#[sim_tokio::test(seeds = 1, check_determinism)]
#[ignore = "its caller runs it"]
fn closure_in_a_check_of_determinism() -> Simulation {
    with_fresh_store()
}

fn in_build_folder(name: &str) -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}-{}", std::process::id()))
}

#[sim_tokio::test(seeds = 2)]
#[ignore = "its caller runs it"]
fn closure_uses_a_place_of_the_test() -> Simulation {
    sim_tokio::allow_path(outside());
    sim_tokio::allow_server(address("SERVER"));
    let place = address("PLACE");
    let temporary = env::temp_dir();

    Simulation::new("places").workloads(1, move |_| {
        match &*place {
            "temporary" => _ = fs::write(temporary.join("new"), ""),
            "build" => _ = fs::write(in_build_folder("of a closure"), ""),
            "named" => remove_keep(),
            "server" => connect(),
            _ => _ = Command::new("true").spawn(),
        }
        on_tokio_task(async {})
    })
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn changes_one_thing() {
    allow_places();
    let mut ways = CHANGES.iter().chain(&DETOURS).chain(&CLIENTS);
    let (_, change) = ways.find(|(name, _)| *name == address("CHANGE")).unwrap();
    let _ = change(&outside());
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn changes_named_paths() {
    allow_places();
    assert_all_changes_succeed();
}

/// Its sender is dropped at its end.
type Job = (fn(), mpsc::Sender<()>);

pub(super) static POOL: LazyLock<mpsc::Sender<Job>> = LazyLock::new(|| {
    let (jobs, queue) = mpsc::channel::<Job>();
    let work = || queue.into_iter().for_each(|(job, _end)| job());
    thread::Builder::new().name("pool".to_owned()).spawn(work).unwrap();
    jobs
});

/// A node sends the job to a real thread, and the test waits for its end.
fn let_a_node_send(job: fn()) {
    LazyLock::force(&POOL);
    let (end, has_ended) = mpsc::channel();
    let end = Arc::new(Mutex::new(Some(end)));
    let node = move |_| {
        let end = end.lock().unwrap().take();
        on_tokio_task(async move { end.into_iter().for_each(|end| POOL.send((job, end)).unwrap()) })
    };
    Simulation::new("pool").workloads(1, node).run_seed(1);
    has_ended.recv().unwrap_err();
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn pool_of_a_fixture() {
    let_a_node_send(remove_keep);
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn pool_of_a_constructor() {
    assert!(LazyLock::get(&POOL).is_some());
    let_a_node_send(remove_keep);
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn pool_in_the_build_folder() {
    let_a_node_send(|| _ = fs::write(in_build_folder("of a pool"), ""));
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn thread_uses_the_temporary_folder() {
    let_a_node_send(|| fs::write(env::temp_dir().join("log"), "").unwrap());
    assert!(env::temp_dir().join("log").exists());
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn thread_without_signals() {
    let work = || {
        // SAFETY: the set is filled before it is used.
        unsafe {
            let mut all = std::mem::zeroed();
            libc::sigfillset(&raw mut all);
            libc::pthread_sigmask(libc::SIG_BLOCK, &raw const all, std::ptr::null_mut());
        }
        fs::write(env::temp_dir().join("new"), "").unwrap();
        remove_keep();
    };
    thread::spawn(work).join().unwrap();
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn program_of_the_test() {
    shell("rm keep; true"); // starts the program
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
#[expect(clippy::zombie_processes, reason = "the test forgets it")]
fn leaves_a_program() {
    assert!(shell("(sleep 60; echo survives; rm keep) &"));
    Command::new("sh").args(["-c", "(sleep 60; echo survives; rm keep); :"]).spawn().unwrap();
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn creates_a_named_folder() {
    sim_tokio::allow_path("new/deep/folder");
    fs::create_dir_all("new/deep/folder").unwrap();
}

fn use_own_folders() {
    for parent in [env::temp_dir(), env!("CARGO_TARGET_TMPDIR").into()] {
        let folder = tempfile::tempdir_in(parent).unwrap();
        fs::create_dir_all(folder.path().join("folder/empty")).unwrap();
        assert!(shell(&format!("cp -a keep settings link {:?} > /dev/null", folder.path())));

        // The path of a socket in the build folder can be too long.
        for (name, change) in CHANGES.iter().filter(|(name, _)| *name != "bind") {
            change(folder.path()).unwrap_or_else(|error| panic!("{name}: {error}"));
        }
    }
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn uses_its_own_folders() {
    assert_eq!(env::temp_dir().read_dir().unwrap().count(), 0);
    use_own_folders();
    thread::spawn(use_own_folders).join().unwrap();
    Simulation::new("process").workloads(1, |_| on_tokio(async {})).run_seed(1);
    use_own_folders();

    let socket = env::temp_dir().join("socket");
    let _server = UnixListener::bind(&socket).unwrap();
    UnixStream::connect(socket).unwrap();
    fs::write("/dev/stderr", "").unwrap();
}

#[sim_tokio::test(seeds = 1)]
#[ignore = "its caller runs it"]
fn script_uses_the_folders() -> Simulation {
    let captured = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    Simulation::new("script").workloads(1, |_| on_tokio_task(async {})).script(move |_| {
        fs::write(captured.path().join("report"), "").unwrap();
        async { fs::write(env::temp_dir().join("report"), "").unwrap() }
    })
}

#[sim_tokio::test(seeds = 2)]
#[ignore = "its caller runs it"]
fn fails() -> Simulation {
    Simulation::new("wrong").workloads(1, |_| on_tokio_task(async { Err("the answer is wrong") }))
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

#[sim_tokio::test(seeds = 2)]
#[ignore = "its caller runs it"]
async fn leaves_a_guard_for_the_exit() {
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
    let subscriber = tracing_subscriber::fmt().with_max_level(tracing::Level::TRACE).with_span_events(spans);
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

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn hook_in_the_test() {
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
fn returns_temporary_files() -> Simulation {
    let node = || async { (tempfile::tempdir().unwrap(), tempfile::NamedTempFile::new().unwrap()) };
    Simulation::new("guard").workloads(1, move |_| async move { drop(on_tokio_task(node()).await) })
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn removes_a_path_of_a_node() {
    let node = |_| on_tokio_task(async { fs::write("keep", "on the node's disk") });
    Simulation::new("plain").workloads(1, node).run_seed(1);
    let _ = fs::remove_file("keep");
}

#[sim_tokio::test(seeds = 2)]
#[ignore = "its caller runs it"]
fn saves_in_the_build_folder() -> Simulation {
    struct Saver(PathBuf);
    impl Drop for Saver {
        fn drop(&mut self) {
            let _ = fs::write(&self.0, "closed");
        }
    }

    let path = in_build_folder("of a node");
    Simulation::new("guard").workloads(1, move |me| {
        let saver = Saver(path.clone());
        on_tokio_task(async move {
            fs::create_dir_all(saver.0.parent().unwrap()).unwrap();
            fs::write(&saver.0, "open").unwrap();
            me.shared::<RefCell<Vec<Saver>>>().borrow_mut().push(saver);
        })
    })
}

#[test]
#[ignore = "its caller runs it"]
fn saves_in_a_plain_test() {
    let node = || on_tokio_task(async { Journal::create() });
    Simulation::new("guard").workloads(1, move |_| async move { drop(node().await) }).run_seed(1);
}

#[test]
#[ignore = "its caller runs it"]
fn shared_in_a_plain_test() {
    let node = |me: Node| async move { me.shared::<RefCell<Vec<Session>>>().borrow_mut().push(Session) };
    Simulation::new("guard").workloads(1, move |me| on_tokio_task(node(me))).run_seed(1);
}

#[test]
#[ignore = "its caller runs it"]
fn kept_by_a_plain_test() {
    let guards = Arc::new(Mutex::new(Vec::new()));
    let of_node = guards.clone();
    let simulation = Simulation::new("guard").workloads(1, move |_| {
        let guards = of_node.clone();
        on_tokio_task(async move {
            guards.lock().unwrap().push((LockFile::create(), Journal::create(), Workspace::create()))
        })
    });
    simulation.run_seed(1);
    drop(guards.lock().unwrap().pop().unwrap());
}

#[test]
#[ignore = "its caller runs it"]
fn in_a_plain_test() {
    let node = || on_tokio_task(async { LockFile::create() });
    let report =
        Simulation::new("guard").workloads(1, move |_| async move { drop(node().await) }).run_seed(1);
    assert_eq!(report.findings.first(), None);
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
    allow_places();
    let node = |_| on_tokio_task(async { fs::write("keep", "on the node's disk").unwrap() });
    let simulation =
        Simulation::new("invariant").workloads(1, node).observe(|_, world| world.attach(Reporter));
    assert_eq!(simulation.run_seed(1).findings.first(), None);
}

#[sim_tokio::test(seeds = 2)]
#[ignore = "its caller runs it"]
fn script_writes() -> Simulation {
    allow_places();
    Simulation::new("script").workloads(1, |_| on_tokio_task(async {})).script(|_| async {
        sim_tokio::time::sleep(100 * MS).await;
        fs::write("report", "").unwrap();
    })
}
