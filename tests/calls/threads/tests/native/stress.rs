//! Runs two closures at the same time, again and again, and polls futures without a runtime.

use std::hint::{black_box, spin_loop};
use std::pin::Pin;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::thread;

const MOST_ROUNDS: u32 = 3_000_000;

/// The threads start up to so many spins apart. One draw takes one entry, since some races need a long head start.
const MOST_SPINS: [u32; 3] = [32, 256, 2_048];

/// After so many spins in a wait, the other thread has probably lost its core.
const SPINS_BEFORE_YIELD: u32 = 20_000;

/// Each round makes two values, and runs `here` and `there` on them in parallel. Panics unless some round `is_faulty`.
pub fn race<A, B: Send>(
    make: impl Fn() -> (A, B),
    here: impl Fn(&mut A),
    there: impl Fn(&mut B) + Sync,
    is_faulty: impl Fn(A, B) -> bool,
) {
    assert!(thread::available_parallelism().unwrap().get() >= 2, "a race needs two cores");

    // Other tests would take the second core.
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock();

    let shared = Mutex::new(None);
    let [started, arrived, ended] = [const { AtomicU32::new(0) }; 3];
    let is_over = AtomicBool::new(false);
    let other_thread = || {
        for round in 1.. {
            wait_until(|| started.load(SeqCst) == round || is_over.load(SeqCst));
            let mut value = shared.lock().unwrap();
            let Some(value) = value.as_mut() else { return };
            arrived.store(round, SeqCst);
            delay(round, 1);
            there(value);
            ended.store(round, SeqCst);
        }
    };

    let faulty_round = thread::scope(|scope| {
        let other = scope.spawn(other_thread);
        let _end = SetOnDrop(&is_over);
        (1..=MOST_ROUNDS).find(|&round| {
            let (mut ours, theirs) = make();
            *shared.lock().unwrap() = Some(theirs);
            started.store(round, SeqCst);
            wait_until(|| arrived.load(SeqCst) == round);
            delay(round, 0);
            here(&mut ours);

            wait_until(|| ended.load(SeqCst) == round || other.is_finished());
            let theirs = shared.lock().unwrap().take().unwrap();
            is_faulty(ours, theirs)
        })
    });
    println!("faulty in round {}", faulty_round.expect("no round shows the race"));
}

/// Also a panic must end the other thread.
struct SetOnDrop<'a>(&'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, SeqCst);
    }
}

fn wait_until(is_done: impl Fn() -> bool) {
    let mut spins = 0;
    while !is_done() {
        spins += 1;
        if spins > SPINS_BEFORE_YIELD { thread::yield_now() } else { spin_loop() }
    }
}

/// In each round, one of the threads starts late.
fn delay(round: u32, thread: u32) {
    let hash = round.wrapping_mul(0x9E37_79B9) >> 8;
    let spins = if round % 2 == thread { hash % MOST_SPINS[round as usize % 3] } else { 0 };
    let mut done = 0;
    while done < spins {
        done = black_box(done) + 1;
    }
}

#[derive(Default)]
struct IsWoken(AtomicBool);

impl Wake for IsWoken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, SeqCst);
    }
}

/// A future with a waker of its own.
pub struct Task<T> {
    future: Pin<Box<dyn Future<Output = T> + Send>>,
    is_woken: Arc<IsWoken>,
    waker: Waker,
    pub output: Option<T>,
}

impl<T> Task<T> {
    pub fn new(future: impl Future<Output = T> + Send + 'static) -> Self {
        let is_woken = Arc::new(IsWoken(AtomicBool::new(true)));
        Self { future: Box::pin(future), waker: is_woken.clone().into(), is_woken, output: None }
    }

    /// A task that has been polled once, and waits.
    pub fn waiting(future: impl Future<Output = T> + Send + 'static) -> Self {
        let mut task = Self::new(future);
        task.poll();
        assert!(task.output.is_none(), "the call does not wait");
        task
    }

    pub fn poll(&mut self) {
        assert!(self.output.is_none(), "the call has ended");
        self.is_woken.0.store(false, SeqCst);
        if let Poll::Ready(output) = self.future.as_mut().poll(&mut Context::from_waker(&self.waker)) {
            self.output = Some(output);
        }
    }

    /// As when the future moves to another task. Returns the old waker.
    pub fn replace_waker(&mut self) -> Waker {
        self.is_woken = Arc::default();
        std::mem::replace(&mut self.waker, self.is_woken.clone().into())
    }

    /// Polls it while it is woken, as a runtime would. Tells whether it then still waits.
    pub fn sleeps(&mut self) -> bool {
        while self.output.is_none() && self.is_woken.0.load(SeqCst) {
            self.poll();
        }
        self.output.is_none()
    }
}
