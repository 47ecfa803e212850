//! `std::fs` in a node does what it does on the real file system.
//!
//! Each program runs twice: in a temporary folder of this machine, and in a node. Both must report the same.
#![expect(clippy::disallowed_methods, reason = "the programs use std as programs do")]

use std::fmt::Debug;
use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::net::ToSocketAddrs;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::Path;
use std::time::{Duration, SystemTime};
use std::{env, thread};

use memmap2::{Mmap, MmapMut, MmapOptions};
use sim_io::simulation::Simulation;
use sim_process::process;
use test_needs::quick;

use crate::native::same_in_a_node;

/// What a program has seen, line by line.
#[derive(Clone, Default, PartialEq, Debug)]
struct Report(Vec<String>);

impl Report {
    fn add<T: Debug>(&mut self, what: &str, result: io::Result<T>) {
        // The text of some errors has the path in it.
        let result = result.map_err(|error| (error.raw_os_error(), error.kind()));
        self.0.push(format!("{what}: {result:?}"));
    }
}

fn is<T: PartialEq<U> + Debug, U: Debug>(value: T, expected: U) -> Result<(), String> {
    if value == expected { Ok(()) } else { Err(format!("{value:?} instead of {expected:?}")) }
}

fn names(folder: &Path) -> io::Result<Vec<String>> {
    let entries = fs::read_dir(folder)?.map(|entry| {
        let entry = entry?;
        Ok(format!("{:?} {:?}", entry.file_name(), entry.file_type()?.is_dir()))
    });
    let mut names = entries.collect::<io::Result<Vec<_>>>()?;
    names.sort();
    Ok(names)
}

fn open_files(folder: &Path) -> Report {
    let mut report = Report::default();
    let path = folder.join("file");
    let open = |options: &mut OpenOptions| options.open(&path).map(drop);
    report.add("missing", File::open(&path).map(drop));
    report.add("write only", open(OpenOptions::new().write(true)));
    report.add("create new", open(OpenOptions::new().write(true).create_new(true)));
    report.add("create new again", open(OpenOptions::new().write(true).create_new(true)));
    report.add("through a file", File::open(path.join("more")).map(drop));
    report.add("with a slash", File::open(folder.join("file/")).map(drop));
    report.add("a folder, to write", OpenOptions::new().write(true).open(folder).map(drop));
    report.add("a folder, to create", File::create(folder).map(drop));

    let mut file = OpenOptions::new().read(true).write(true).open(&path).expect("it is there");
    report.add("write", file.write(b"0123456789"));
    report.add("position", file.stream_position());
    report.add("seek", file.seek(SeekFrom::End(-4)));
    report.add("seek before the start", file.seek(SeekFrom::Current(-20)));
    let mut bytes = [0; 8];
    report.add("read", file.read(&mut bytes));
    report.add("read at the end", file.read(&mut bytes));
    report.add("read at", file.read_at(&mut bytes, 2).map(|count| (count, bytes)));
    report.add("write at", file.write_at(b"xyz", 12));
    report.add("write in parts", file.write_vectored(&[io::IoSlice::new(b"ab"), io::IoSlice::new(b"c")]));
    report.add("position", file.stream_position());
    report.add("all", fs::read(&path));
    report.add("cut", file.set_len(5));
    report.add("extend", file.set_len(7));
    report.add("all", fs::read(&path));
    report.add("sync", file.sync_all().and_then(|()| file.sync_data()));
    report.add("clone", file.try_clone().and_then(|mut clone| clone.stream_position()));

    let mut end = OpenOptions::new().append(true).open(&path).expect("it is there");
    report.add("append", end.write(b"end"));
    report.add("append at", end.write_at(b"!", 0));
    report.add("position", end.stream_position());
    report.add("read what is only written", end.read(&mut bytes));
    let mut reader = File::open(&path).expect("it is there");
    report.add("write what is only read", reader.write(b"x"));
    report.add("cut what is only read", reader.set_len(0));
    report.add("text", fs::read_to_string(&path));
    report.add("remove", fs::remove_file(&path));
    report.add("read what was removed", reader.read_to_end(&mut Vec::new()));
    report.add("copy of a missing file", fs::copy(&path, folder.join("copy")));
    fs::write(&path, vec![7; 100_000]).expect("there is room");
    report.add("copy", fs::copy(&path, folder.join("copy")));
    report.add("its length", fs::metadata(folder.join("copy")).map(|copy| copy.len()));
    report
}

fn folders(folder: &Path) -> Report {
    let mut report = Report::default();
    let at = |name: &str| folder.join(name);
    report.add("create", fs::create_dir(at("a")));
    report.add("create again", fs::create_dir(at("a")));
    report.add("create in a missing one", fs::create_dir(at("b/c")));
    report.add("create all", fs::create_dir_all(at("b/c/d")));
    report.add("write", fs::write(at("a/one"), "1").and_then(|()| fs::write(at("a/two"), "2")));
    report.add("list", names(&at("a")));
    report.add("list a file", names(&at("a/one")));
    report.add("remove a folder with files", fs::remove_dir(at("a")));
    report.add("remove a folder as a file", fs::remove_file(at("a")));
    report.add("remove a file as a folder", fs::remove_dir(at("a/one")));
    report.add("rename over a file", fs::rename(at("a/one"), at("a/two")));
    report.add("the new file", fs::read_to_string(at("a/two")));
    report.add("rename a missing file", fs::rename(at("a/one"), at("a/two")));
    report.add("rename a file over a folder", fs::rename(at("a/two"), at("b")));
    report.add("rename a folder into itself", fs::rename(at("b"), at("b/c/e")));
    report.add("rename a folder", fs::rename(at("b"), at("a/b")));
    report.add("list", names(&at("a")));
    report.add("link", fs::hard_link(at("a/two"), at("a/link")));
    report.add("link again", fs::hard_link(at("a/two"), at("a/link")));
    report.add("link to a folder", fs::hard_link(at("a"), at("c")));
    report.add("link to a missing file", fs::hard_link(at("a/one"), at("c")));
    report.add("names", fs::metadata(at("a/two")).map(|file| file.nlink()));
    report.add("rename one over the other", fs::rename(at("a/two"), at("a/link")));
    report.add("remove one", fs::remove_file(at("a/two")));
    report.add("read the other", fs::read_to_string(at("a/link")));
    report.add("names", fs::metadata(at("a/link")).map(|file| file.nlink()));
    report.add("rename it back", fs::rename(at("a/link"), at("a/two")));
    report.add("canonical path", at("a/./b/../two").canonicalize().map(|path| path.ends_with("a/two")));
    report.add("canonical path of a missing file", at("a/b/../x").canonicalize());
    report.add("exists", fs::exists(at("a/b/c")));
    report.add("remove all", fs::remove_dir_all(at("a")));
    report.add("exists", fs::exists(at("a")));
    report.add("sync a folder", File::open(folder).and_then(|folder| folder.sync_all()));
    report.add("read a folder", File::open(folder).and_then(|mut folder| folder.read(&mut [0; 4])));
    report.add("a long name", fs::write(at(&"n".repeat(256)), ""));
    report.add("many files", (0..300).try_for_each(|number| fs::write(at(&format!("f{number}")), "")));
    report.add("list", names(folder));
    report
}

fn status(folder: &Path) -> Report {
    let mut report = Report::default();
    let path = folder.join("file");
    let mode = |path: &Path| fs::metadata(path).map(|file| format!("{:o}", file.permissions().mode()));
    fs::write(&path, [1; 5_000]).expect("there is room");
    report.add("mode", mode(&path));
    report.add(
        "mode of a folder",
        fs::create_dir(folder.join("folder")).and_then(|()| mode(&folder.join("folder"))),
    );
    report.add("change mode", fs::set_permissions(&path, Permissions::from_mode(0o600)));
    report.add("mode", mode(&path));
    report.add("blocks", fs::metadata(&path).map(|file| (file.blksize(), file.nlink())));
    let old = SystemTime::UNIX_EPOCH + Duration::from_nanos(1_234_567_890_123_456_789);
    let file = File::options().write(true).open(&path).expect("it is there");
    report.add("set modified", file.set_modified(old));
    report.add("modified", fs::metadata(&path).and_then(|file| file.modified()).map(|time| time == old));
    report.add("write", (&file).write(b"x"));
    let now = SystemTime::now();
    let is_recent = |time: SystemTime| now.duration_since(time).unwrap_or_default() < Duration::from_secs(5);
    report.add("modified", file.metadata().and_then(|file| file.modified()).map(is_recent));
    report.add("created", file.metadata().and_then(|file| file.created()).map(is_recent));
    report.add("null", fs::read("/dev/null").and_then(|_| fs::write("/dev/null", "gone")));
    report
}

fn flock(file: &File, operation: i32) -> io::Result<()> {
    // SAFETY: only integers.
    if unsafe { libc::flock(file.as_raw_fd(), operation) } == 0 {
        Ok(())
    } else {
        Err(io::Error::last_os_error())
    }
}

/// Locks ten bytes from `start` on, for this open file. Returns the kind of the lock that `F_OFD_GETLK` finds.
fn lock_range(file: &File, command: i32, kind: i32, start: i64) -> io::Result<i16> {
    let mut lock = libc::flock { l_type: kind as i16, l_whence: 0, l_start: start, l_len: 10, l_pid: 0 };
    // SAFETY: the commands take a lock, which lives until they return.
    match unsafe { libc::fcntl(file.as_raw_fd(), command, &raw mut lock) } {
        0 => Ok(lock.l_type),
        _ => Err(io::Error::last_os_error()),
    }
}

fn locks(folder: &Path) -> Report {
    let mut report = Report::default();
    let path = folder.join("file");
    let [one, other] = [(); 2].map(|()| {
        File::options().read(true).write(true).create(true).truncate(true).open(&path).expect("there is room")
    });
    report.add("lock", flock(&one, libc::LOCK_EX));
    report.add("lock again", flock(&one, libc::LOCK_EX | libc::LOCK_NB));
    report.add("lock through another open file", flock(&other, libc::LOCK_EX | libc::LOCK_NB));
    let waits = thread::spawn(move || (flock(&other, libc::LOCK_EX), other));
    thread::sleep(Duration::from_millis(20));
    report.add("unlock", flock(&one, libc::LOCK_UN));
    let (locked, other) = waits.join().expect("it does not panic");
    report.add("lock of the other thread", locked);
    report.add("lock", flock(&one, libc::LOCK_SH | libc::LOCK_NB));
    report.add("shared lock", flock(&other, libc::LOCK_SH));
    report.add("second shared lock", flock(&one, libc::LOCK_SH | libc::LOCK_NB));

    let (set, ask) = (libc::F_OFD_SETLK, libc::F_OFD_GETLK);
    report.add("lock 0 to 10", lock_range(&one, set, libc::F_WRLCK, 0));
    report.add("lock 5 to 15", lock_range(&other, set, libc::F_RDLCK, 5));
    report.add("who locks 5 to 15", lock_range(&other, ask, libc::F_RDLCK, 5));
    report.add("lock 10 to 20", lock_range(&other, set, libc::F_RDLCK, 10));
    report.add("share 15 to 25", lock_range(&one, set, libc::F_RDLCK, 15));
    report.add("unlock 5 to 15", lock_range(&one, set, libc::F_UNLCK, 5));
    report.add("lock 0 to 10", lock_range(&other, set, libc::F_RDLCK, 0));
    drop(one);
    report.add("lock 0 to 10", lock_range(&other, set, libc::F_WRLCK, 0));
    let reader = File::open(&path).expect("it is there");
    report.add("lock what is only read", lock_range(&reader, set, libc::F_WRLCK, 50));
    report.add("lock as a process", lock_range(&other, libc::F_SETLK, libc::F_RDLCK, 30).map(drop));
    report
}

fn mapped_files(folder: &Path) -> Report {
    let mut report = Report::default();
    let path = folder.join("file");
    fs::write(&path, vec![b'.'; 10_000]).expect("there is room");
    let mut file = File::options().read(true).write(true).open(&path).expect("it is there");
    // SAFETY: nobody else changes the file while a slice of the memory is used.
    let mut map = unsafe { MmapMut::map_mut(&file) }.expect("it can be mapped");
    // SAFETY: the same.
    let other = unsafe { Mmap::map(&file) }.expect("it can be mapped twice");
    // SAFETY: the same.
    let mut private = unsafe { MmapOptions::new().map_copy(&file) }.expect("it can be mapped for itself");
    map[4_090..4_100].copy_from_slice(b"0123456789");
    private[0] = b'p';
    let part = |bytes: &[u8]| String::from_utf8_lossy(&bytes[4_088..4_104]).into_owned();
    report.add("file", fs::read(&path).map(|bytes| (part(&bytes), bytes[0], bytes.len())));
    report.add("other mapping", Ok((part(&other), other[0])));
    report.add("write", file.write_all_at(b"written", 4_088));
    report.add("mapping", Ok(part(&map)));
    report.add("flush", map.flush().and_then(|()| map.flush_async_range(0, 100)));
    report.add("append", file.seek(SeekFrom::End(0)).and_then(|_| file.write(b"end")));
    // SAFETY: the same.
    report.add("a longer mapping", unsafe { Mmap::map(&file) }.map(|map| map[9_998..].to_vec()));
    drop((map, other));
    report.add("file", fs::read(&path).map(|bytes| part(&bytes)));
    let reader = File::open(&path).expect("it is there");
    // SAFETY: the same.
    report.add("write what is only read", unsafe { MmapMut::map_mut(&reader) }.map(drop));
    // SAFETY: the same.
    report.add("a folder", unsafe { MmapOptions::new().len(10).map(&File::open(folder).unwrap()) }.map(drop));
    drop((file, reader));
    report.add("remove", fs::remove_file(&path));
    report
}

#[quick(seeds = 3, check_determinism = 1)]
#[sim_io::test(seeds = 3, check_determinism)]
fn mapped_files_show_what_is_written() -> Simulation {
    same_in_a_node(|| mapped_files(&env::current_dir().unwrap()))
}

#[quick(seeds = 3, check_determinism = 1)]
#[sim_io::test(seeds = 3, check_determinism)]
fn open_files_are_read_and_written() -> Simulation {
    same_in_a_node(|| open_files(&env::current_dir().unwrap()))
}

#[quick(seeds = 3, check_determinism = 1)]
#[sim_io::test(seeds = 3, check_determinism)]
fn folders_are_listed_and_renamed() -> Simulation {
    same_in_a_node(|| folders(&env::current_dir().unwrap()))
}

#[quick(seeds = 3, check_determinism = 1)]
#[sim_io::test(seeds = 3, check_determinism)]
fn times_and_permissions_are_kept() -> Simulation {
    same_in_a_node(|| status(&env::current_dir().unwrap()))
}

#[quick(seeds = 3, check_determinism = 1)]
#[sim_io::test(seeds = 3, check_determinism)]
fn locks_exclude_other_open_files() -> Simulation {
    same_in_a_node(|| locks(&env::current_dir().unwrap()))
}

/// Through the C library, which reads `/etc/hosts`.
#[quick(seeds = 3, check_determinism = 1)]
#[sim_io::test(seeds = 3, check_determinism)]
fn names_of_nodes_are_found() -> Simulation {
    Simulation::new("names").processes(2, |_| async {}).workloads(1, |_| {
        process(|| {
            let addresses = |name: &str| -> io::Result<Vec<String>> {
                Ok((name, 80).to_socket_addrs()?.map(|address| address.to_string()).collect())
            };
            is(addresses("n1").unwrap(), ["10.0.0.1:80"])?;
            is(addresses("n2").unwrap(), ["10.0.0.2:80"])?;
            is(addresses("localhost").unwrap(), ["127.0.0.1:80"])?;
            is(addresses("example.org").is_err(), true)
        })
    })
}

/// A relative path begins in the home folder, and a program sees no real file that it may not.
#[quick(seeds = 3, check_determinism = 1)]
#[sim_io::test(seeds = 3, check_determinism)]
fn real_files_are_hidden_unless_they_are_named() -> Simulation {
    let sources = concat!(env!("CARGO_MANIFEST_DIR"), "/src");
    Simulation::new("real files").processes(0, |_| async {}).workloads(1, move |_| {
        process(move || {
            let text = fs::read_to_string(format!("{sources}/lib.rs")).unwrap_or_default();
            is(text.starts_with("//!"), true)?;
            is(names(Path::new(sources)).is_ok_and(|names| names.len() > 5), true)?;
            is(fs::write(format!("{sources}/new"), "").is_err(), true)?;
            is(fs::exists(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml")).ok(), Some(false))?;
            fs::write("relative", "text").map_err(|error| error.to_string())?;
            is(fs::read_to_string("/home/user/relative").ok().as_deref(), Some("text"))?;
            is(env::current_dir().ok().as_deref(), Some(Path::new("/home/user")))
        })
        .reads(sources)
    })
}
