//! Waits without a runtime.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Blocks this thread until `time` has passed, or `is_interrupted`. Returns the time that has passed.
#[expect(clippy::disallowed_methods, reason = "only a node calls it, whose clock is simulated")]
pub(crate) fn sleep(time: Duration, is_interrupted: &mut dyn FnMut(&mut Context<'_>) -> bool) -> Duration {
    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    let start = Instant::now();
    loop {
        let slept = start.elapsed();
        if slept >= time || is_interrupted(&mut Context::from_waker(&waker)) {
            return slept;
        }
        thread::park_timeout(time - slept);
    }
}

pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> T {
    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    let mut future = pin!(future);
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(output) => return output,
            Poll::Pending => thread::park(),
        }
    }
}
