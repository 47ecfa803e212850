//! Runs an object until it is *at rest*: no call is woken, no task is ready, and no call has ended for some time.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use super::world::{Home, Polled, TASKS, World};
use super::{Care, clock, note_progress};
use crate::alarm::{Alarm, Rule};
use crate::park;
use crate::text::grouped;

/// So many rounds of polls without an end or a timer are no rest. A call that moves a byte in each round can still fill a small buffer.
const MOST_ROUNDS: u32 = 2_000;

const MOST_TOLD_ROUNDS: u32 = 8;

/// The resolution of tokio's timers.
const TICK: Duration = Duration::from_millis(1);

/// In this simulated time, workers run the tasks that are ready.
const TURN_OF_WORKERS: Duration = Duration::from_micros(100);

/// A thread that has work for a call is expected to do it within this time.
const REAL_TIME: Duration = Duration::from_millis(50);

/// How long nothing must happen.
#[derive(Copy, Clone)]
pub(super) struct Quiet {
    time: Duration,
    /// A periodic task makes time expensive, so a rest also ends after this many timers.
    most_parks: u64,
}

impl Quiet {
    /// Lets the tasks that are ready run.
    pub(super) const MOMENT: Self = Self { time: TICK, most_parks: 100 };
    /// Longer than the period of code that polls for a condition, and shorter than most timeouts, which would hide a lost wake-up.
    pub(super) const SECOND: Self = Self { time: Duration::from_secs(1), most_parks: 50 };
    /// Longer than any timer for which a call is meant to wait.
    pub(super) const HOUR: Self = Self { time: Duration::from_secs(3_600), most_parks: 2_000 };

    fn is_for_all_timers(self) -> bool {
        self.time >= Self::HOUR.time
    }

    pub(super) fn slightly_longer(self) -> Self {
        Self { time: self.time + 7 * TICK, most_parks: self.most_parks + 7 }
    }
}

impl World<'_> {
    pub(super) async fn rest(&mut self, mut quiet: Quiet) -> Result<(), Alarm> {
        if self.care >= Care::ManyTicks && quiet.is_for_all_timers() {
            quiet.most_parks = quiet.most_parks.max(self.setup.most_parks.saturating_sub(clock::parks()));
        }
        self.rest_in_virtual_time(quiet).await?;
        if self.care == Care::RealTime && self.is_judging {
            #[expect(clippy::disallowed_methods, reason = "it can only withdraw an alarm")]
            std::thread::sleep(REAL_TIME);
            self.rest_in_virtual_time(Quiet::MOMENT).await?;
        }
        Ok(())
    }

    /// Lets tasks and woken calls run, for at most a moment after the last call has ended.
    pub(super) async fn run_ready(&mut self) -> Result<(), Alarm> {
        if clock::has_tasks() {
            return self.rest_in_virtual_time(Quiet::MOMENT).await;
        }
        // tokio wakes a call that has yielded only in a turn of its runtime.
        clock::run_tasks().await;
        self.rest_if_woken().await
    }

    /// Spares the sleep of a rest, unless a call has to be polled.
    pub(super) async fn rest_if_woken(&mut self) -> Result<(), Alarm> {
        match self.first_woken_call() {
            Some(_) => self.rest_in_virtual_time(Quiet::MOMENT).await,
            None => self.check_invariants(),
        }
    }

    async fn rest_in_virtual_time(&mut self, quiet: Quiet) -> Result<(), Alarm> {
        let mut left = quiet.time;
        let mut rounds = 0;
        let mut parks = 0;
        // With tasks, sleeps begin short, and grow as long as they meet few timers.
        let mut longest_sleep = 64 * TICK;
        loop {
            if let Some(woken) = self.first_woken_call() {
                rounds += 1;
                if rounds > MOST_ROUNDS {
                    return Err(self.no_rest(woken));
                }
                if self.poll_woken_calls(rounds)? {
                    left = quiet.time;
                    rounds = 0;
                } else if rounds > 1 && (self.threads.is_some() || clock::has_tasks()) {
                    // A call may wake itself until a task has done something.
                    self.enter(TASKS);
                    self.run_tasks().await;
                }
                continue;
            }

            let has_tasks = clock::has_tasks();
            if parks > quiet.most_parks && !left.is_zero() && quiet.is_for_all_timers() {
                self.shortened_rest = Some(quiet.time - left);
            }
            // Under `multi_thread`, the object may also have threads of its own.
            let may_change = has_tasks || self.threads.is_some() || self.has_waiting_call();
            if left.is_zero() || parks > quiet.most_parks || !may_change {
                return self.check_invariants();
            }

            let parks_before = clock::parks();
            let slept = self.sleep_until_woken(if has_tasks { left.min(longest_sleep) } else { left }).await;
            let new_parks = clock::parks() - parks_before;
            self.check_invariants()?;

            left = left.saturating_sub(slept);
            if slept >= TICK {
                parks += new_parks;
                rounds = 0;
                if new_parks <= 8 {
                    longest_sleep = (16 * longest_sleep).min(quiet.time);
                }
            }
        }
    }

    pub(super) async fn run_tasks(&self) {
        match self.threads {
            Some(_) => _ = park::sleep(TURN_OF_WORKERS, &mut |_| false),
            None => clock::run_tasks().await,
        }
    }

    /// Under `multi_thread`, a timer of tokio would wake a worker, and would fire together with those of the object.
    async fn sleep(
        &self,
        time: Duration,
        is_interrupted: &mut dyn FnMut(&mut Context<'_>) -> bool,
    ) -> Duration {
        match self.threads {
            Some(_) => park::sleep(time, is_interrupted),
            None => clock::sleep(time, is_interrupted).await,
        }
    }

    fn first_woken_call(&self) -> Option<usize> {
        self.calls.iter().position(|call| call.waker.is_woken() && !call.holds())
    }

    pub(super) fn has_waiting_call(&self) -> bool {
        self.calls.iter().any(|call| !call.holds())
    }

    /// Returns whether one has ended.
    fn poll_woken_calls(&mut self, round: u32) -> Result<bool, Alarm> {
        let mut has_ended = false;
        let mut index = 0;
        while let Some(call) = self.calls.get(index) {
            let is_due = call.waker.is_woken() && !call.holds();
            let polled = match is_due {
                true if round <= MOST_TOLD_ROUNDS => self.poll_quietly(index),
                true => self.poll_again(index),
                false => Polled::Waits,
            };
            if polled != Polled::Waits {
                has_ended = true;
                self.check_invariants()?;
            }
            if !matches!(polled, Polled::Returns(_)) {
                index += 1;
            }
        }
        Ok(has_ended)
    }

    /// In parts, so that the work of a periodic task is not taken for a hang.
    pub(super) async fn wait(&self, time: Duration) {
        let mut left = time;
        while !left.is_zero() {
            let part = left.min(Quiet::SECOND.time);
            self.sleep(part, &mut |_| false).await;
            note_progress();
            left -= part;
        }
    }

    async fn sleep_until_woken(&self, time: Duration) -> Duration {
        self.enter(TASKS);
        let mut is_woken = |cx: &mut Context<'_>| {
            self.sleeper.replace(Some(cx.waker().clone()));
            self.first_woken_call().is_some()
        };
        let slept = self.sleep(time, &mut is_woken).await;
        self.sleeper.replace(None);
        slept
    }

    fn no_rest(&self, woken: usize) -> Alarm {
        let id = self.calls[woken].id;
        let rounds = grouped(MOST_ROUNDS.into());
        let evidence = format!(
            "{id} is still woken after {rounds} rounds of polls, in which no call ends and no time passes"
        );
        Alarm::new(Rule::NoRest, self.name_of(woken), evidence)
    }

    pub(super) async fn wait_for_failed_call(&mut self) {
        let Some(index) = self.failed_call.and_then(|id| self.waiting_call(id)) else { return };
        let Home::Here(future) = &mut self.calls[index].home else { return };
        show_wait_of(future.as_mut()).await;
    }
}

/// Lets the caller's own task wait for `future`, until a timer ends the wait. The simulator explains a failure that follows a timer
/// with the line at which each task waits.
pub(super) async fn show_wait_of(mut future: Pin<&mut (impl Future + ?Sized)>) {
    let _ = poll_fn(|cx| Poll::Ready(future.as_mut().poll(cx))).await;
    clock::sleep(TICK, &mut |_| false).await;
}
