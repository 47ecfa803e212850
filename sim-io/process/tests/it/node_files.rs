//! The files that a test gives to a node, and the files that outlive a process.
#![cfg(supported)]
#![allow(unsafe_code, reason = "some calls are C's")]
#![expect(clippy::disallowed_methods, reason = "the programs use std as programs do")]

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, symlink};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};
use std::{env, thread};

use memmap2::MmapMut;
use sim_io::Scenario;
use sim_io::fs::{DiskConfig, Disks};
use sim_io::simulation::Simulation;
use sim_process::{Process, exec, process};
use sim_runtime::verdict::RunReport;
use sim_runtime::{Handle, NodeId, Options, Owner, World, time};

pub(crate) const NODE: NodeId = NodeId(1);

/// Runs `scene` beside a node that is up.
pub(crate) fn play<F: Future<Output = ()> + 'static>(scene: impl FnOnce(Handle) -> F) {
    let mut world = World::new(1, Options::default());
    let handle = world.handle();
    handle.add_node("n1", std::future::pending::<()>);
    handle.boot(NODE);
    let ended = world.run(scene(handle));
    let failures = world.report().findings.failures;
    assert!(ended.is_some() && failures.is_empty(), "{failures:?}");
}

/// Starts `program` on the node. It must succeed.
pub(crate) fn start(world: &Handle, program: Process) -> impl Future<Output = ()> + use<> {
    let owner = Owner { node: NODE, incarnation: world.incarnation(NODE) };
    let task = world.spawn_on(owner, "program", 0, async { program.await.unwrap() });
    async { task.await.unwrap() }
}

/// Starts a program that keeps the result of `main` until the node goes down.
async fn hold<T: 'static>(world: &Handle, main: fn() -> T) {
    drop(start(
        world,
        process(move || {
            let _kept = main();
            thread::sleep(Duration::from_secs(1_000));
        }),
    ));
    time::sleep(Duration::from_secs(1)).await;
}

pub(crate) fn kill(world: &Handle) {
    world.kill(NODE, 1);
    world.boot(NODE);
}

pub(crate) fn cut_power(world: &Handle) {
    world.power_off(&[NODE], 2);
    world.boot(NODE);
}

fn run(node: impl Fn() -> Process + Send + Sync + 'static) -> RunReport {
    Simulation::new("files").workloads(1, move |_| node()).run_seed(1)
}

fn failure(report: &RunReport) -> &str {
    report.findings.first().map_or("", |failure| &failure.evidence)
}

fn shell(script: &str) -> Process {
    exec(Command::new("sh").args(["-exc", script]))
}

fn open(path: &str) -> File {
    File::options().read(true).write(true).create(true).truncate(false).open(path).unwrap()
}

/// Enters a new real folder with `fixtures/{a, inner/b, link}` and `hidden`.
pub(crate) fn enter_project() -> tempfile::TempDir {
    let project = tempfile::tempdir().unwrap();
    env::set_current_dir(&project).unwrap();
    fs::create_dir_all("fixtures/inner").unwrap();
    for (path, text) in [("fixtures/a", "a"), ("fixtures/inner/b", "b"), ("hidden", "")] {
        fs::write(path, text).unwrap();
    }
    symlink("inner/b", "fixtures/link").unwrap();
    project
}

#[sim_io::test]
fn initial_files_are_durable_and_come_once_for_each_disk() {
    const FRESH: &str =
        r#"test -L /srv/data/link; test "$(cat /srv/data/a /srv/data/link /etc/hosts; ./run)" = Abhostsran"#;
    let _project = enter_project();
    let node = |script| {
        let copied = shell(script).initial_copy("/srv/data", "fixtures").initial_file("/srv/data/a", "A");
        copied.initial_file("/etc/hosts", "hosts").initial_file("run", "#!/bin/sh\necho ran")
    };
    play(async move |world| {
        start(&world, node(FRESH)).await;
        cut_power(&world);
        start(&world, node(FRESH)).await;
        start(&world, node("rm run; echo new > /srv/data/a; sync")).await;
        cut_power(&world);
        start(&world, node("test ! -e run; grep new /srv/data/a")).await;
        world.device::<Disks>().configure(DiskConfig { lost_with_power: true, ..DiskConfig::default() });
        cut_power(&world);
        start(&world, node(FRESH)).await;
    });
}

#[sim_io::test]
fn a_large_initial_file_takes_only_the_memory_of_its_written_pages() {
    const LEN: u64 = 64 << 30;
    let _project = enter_project();
    open("large").write_all_at(b"end", LEN - 3).unwrap();
    let end = || {
        let mut bytes = [0; 3];
        open("/large").read_exact_at(&mut bytes, LEN - 3).map(|()| bytes).unwrap()
    };
    let change = move || {
        assert_eq!(&end(), b"end");
        open("/large").write_all_at(b"E", LEN - 3)?;
        open("/large").sync_all()
    };
    play(async move |world| {
        start(&world, process(change).initial_copy("/large", "large").disk_limit(1 << 20)).await;
        cut_power(&world);
        start(&world, process(move || assert_eq!(&end(), b"End"))).await;
    });
    let mut real = [0; 3];
    open("large").read_exact_at(&mut real, LEN - 3).unwrap();
    assert_eq!(&real, b"end");
}

#[sim_io::test]
fn an_impossible_initial_file_is_named() {
    let report = run(|| process(|| ()).initial_copy("data", "no/such/folder"));
    assert!(failure(&report).contains("/home/user/data: cannot copy no/such/folder"), "{}", failure(&report));
    let report = run(|| process(|| ()).initial_file("/tmp", ""));
    assert!(failure(&report).contains("initial file /tmp: Is a directory"), "{}", failure(&report));
}

#[sim_io::test]
fn readable_files_are_ordinary_files() {
    let _project = enter_project();
    for folder in ["fixtures".into(), env::current_dir().unwrap().join("fixtures/inner/..")] {
        let folder: &Path = Box::leak(std::path::PathBuf::into_boxed_path(folder));
        let main = move || -> io::Result<()> {
            assert_eq!(fs::copy(folder.join("a"), "copy")?, 1);
            assert!(folder.join("link").canonicalize()?.ends_with("fixtures/inner/b"));
            fs::create_dir_all(folder.join("inner"))?;
            env::set_current_dir(folder)?;
            assert_eq!(fs::read("link")?, b"b");
            assert_eq!(fs::write("a", "").unwrap_err().kind(), ErrorKind::ReadOnlyFilesystem);
            env::set_current_dir("..")?;
            fs::create_dir_all("beside/deep")?;
            assert!(fs::exists("beside/deep")? && fs::exists("fixtures/a")? && !fs::exists("hidden")?);
            Ok(())
        };
        assert_eq!(failure(&run(move || process(main).reads(folder))), "");
        assert!(!fs::exists("beside").unwrap());
    }
    let report = run(|| process(|| fs::read("hidden").map(drop)));
    assert!(failure(&report).contains(r#".reads("hidden")"#), "{}", failure(&report));
}

#[sim_io::test]
fn the_real_folder_of_the_executable_can_be_created_once() {
    let folder = enter_project();
    let program = folder.path().join("shell");
    fs::copy("/bin/sh", &program).unwrap();
    let script = r#"mkdir "${0%/*}" && ! mkdir "${0%/*}" && test -x "$0""#;
    assert_eq!(failure(&run(move || exec(Command::new(&program).args(["-c", script])))), "");
}

#[sim_io::test]
fn the_local_time_zone_is_a_valid_file_for_utc() {
    let script =
        "readlink /etc/localtime | grep zoneinfo/UTC; test $(TZ=:/etc/localtime date +%Z%z) = UTC+0000";
    assert_eq!(failure(&run(|| shell(script).reads("/etc"))), "");
}

#[sim_io::test]
fn real_metadata_does_not_show() {
    let [one, other] = [["x", "y", "z"], ["z", "y", "x"]].map(|names| {
        let _project = enter_project();
        for (age, name) in (1..).zip(names) {
            let file = File::create(Path::new("fixtures").join(name)).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(age)).unwrap();
        }
        let report = run(|| shell("ls -fliR --full-time fixtures /tmp; stat -f fixtures").reads("fixtures"));
        assert_eq!(failure(&report), "");
        report.digest()
    });
    assert_eq!(one, other);
}

#[sim_io::test]
fn two_programs_of_a_node_exclude_each_other_until_a_kill() {
    fn lock() -> (File, [i32; 2]) {
        let file = open("lock");
        let fd = file.as_raw_fd();
        // SAFETY: only integers.
        (file, unsafe { [libc::flock(fd, libc::LOCK_EX | libc::LOCK_NB), libc::lockf(fd, libc::F_TLOCK, 0)] })
    }
    play(async |world| {
        hold(&world, lock).await;
        start(&world, process(|| assert_eq!(lock().1, [-1; 2]))).await;
        kill(&world);
        start(&world, process(|| assert_eq!(lock().1, [0; 2]))).await;
    });
}

#[sim_io::test]
fn shared_memory_survives_a_kill_and_no_power_loss() {
    /// Adds 1 to a byte of POSIX memory and to one of System V memory.
    fn count() -> (MmapMut, [u8; 2]) {
        let file = open("/dev/shm/count");
        file.set_len(1).and_then(|()| file.sync_all()).unwrap();
        // SAFETY: no other process runs, and the segment has one byte.
        let (mut posix, segment) = unsafe {
            let segment = libc::shmat(libc::shmget(7, 1, libc::IPC_CREAT | 0o600), std::ptr::null(), 0);
            (MmapMut::map_mut(&file).unwrap(), &mut *segment.cast::<u8>())
        };
        let counts = [posix[0] + 1, *segment + 1];
        [posix[0], *segment] = counts;
        (posix, counts)
    }
    play(async |world| {
        hold(&world, count).await;
        kill(&world);
        start(&world, process(|| assert_eq!(count().1, [2; 2]))).await;
        cut_power(&world);
        start(&world, process(|| assert_eq!(count().1, [1; 2]))).await;
    });
}

#[sim_io::test]
fn each_open_file_reports_a_failed_sync_once() {
    play(async |world| {
        world.device::<Disks>().fail_next_fsync(NODE);
        let main = || {
            let (one, other) = (open("file"), open("file"));
            assert!(one.sync_all().is_err());
            assert_eq!(
                [&one, &open("file"), &other, &other].map(|file| file.sync_all().is_ok()),
                [true, true, false, true]
            );
        };
        start(&world, process(main)).await;
    });
}

#[sim_io::test]
fn reserved_room_stays_until_the_last_mapping_ends() {
    let main = || {
        let file = open("reserved");
        // SAFETY: only integers.
        assert_eq!(unsafe { libc::fallocate(file.as_raw_fd(), 0, 0, 60_000) }, 0);
        assert_eq!(fs::write("other", [1; 60_000]).unwrap_err().kind(), ErrorKind::StorageFull);
        file.write_all_at(&[1; 60_000], 0).unwrap();
        // SAFETY: the memory is not used.
        let mapping = unsafe { MmapMut::map_mut(&file) }.unwrap();
        drop(file);
        fs::remove_file("reserved").unwrap();
        assert!(fs::write("other", [1; 60_000]).is_err());
        drop(mapping);
        fs::write("other", [1; 60_000])
    };
    play(async move |world| {
        world
            .device::<Disks>()
            .configure(DiskConfig { capacity_bytes: Some(100_000), ..DiskConfig::default() });
        start(&world, process(main)).await;
    });
}

#[sim_io::test]
fn the_disk_limit_stops_every_kind_of_growth_and_is_reported() {
    let ways: [fn(u64) -> io::Result<()>; 4] = [
        |step| open("d/dense").write_all_at(&[1; 4_096], step << 12),
        |step| open("d/sparse").write_all_at(&[1], step << 30),
        |step| open("d/holes").set_len(step << 12),
        |step| fs::create_dir(format!("d/{step}")),
    ];
    let main = move || {
        for (folder, grow) in
            ["/tmp", "/dev/shm"].into_iter().flat_map(|folder| ways.map(|grow| (folder, grow)))
        {
            env::set_current_dir(folder).and_then(|()| fs::create_dir("d")).unwrap();
            (0..8).try_for_each(grow).unwrap();
            assert_eq!((8..100).try_for_each(grow).unwrap_err().kind(), ErrorKind::StorageFull);
            fs::remove_dir_all("d").unwrap();
        }
    };
    let report = run(move || process(main).disk_limit(64 << 10));
    assert_eq!(failure(&report), "");
    assert_eq!(Vec::from_iter(report.coverage.refused_calls()), [("a write beyond Process::disk_limit", 8)]);
}
