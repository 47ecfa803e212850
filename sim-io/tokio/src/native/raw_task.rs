//! tokio's tasks as its schedulers see them: a header, which points to a constant table of functions for its type of future.
//!
//! ```text
//!   waker ──► header: .., table, owner, .. id ..
//!                           └──► poll, schedule, shutdown, .., the offset of the id
//! ```
//!
//! Each of those three functions takes over one reference to the task, so one can be called in place of another.

use std::arch::asm;
use std::future::poll_fn;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{OnceLock, mpsc};
use std::task::Poll;

use sim_io::runtime::waits;
use tokio::runtime::{Builder, Runtime};

use super::examined;
use super::symbols::Symbols;

const WORD: usize = size_of::<usize>();

/// How far headers and tables are searched.
const HEADER_WORDS: usize = 6;
const TABLE_WORDS: usize = 12;
/// A sample is at least this large, so that an offset below it can be tried.
const SAMPLE_BYTES: usize = 512;

/// One reference to a task. Dropping it leaks the task.
#[repr(transparent)]
pub(super) struct RawTask(*const usize);

pub(super) type Function = fn(RawTask);

/// The places of the fields, in words.
struct Layout {
    table: usize,
    owner: usize,
    poll: usize,
    schedule: usize,
    shutdown: usize,
    id_offset: usize,
}

/// The functions that a table had.
struct Original {
    table: usize,
    poll: Function,
    shutdown: Function,
}

struct Tables {
    layout: Layout,
    /// By address.
    originals: Vec<Original>,
}

static TABLES: OnceLock<Tables> = OnceLock::new();

/// # Safety
/// The word is mapped and aligned.
#[inline(always)]
unsafe fn word_at(address: usize, index: usize) -> usize {
    // SAFETY: says the caller.
    unsafe { *((address + index * WORD) as *const usize) }
}

/// Reads a word that may be padding, which Rust itself must not read as an integer.
///
/// # Safety
/// The word is mapped.
unsafe fn any_word_at(address: usize) -> usize {
    let word;
    // SAFETY: the instruction only reads that word.
    unsafe {
        #[cfg(target_arch = "x86_64")]
        asm!("mov {}, [{}]", out(reg) word, in(reg) address, options(nostack, readonly, preserves_flags));
        #[cfg(target_arch = "aarch64")]
        asm!("ldr {}, [{}]", out(reg) word, in(reg) address, options(nostack, readonly, preserves_flags));
    }
    word
}

/// # Safety
/// That word is one of the three functions.
#[inline(always)]
unsafe fn function_at(table: usize, index: usize) -> Function {
    // SAFETY: says the caller.
    unsafe { std::mem::transmute::<usize, Function>(word_at(table, index)) }
}

impl RawTask {
    fn tables() -> &'static Tables {
        TABLES.get().expect("only a replaced function gets a task")
    }

    /// The address of the task's header. It can be reused once the task is freed.
    pub(super) fn address(&self) -> usize {
        self.0 as usize
    }

    fn table(&self) -> usize {
        // SAFETY: the reference keeps the header alive.
        unsafe { word_at(self.address(), Self::tables().layout.table) }
    }

    fn original(&self) -> &'static Original {
        let originals = &Self::tables().originals;
        let place = originals.binary_search_by_key(&self.table(), |original| original.table);
        &originals[place.expect("only known tables are changed")]
    }

    /// Names its runtime or `LocalSet`. A job of `spawn_blocking` has 0.
    pub(super) fn owner(&self) -> usize {
        // SAFETY: the reference keeps the header alive.
        unsafe { word_at(self.address(), Self::tables().layout.owner) }
    }

    /// Ids grow in the order of spawning.
    pub(super) fn id(&self) -> usize {
        // SAFETY: the offset is within the task.
        unsafe { word_at(self.address() + word_at(self.table(), Self::tables().layout.id_offset), 0) }
    }

    /// The address of the function that polls its type of future.
    pub(super) fn code(&self) -> u64 {
        self.original().poll as usize as u64
    }

    /// Only within a poll of a task with the same owner, or the hook that took its place.
    pub(super) fn poll(self) {
        if examined::is_examined() { examined::poll(self) } else { self.poll_unreported() }
    }

    #[inline(always)]
    pub(super) fn poll_unreported(self) {
        (self.original().poll)(self);
    }

    /// Puts a task that was ready at the end of its scheduler's queue.
    pub(super) fn schedule(self) {
        // SAFETY: this slot holds tokio's `raw::schedule`. That takes over one reference, which `self` owns.
        unsafe { function_at(self.table(), Self::tables().layout.schedule)(self) };
    }

    /// Drops its future.
    pub(super) fn shutdown(self) {
        if examined::is_examined() {
            waits::forget_task(self.address());
        }
        self.shut_down_unreported();
    }

    pub(super) fn shut_down_unreported(self) {
        (self.original().shutdown)(self);
    }
}

/// Has tokio call these functions for all tasks of this process. `None` if its tasks do not look as the picture shows.
pub(super) fn replace_functions(symbols: &Symbols, poll: Function, shutdown: Function) -> Option<()> {
    let layout = Layout::measure(symbols)?;
    let is_table = |table: &usize| {
        let has = |index, functions: &[usize]| {
            symbols.constant(*table, index).is_some_and(|word| functions.binary_search(&word).is_ok())
        };
        has(layout.schedule, &symbols.schedule)
            && has(layout.poll, &symbols.poll)
            && has(layout.shutdown, &symbols.shutdown)
    };
    // SAFETY: these words are those functions.
    let original = |table| unsafe {
        Original {
            table,
            poll: function_at(table, layout.poll),
            shutdown: function_at(table, layout.shutdown),
        }
    };
    let originals = symbols.constants.clone().step_by(WORD).filter(is_table).map(original).collect();

    // SAFETY: only integers.
    let page_bytes = unsafe { libc::sysconf(libc::_SC_PAGESIZE) } as usize;
    // The last page may also hold variables, so they all stay writable.
    let start = symbols.constants.start / page_bytes * page_bytes;
    // SAFETY: more access to the executable's own data harms no code.
    if unsafe {
        libc::mprotect(start as _, symbols.constants.end - start, libc::PROT_READ | libc::PROT_WRITE)
    } != 0
    {
        return None;
    }

    let Tables { layout, originals } = TABLES.get_or_init(|| Tables { layout, originals });
    for Original { table, .. } in originals {
        for (index, function) in [(layout.poll, poll), (layout.shutdown, shutdown)] {
            // SAFETY: the word is writable. A runtime on another thread sees the old function or the new, and both work.
            let slot = unsafe { AtomicUsize::from_ptr((table + index * WORD) as *mut usize) };
            slot.store(function as usize, Ordering::Release);
        }
    }
    Some(())
}

impl Symbols {
    fn constant(&self, table: usize, index: usize) -> Option<usize> {
        let is_inside =
            table >= self.constants.start && table.checked_add((index + 1) * WORD)? <= self.constants.end;
        // SAFETY: the section is mapped.
        (is_inside && table.is_multiple_of(WORD)).then(|| unsafe { word_at(table, index) })
    }
}

/// The first words of a task, and its id.
struct Sample {
    words: Vec<usize>,
    id: usize,
}

impl Sample {
    fn of(runtime: &Runtime) -> Option<Self> {
        let (sender, receiver) = mpsc::channel();
        let ballast = [0_u8; SAMPLE_BYTES];
        let task = runtime.spawn(poll_fn(move |cx| {
            // A waker that points just before the future is the header of its allocation.
            let header = cx.waker().data() as usize;
            let distance = (std::hint::black_box(&ballast).as_ptr() as usize).wrapping_sub(header);
            if distance < SAMPLE_BYTES && header.is_multiple_of(WORD) {
                // SAFETY: these words end within the ballast.
                let words =
                    (0..SAMPLE_BYTES / WORD).map(|index| unsafe { any_word_at(header + index * WORD) });
                let _ = sender.send(words.collect());
            }
            Poll::Ready(())
        }));

        let id = task.id().to_string().parse().ok()?;
        runtime.block_on(task).ok()?;
        Some(Self { words: receiver.try_recv().ok()?, id })
    }
}

impl Layout {
    fn measure(symbols: &Symbols) -> Option<Self> {
        let runtime = Builder::new_current_thread().build().ok()?;
        let first = Sample::of(&runtime)?;
        let sibling = Sample::of(&runtime)?;
        let stranger = Sample::of(&Builder::new_current_thread().build().ok()?)?;

        let table = (0..HEADER_WORDS).find(|index| symbols.constants.contains(&first.words[*index]))?;
        // Runtimes are counted. The task's pointer to its scheduler differs too, but is a large number.
        let is_owner = |index: &usize| {
            let [first, sibling, stranger] = [&first, &sibling, &stranger].map(|sample| sample.words[*index]);
            first == sibling && (1..stranger).contains(&first) && stranger < 1 << 22
        };
        let place = |is_meant: &dyn Fn(usize) -> bool| {
            (0..TABLE_WORDS).find(|index| symbols.constant(first.words[table], *index).is_some_and(is_meant))
        };
        let is_id_offset = |offset: usize| {
            [&first, &sibling, &stranger]
                .iter()
                .all(|sample| sample.words.get(offset / WORD) == Some(&sample.id))
        };

        Some(Self {
            table,
            owner: (0..HEADER_WORDS).find(is_owner)?,
            poll: place(&|word| symbols.poll.contains(&word))?,
            schedule: place(&|word| symbols.schedule.contains(&word))?,
            shutdown: place(&|word| symbols.shutdown.contains(&word))?,
            id_offset: place(&is_id_offset)?,
        })
    }
}
