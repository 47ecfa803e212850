//! A run that stops on request. It has a thread of its own, so that a session can outlast it and start another.
//!
//! ```text
//!   session ──Order, Look──► Replay ──channel──► Director ──Debugger──► threads of the nodes
//!           ◄──────Stop──────        ◄──────────
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `position` | positions that another run can come to |
//! | `programs` | the programs that run |
//! | `orders` | orders and stops |
//! | `course` | the moves within a stretch |
//! | `director` | carries out the orders |
#![expect(clippy::disallowed_methods, reason = "a session waits for its user in real time")]

mod position;
mod programs;
mod orders;
mod course;
mod director;

use std::any::Any;
use std::cell::RefCell;
use std::panic::resume_unwind;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use sim_io::simulation::{Core, CoreTimeline};
use sim_process::inspect::debug_with;
use sim_runner::isolation::as_repeat;
use sim_runtime::verdict::RunReport;
use sim_runtime::{Occasion, World};

use director::Director;
use orders::Message;
pub(crate) use orders::{Breakpoint, Exit, Hit, Noting, Order, Reason, Scene, Stop, Traps};
pub(crate) use position::{Leg, Position};
pub(crate) use programs::{Program, ProgramId};

const POLL: Duration = Duration::from_millis(50);

/// Dropping it ends the run.
pub(crate) struct Replay {
    messages: Sender<Message>,
    stops: Receiver<Stop>,
    interrupt: Arc<AtomicBool>,
    thread: Option<JoinHandle<RunReport>>,
}

impl Replay {
    pub(crate) fn start(core: &Core, timeline: &CoreTimeline, order: Order) -> Self {
        let ((messages, received), (sent, stops)) = (channel(), channel());
        let (core, timeline, interrupt) = (core.clone(), timeline.clone(), Arc::<AtomicBool>::default());
        let shared = interrupt.clone();
        let install = move |world: &mut World| {
            let director = Rc::new(RefCell::new(Director::new(order, received, sent, shared)));
            debug_with(Some(director.clone()));
            world.inspect_with(Box::new(move |world, occasion| {
                director.borrow_mut().inspect(world, occasion);
                if occasion == Occasion::End {
                    debug_with(None);
                    sim_process::forget_surroundings();
                }
            }));
        };
        let thread = thread::spawn(move || as_repeat(|| core.run_observed(&timeline, Box::new(install))));
        Self { messages, stops, interrupt, thread: Some(thread) }
    }

    /// Waits for the next stop. It asks `is_interrupted` from time to time.
    pub(crate) fn stop(&mut self, is_interrupted: &mut dyn FnMut() -> bool) -> Stop {
        loop {
            match self.stops.recv_timeout(POLL) {
                Ok(stop) => {
                    self.interrupt.store(false, Ordering::Relaxed);
                    return stop;
                }
                Err(RecvTimeoutError::Timeout) if is_interrupted() => {
                    self.interrupt.store(true, Ordering::Relaxed)
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    let report = self.join();
                    panic!("the run has ended without a stop: {:?}", report.findings.first());
                }
            }
        }
    }

    /// During a stop: lets the run go on.
    pub(crate) fn order(&self, order: Order) {
        // A run that is gone is noticed by `stop`.
        let _ = self.messages.send(Message::Order(order));
    }

    /// During a stop: calls `look` on the thread of the run.
    pub(crate) fn look<T: Send + 'static>(
        &self,
        look: impl FnOnce(&mut Scene<'_>) -> T + Send + 'static,
    ) -> T {
        // Each type of message would compile its own copy of std's channels.
        let (result, received) = channel::<Box<dyn Any + Send>>();
        let answer = move |scene: &mut Scene<'_>| drop(result.send(Box::new(look(scene))));
        let _ = self.messages.send(Message::Look(Box::new(answer)));

        let answer = received.recv().expect("a run that has stopped answers");
        *answer.downcast().expect("it is the result of `look`")
    }

    /// During a stop: lets the run go on to its end.
    pub(crate) fn finish(mut self) -> RunReport {
        self.order(Order::Finish);
        self.join()
    }

    fn join(&mut self) -> RunReport {
        self.thread.take().expect("it is joined once").join().unwrap_or_else(|payload| resume_unwind(payload))
    }
}

impl Drop for Replay {
    fn drop(&mut self) {
        self.order(Order::Leave);
        drop(self.thread.take().map(JoinHandle::join));
    }
}

/// On the thread of a run: waits for real, and tells the watchdog that the run does not hang.
pub(crate) fn wait_for<T>(receiver: &Receiver<T>) -> Option<T> {
    loop {
        sim_runtime::external::note_progress();
        match sim_guard::unwatched(|| receiver.recv_timeout(POLL)) {
            Err(RecvTimeoutError::Timeout) => {}
            received => return received.ok(),
        }
    }
}
