//! Folders as Linux has them: opened and synced, listed in an order of their own; and the numbers of errors.

use std::future::{Future, pending};
use std::io;
use std::time::Duration;
#[cfg(target_os = "linux")]
use std::{io::ErrorKind, path::Path};

use futures::io::{AsyncReadExt, AsyncWriteExt};
use sim_io::fs::{self, Disks, File};
use sim_runtime::{Handle, NodeId, Options, World, time};

use crate::errors::errno;

/// Runs `body` on the host, whose disk is empty.
fn on_a_machine<F: Future<Output: 'static> + 'static>(seed: u64, body: F) -> F::Output {
    let mut world = World::new(seed, Options::default());
    let result = world.run(body).expect("it comes to its end");
    assert_eq!(world.report().findings.failures, []);
    result
}

/// What a power loss leaves when `program` had half a second.
fn after_power_loss<F: Future<Output = ()> + 'static>(seed: u64, program: fn() -> F) -> Vec<String> {
    let mut world = World::new(seed, Options::default());
    let handle = world.handle();
    let node = handle.add_node("n1", move || async move {
        program().await;
        pending::<()>().await;
    });
    handle.boot(node);
    world.run(async move {
        time::sleep(Duration::from_millis(500)).await;
        handle.power_off(&[node], 1);
    });
    let image = world.handle().device::<Disks>().durable_image(NodeId(1));
    image.files.keys().map(|path| path.display().to_string()).collect()
}

/// Of 50 seeds, how many keep the file of `program`.
fn seeds_that_keep<F: Future<Output = ()> + 'static>(program: fn() -> F) -> usize {
    (0..50).filter(|seed| after_power_loss(*seed, program) == ["/d/f"]).count()
}

/// fsync(2): "Calling fsync() does not necessarily ensure that the entry in the directory containing the file has also
/// reached disk. For that an explicit fsync() on a file descriptor for the directory is also needed."
#[test]
fn a_folder_that_is_opened_and_synced_keeps_its_names() {
    async fn create() {
        fs::create_dir("/d").await.expect("made");
        File::open("/").await.expect("opened").sync_all().await.expect("synced");
        File::create("/d/f").await.expect("created").sync_all().await.expect("synced");
    }
    async fn create_and_sync() {
        create().await;
        File::open("/d").await.expect("opened").sync_all().await.expect("synced");
    }
    assert_eq!(seeds_that_keep(create_and_sync), 50);
    assert!((5..45).contains(&seeds_that_keep(create)), "without a sync of the folder the name is at risk");
}

/// The folder was removed, and made again when the machine started. Its removal must not reach the disk later.
#[test]
fn a_folder_that_every_machine_has_survives_although_it_was_removed_before() {
    async fn create() {
        let make_folder = || {
            let world = Handle::current();
            world.device::<Disks>().create_initial_folders(world.owner().node, &["/d"]).expect("made");
        };
        make_folder();
        fs::remove_dir("/d").await.expect("removed");
        make_folder();
        File::create("/d/f").await.expect("created").sync_all().await.expect("synced");
        File::open("/d").await.expect("opened").sync_all().await.expect("synced");
    }
    assert_eq!(seeds_that_keep(create), 50);
}

/// read(2), EISDIR: "fd refers to a directory". write(2), EBADF: fd "is not open for writing"; a folder never is: open(2),
/// EISDIR: "pathname refers to a directory and the access requested involved writing".
#[test]
fn an_open_folder_is_neither_read_nor_written() {
    on_a_machine(1, async {
        fs::create_dir("/d").await.expect("made");
        for path in ["/d", "/d/", "/"] {
            let mut folder = File::open(path).await.expect("opened");
            let number = |result: io::Result<usize>| errno(&result.expect_err("a folder"));
            assert_eq!(number(folder.read(&mut [0; 8]).await), Some(libc::EISDIR), "{path}");
            assert_eq!(number(folder.read_at(&mut [0; 8], 0).await), Some(libc::EISDIR), "{path}");
            assert_eq!(number(folder.write(b"x").await), Some(libc::EBADF), "{path}");
            assert_eq!(number(folder.set_len(0).await.map(|()| 0)), Some(libc::EINVAL), "{path}");
            assert!(folder.metadata().await.expect("asked").is_dir(), "{path}");
            let written = File::options().read(true).write(true).open(path).await;
            assert_eq!(errno(&written.expect_err("a folder")), Some(libc::EISDIR), "{path}");
        }
        let folder = File::open("/d").await.expect("opened");
        fs::remove_dir("/d").await.expect("an open folder can be removed");
        folder.sync_all().await.expect("synced");
    });
}

/// readdir(3): "The order in which filenames are read by successive calls to readdir() depends on the filesystem
/// implementation; it is unlikely that the names will be sorted in any fashion."
#[test]
fn a_listing_has_an_order_that_depends_on_the_seed() {
    let listing = |seed| {
        on_a_machine(seed, async {
            for n in 0..8 {
                fs::write(format!("/{n}"), b"").await.expect("written");
            }
            let list = async || {
                let entries = fs::read_dir("/").await.expect("listed");
                entries.iter().map(|entry| entry.path().to_owned()).collect::<Vec<_>>()
            };
            let first = list().await;
            assert_eq!(list().await, first, "nothing has changed");
            first
        })
    };
    let mut orders: Vec<_> = (1..=20).map(listing).collect();
    assert_eq!(listing(1), orders[0]);
    assert!(orders.iter().all(|order| !order.is_sorted()), "{orders:?}");
    orders.sort();
    orders.dedup();
    assert_eq!(orders.len(), 20);
}

/// Every error has the number that the system under this test gives.
#[cfg(target_os = "linux")]
#[test]
#[expect(clippy::disallowed_methods, reason = "the file system that is compared with")]
fn errors_have_the_numbers_of_the_operating_system() {
    let real = std::env::temp_dir().join(format!("sim-io-errors-{}", std::process::id()));
    std::fs::create_dir_all(real.join("full/inner")).expect("made");
    std::fs::write(real.join("file"), b"").expect("written");
    let real_dir = real.clone();
    on_a_machine(1, async move {
        fs::create_dir_all("/own/full/inner").await.expect("made");
        fs::write("/own/file", b"").await.expect("written");
        let own = Path::new("/own");
        let mut compared = 0;
        /// Makes the same call with paths in both folders, which must both fail alike.
        macro_rules! same_error {
            ($($call:ident($($path:expr),*);)*) => {$(
                let ours = fs::$call($(own.join($path)),*).await.err().expect(stringify!($call));
                let theirs = std::fs::$call($(real_dir.join($path)),*).err().expect(stringify!($call));
                let paths = [$(format!("{:?}", $path)),*];
                assert_eq!(ours.raw_os_error(), theirs.raw_os_error(), "{} {paths:?}", stringify!($call));
                assert_eq!(ours.kind(), theirs.kind(), "{} {paths:?}", stringify!($call));
                compared += 1;
            )*};
        }
        let long = "n".repeat(256);
        same_error! {
            create_dir("file");
            create_dir("full");
            create_dir("none/d");
            create_dir("file/d");
            create_dir("/");
            create_dir_all("file");
            create_dir_all("file/d");
            read_dir("none");
            read_dir("file");
            read("none");
            read("full");
            read("file/f");
            read(&long);
            metadata("none");
            metadata("file/");
            remove_file("none");
            remove_file("full");
            remove_file("/");
            remove_dir("none");
            remove_dir("file");
            remove_dir("full");
            remove_dir("/");
            rename("none", "other");
            rename("file", "full");
            rename("full", "file");
            rename("full", "full/inner/d");
            rename("full/inner", "full");
            rename("file", "none/f");
        }
        assert_eq!(compared, 28);
        let contradiction = File::options().read(true).truncate(true).open("/own/file").await;
        assert_eq!(contradiction.expect_err("refused").kind(), ErrorKind::InvalidInput);
    });
    std::fs::remove_dir_all(&real).expect("removed");
}
