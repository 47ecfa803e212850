//! tmpfs, and volumes that two nodes share.
#![cfg(supported)]
#![allow(unsafe_code, reason = "some calls are C's")]
#![expect(clippy::disallowed_methods, reason = "the programs use std as programs do")]

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::fs::{FileExt, MetadataExt, symlink};
use std::os::unix::net::{UnixListener, UnixStream};
use std::thread;
use std::time::Duration;

use memmap2::MmapMut;
use sim_io::fs::Disks;
use sim_io::simulation::Outcome;
use sim_process::{Process, Tmpfs, Volume, process};
use sim_runtime::{Handle, NodeId, Options, Owner, World, time};
use sim_world::fs::DiskFault;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const SECOND: Duration = Duration::from_secs(1);

/// Runs `scene` beside two nodes that are up.
fn play<F: Future<Output = ()> + 'static>(seed: u64, scene: impl FnOnce(Handle) -> F) {
    let mut world = World::new(seed, Options::default());
    let handle = world.handle();
    for name in ["a", "b"] {
        handle.boot(handle.add_node(name, std::future::pending::<()>));
    }
    let ended = world.run(scene(handle));
    let report = world.report();
    assert!(ended.is_some() && report.findings.failures.is_empty(), "{:?}", report.findings.failures);
    assert_eq!(report.coverage.refused_calls().count(), 0);
}

/// Starts `program`. It must succeed.
fn start(world: &Handle, node: NodeId, program: Process) -> impl Future<Output = ()> + use<> {
    let owner = Owner { node, incarnation: world.incarnation(node) };
    let task = world.spawn_on(owner, "program", 0, async { program.await.unwrap() });
    async { task.await.unwrap() }
}

/// A program with the volume at `/v`.
fn sharing<T: Outcome>(main: impl FnOnce() -> T + 'static) -> Process {
    process(main).volume("/v", &Volume::new("shared"))
}

/// Starts a program that keeps the result of `main` until its node goes down.
async fn hold<T: 'static>(world: &Handle, node: NodeId, main: fn() -> T) {
    let keep = move || {
        let _kept = main();
        thread::sleep(1_000 * SECOND);
    };
    drop(start(world, node, sharing(keep)));
    time::sleep(SECOND).await;
}

fn restart(world: &Handle, node: NodeId) {
    world.kill(node, 1);
    world.boot(node);
}

fn cut_power(world: &Handle, node: NodeId, fault: u64) {
    world.power_off(&[node], fault);
    world.boot(node);
}

fn open(path: &str) -> File {
    File::options().read(true).write(true).create(true).truncate(false).open(path).unwrap()
}

fn errno<T>(result: io::Result<T>) -> i32 {
    result.err().and_then(|error| error.raw_os_error()).unwrap_or(0)
}

#[sim_io::test]
fn unsynced_data_is_at_risk_only_when_every_node_has_lost_power() {
    let write = || {
        fs::write("/v/synced", "kept")?;
        open("/v/synced").sync_all()?;
        File::open("/v")?.sync_all()?;
        (0..20).try_for_each(|number| fs::write(format!("/v/{number}"), "data"))
    };
    let intact = || {
        (0..20).filter(|number| fs::read(format!("/v/{number}")).is_ok_and(|data| data == b"data")).count()
    };
    play(1, async move |world| {
        start(&world, B, sharing(|| ())).await;
        start(&world, A, sharing(write)).await;
        for (fault, node) in (1..).zip([A, B, A]) {
            cut_power(&world, node, fault);
            start(&world, node, sharing(move || assert_eq!(intact(), 20))).await;
        }
        cut_power(&world, A, 4);
        cut_power(&world, B, 5);
        let check = move || assert!(intact() < 20 && fs::read("/v/synced").unwrap() == b"kept");
        start(&world, B, sharing(check)).await;
    });
}

#[sim_io::test]
fn locks_exclude_other_nodes_until_their_own_goes_down() {
    fn try_locks() -> (File, [bool; 2]) {
        let file = open("/v/lock");
        // SAFETY: the descriptor is open.
        let locked =
            [file.try_lock().is_ok(), unsafe { libc::lockf(file.as_raw_fd(), libc::F_TLOCK, 0) } == 0];
        (file, locked)
    }
    play(1, async move |world| {
        hold(&world, A, try_locks).await;
        start(&world, B, sharing(|| assert_eq!(try_locks().1, [false; 2]))).await;
        let waiting = start(&world, B, sharing(|| open("/v/lock").lock()));
        time::sleep(SECOND).await;
        restart(&world, A);
        waiting.await;
        start(&world, B, sharing(|| assert_eq!(try_locks().1, [true; 2]))).await;
    });
}

#[sim_io::test]
fn mappings_reads_and_writes_of_all_nodes_agree() {
    fn map() -> MmapMut {
        // SAFETY: the file keeps its length.
        unsafe { MmapMut::map_mut(&open("/v/file")) }.unwrap()
    }
    play(1, async move |world| {
        start(&world, A, sharing(|| fs::write("/v/file", "...."))).await;
        hold(&world, A, || {
            let mut memory = map();
            memory[0] = b'a';
            thread::sleep(5 * SECOND);
            assert_eq!(&memory[..], b"abc.");
            memory[3] = b'd';
            memory
        })
        .await;
        let other = || {
            assert_eq!(fs::read("/v/file")?, b"a...");
            map()[1] = b'b';
            open("/v/file").write_all_at(b"c", 2)
        };
        start(&world, B, sharing(other)).await;
        restart(&world, B);
        time::sleep(10 * SECOND).await;
        cut_power(&world, A, 1);
        start(&world, B, sharing(|| assert_eq!(fs::read("/v/file").unwrap(), b"abcd"))).await;
    });
}

#[sim_io::test]
fn watches_pipes_and_sockets_reach_other_nodes() {
    let server = || {
        // SAFETY: the strings end with a zero, and the descriptor is new.
        let mut events = unsafe {
            libc::mkfifo(c"/v/pipe".as_ptr(), 0o600);
            let descriptor = libc::inotify_init();
            libc::inotify_add_watch(descriptor, c"/v".as_ptr(), libc::IN_CLOSE_WRITE);
            File::from_raw_fd(descriptor)
        };
        let (listener, mut event) = (UnixListener::bind("/v/socket")?, [0; 64]);
        assert!(events.read(&mut event)? > 16 && event[16..].starts_with(b"new\0"));
        assert_eq!(fs::read("/v/pipe")?, b"piped");
        let mut received = String::new();
        listener.accept()?.0.read_to_string(&mut received).map(|_| assert_eq!(received, "sent"))
    };
    play(1, async move |world| {
        let served = start(&world, A, sharing(server));
        time::sleep(SECOND).await;
        hold(&world, B, || {
            fs::write("/v/new", "").and_then(|()| fs::write("/v/pipe", "piped")).unwrap();
            UnixStream::connect("/v/socket").inspect(|mut stream| stream.write_all(b"sent").unwrap()).unwrap()
        })
        .await;
        restart(&world, B);
        served.await;
        let refused = || assert_eq!(errno(UnixStream::connect("/v/socket")), libc::ECONNREFUSED);
        start(&world, B, sharing(refused)).await;
    });
}

#[sim_io::test]
fn the_disk_faults_of_a_node_strike_only_its_own_calls() {
    play(1, async move |world| {
        let disks = world.device::<Disks>();
        start(&world, A, sharing(|| fs::write("/v/file", [0; 100]))).await;
        disks.begin_fault(&world, 1, A, DiskFault::Full { room_bytes: 10 });
        disks.begin_fault(&world, 1, A, DiskFault::FsyncErrors { per_million: 1_000_000 });
        let errors =
            || [errno(open("/v/file").write_all_at(&[0; 50], 100)), errno(open("/v/file").sync_all())];
        start(&world, A, sharing(move || assert_eq!(errors(), [libc::ENOSPC, libc::EIO]))).await;
        start(&world, B, sharing(move || assert_eq!(errors(), [0; 2]))).await;
    });
}

#[sim_io::test]
fn a_mount_is_a_file_system_of_its_own() {
    let real = tempfile::tempdir().unwrap();
    fs::create_dir(real.path().join("inner")).unwrap();
    fs::write(real.path().join("inner/file"), "real").unwrap();
    let volume = Volume::new("copy").copy_of(real.path());
    let first = || {
        fs::write("/a/inner/file", "changed")?;
        assert_eq!(fs::read("/a/inner/own")?, b"initial");
        fs::write("/a/inner/own", "private")?;
        assert_eq!(errno(fs::rename("/a/inner/file", "/tmp/file")), libc::EXDEV);
        assert_eq!(errno(fs::hard_link("/a/inner/file", "/tmp/file")), libc::EXDEV);
        assert_eq!([errno(fs::remove_dir("/a")), errno(fs::remove_file("/a/inner/own"))], [libc::EBUSY; 2]);
        assert!(fs::read_to_string("/proc/self/mounts")?.contains(" /a ext4 rw"));
        symlink("../../tmp", "/a/inner/link")?;
        assert_eq!(fs::metadata("/a/inner/link")?.ino(), fs::metadata("/tmp")?.ino());
        std::env::set_current_dir("/a/inner")
            .and_then(|()| std::env::current_dir())
            .map(|here| assert_eq!(here, *"/a/inner"))
    };
    let second = || {
        assert_eq!([fs::read("/b/file")?, fs::read("/b/own")?], [&b"changed"[..], b""]);
        let changes = [fs::write("/b/file", ""), fs::create_dir("/b/new"), fs::remove_file("/b/file")];
        assert_eq!(changes.map(errno), [libc::EROFS; 3]);
        assert_eq!(errno(fs::set_permissions("/b/file", fs::metadata("/b")?.permissions())), libc::EROFS);
        io::Result::Ok(())
    };
    play(1, async move |world| {
        start(&world, A, process(first).volume("/a", &volume).initial_file("/a/inner/own", "initial")).await;
        start(&world, B, process(second).volume("/b", &volume.folder("inner").read_only())).await;
    });
    assert_eq!(fs::read(real.path().join("inner/file")).unwrap(), b"real");
}

#[sim_io::test]
fn a_tmpfs_has_its_size_and_is_lost_with_its_node() {
    let node = |main: fn() -> io::Result<()>| {
        process(main)
            .tmpfs("/etc", Tmpfs::new().size(64 << 10).mode(0o700))
            .initial_file("/etc/kept", "initial")
    };
    let fresh = || {
        assert_eq!((fs::metadata("/etc")?.mode() & 0o7777, fs::read_dir("/etc")?.count()), (0o700, 1));
        assert_eq!(fs::read("/etc/kept")?, b"initial");
        assert_eq!(fs::write("/etc/large", vec![0; 128 << 10]).unwrap_err().kind(), ErrorKind::StorageFull);
        fs::write("/etc/file", "data").and_then(|()| open("/etc/file").sync_all())
    };
    play(1, async move |world| {
        start(&world, A, node(fresh)).await;
        start(&world, A, node(|| fs::metadata("/etc/file").map(drop))).await;
        restart(&world, A);
        start(&world, A, node(fresh)).await;
    });
}
