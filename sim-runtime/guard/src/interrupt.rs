//! Asks a thread that is stuck where it is: it answers from a signal handler.
//!
//! Invariant: a thread is sent a signal only while it is registered, so that it has not ended.
#![allow(unsafe_code, reason = "signals are C's")]

use std::marker::PhantomData;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The thread that can be asked.
#[derive(Debug, Default)]
pub struct ThreadSlot(Mutex<Option<u64>>);

/// Registers the thread that created it, until it is dropped.
pub struct Registration {
    slot: Arc<ThreadSlot>,
    /// It is dropped on the thread that it was created on.
    _not_send: PhantomData<*const ()>,
}

impl ThreadSlot {
    /// Registers the calling thread.
    #[must_use = "dropping it ends the registration"]
    pub fn register(self: &Arc<Self>) -> Registration {
        *lock(&self.0) = this_thread();
        Registration { slot: self.clone(), _not_send: PhantomData }
    }

    /// Has the registered thread run `question` now, in the middle of whatever it does, and returns the answer. `None`
    /// when there is no thread, or no answer within 10 s: a thread that was stopped in the allocator cannot give one.
    pub fn ask(&self, question: fn() -> String) -> Option<String> {
        let thread = lock(&self.0);
        ask(thread.as_ref().copied()?, question)
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        *lock(&self.slot.0) = None;
    }
}

#[cfg(not(interposed))]
fn this_thread() -> Option<u64> {
    None
}

#[cfg(not(interposed))]
fn ask(_thread: u64, _question: fn() -> String) -> Option<String> {
    None
}

#[cfg(interposed)]
use signal::{ask, this_thread};

#[cfg(interposed)]
mod signal {
    use std::ffi::c_int;
    use std::mem::{replace, zeroed};
    use std::ptr::null_mut;
    use std::sync::Mutex;
    use std::thread::sleep;
    use std::time::Duration;

    use super::lock;

    /// Ignored by default, so one that arrives late does no harm.
    const SIGNAL: c_int = libc::SIGURG;
    const TIMEOUT_MS: u64 = 10_000;
    const POLL_MS: u64 = 10;

    enum Exchange {
        Idle,
        Asked(fn() -> String),
        Answered(String),
    }

    static EXCHANGE: Mutex<Exchange> = Mutex::new(Exchange::Idle);

    extern "C" fn on_signal(_signal: c_int) {
        // Two statements: the lock is free while the question runs.
        let asked = replace(&mut *lock(&EXCHANGE), Exchange::Idle);
        if let Exchange::Asked(question) = asked {
            // Its calls are not those of the code that it interrupts.
            let answer = crate::unwatched(question);
            *lock(&EXCHANGE) = Exchange::Answered(answer);
        }
    }

    fn take_answer() -> Option<String> {
        let mut exchange = lock(&EXCHANGE);
        match replace(&mut *exchange, Exchange::Idle) {
            Exchange::Answered(answer) => Some(answer),
            other => {
                *exchange = other;
                None
            }
        }
    }

    /// Also unblocks the signal, since a process inherits its mask from whoever starts it.
    pub(super) fn this_thread() -> Option<u64> {
        // SAFETY: zeros are an empty set.
        unsafe {
            let mut set = zeroed();
            libc::sigaddset(&raw mut set, SIGNAL);
            libc::pthread_sigmask(libc::SIG_UNBLOCK, &raw const set, null_mut());
            Some(libc::pthread_self() as u64)
        }
    }

    #[expect(clippy::disallowed_methods, reason = "the asking thread is not simulated")]
    pub(super) fn ask(thread: u64, question: fn() -> String) -> Option<String> {
        static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
        let _alone = lock(&ONE_AT_A_TIME);
        *lock(&EXCHANGE) = Exchange::Asked(question);
        // SAFETY: the structures are valid, the handler has the signature that goes with the flags, and the thread is
        // alive: it is registered, and the caller holds the lock that it takes to end its registration.
        let before = unsafe {
            let (mut action, mut before): (libc::sigaction, libc::sigaction) = (zeroed(), zeroed());
            action.sa_sigaction = on_signal as *const () as usize;
            // Not on the alternative stack, which is too small for a backtrace.
            action.sa_flags = libc::SA_RESTART;
            if libc::sigaction(SIGNAL, &raw const action, &raw mut before) != 0 {
                return None;
            }
            libc::pthread_kill(thread as libc::pthread_t, SIGNAL);
            before
        };
        let answer = (0..TIMEOUT_MS / POLL_MS).find_map(|_| {
            sleep(Duration::from_millis(POLL_MS));
            take_answer()
        });
        // SAFETY: that action was in force before.
        unsafe { libc::sigaction(SIGNAL, &raw const before, null_mut()) };
        answer
    }
}

#[cfg(all(test, interposed))]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::thread;

    use super::*;

    #[test]
    fn a_spinning_thread_answers_whatever_its_mask_and_one_that_has_ended_is_not_asked() {
        let (slot, done) = (Arc::new(ThreadSlot::default()), AtomicBool::new(false));
        let question = || thread::current().name().unwrap_or_default().to_owned();
        thread::scope(|scope| {
            let spin = || {
                // SAFETY: the set is filled before it is used.
                unsafe {
                    let mut all = std::mem::zeroed();
                    libc::sigfillset(&raw mut all);
                    libc::pthread_sigmask(libc::SIG_BLOCK, &raw const all, std::ptr::null_mut());
                }
                let _registration = slot.register();
                while !done.load(Ordering::Relaxed) {
                    std::hint::spin_loop();
                }
            };
            thread::Builder::new().name("spinning".to_owned()).spawn_scoped(scope, spin).unwrap();
            while lock(&slot.0).is_none() {
                thread::yield_now();
            }
            assert_eq!(slot.ask(question).as_deref(), Some("spinning"));
            done.store(true, Ordering::Relaxed);
        });
        assert_eq!(slot.ask(question), None);
    }
}
