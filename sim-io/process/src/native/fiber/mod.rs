//! Fibers: threads of the C library that Linux does not know. They take turns on the thread of the simulation.
//!
//! ```text
//!   pthread_create ──clone, trapped──► Fiber: the new stack and thread-locals, without a real thread
//!
//!   simulation ──resume──► fiber ──system call──► Kernel::call ──suspend──► simulation
//! ```
//!
//! glibc makes and frees a fiber as any thread, so only Linux's interface is imitated. Its own thread-locals let a fiber stay inside
//! tokio's `block_on` while other nodes run. Real threads would do too, but a switch between them takes a hundred times as long.
//!
//! | module | contents |
//! |---|---|
//! | `switch` | the assembly, for each processor |
//! | `trap` | intercepts the system calls of fibers, for each processor |
//! | `points` | intercepts their atomic operations, on x86-64 |
//! | `dispatch` | decides who answers them |
//! | `housekeeping` | the calls with which glibc and allocators manage memory and threads |
//! | `arguments` | the memory that a call names |
//!
//! Invariant: while a fiber runs, no system call reaches Linux except through `switch::real_call`.
#![allow(unsafe_code, reason = "it switches stacks")]

#[cfg_attr(target_arch = "x86_64", path = "x86_64/switch.rs")]
#[cfg_attr(target_arch = "aarch64", path = "aarch64/switch.rs")]
mod switch;
#[cfg_attr(target_arch = "x86_64", path = "x86_64/trap.rs")]
#[cfg_attr(target_arch = "aarch64", path = "aarch64/trap.rs")]
mod trap;
#[cfg_attr(target_arch = "x86_64", path = "x86_64/points/mod.rs")]
#[cfg_attr(target_arch = "aarch64", path = "aarch64/points.rs")]
pub(crate) mod points;
mod dispatch;
mod housekeeping;
mod arguments;

use std::cell::{Cell, OnceCell};
use std::ffi::{c_int, c_long, c_void};
use std::mem::{transmute, zeroed};
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::ptr::{null, null_mut};
use std::rc::{Rc, Weak};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicI32, AtomicU64, Ordering};
use std::{env, io, thread};

use sim_guard::real_threads::unlisted;

pub(crate) use self::arguments::{Buffer, Word};
pub(crate) use self::housekeeping::{
    PROCESSORS, generates_untrapped_code, map_file, real_variable, signal_real_event, write_to_terminal,
};
use self::trap::Selector;

/// The stack of a test's thread, and room for the simulator's handlers, which share it. glibc keeps 40 MiB of stacks for reuse.
static STACK_BYTES: LazyLock<usize> = LazyLock::new(|| {
    const DEFAULT_OF_STD: usize = 2 << 20;
    const FOR_HANDLERS: usize = 2 << 20;

    let wanted = env::var_os("RUST_MIN_STACK").and_then(|bytes| bytes.to_str()?.parse().ok());
    wanted.unwrap_or(DEFAULT_OF_STD).saturating_add(FOR_HANDLERS)
});

/// The operation that a fiber is about to make at a point.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[cfg_attr(not(target_arch = "x86_64"), allow(dead_code, reason = "only x86-64 has points"))]
pub(crate) enum Access {
    Read(u64),
    Write(u64),
    /// The hint of a loop that spins.
    Pause,
}

/// The innermost function with a frame at a point.
#[derive(Copy, Clone)]
#[cfg_attr(not(target_arch = "x86_64"), allow(dead_code, reason = "only x86-64 has points"))]
pub(crate) struct Caller {
    /// An address within its current instruction.
    instruction: u64,
    stack_pointer: u64,
}

/// For whom an operation is made.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Origin {
    /// The test or one of its libraries. Operations have the same `site` if they come from the same place in that code.
    Program { site: u64 },
    /// `Arc`, the release of a lock, std's threads, tokio's runtime or the simulator.
    Infrastructure,
}

/// A function with one atomic operation, which must become a point.
pub type Probe = fn(&AtomicU64);

/// What a fiber takes for Linux. All methods are called on the fiber, and may [suspend](Fiber::suspend) it.
pub(crate) trait Kernel {
    /// Before anything else.
    fn begin(&self);

    /// Answers a system call. An error is its negated number.
    fn call(&self, number: c_long, arguments: [u64; 6]) -> i64;

    /// Wakes at most so many fibers that wait on the futex at `address`, and returns their number. The caller may be `malloc`.
    fn wake(&self, address: u64, most: u32) -> u32;

    /// Such a wake by the program has also reached a real thread.
    fn note_real_wake(&self, address: u64);

    /// The fiber, whose [gate](points::set_gate) is open, is about to make an atomic operation.
    #[cfg_attr(not(target_arch = "x86_64"), allow(dead_code, reason = "only x86-64 has points"))]
    fn point(&self, access: Access, caller: Caller);

    /// After a point: the operation would use the memory of the free with this [number](super::fresh::watch_frees).
    #[cfg_attr(not(target_arch = "x86_64"), allow(dead_code, reason = "only x86-64 has points"))]
    fn use_freed(&self, free: u64) -> !;

    /// The fiber wants to start the thread that `make` returns. False if it may not.
    fn start_thread(&self, make: &dyn Fn() -> Rc<Fiber>) -> bool;

    /// After everything else.
    fn end(&self);
}

/// Dropping one that has not ended leaks its stack, and all that it owns.
pub(crate) struct Fiber {
    /// Its stack pointer while it is suspended, and that of the simulation while it runs.
    other_stack: Cell<usize>,
    stack: Range<u64>,
    /// glibc reuses the stack when this has been set to 0.
    id_word: *mut c_int,
    kernel: OnceCell<Weak<dyn Kernel>>,
    selector: Cell<Option<Selector>>,
    /// The argument of [`Fiber::call_outside`].
    outside_call: Cell<Option<*mut dyn FnMut()>>,
    has_ended: Cell<bool>,
    /// The signals that it believes to be blocked. None reaches it in any case.
    signal_mask: Cell<u64>,
}

thread_local! {
    /// In the thread-locals of a fiber: itself and its kernel. [`Fiber::resume`] keeps both alive.
    static CURRENT: Cell<Option<(*const Fiber, *const dyn Kernel)>> = const { Cell::new(None) };
    /// In those of a fiber: the thread pointer of the real thread. It is set before the fiber first runs, since a signal can come then.
    static HOST: Cell<u64> = const { Cell::new(0) };
    /// On the thread of the simulation: the result of the `clone` in [`Fiber::spawn`].
    static BORN: Cell<*const Fiber> = const { Cell::new(null()) };
}

/// Calls `use_it` if the caller is a fiber.
#[inline(always)]
fn with_current<R>(use_it: impl FnOnce(&Fiber, &dyn Kernel) -> R) -> Option<R> {
    let (fiber, kernel) = CURRENT.get()?;
    // SAFETY: see `CURRENT`.
    Some(unsafe { use_it(&*fiber, &*kernel) })
}

/// Makes a system call without the cost of a trap, if the caller is the program of a task node. An error is its negated number.
///
/// # Safety
/// As for the real call.
#[inline(always)]
pub unsafe fn system_call(number: c_long, arguments: [u64; 6]) -> Option<i64> {
    let (_, kernel) = CURRENT.get()?;
    // SAFETY: see `CURRENT`.
    sim_guard::watch::if_watched(|| unsafe { (*kernel).call(number, arguments) })
}

/// Whether the caller is a fiber.
#[inline(always)]
pub(crate) fn is_fiber() -> bool {
    CURRENT.get().is_some()
}

/// Calls a signal handler of the simulator with the thread-locals of the real thread, also if it has interrupted a fiber.
pub(crate) fn with_real_thread_locals(handler: &dyn Fn()) {
    match HOST.get() {
        0 => handler(),
        // SAFETY: the real thread waits in `resume`, where a signal could have interrupted it too.
        host => unsafe { switch::call_with_thread_pointer(host, handler) },
    }
}

impl Fiber {
    /// A suspended fiber that will call `main`, which must not panic. `thread::current` shows its `name`.
    pub(crate) fn spawn(name: Option<&str>, main: Box<dyn FnOnce()>) -> io::Result<Rc<Self>> {
        let selector = Selector::of_this_thread()?;
        selector.cover_new_code()?;
        let stack_bytes = sim_guard::unwatched(|| *STACK_BYTES);

        selector.trap();
        let result = sim_guard::unwatched(|| match name {
            Some(name) => create_thread_of_std(name, stack_bytes, main),
            // This takes fewer system calls.
            None => create_thread_of_libc(stack_bytes, main),
        });
        selector.allow();

        // SAFETY: the trap of the thread's `clone` has left this reference.
        result.map(|()| unsafe { Rc::from_raw(BORN.replace(null())) })
    }

    /// Does what Linux does for the `clone3` of a thread.
    ///
    /// # Safety
    /// `request` is valid for that call, and `registers` are those of its caller.
    unsafe fn cloned(request: &libc::clone_args, registers: &switch::Registers, id: c_int) -> Rc<Self> {
        extern "C" fn begin(fiber: &Fiber) {
            CURRENT.set(fiber.kernel.get().map(|kernel| (&raw const *fiber, kernel.as_ptr())));
            with_current(|_, kernel| kernel.begin());
        }

        let fiber = Rc::new(Self {
            other_stack: Cell::new(0),
            stack: request.stack..request.stack + request.stack_size,
            id_word: request.child_tid as *mut c_int,
            kernel: OnceCell::new(),
            selector: Cell::new(None),
            outside_call: Cell::new(None),
            has_ended: Cell::new(false),
            signal_mask: Cell::new(0),
        });
        let own = switch::thread_pointer();
        let host = if HOST.get() == 0 { own } else { HOST.get() };
        let offset_of_host = (HOST.with(Cell::as_ptr) as u64).wrapping_sub(own);
        // SAFETY: says the caller. A thread-local of the executable has the same offset in all threads.
        unsafe {
            *(request.tls.wrapping_add(offset_of_host) as *mut u64) = host;
            *(request.parent_tid as *mut c_int) = id;
            fiber.other_stack.set(switch::first_frame(
                fiber.stack.end,
                request.tls,
                registers,
                begin,
                &*fiber,
            ));
        }
        fiber
    }

    /// Mutexes of C hold the id of their owner. These are above those of Linux, and below its flags.
    fn new_id() -> c_int {
        static NEXT: AtomicI32 = AtomicI32::new(0);
        const FIRST: c_int = 1 << 28;
        FIRST | NEXT.fetch_add(1, Ordering::Relaxed) & (FIRST - 1)
    }

    /// Before it first runs.
    pub(crate) fn attach(&self, kernel: Weak<dyn Kernel>) {
        self.kernel.get_or_init(|| kernel);
    }

    /// 0 if its thread was started in an old way, which does not say.
    pub(crate) fn stack_bytes(&self) -> u64 {
        self.stack.end - self.stack.start
    }

    /// The futex on which `pthread_join` waits for it.
    pub(crate) fn futex_of_end(&self) -> u64 {
        self.id_word as u64
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.has_ended.get()
    }

    /// Whether it is between [`Fiber::resume`] and its return.
    pub(crate) fn is_running(&self) -> bool {
        self.selector.get().is_some()
    }

    /// On the thread of the simulation: runs the fiber until it suspends itself or ends.
    ///
    /// After a switch of stacks, the processor mispredicts each return. So the functions around a switch are inlined.
    ///
    /// # Errors
    /// The process has code whose system calls cannot be trapped, so the fiber has not run.
    #[inline(always)]
    pub(crate) fn resume(&self) -> io::Result<()> {
        assert!(!self.has_ended.get() && !self.is_running(), "only a suspended fiber can be resumed");
        let _kernel = self.kernel.get().and_then(Weak::upgrade).expect("a fiber has a kernel");
        let selector = Selector::enabled().expect("a fiber is resumed by the thread that has made it");
        selector.cover_new_code()?;

        self.selector.set(Some(selector));
        loop {
            selector.trap();
            // SAFETY: the fiber is suspended, so that is its stack.
            unsafe { switch::swap_stacks(self.other_stack.as_ptr()) };
            selector.allow();

            let Some(outside_call) = self.outside_call.take() else { break };
            // SAFETY: the fiber waits in `call_outside`, which has lent it.
            unsafe { (*outside_call)() };
        }
        self.selector.set(None);

        if self.has_ended.get() {
            // SAFETY: the word is in the thread's descriptor, which nobody frees before this.
            unsafe { AtomicI32::from_ptr(self.id_word) }.store(0, Ordering::Release);
        }
        Ok(())
    }

    /// On a fiber: returns from [`Fiber::resume`].
    #[inline(always)]
    pub(crate) fn suspend() {
        // SAFETY: the fiber runs, so that is the stack of the simulation.
        with_current(|fiber, _| unsafe { switch::swap_stacks(fiber.other_stack.as_ptr()) });
    }

    /// On a fiber: calls `outside_call` on the thread of the simulation.
    pub(crate) fn call_outside(outside_call: &mut dyn FnMut()) {
        let mut outcome = Ok(());
        let mut caught = || outcome = catch_unwind(AssertUnwindSafe(&mut *outside_call));
        // SAFETY: only the lifetime changes. `resume` takes the pointer before this function goes on.
        let caught = unsafe { transmute::<*mut (dyn FnMut() + '_), *mut dyn FnMut()>(&raw mut caught) };
        with_current(|fiber, _| fiber.outside_call.set(Some(caught)));
        Self::suspend();

        outcome.unwrap_or_else(|panic| resume_unwind(panic));
    }
}

/// Only while system calls are trapped, so that the new thread is a fiber.
fn create_thread_of_libc(stack_bytes: usize, main: Box<dyn FnOnce()>) -> io::Result<()> {
    extern "C" fn start(main: *mut c_void) -> *mut c_void {
        // SAFETY: it is the box from below.
        unsafe { Box::from_raw(main.cast::<Box<dyn FnOnce()>>())() };
        null_mut()
    }

    let main = Box::into_raw(Box::new(main));
    // SAFETY: the attributes are initialised first. `main` need not be `Send`, since it stays on the real thread.
    unsafe {
        let mut attributes = zeroed();
        libc::pthread_attr_init(&raw mut attributes);
        libc::pthread_attr_setstacksize(&raw mut attributes, stack_bytes);
        libc::pthread_attr_setdetachstate(&raw mut attributes, libc::PTHREAD_CREATE_DETACHED);

        let mut thread = zeroed();
        let error = libc::pthread_create(&raw mut thread, &raw const attributes, start, main.cast());
        if error != 0 {
            drop(Box::from_raw(main));
            return Err(io::Error::from_raw_os_error(error));
        }
    }
    Ok(())
}

/// The same with a name, which only std can give to its own record of the thread.
fn create_thread_of_std(name: &str, stack_bytes: usize, main: Box<dyn FnOnce()>) -> io::Result<()> {
    struct OnFiber(Box<dyn FnOnce()>);
    // SAFETY: a fiber runs on the real thread that has made it.
    unsafe impl Send for OnFiber {}

    let main = OnFiber(main);
    let builder = thread::Builder::new().name(name.to_owned()).stack_size(stack_bytes);
    // The braces move the whole of `main` into the closure, and not only its field.
    let start = move || ({ main }.0)();
    // It is no real thread, so the guard need not take a backtrace of its start.
    unlisted(|| builder.spawn(start)).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    struct FakeKernel;

    impl Kernel for FakeKernel {
        fn begin(&self) {}

        fn call(&self, _: c_long, _: [u64; 6]) -> i64 {
            unreachable!("the fiber is not watched")
        }

        fn wake(&self, _: u64, _: u32) -> u32 {
            0
        }

        fn note_real_wake(&self, _: u64) {}

        fn point(&self, _: Access, _: Caller) {
            unreachable!("its gate is closed")
        }

        fn use_freed(&self, _: u64) -> ! {
            unreachable!("its gate is closed")
        }

        fn start_thread(&self, _: &dyn Fn() -> Rc<Fiber>) -> bool {
            false
        }

        fn end(&self) {}
    }

    #[test]
    fn a_fiber_has_its_own_thread_locals_and_a_signal_handler_the_real_ones() {
        thread_local!(static MARK: Cell<u32> = const { Cell::new(0) });
        let main = || {
            MARK.set(1);
            Fiber::suspend();
            with_real_thread_locals(&|| MARK.set(2));
            MARK.set(3);
        };
        let kernel: Rc<dyn Kernel> = Rc::new(FakeKernel);
        let fiber = Fiber::spawn(None, Box::new(main)).unwrap();
        fiber.attach(Rc::downgrade(&kernel));

        for expected in [(0, false), (2, true)] {
            fiber.resume().unwrap();
            assert_eq!((MARK.get(), fiber.has_ended()), expected);
        }
    }
}
