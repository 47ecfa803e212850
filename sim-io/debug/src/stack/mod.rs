//! The stack of a thread.
//!
//! | module | contents |
//! |---|---|
//! | `walk` | finds the frames |
//! | `python` | replaces those of CPython |
//! | `java` | those in the generated code of HotSpot |
//! | `goroutines` | those of Go that no thread runs |
//! | `text` | shows them |

pub(crate) mod walk;
mod python;
mod java;
mod goroutines;
pub(crate) mod text;

use std::cell::{OnceCell, RefCell};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use sim_guard::unwatched;
use sim_ordered::OrderedMap;
use sim_process::inspect::{
    Caller, Fault, FrameReader, Frames, FunctionFinder, InterpretedFunction, Location, Mapping, Object,
    ProcessView, ThreadView,
};

use crate::binary::registers::{INSTRUCTION, ReadWord, Registers};
use crate::binary::{Binary, cache};
use crate::bytes::u64_at;
pub use text::stacks;
use walk::Space;

/// The calls that a thread is in. It prints as a bounded number of lines.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Stack {
    /// The innermost first.
    pub frames: Vec<Frame>,
    /// There are more frames than were read.
    pub is_cut: bool,
}

/// One call.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Frame {
    /// How it has come about.
    pub kind: FrameKind,
    /// Its next instruction.
    pub address: u64,
    /// The program or library, as the node names it, and the address within it.
    pub binary: Option<(PathBuf, u64)>,
    /// Demangled.
    pub function: Option<String>,
    /// The source file and its line.
    pub source: Option<(String, u32)>,
    /// In Python, `self` or else the function.
    pub object: Option<Object>,
}

/// How a frame has come about.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum FrameKind {
    /// A function was called.
    Call,
    /// The compiler has put the function into that of the next frame.
    Inlined,
    /// A signal has interrupted the next frame.
    Signal,
    /// It belongs to Python or Java.
    Interpreted,
}

/// The stack of a thread that does not run. It is empty if the thread has ended.
pub fn stack(process: &ProcessView, thread: &ThreadView) -> Stack {
    read(process, thread, 0, |_| {}).0
}

/// The stack at `back_bytes` before the next instruction, and the global state of its interpreter. `edit` gets the native frames.
fn read(
    process: &ProcessView,
    thread: &ThreadView,
    back_bytes: u64,
    edit: impl FnOnce(&mut Stack),
) -> (Stack, Option<Range<u64>>) {
    let Some(words) = thread.registers() else { return Default::default() };
    let mut registers = Registers::of_thread(&words);
    registers.0[INSTRUCTION] = registers.get(INSTRUCTION).map(|address| address.wrapping_sub(back_bytes));
    let space = ProcessSpace::new(process);
    unwatched(|| {
        let mut stack = walk::walk(&space, registers);
        edit(&mut stack);
        let pthread = cfg!(target_arch = "x86_64").then_some(words[FS_BASE]);
        let interpreter = pthread.and_then(|pthread| python::interpret(&space, pthread, &mut stack));
        (stack, interpreter)
    })
}

inventory::submit! { FrameReader { of_thread: frames, of_process: stacks, locate, function_finder } }

/// Returns the innermost frame of an interpreter, from the memory of its process and the registers of a thread.
type InnermostFrame = Box<dyn Fn(ReadWord<'_>, &[u64]) -> Option<Frame>>;

/// Much faster than a whole stack, since holds ask often.
fn function_finder(process: &ProcessView, code: u64) -> Option<FunctionFinder> {
    const BLOCK_BYTES: usize = 256;
    let innermost = unwatched(|| {
        let space = ProcessSpace::new(process);
        python::innermost(&space, code).or_else(|| Some(java::innermost(space.java()?.clone())))
    })?;

    Some(Rc::new(move |memory, registers| {
        let last = RefCell::new((0, Vec::new()));
        let read = &|at: u64| {
            let (start, block) = &mut *last.borrow_mut();
            u64_at(block, at.wrapping_sub(*start)).or_else(|| {
                (*start, *block) = (at, vec![0; BLOCK_BYTES]);
                let len = memory(at, block);
                block.truncate(len);
                u64_at(block, 0)
            })
        };
        let frame = innermost(read, registers)?;
        Some(InterpretedFunction {
            name: frame.function.unwrap_or_default(),
            file: frame.source.unwrap_or_default().0,
        })
    }))
}

fn frames(process: &ProcessView, thread: &ThreadView, fault: Option<Fault>) -> Frames {
    let mut begin_at_fault = false;
    let (stack, _) = read(process, thread, 0, |stack| begin_at_fault = remove_handler(stack, fault));
    Frames { lines: stack.lines(), begin_at_fault }
}

fn locate(process: &ProcessView, thread: &ThreadView, is_after: bool) -> Location {
    let (stack, interpreter) = read(process, thread, is_after.into(), |_| {});
    let caller = |frame: Frame| Caller {
        address: frame.address,
        text: frame.to_string(),
        is_interpreted: frame.kind == FrameKind::Interpreted,
        function: frame.function.unwrap_or_default(),
        line: frame.source.as_ref().map_or(0, |(_, line)| *line),
        file: frame.source.unwrap_or_default().0,
        binary: frame.binary.unwrap_or_default().0.to_string_lossy().into(),
        object: frame.object,
    };
    Location { callers: stack.frames.into_iter().map(caller).collect(), interpreter }
}

/// Removes the frames of the handler of `fault`. Returns false if the thread no longer handles it.
fn remove_handler(stack: &mut Stack, fault: Option<Fault>) -> bool {
    let is_fault = |at: &usize| {
        let is_interrupted = *at == 0 || stack.frames[at - 1].kind == FrameKind::Signal;
        is_interrupted && fault.is_some_and(|fault| fault.instruction == stack.frames[*at].address)
    };
    let start = (0..stack.frames.len()).find(is_fault);
    stack.frames.drain(..start.unwrap_or(0));
    start.is_some()
}

/// On x86-64, this register has the `pthread_t`, with glibc and with musl.
const FS_BASE: usize = 21;
/// No page is smaller.
const PAGE_BYTES: u64 = 4_096;

struct ProcessSpace<'a> {
    process: &'a ProcessView,
    mappings: Vec<Mapping>,
    /// Each with the first word of the next page.
    pages: RefCell<OrderedMap<u64, Vec<u8>>>,
    cache: RefCell<std::sync::MutexGuard<'static, cache::Cache>>,
    /// By the start of a mapping. Finding a key takes a dozen system calls.
    keys: RefCell<OrderedMap<u64, Option<cache::Key>>>,
    java: OnceCell<Option<java::Structures>>,
}

impl<'a> ProcessSpace<'a> {
    fn new(process: &'a ProcessView) -> Self {
        let (pages, keys, java) = Default::default();
        Self { process, mappings: process.mappings(), pages, keys, java, cache: RefCell::new(cache::lock()) }
    }

    /// The address of a variable in the binary whose path ends with `file`.
    fn variable_in(&self, file: &Path, name: &str) -> Option<u64> {
        let is_its_code =
            |it: &&Mapping| it.is_executable && it.path.as_ref().is_some_and(|path| path.ends_with(file));
        let code = &self.mappings.iter().find(is_its_code)?.range;
        Some(self.variable(code.start.midpoint(code.end), name)?.start)
    }
}

impl Space for ProcessSpace<'_> {
    fn word(&self, address: u64) -> Option<u64> {
        let start = address - address % PAGE_BYTES;
        let read = || {
            let mut page = vec![0; PAGE_BYTES as usize + 8];
            let len = self.process.read(start, &mut page);
            page.truncate(len);
            page
        };
        u64_at(self.pages.borrow_mut().entry(start).or_insert_with(read), address - start)
    }

    fn code_at(&self, address: u64) -> Option<&Mapping> {
        self.mappings.iter().find(|mapping| mapping.is_executable && mapping.range.contains(&address))
    }

    fn java(&self) -> Option<&java::Structures> {
        let table =
            |name| self.variable_in("libjvm.so".as_ref(), name).filter(|_| cfg!(target_arch = "x86_64"));
        let read = || {
            java::Structures::read(table("gHotSpotVMStructs")?, table("gHotSpotVMTypes")?, &|at| {
                self.word(at)
            })
        };
        self.java.get_or_init(read).as_ref()
    }

    fn with_binary(&self, mapping: &Mapping, look: &mut dyn FnMut(&Binary)) {
        let (mut cache, mut keys) = (self.cache.borrow_mut(), self.keys.borrow_mut());
        if let Some(real) = &mapping.real
            && let Some(key) =
                keys.entry(mapping.range.start).or_insert_with(|| cache::key(self.process, real))
            && let Some(binary) = cache.get(key, real)
        {
            look(binary);
        }
    }
}
