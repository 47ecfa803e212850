//! Calls on files as data, seeded sequences of them, and their system calls.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::thread;
use std::time::Duration;

use sim_runtime::rng::Stream;

use Call::*;

pub const PAGE: u64 = 4_096;

/// Longer than a tick of the clock of files, and than pages are in flight in the simulation.
pub const TICK: Duration = Duration::from_millis(10);

/// A path from the root, which is "".
pub type Name = &'static str;

/// Each call opens its file anew, and only `Close` closes one.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Call {
    Create(Name),
    MakeFolder(Name),
    Rename(Name, Name),
    Link(Name, Name),
    Remove(Name),
    Chmod(Name),
    Close(Name),
    /// Offset, length, and the value of all its bytes.
    Write(Name, u64, u64, u8),
    SetLen(Name, u64),
    /// `fallocate` up to an offset, and whether that keeps the length.
    Reserve(Name, u64, bool),
    /// `sync_file_range` of these pages, with all its flags.
    WriteBack(Name, u64, u64),
    /// Waits for the pages in flight, so that no commit races with them.
    Wait(Name),
    Fsync(Name),
    Fdatasync(Name),
    SyncAll,
    Sleep(Duration),
}

/// A commit of the journal.
pub const COMMIT: Call = Fsync("");

/// More pages than any file has.
pub const ALL_PAGES: u64 = 64;

impl Call {
    pub fn is_sync(self) -> bool {
        matches!(self, Fsync(_) | Fdatasync(_) | SyncAll)
    }
}

pub fn check(result: impl Into<i64>) -> io::Result<i32> {
    let result = result.into();
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result as i32) }
}

/// Makes calls below a folder, on Linux or in a node.
pub struct Caller<'a> {
    pub root: &'a Path,
    pub open: Vec<File>,
}

impl Caller<'_> {
    fn open(&mut self, name: Name) -> io::Result<&File> {
        let path = self.root.join(name);
        self.open.push(File::options().read(true).write(!path.is_dir()).open(path)?);
        Ok(&self.open[self.open.len() - 1])
    }

    fn sync_range(&mut self, name: Name, (first, end): (u64, u64), flags: u32) -> io::Result<()> {
        let (fd, offset, len) = (self.open(name)?.as_raw_fd(), first * PAGE, (end - first) * PAGE);
        // SAFETY: it takes no pointer.
        check(unsafe { libc::sync_file_range(fd, offset as i64, len as i64, flags) }).map(drop)
    }

    pub fn call(&mut self, call: Call) -> io::Result<()> {
        let path = |name| self.root.join(name);
        match call {
            Create(name) => File::create_new(path(name)).map(|file| self.open.push(file)),
            MakeFolder(name) => fs::create_dir(path(name)),
            Rename(from, to) => fs::rename(path(from), path(to)),
            Link(from, to) => fs::hard_link(path(from), path(to)),
            Remove(name) => fs::remove_file(path(name)),
            Chmod(name) => fs::set_permissions(path(name), fs::metadata(path(name))?.permissions()),
            Close(name) => File::open(path(name)).map(drop),
            // Page by page: Linux may give a longer write one large page, which `WriteBack` could not write in part.
            Write(name, at, len, byte) => {
                let file = self.open(name)?;
                (at / PAGE..(at + len).div_ceil(PAGE)).try_for_each(|page| {
                    let (start, end) = (at.max(page * PAGE), (at + len).min((page + 1) * PAGE));
                    file.write_all_at(&vec![byte; (end - start) as usize], start)
                })
            }
            SetLen(name, len) => self.open(name)?.set_len(len),
            Reserve(name, end, keeps_len) => {
                let mode = if keeps_len { libc::FALLOC_FL_KEEP_SIZE } else { 0 };
                // SAFETY: it takes no pointer.
                check(unsafe { libc::fallocate(self.open(name)?.as_raw_fd(), mode, 0, end as i64) }).map(drop)
            }
            WriteBack(name, first, end) => self.sync_range(name, (first, end), 7),
            Wait(name) => self.sync_range(name, (0, 0), libc::SYNC_FILE_RANGE_WAIT_BEFORE),
            Fsync(name) => self.open(name)?.sync_all(),
            Fdatasync(name) => self.open(name)?.sync_data(),
            // SAFETY: it takes no pointer.
            SyncAll => check(unsafe { libc::syncfs(self.open("")?.as_raw_fd()) }).map(drop),
            Sleep(duration) => {
                thread::sleep(duration);
                Ok(())
            }
        }
    }
}

/// Draws calls that succeed, and whose effects do not depend on real time.
struct Generator {
    stream: Stream,
    calls: Vec<Call>,
    /// The number of the file that has each name.
    files: BTreeMap<Name, usize>,
    lens: Vec<u64>,
    /// Where the folder that moves is.
    folder: Name,
}

const NAMES: [Name; 4] = ["a", "b", "c", "d/a"];
const SIZES: [u64; 6] = [100, 700, PAGE, 5_000, 2 * PAGE, 9_000];

impl Generator {
    fn create(&mut self, name: Name) {
        self.files.insert(name, self.lens.len());
        self.lens.push(0);
        self.calls.push(Create(name));
    }

    fn write(&mut self, name: Name, at: u64) {
        let (count, len) = (*self.stream.pick(&SIZES), &mut self.lens[self.files[name]]);
        *len = (at + count).max(*len);
        self.calls.push(Write(name, at, count, b'A' + self.calls.len() as u8));
    }

    fn set_len(&mut self, name: Name, len: u64) {
        self.lens[self.files[name]] = len;
        self.calls.push(SetLen(name, len));
    }

    fn step(&mut self) {
        let names: Vec<Name> = self.files.keys().copied().collect();
        // Most calls go to few files.
        let last = names.len() as u64 - 1;
        let name = names[self.stream.range(0, last).min(self.stream.range(0, last)) as usize];
        let (file, other, size) = (self.files[name], *self.stream.pick(&NAMES), *self.stream.pick(&SIZES));
        let (len, is_free) = (self.lens[file], !self.files.contains_key(other));
        match self.stream.below(100) {
            0..18 => self.write(name, len),
            18..24 => self.write(name, 0),
            24..30 => self.write(name, size),
            30..37 => self.set_len(name, size),
            37..42 => {
                self.set_len(name, 0);
                self.write(name, 0);
                self.calls.extend([Close(name), Wait(name)]);
            }
            42..47 => {
                let keeps_len = self.stream.chance(500_000);
                self.lens[file] += if keeps_len { 0 } else { size };
                self.calls.push(Reserve(name, len + size, keeps_len));
            }
            47..52 => {
                let first = self.stream.below(3);
                self.calls.push(WriteBack(name, first, first + self.stream.range(1, 2)));
            }
            52..57 if is_free => self.create(other),
            57..72 if self.files.get(other) != Some(&file) => {
                self.files.remove(name);
                self.files.insert(other, file);
                self.calls.extend([Rename(name, other), Wait(other)]);
            }
            72..74 if is_free => {
                self.files.insert(other, file);
                self.calls.push(Link(name, other));
            }
            74..76 if last > 0 => {
                self.files.remove(name);
                self.calls.push(Remove(name));
            }
            76..79 => {
                let to = if self.folder == "e" { "d/e" } else { "e" };
                self.calls.push(Rename(std::mem::replace(&mut self.folder, to), to));
            }
            79..81 => self.calls.push(Chmod(name)),
            81..88 => self.calls.push(Fsync(name)),
            88..97 => self.calls.push(Fdatasync(name)),
            97..100 => self.calls.push(Fsync("d")),
            _ => self.step(),
        }
    }
}

/// The sequence of a seed: two durable files, and then a few calls.
pub fn sequence(seed: u64) -> Vec<Call> {
    let (stream, calls) = (Stream::derive(seed, "ext4 calls"), vec![MakeFolder("d"), MakeFolder("d/e")]);
    let mut generator = Generator { stream, calls, files: BTreeMap::new(), lens: Vec::new(), folder: "d/e" };
    for name in ["a", "b"] {
        generator.create(name);
        if generator.stream.chance(700_000) {
            generator.write(name, 0);
        }
    }
    generator.calls.push(SyncAll);
    let setup = generator.calls.len();
    for _ in 0..generator.stream.range(3, 5) {
        generator.step();
    }
    // Whether `fsync` commits after a write depends on whether the clock has ticked before that.
    let mut calls = generator.calls;
    for at in (setup..calls.len()).rev() {
        let has_fsync = calls[at..].iter().any(|call| matches!(call, Fsync(name) if *name != "d"));
        if has_fsync && matches!(calls[at], Write(..)) {
            calls.insert(at, Sleep(TICK));
        }
    }
    calls
}
