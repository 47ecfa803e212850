//! tokio in an executable that has none of our code: where its tables of functions are, and how they are redirected.
//!
//! ```text
//!   file ──symbols, once──► tables ──at `execve`──► each entry leads to the stub ──HostCall::Tokio──► the calls to make instead
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `stub` | the code that is added to the process |
//! | `processor` | its assembly, and all else that differs between x86-64 and AArch64 |
//! | `task` | an offered task, and the sentinel that imitates one |
//! | `locals` | a thread's budget, the clock of its runtime, and its whole name |
//! | `landmarks` | the functions at which a proof that a test never ends stops it |
//!
//! Invariant: files never change.
//! Not here: tokio's layout (crate `sim-tasks`), and what is done at each call (`tokio_tasks`).

mod stub;
#[cfg_attr(target_arch = "x86_64", path = "x86_64.rs")]
#[cfg_attr(target_arch = "aarch64", path = "aarch64.rs")]
mod processor;
mod task;
mod locals;
mod landmarks;

use std::fs::File;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use sim_binary::Elf;
use sim_tasks::layout::{Symbols, Tables};

pub(crate) use self::landmarks::Landmarks;
pub(crate) use self::locals::{Budget, ThreadNames};
pub(crate) use self::stub::{Call, Hook, Question, Reach, RealWaker, Reply, Stub, Wakers};
pub(crate) use self::task::{Sentinel, Task};
use super::code::ByFile;

/// The number of an executable stands above so many bits of an address in it.
const ADDRESS_BITS: u32 = 48;

/// A part of a symbol of Rust's test harness.
const HARNESS: &[u8] = b"4test8run_test";

/// Their real paths. Their numbers count from 1.
static EXECUTABLES: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

fn executables() -> MutexGuard<'static, Vec<PathBuf>> {
    EXECUTABLES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// An executable whose tokio is known. Addresses are those in its file.
pub(crate) struct Program {
    number: u64,
    entry: u64,
    text: Range<u64>,
    pub(crate) tables: Tables,
    /// See [`Symbols::next_task_id`].
    pub(crate) next_task_id: Vec<u64>,
    locals: locals::Places,
    /// See [`Symbols::did_pause_clock`].
    did_pause_clock: Vec<u64>,
    /// Whether it has Rust's test harness.
    pub(crate) has_libtest: bool,
}

impl Program {
    /// `None` without tokio, without symbols, and with an unknown layout.
    pub(crate) fn of(file: &File) -> Option<Arc<Self>> {
        static KNOWN: ByFile<Option<Arc<Program>>> = ByFile::new();
        KNOWN.get(file, || Self::read(file).map(Arc::new))
    }

    /// The [`Task::code`] for the function at the address `poll`.
    pub(crate) fn code_of(&self, poll: u64) -> u64 {
        if self.number == 0 { 0 } else { self.number << ADDRESS_BITS | poll }
    }

    /// The address at which it is loaded, if it is the executable of this process.
    #[allow(unsafe_code, reason = "std does not give the entry of a program")]
    pub(crate) fn base_in_own_process(&self) -> u64 {
        // SAFETY: only integers.
        unsafe { libc::getauxval(libc::AT_ENTRY) }.wrapping_sub(self.entry)
    }

    fn read(file: &File) -> Option<Self> {
        /// Each poll of a task can panic with these words, whatever the functions are called.
        const MESSAGE_OF_TASKS: &[u8] = b"unexpected stage";

        let elf = Elf::of(file).filter(is_of_rust)?;
        let table = elf.symbols()?;
        let has_symbol = |part: &[u8]| memchr::memmem::find(table.names(), part).is_some();
        if !has_symbol(b"5tokio7runtime") {
            return None;
        }

        let symbols = Symbols::of(&table);
        let tables = Tables::of_file(&elf, &symbols)?;
        if tables.tasks.is_empty() && has(&elf, ".rodata", MESSAGE_OF_TASKS) {
            return None;
        }

        let text = elf.section(".text")?;
        Some(Self {
            number: number_of(file),
            entry: elf.header.entry,
            text: text.address..text.address.checked_add(text.len)?,
            tables,
            locals: locals::Places::of(&elf, &symbols),
            next_task_id: symbols.next_task_id,
            did_pause_clock: symbols.did_pause_clock,
            has_libtest: has_symbol(HARNESS),
        })
    }
}

/// The list of compilers has a few bytes. Testing it first spares other languages the search of their symbols.
pub(super) fn is_of_rust(elf: &Elf<&File>) -> bool {
    has(elf, ".comment", b"rustc")
}

/// 0 for a file without a path.
fn number_of(file: &File) -> u64 {
    let path = std::fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd())).ok();
    let mut all = executables();
    let Some(path) = path.filter(|path| path.is_file() && all.len() < u16::MAX.into()) else { return 0 };
    all.push(path);
    all.len() as u64
}

/// The executable and the address in its file for the [`Task::code`] of a task.
pub(crate) fn executable_of(code: u64) -> Option<(PathBuf, u64)> {
    let index = (code >> ADDRESS_BITS).checked_sub(1)?;
    Some((executables().get(index as usize)?.clone(), code % (1 << ADDRESS_BITS)))
}

fn has(elf: &Elf<&File>, section: &str, text: &[u8]) -> bool {
    elf.contents(section).is_some_and(|bytes| memchr::memmem::find(&bytes, text).is_some())
}
