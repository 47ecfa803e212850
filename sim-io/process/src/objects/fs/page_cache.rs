//! The real memory of mapped files.
//!
//! ```text
//!   mmap ──► Mirror: a real memory file with the same bytes ◄── loads and stores of processes, without any call
//!              └── write-back: the bytes that differ ──► the disk, as unsynced writes
//! ```
//!
//! Invariants: while a file has a mirror, the mirror has its current bytes. They are written back before a sync covers them and
//! before the node goes down. So a kill loses nothing, and a power loss treats stores as it treats writes.
//!
//! The mirrors that several machines have of a file in a volume share one memory file.
//!
//! Write-back also runs in the background, so that a power loss can leave earlier versions of a page. It compares a fixed number
//! of bytes on average, whatever is mapped. Holes that no process has touched are never compared.

use std::cell::{Cell, OnceCell, RefCell};
use std::fs::{self, File};
use std::ops::{Bound, Range};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::os::unix::fs::FileExt;
use std::rc::{Rc, Weak};
use std::{fmt, io};

use rustix::fs::{FallocateFlags, SeekFrom, fallocate, seek};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use sim_guard::unwatched;
use sim_ordered::{OrderedMap, OrderedSet};
use sim_world::fs::FileId;
use sim_world::fs::inodes::{Cache, Inode, Medium};

use super::node::{BLOCK_BYTES, Key};
use super::stored::mark_modified;
use crate::abi::{Errno, Result};
use crate::native::memory::{Memory, create_memory_file};
use crate::objects::refuse_with;

const CHUNK_BYTES: u64 = 64 << 10;
/// The bytes that the background write-back compares each time that the machine becomes idle, on average.
const BACKGROUND_BYTES: i64 = 16 << 10;
/// The start of a mirror's name in the real `/proc/PID/maps`. The number of its key follows.
const NAME: &str = "node-file-";

/// One line of the real `/proc/PID/maps`.
pub(crate) struct Mapping {
    pub(crate) addresses: Range<u64>,
    /// As `rw-s`.
    pub(crate) permissions: String,
    pub(crate) offset: u64,
    pub(crate) inode: u64,
    pub(crate) name: String,
}

impl Mapping {
    fn parse(line: &str) -> Option<Self> {
        let number = |digits| u64::from_str_radix(digits, 16).ok();
        let mut fields = line.splitn(6, ' ');
        let (start, end) = fields.next()?.split_once('-')?;
        let (permissions, offset) = (fields.next()?.to_owned(), number(fields.next()?)?);
        let inode = fields.nth(1)?.parse().ok()?;
        let name = fields.next().unwrap_or_default().trim_start().to_owned();
        Some(Self { addresses: number(start)?..number(end)?, permissions, offset, inode, name })
    }

    pub(crate) fn is_shared(&self) -> bool {
        self.permissions.ends_with('s')
    }

    /// The number of the key of the simulated file that it shows.
    pub(crate) fn file(&self) -> Option<u64> {
        self.name.strip_prefix("/memfd:")?.strip_prefix(NAME)?.split(' ').next()?.parse().ok()
    }
}

/// The mappings of a process, by address.
#[expect(clippy::disallowed_methods, reason = "the mappings are real")]
pub(crate) fn mappings_of(memory: Memory) -> io::Result<Vec<Mapping>> {
    let process = if memory.0 == Memory::OWN.0 { "self".to_owned() } else { memory.0.to_string() };
    let maps = unwatched(|| fs::read(format!("/proc/{process}/maps")))?;
    Ok(String::from_utf8_lossy(&maps).lines().filter_map(Mapping::parse).collect())
}

/// Opens a real descriptor. The soft limit of the shell must not decide how many files a node can map.
fn with_descriptor(open: impl Fn() -> io::Result<File>) -> Result<File> {
    const SPARE: u64 = 128;
    let file = unwatched(open)?;
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let is_near = |limit: Option<u64>| limit.is_some_and(|limit| file.as_raw_fd() as u64 + SPARE > limit);
    if is_near(maximum)
        || is_near(current) && setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).is_err()
    {
        return Err(refuse_with(libc::ENOMEM, "mmap of more files than `ulimit -Hn` allows"));
    }
    Ok(file)
}

fn chunks(range: Range<u64>) -> impl Iterator<Item = (u64, usize)> {
    let end = range.end;
    range.step_by(CHUNK_BYTES as usize).map(move |start| (start, (end - start).min(CHUNK_BYTES) as usize))
}

/// Fills an empty memory file. Holes stay holes.
pub(crate) fn copy_to(inode: &Inode, memory: &File) -> io::Result<()> {
    memory.set_len(inode.size())?;
    for (start, len) in inode.extents(&(0..u64::MAX)).into_iter().flat_map(chunks) {
        let mut bytes = vec![0; len];
        inode.read_at(&mut bytes, start);
        memory.write_all_at(&bytes, start)?;
    }
    Ok(())
}

pub(crate) struct Mirror {
    /// Write-back is a call of the machine that this inode belongs to.
    pub(crate) inode: Inode,
    pages: Rc<Pages>,
}

struct Pages {
    memory: File,
    read_only: OnceCell<File>,
    /// A mapping is writable, or `mprotect` can make it so.
    may_differ: Cell<bool>,
    /// Stores were written back since the time of the file was last set.
    has_new_stores: Cell<bool>,
}

/// The memory of the mapped files in volumes, by the number of their key.
#[derive(Default)]
pub(super) struct SharedMemories(RefCell<OrderedMap<u64, Weak<Pages>>>);

impl Mirror {
    fn new(inode: &Inode) -> Result<Self> {
        let memory = with_descriptor(|| create_memory_file(&format!("{NAME}{}", Key::of(inode).number())))?;
        copy_to(inode, &memory)?;
        let (read_only, may_differ, has_new_stores) = Default::default();
        Ok(Self {
            inode: inode.clone(),
            pages: Rc::new(Pages { memory, read_only, may_differ, has_new_stores }),
        })
    }

    pub(crate) fn memory(&self) -> &File {
        &self.pages.memory
    }

    /// The descriptor to map. Linux itself then refuses stores that the open file does not allow.
    #[expect(clippy::disallowed_methods, reason = "the memory file is real")]
    pub(crate) fn descriptor(&self, is_writable: bool) -> Result<BorrowedFd<'_>> {
        if is_writable {
            self.pages.may_differ.set(true);
            return Ok(self.memory().as_fd());
        }
        if let Some(file) = self.pages.read_only.get() {
            return Ok(file.as_fd());
        }
        let file = with_descriptor(|| File::open(format!("/proc/self/fd/{}", self.memory().as_raw_fd())))?;
        Ok(self.pages.read_only.get_or_init(|| file).as_fd())
    }

    pub(super) fn zero(&self, range: &Range<u64>) -> Result<()> {
        let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        fallocate(self.memory(), flags, range.start, range.end - range.start)
            .map_err(|error| Errno(error.raw_os_error()))
    }

    /// The parts of `range` that have data in memory or on the disk.
    fn extents(&self, Range { mut start, end }: Range<u64>) -> Vec<Range<u64>> {
        let mut extents = Vec::new();
        while start < end {
            if end - start <= 2 * BLOCK_BYTES {
                extents.push(start..end);
                break;
            }
            let data = seek(self.memory(), SeekFrom::Data(start)).map_or(end, |at| at.min(end));
            let hole = if data < end {
                seek(self.memory(), SeekFrom::Hole(data)).map_or(end, |at| at.min(end))
            } else {
                end
            };
            // `MADV_REMOVE` makes holes.
            extents.extend(self.inode.extents(&(start..data)));
            extents.push(data..hole);
            start = hole;
        }
        extents
    }

    /// Writes the stores to the pages of `range` to the disk. Returns the number of bytes that it has compared.
    fn write_back(&self, range: &Range<u64>) -> Result<u64> {
        let compared = self.write_data(range);
        if self.pages.has_new_stores.take() {
            mark_modified(&self.inode);
        }
        compared
    }

    /// The same without the node's clock, which only its own tasks can read.
    fn write_data(&self, range: &Range<u64>) -> Result<u64> {
        self.compare(range, self.inode.size(), &mut |offset, bytes| self.write_difference(offset, bytes))
    }

    /// Calls `store` with the bytes of each page that differ from the disk, up to `size`. Returns the number of bytes compared.
    fn compare(
        &self,
        range: &Range<u64>,
        size: u64,
        store: &mut dyn FnMut(u64, &[u8]) -> Result<()>,
    ) -> Result<u64> {
        if !self.pages.may_differ.get() {
            return Ok(0);
        }
        let pages = range.start / BLOCK_BYTES * BLOCK_BYTES
            ..range.end.min(size).next_multiple_of(BLOCK_BYTES).min(size);
        let mut compared = 0;
        for (start, len) in self.extents(pages).into_iter().flat_map(chunks) {
            let (mut new, mut old) = (vec![0; len], vec![0; len]);
            self.memory().read_exact_at(&mut new, start)?;
            self.inode.read_at(&mut old, start);
            let pages = new.chunks(BLOCK_BYTES as usize).zip(old.chunks(BLOCK_BYTES as usize));
            for (index, (new, old)) in pages.enumerate().filter(|(_, (new, old))| new != old) {
                let differs = |(new, old): (&u8, &u8)| new != old;
                let first = new.iter().zip(old).position(differs).unwrap_or(0);
                let last = new.iter().zip(old).rposition(differs).unwrap_or(first);
                store(start + index as u64 * BLOCK_BYTES + first as u64, &new[first..=last])?;
            }
            compared += len as u64;
        }
        Ok(compared)
    }

    /// Writes all stores back, and returns the cost: the bytes of the pages that have data on the disk. The compared bytes cannot be
    /// the cost. They include the holes that a process has read, until the real machine reclaims their memory.
    fn write_back_in_background(&self) -> Result<u64> {
        if !self.pages.may_differ.get() {
            return Ok(0);
        }
        let compared = self.write_back(&(0..u64::MAX))?;
        let holes = self.holes();
        let stored = self.inode.size() - holes.iter().map(|hole| hole.end - hole.start).sum::<u64>();
        if compared > 2 * stored + CHUNK_BYTES {
            // They are zeros already, so this only shortens the next comparison.
            holes.iter().for_each(|hole| _ = self.zero(hole));
        }
        Ok(stored)
    }

    /// The pages without data on the disk.
    fn holes(&self) -> Vec<Range<u64>> {
        let (size, mut start, mut holes) = (self.inode.size(), 0, Vec::new());
        for data in self.inode.extents(&(0..size)) {
            holes.push(start..data.start / BLOCK_BYTES * BLOCK_BYTES);
            start = data.end.next_multiple_of(BLOCK_BYTES);
        }
        holes.push(start..size);
        holes.retain(|hole| !hole.is_empty());
        holes
    }

    fn write_difference(&self, offset: u64, bytes: &[u8]) -> Result<()> {
        let mut written = 0;
        while written < bytes.len() {
            written += self.inode.write_at(&bytes[written..], offset + written as u64)?;
        }
        self.pages.has_new_stores.set(true);
        Ok(())
    }
}

/// The mirrors of a machine.
#[derive(Default)]
pub(crate) struct PageCache {
    /// By the number of their key.
    mirrors: RefCell<OrderedMap<u64, Rc<Mirror>>>,
    /// Lists the processes of the machine. `munmap` is not supervised, so only their real mappings tell which mirrors are in use.
    pub(crate) processes: OnceCell<Box<dyn Fn() -> Vec<Memory>>>,
    /// The number of mirrors after unmapped ones were last released.
    kept: Cell<usize>,
    /// The mirrors that the background write-back visits in turn, and the one that it has visited last.
    background: RefCell<OrderedSet<u64>>,
    visited: Cell<u64>,
    credit_bytes: Cell<i64>,
    pub(super) in_volumes: OnceCell<Rc<SharedMemories>>,
}

impl PageCache {
    pub(super) fn get(&self, inode: &Inode) -> Option<Rc<Mirror>> {
        let number = Key::of(inode).number();
        self.mirrors.borrow().get(&number).cloned().or_else(|| {
            let pages = self.in_volumes.get()?.0.borrow().get(&number)?.upgrade()?;
            Some(Rc::new(Mirror { inode: inode.clone(), pages }))
        })
    }

    /// The file that `mapping` shows.
    pub(crate) fn file_of(&self, mapping: &Mapping) -> Option<Inode> {
        self.mirrors.borrow().get(&mapping.file()?).map(|mirror| mirror.inode.clone())
    }

    /// The mirror that `mapping` shows.
    pub(crate) fn mirror_of(&self, mapping: &Mapping) -> Option<Rc<Mirror>> {
        self.mirrors.borrow().get(&mapping.file()?).cloned()
    }

    /// Whether a write-back compares any mirror.
    pub(crate) fn expects_stores(&self) -> bool {
        self.mirrors.borrow().values().any(|mirror| mirror.pages.may_differ.get())
    }

    /// Whether `mapping` shows a hole of a mirror at `address`, which no process has touched.
    pub(crate) fn is_hole(&self, mapping: &Mapping, address: u64) -> bool {
        let offset = mapping.offset + (address - mapping.addresses.start);
        self.mirror_of(mapping)
            .is_some_and(|mirror| seek(mirror.memory(), SeekFrom::Hole(offset)) == Ok(offset))
    }

    /// The mirror of a file that is about to be mapped.
    pub(crate) fn map(&self, inode: &Inode, expects_stores: bool) -> Result<Rc<Mirror>> {
        let number = Key::of(inode).number();
        let mirror = match self.get(inode) {
            Some(mirror) => mirror,
            None => {
                if self.mirrors.borrow().len() > 2 * self.kept.get() + 8 {
                    self.release_unmapped();
                }
                let mirror = Rc::new(Mirror::new(inode)?);
                if let Some(shared) = self.in_volumes.get().filter(|_| Key::is_in_volume(number)) {
                    let mut shared = shared.0.borrow_mut();
                    shared.retain(|_, pages| pages.strong_count() > 0);
                    shared.insert(number, Rc::downgrade(&mirror.pages));
                }
                mirror
            }
        };
        self.mirrors.borrow_mut().insert(number, mirror.clone());
        if expects_stores && inode.medium() == Medium::Disk {
            self.background.borrow_mut().insert(number);
        }
        Ok(mirror)
    }

    /// The mappings of simulated files in all processes.
    pub(crate) fn mappings(&self) -> Vec<Mapping> {
        let processes = self.processes.get().filter(|_| !self.mirrors.borrow().is_empty());
        let all = processes.into_iter().flat_map(|list| list()).flat_map(mappings_of).flatten();
        all.filter(|mapping| mapping.file().is_some()).collect()
    }

    /// Drops the mirrors that no process maps, and so frees removed files. Returns whether there was one.
    pub(crate) fn release_unmapped(&self) -> bool {
        let mapped: OrderedSet<u64> = self.mappings().iter().filter_map(Mapping::file).collect();
        // A write-back can have the disk copied, which reads the map.
        let mut mirrors = self.mirrors.borrow().clone();
        let before = mirrors.len();
        mirrors.retain(|number, mirror| {
            mapped.contains(number)
                || mirror.inode.has_other_users() && mirror.write_back(&(0..u64::MAX)).is_err()
        });
        self.background.borrow_mut().retain(|number| mirrors.contains_key(number));
        self.kept.set(mirrors.len());
        self.mirrors.replace(mirrors);
        self.kept.get() < before
    }

    /// Writes back the stores to `range` of one file.
    pub(crate) fn write_back_range(&self, inode: &Inode, range: &Range<u64>) -> Result<()> {
        self.get(inode).map_or(Ok(()), |mirror| mirror.write_back(range).map(drop))
    }

    /// Writes back all files of the disk.
    pub(crate) fn write_back_all(&self) -> Result<()> {
        let mut result = Ok(());
        for mirror in self.mirrors.borrow().values() {
            if mirror.inode.medium() == Medium::Disk {
                result = result.and(mirror.write_back(&(0..u64::MAX)).map(drop));
            }
        }
        result
    }

    /// One step of the background write-back.
    pub(crate) fn write_back_some(&self) {
        let (background, visited) = (self.background.borrow(), self.visited.get());
        let mut credit = (self.credit_bytes.get() + BACKGROUND_BYTES).min(BACKGROUND_BYTES);
        for number in
            background.range((Bound::Excluded(visited), Bound::Unbounded)).chain(background.range(..=visited))
        {
            if credit <= 0 {
                break;
            }
            // What a full disk does not take stays in memory, and the next sync reports it.
            let cost = self.mirrors.borrow()[number].write_back_in_background().unwrap_or(CHUNK_BYTES);
            credit -= cost.max(BLOCK_BYTES) as i64;
            self.visited.set(*number);
        }
        self.credit_bytes.set(credit);
    }
}

impl fmt::Debug for PageCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PageCache").finish_non_exhaustive()
    }
}

impl Cache for PageCache {
    fn write_back(&self) {
        self.background.take();
        for mirror in
            self.mirrors.take().values().filter(|mirror| {
                !mirror.inode.is_removed() || Key::is_in_volume(Key::of(&mirror.inode).number())
            })
        {
            // No process is left to learn of a full disk.
            _ = mirror.write_data(&(0..u64::MAX));
        }
    }

    fn show_stores(&self, store: &mut dyn FnMut(FileId, u64, &[u8])) {
        for mirror in self.mirrors.borrow().values().filter(|mirror| mirror.inode.medium() == Medium::Disk) {
            // Within a call that changes the length, the two differ.
            let size = mirror.inode.size().min(seek(mirror.memory(), SeekFrom::End(0)).unwrap_or(0));
            let mut show = |offset, bytes: &[u8]| {
                store(mirror.inode.id(), offset, bytes);
                Ok(())
            };
            mirror.compare(&(0..size), size, &mut show).expect("a memory file can be read");
        }
    }
}
