//! Runs a declaration, and notices if it waits for ever, as a handshake can.
//!
//! Invariant: the declaration is polled only after it was woken, so that no poll cures a lost wake-up.

use std::pin::Pin;
use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use super::wakers::{CallWaker, Sleeper};
use super::{Setup, clock, note_progress};
use crate::alarm::{Alarm, DECLARATION, Rule};

/// A declaration may sleep until its object is old.
const LONGEST_WAIT: Duration = Duration::from_secs(30 * 86_400);

/// Sleeps begin short, and grow as long as they meet few timers. So the work of a periodic task is not taken for a hang.
const FIRST_SLEEP: Duration = Duration::from_millis(64);

/// After the longest wait, each real sleep is followed by this one, in which tasks go on with the answer of a thread.
const LATE_SLEEP: Duration = Duration::from_secs(3_600);
const REAL_SLEEP: Duration = Duration::from_millis(1);

/// A declaration gets so many also if earlier sequences have used up those of a shared runtime.
const FEWEST_PARKS: u64 = 2_000;

pub(super) async fn run(
    mut declaration: Pin<&mut (dyn Future<Output = ()> + '_)>,
    setup: &Setup,
    sleeper: &Arc<Sleeper>,
) -> Result<(), Alarm> {
    let waker = CallWaker::new(sleeper);
    let mut wait = None;
    while declaration.as_mut().poll(&mut Context::from_waker(&waker.waker)).is_pending() {
        if waker.is_woken() {
            // It may wake itself until a task has done something.
            clock::run_tasks().await;
        } else {
            wait.get_or_insert_with(|| Wait::begin(setup, sleeper, &waker)).until_woken().await?;
        }
        waker.clear();
    }
    Ok(())
}

/// All waits of one declaration. They share a limit on timers, since it can also sleep and try again for ever.
struct Wait<'a> {
    setup: &'a Setup,
    sleeper: &'a Sleeper,
    waker: &'a CallWaker,
    most_parks: u64,
    real_time: Duration,
}

impl<'a> Wait<'a> {
    fn begin(setup: &'a Setup, sleeper: &'a Sleeper, waker: &'a CallWaker) -> Self {
        let most_parks = setup.most_parks.max(clock::parks() + FEWEST_PARKS);
        Self { setup, sleeper, waker, most_parks, real_time: Duration::ZERO }
    }

    async fn until_woken(&mut self) -> Result<(), Alarm> {
        let mut time = FIRST_SLEEP;
        let mut slept = Duration::ZERO;
        loop {
            let parks_before = clock::parks();
            if parks_before > self.most_parks && !self.wait_for_threads() {
                return Err(alarm("timers keep firing, and it does not end"));
            }
            let is_overdue = slept >= LONGEST_WAIT;
            let is_last_sleep = is_overdue && !self.wait_for_threads();

            slept += self.sleep(if is_overdue { time.min(LATE_SLEEP) } else { time }).await;
            if self.waker.is_woken() {
                return Ok(());
            }
            if is_last_sleep {
                return Err(alarm("no task or timer wakes it"));
            }
            if clock::parks() - parks_before <= 8 {
                time = (16 * time).min(LONGEST_WAIT);
            }
        }
    }

    async fn sleep(&self, time: Duration) -> Duration {
        note_progress();
        let mut is_woken = |cx: &mut Context<'_>| {
            self.sleeper.replace(Some(cx.waker().clone()));
            self.waker.is_woken()
        };
        let slept = clock::sleep(time, &mut is_woken).await;
        self.sleeper.replace(None);
        slept
    }

    /// Gives other threads a moment. Returns false once they have had all their time.
    #[expect(clippy::disallowed_methods, reason = "it can only withdraw an alarm")]
    fn wait_for_threads(&mut self) -> bool {
        if self.real_time >= (self.setup.time_for_threads)() {
            return false;
        }
        std::thread::sleep(REAL_SLEEP);
        self.real_time += REAL_SLEEP;
        true
    }
}

fn alarm(reason: &str) -> Alarm {
    Alarm::new(Rule::Hung, DECLARATION, format!("the declaration waits for ever: {reason}"))
}
