//! The threads that run the calls of a search.
//!
//! Each atomic operation here is a step of the simulator, and a test has a budget of those. So a thread gets all its orders at once,
//! and answers once. A channel of `std` would make several times as many steps as a mailbox does.

use std::any::Any;
use std::cell::RefCell;
use std::mem::ManuallyDrop;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Barrier, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use super::super::clock;
use super::member::{Member, Order, Outcome};
use crate::step::Thread;

/// A thread whose orders take longer in simulated time is blocked for ever. Beside a periodic task, an hour would be expensive.
pub(super) const BLOCKED_AFTER: Duration = Duration::from_secs(60);

/// Unoptimised futures need much stack.
const STACK_BYTES: usize = 8 << 20;

enum Job {
    /// Without the barrier, the first of several threads would mostly be done before the second has its orders.
    Obey(Vec<Order>, Option<Arc<Barrier>>),
    End,
}

pub(super) struct Answer {
    /// One for each order, up to a panic.
    pub(super) outcomes: Vec<Outcome>,
    pub(super) panic: Option<Box<dyn Any + Send>>,
}

/// Its reader parks while it is empty.
struct Mailbox<T>(Mutex<Option<T>>);

impl<T> Mailbox<T> {
    fn new() -> Arc<Self> {
        Arc::new(Self(Mutex::new(None)))
    }

    fn put(&self, message: T, reader: &thread::Thread) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(message);
        reader.unpark();
    }

    fn take(&self) -> Option<T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

struct Link {
    thread: thread::Thread,
    jobs: Arc<Mailbox<Job>>,
    answers: Arc<Mailbox<Answer>>,
}

/// A thread starts with its first job, and ends once its link is gone.
#[derive(Default)]
pub(crate) struct Crew(RefCell<[Option<Link>; Thread::ALL.len()]>);

impl Crew {
    /// Runs the `parts` in parallel, each on another thread. The answer of a blocked thread is `None`.
    pub(super) fn run(&self, parts: Vec<(Thread, Vec<Order>)>) -> Vec<Option<Answer>> {
        let mut links = self.0.borrow_mut();
        let start = if parts.len() > 1 { Some(Arc::new(Barrier::new(parts.len()))) } else { None };
        let threads = Vec::from_iter(parts.iter().map(|part| part.0));
        for (thread, orders) in parts {
            let link = links[thread as usize].get_or_insert_with(|| Link::spawn(thread));
            link.jobs.put(Job::Obey(orders, start.clone()), &link.thread);
        }
        threads.into_iter().map(|thread| links[thread as usize].as_ref()?.wait_for_answer()).collect()
    }

    /// Gives up the threads, which may be blocked or have calls of a broken object.
    pub(crate) fn dismiss(&self) {
        self.0.take();
    }
}

impl Link {
    fn spawn(name: Thread) -> Self {
        let (jobs, answers) = (Mailbox::new(), Mailbox::new());
        let (own_jobs, own_answers, caller) = (jobs.clone(), answers.clone(), thread::current());
        let main = clock::within_runtime(move || serve(&own_jobs, &own_answers, &caller));

        let builder = thread::Builder::new().name(format!("calls {name}")).stack_size(STACK_BYTES);
        let thread = builder.spawn(main).expect("a node can start threads").thread().clone();
        Self { thread, jobs, answers }
    }

    #[expect(clippy::disallowed_methods, reason = "the clock of a node is simulated")]
    fn wait_for_answer(&self) -> Option<Answer> {
        let start = Instant::now();
        loop {
            if let Some(answer) = self.answers.take() {
                return Some(answer);
            }
            thread::park_timeout(BLOCKED_AFTER.checked_sub(start.elapsed()).filter(|left| !left.is_zero())?);
        }
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.jobs.put(Job::End, &self.thread);
    }
}

fn serve(jobs: &Mailbox<Job>, answers: &Mailbox<Answer>, caller: &thread::Thread) {
    // Only a broken object leaves calls behind, and their destructors could abort the process.
    let mut member = ManuallyDrop::new(Member::default());
    loop {
        let (orders, start) = match jobs.take() {
            Some(Job::Obey(orders, start)) => (Vec::from_iter(orders.into_iter().map(Order::prepare)), start),
            Some(Job::End) => return,
            None => {
                thread::park();
                continue;
            }
        };
        if let Some(start) = &start {
            start.wait();
        }

        let mut outcomes = Vec::new();
        let obey = || orders.into_iter().for_each(|order| outcomes.push(member.obey(order)));
        let panic = catch_unwind(AssertUnwindSafe(obey)).err();
        answers.put(Answer { outcomes, panic }, caller);
    }
}
