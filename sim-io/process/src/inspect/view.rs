//! A process and its threads, while none of them runs.
//!
//! A view may outlive its process. It then has no threads, mappings or memory.
#![expect(clippy::disallowed_methods, reason = "the process is real")]

use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::PathBuf;
use std::rc::Rc;
use std::{env, fs};

use sim_guard::unwatched;
use sim_runtime::NodeId;

use super::{Mapping, Registers};
use crate::machine::{Machine, Process, Thread};
use crate::native::memory::{bytes_of, page_bytes};
use crate::native::vdso;
use crate::objects::fs::{self as files, mappings_of};

/// The living processes of a node of the current run, in the order of their ids.
pub fn processes(node: NodeId) -> Vec<ProcessView> {
    let all = Machine::of(node).map(|machine| machine.processes()).unwrap_or_default();
    all.into_iter().map(ProcessView).filter(ProcessView::exists).collect()
}

/// A process of a node.
#[derive(Clone)]
pub struct ProcessView(pub(crate) Rc<Process>);

impl ProcessView {
    /// Its id in the node.
    pub fn id(&self) -> u32 {
        self.0.id.0.unsigned_abs()
    }

    /// The name of its first thread.
    pub fn name(&self) -> String {
        let last_name = || String::from_utf8_lossy(&self.0.last_name.borrow()).into_owned();
        self.threads().first().map_or_else(last_name, ThreadView::name)
    }

    /// Its arguments, with the name of the program. A fork of the test has only its name.
    pub fn command_line(&self) -> Vec<String> {
        if !self.exists() || self.0.space().image.executable.is_none() {
            return vec![self.name()];
        }
        let bytes = unwatched(|| fs::read(self.in_proc("cmdline"))).unwrap_or_default();
        String::from_utf8_lossy(&bytes).trim_end_matches('\0').split('\0').map(String::from).collect()
    }

    /// Its program, as the node names it. For a fork of the test, the real file of the test.
    pub fn executable(&self) -> PathBuf {
        let own = || unwatched(env::current_exe).unwrap_or_default();
        self.0.space().image.executable.clone().unwrap_or_else(own)
    }

    /// In the order of their ids.
    pub fn threads(&self) -> Vec<ThreadView> {
        self.0.threads().into_iter().map(ThreadView).collect()
    }

    /// Copies its memory from `address` on, up to the first page that cannot be read. Returns the number of bytes.
    pub fn read(&self, address: u64, into: &mut [u8]) -> usize {
        let len = self.read_with_breakpoints(address, into);
        self.0.space().holds.breakpoints.borrow().hide_in(address, &mut into[..len]);
        len
    }

    fn read_with_breakpoints(&self, address: u64, into: &mut [u8]) -> usize {
        if !self.exists() {
            return 0;
        }
        let (memory, machine) = (self.0.memory, self.0.machine());
        let end = address.saturating_add(into.len() as u64);
        // A load would fill a hole of a mapped file, and the write-back would then take longer.
        let mut stored = Vec::new();
        if machine.files.cache.expects_stores() {
            stored = mappings_of(memory).unwrap_or_default();
            stored.retain(|it| it.file().is_some() && it.addresses.start < end && address < it.addresses.end);
        }
        if stored.is_empty() && memory.read(address, into).is_ok() {
            return into.len();
        }
        let mut at = address;
        while at < end {
            let next = (at | (page_bytes() - 1)).saturating_add(1).min(end);
            let part = &mut into[(at - address) as usize..(next - address) as usize];
            if stored.iter().any(|it| it.addresses.contains(&at) && machine.files.cache.is_hole(it, at)) {
                part.fill(0);
            } else if memory.read(at, part).is_err() {
                break;
            }
            at = next;
        }
        (at - address) as usize
    }

    /// In the order of their addresses.
    pub fn mappings(&self) -> Vec<Mapping> {
        let real = self.exists().then(|| mappings_of(self.0.memory).ok()).flatten().unwrap_or_default();
        let describe = |mapping: files::Mapping| {
            let (path, real) = self.file_of(&mapping).unzip();
            let has = |letter| mapping.permissions.contains(letter);
            Mapping {
                range: mapping.addresses.clone(),
                offset: mapping.offset,
                is_readable: has('r'),
                is_writable: has('w'),
                is_executable: has('x'),
                is_shared: mapping.is_shared(),
                path,
                label: mapping.name.starts_with('[').then(|| mapping.name.clone()),
                real: real.flatten(),
            }
        };
        real.into_iter().map(describe).collect()
    }

    /// The parts of a private mapping that the process has touched and that no file holds. The rest is zeros, or is in the file.
    pub fn own_pages(&self, mapping: &Mapping) -> Vec<Range<u64>> {
        /// Bits of an entry of `pagemap`.
        const PRESENT_OR_SWAPPED: u64 = 3 << 62;
        const OF_FILE: u64 = 1 << 61;
        const ENTRIES: u64 = 8_192;
        let (page, Range { start, end }) = (page_bytes(), mapping.range.clone());
        let read = || {
            let table = fs::File::open(self.in_proc("pagemap"))?;
            let mut own: Vec<Range<u64>> = Vec::new();
            for first in (start..end).step_by((ENTRIES * page) as usize) {
                let mut entries = vec![0; ((end - first) / page).min(ENTRIES) as usize * 8];
                table.read_exact_at(&mut entries, first / page * 8)?;
                for (entry, at) in entries.as_chunks().0.iter().zip((first..).step_by(page as usize)) {
                    let entry = u64::from_ne_bytes(*entry);
                    match own.last_mut() {
                        _ if entry & PRESENT_OR_SWAPPED == 0 || entry & OF_FILE != 0 => {}
                        Some(last) if last.end == at => last.end += page,
                        _ => own.push(at..at + page),
                    }
                }
            }
            std::io::Result::Ok(own)
        };
        if self.exists() {
            unwatched(read).unwrap_or_else(|_| vec![mapping.range.clone()])
        } else {
            Vec::new()
        }
    }

    /// The real file behind a file of the image that the node began with.
    pub fn file_of_image(&self, path: &str) -> Option<PathBuf> {
        self.exists().then(|| self.0.machine().files.image_tree()?.get(path)?.contents_path())?
    }

    /// The content of its `/proc/self/auxv`.
    pub fn auxiliary_vector(&self) -> Vec<u8> {
        self.exists().then(|| vdso::auxiliary_vector(self.0.memory).ok()).flatten().unwrap_or_default()
    }

    /// Whether a debugger can stop it at instructions. In a loop that waits, the run itself uses the means for that.
    pub fn can_be_followed(&self) -> bool {
        cfg!(target_arch = "x86_64") && self.0.loop_places().is_empty()
    }

    /// The likely address of the instruction that ends at `address`.
    pub fn instruction_before(&self, address: u64) -> Option<u64> {
        self.exists().then(|| crate::native::traps::instruction_before(self.0.memory, address))?
    }

    /// A process that has just ended still exists. Afterwards, Linux can reuse its real id.
    fn exists(&self) -> bool {
        self.0.thread_count() > 0
    }

    fn in_proc(&self, name: &str) -> PathBuf {
        format!("/proc/{}/{name}", self.0.memory.0).into()
    }

    /// The node's path and the real path of a mapped file.
    fn file_of(&self, mapping: &files::Mapping) -> Option<(PathBuf, Option<PathBuf>)> {
        let (machine, name) = (self.0.machine(), &mapping.name);
        let of_descriptor = |number| Some(PathBuf::from(format!("/proc/self/fd/{number}")));
        if let Some(mirror) = machine.files.cache.mirror_of(mapping) {
            let path = PathBuf::from("/").join(mirror.inode.path().unwrap_or_else(|| "(deleted)".into()));
            return Some((path, of_descriptor(mirror.memory().as_raw_fd())));
        }
        if let Some((_, path)) = machine.files.image_file_of(name) {
            return Some((path, Some(name.into())));
        }
        let Some(old_name) = name.strip_suffix(" (deleted)") else {
            return name.starts_with('/').then(|| (name.into(), Some(name.into())));
        };
        let is_mapped = |file: std::io::Result<fs::Metadata>| file.is_ok_and(|it| it.ino() == mapping.inode);
        let image = self.0.space().image.clone();
        if name.starts_with("/memfd:") {
            let (path, file) =
                image.copies.iter().find(|(_, file)| is_mapped(unwatched(|| file.metadata())))?;
            return Some((path.clone(), of_descriptor(file.as_raw_fd())));
        }
        // Anonymous shared memory appears as a deleted file. So does a program that a build has replaced.
        let program = Some(self.in_proc("exe")).filter(|path| is_mapped(unwatched(|| path.metadata())));
        (!mapping.is_shared()).then(|| (old_name.into(), program))
    }
}

/// A thread of a node.
#[derive(Clone)]
pub struct ThreadView(pub(crate) Rc<Thread>);

impl ThreadView {
    /// Its id in the node.
    pub fn id(&self) -> u32 {
        self.0.id().0.unsigned_abs()
    }

    /// At most 15 bytes, which the program has chosen.
    pub fn name(&self) -> String {
        String::from_utf8_lossy(&self.0.name.borrow()).into_owned()
    }

    /// A thread in a system call is just after its instruction, with the result 0. `None` if it has ended.
    pub fn registers(&self) -> Option<Registers> {
        self.hold()?;
        Some(self.0.real.registers().ok()?.0)
    }

    /// The register set `NT_PRFPREG`.
    pub fn float_registers(&self) -> Option<Vec<u8>> {
        self.hold()?;
        self.0.real.float_registers().ok()
    }

    /// The `siginfo_t` with which it has got `signal`. A fault comes first, since its handler may raise the signal again.
    pub fn signal_info(&self, signal: i32) -> Option<Vec<u8>> {
        let signals = &self.0.signals;
        let known = [signals.last_fault.get().map(|(info, _)| info), signals.last_unhandled.get()];
        known.iter().flatten().find(|info| info.number == signal).map(|info| bytes_of(info).to_vec())
    }

    /// The name of the system call in which it waits.
    pub fn call(&self) -> Option<String> {
        self.0.real.unfinished_call().map(|call| call.name())
    }

    fn hold(&self) -> Option<()> {
        self.0.process.threads().iter().find(|thread| Rc::ptr_eq(thread, &self.0))?.real.hold().ok()
    }
}
