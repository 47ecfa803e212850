//! A semaphore in two correct styles, with defects that can be planted.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::task::{Poll, Waker};

use sim_calls::{Object, Operations};

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Style {
    /// A permit wakes all waiters, and the first that is polled takes it.
    WakesAll,
    /// A permit wakes the oldest waiter, which passes that on if it is cancelled.
    WakesOne,
}

pub const STYLES: [Style; 2] = [Style::WakesAll, Style::WakesOne];

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Defect {
    KeepsFirstWaker,
    AddWakesNobody,
    /// A waiter looks only at its own flag, which `add` does not set.
    AddSkipsQueue,
    WaitersSpin,
    TryTakesNoPermit,
    CancellationTakesPermit,
    CancellationPanics,
}

struct Waiter {
    number: u64,
    waker: Waker,
    is_notified: bool,
}

pub struct Semaphore {
    style: Style,
    defects: Vec<Defect>,
    pub permits: Cell<usize>,
    waiters: RefCell<Vec<Waiter>>,
    next_number: Cell<u64>,
}

pub struct Permit<'a>(Option<&'a Semaphore>);

/// Leaves the queue when its call ends or is cancelled.
struct Place<'a> {
    semaphore: &'a Semaphore,
    number: u64,
    has_permit: bool,
}

impl Semaphore {
    pub fn new(style: Style, defects: &[Defect], permits: usize) -> Self {
        let defects = defects.to_vec();
        Self { style, defects, permits: permits.into(), waiters: RefCell::default(), next_number: 0.into() }
    }

    fn has(&self, defect: Defect) -> bool {
        self.defects.contains(&defect)
    }

    pub async fn acquire(&self) -> Permit<'_> {
        let number = self.next_number.replace(self.next_number.get() + 1);
        let mut place = Place { semaphore: self, number, has_permit: false };
        poll_fn(|cx| {
            let mut waiters = self.waiters.borrow_mut();
            let waiter = waiters.iter_mut().find(|waiter| waiter.number == number);
            let may_look =
                !self.has(Defect::AddSkipsQueue) || waiter.as_ref().is_none_or(|it| it.is_notified);
            if may_look && self.permits.get() > 0 {
                self.permits.set(self.permits.get() - 1);
                return Poll::Ready(());
            }

            match waiter {
                Some(waiter) => {
                    waiter.is_notified = false;
                    if !self.has(Defect::KeepsFirstWaker) {
                        waiter.waker = cx.waker().clone();
                    }
                }
                None => waiters.push(Waiter { number, waker: cx.waker().clone(), is_notified: false }),
            }
            if self.has(Defect::WaitersSpin) {
                waiters
                    .iter()
                    .filter(|other| other.number != number)
                    .for_each(|other| other.waker.wake_by_ref());
            }
            Poll::Pending
        })
        .await;
        place.has_permit = true;
        Permit(Some(self))
    }

    pub fn try_acquire(&self) -> Option<Permit<'_>> {
        let left = self.permits.get().checked_sub(1)?;
        if self.has(Defect::TryTakesNoPermit) {
            return Some(Permit(None));
        }
        self.permits.set(left);
        Some(Permit(Some(self)))
    }

    pub fn add(&self) {
        self.permits.set(self.permits.get() + 1);
        if !self.has(Defect::AddWakesNobody) && !self.has(Defect::AddSkipsQueue) {
            self.notify();
        }
    }

    fn notify(&self) {
        let count = if self.style == Style::WakesAll { usize::MAX } else { self.permits.get() };
        for waiter in self.waiters.borrow_mut().iter_mut().take(count) {
            waiter.is_notified = true;
            waiter.waker.wake_by_ref();
        }
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        if let Some(semaphore) = self.0 {
            semaphore.permits.set(semaphore.permits.get() + 1);
            semaphore.notify();
        }
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let semaphore = self.semaphore;
        let was_notified =
            semaphore.waiters.borrow().iter().any(|it| it.number == self.number && it.is_notified);
        semaphore.waiters.borrow_mut().retain(|waiter| waiter.number != self.number);

        if was_notified && !self.has_permit {
            assert!(!semaphore.has(Defect::CancellationPanics), "a notified waiter has left");
            if semaphore.has(Defect::CancellationTakesPermit) {
                semaphore.permits.set(semaphore.permits.get().saturating_sub(1));
            }
        }
        if was_notified && semaphore.permits.get() > 0 {
            semaphore.notify();
        }
    }
}

/// Declares it with one permit, and returns its operations, of which `acquire` is the last.
pub fn declare<'a>(object: &'a mut Object, style: Style, defects: &[Defect]) -> Operations<'a, Semaphore> {
    object
        .handle("semaphore", Semaphore::new(style, defects, 1))
        .op("try_acquire", async |semaphore, call| {
            call.hold(semaphore.try_acquire()?).await;
            Some(())
        })
        .op("acquire", async |semaphore, call| call.hold(semaphore.acquire().await).await)
}

/// The same with the operation `add`.
pub fn declare_with_add(object: &mut Object, style: Style, defects: &[Defect]) {
    declare(object, style, defects).op("add", async |semaphore, _| semaphore.add());
}
