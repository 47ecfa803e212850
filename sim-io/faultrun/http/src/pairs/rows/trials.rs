//! Sends writes from the base, alone, in series or at once, and reads what they have done.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use futures::future::{join, join3};
use sim_io::time::sleep;
use sim_runtime::check::{Reason, Why};

use super::claims::{self, Claim};
use super::replies::{Head, Wording};
use super::sent::{SentValues, Stored};
use crate::client::advice;
use crate::client::call::Call;
use crate::context::Context;
use crate::context::waiting::Waiting;
use crate::pairs::attempt::has_failed;
use crate::pairs::reports;
use crate::plan::markers::has_marker;
use crate::plan::request::Request;
use crate::writes::bench::Bench;
use crate::writes::bookkeeping;
use crate::writes::effect::Effect;
use crate::writes::lone_errors::RECOVERY;
use crate::writes::write::Write;

/// Before a failure, jobs get the first time to change or repair the rows, and the second while that is cheap.
const JOBS: [Duration; 2] = [Duration::from_secs(15), Duration::from_secs(130)];
/// Many sites refuse a second post of one user within up to a minute, and keep that time outside the database.
const COOLDOWN: Duration = Duration::from_secs(61);
/// Some servers print their exception within this time after their answer.
const LOGGING: Duration = Duration::from_millis(50);

pub(super) struct Trials<'a, 'b> {
    bench: &'b Bench<'a, 'b>,
    pub(super) writes: &'b [Write],
    /// One for each write. `None` if it has had no effect.
    alone: Vec<OnceCell<Option<Alone>>>,
    /// For each write, the time that its jobs need.
    lags: Vec<Cell<Duration>>,
    /// For each write, whether it works only after the [`COOLDOWN`]. `None` until that was tried.
    needs_cooldown: Vec<Cell<Option<bool>>>,
    /// The page that the follower of the latest trial has loaded.
    followed: Cell<Option<Call>>,
    /// Why no further trial is possible.
    breakdown: OnceCell<Why>,
    /// The shapes of the races so far. Further pairs with one of them have the same cause.
    pub(super) causes: RefCell<BTreeSet<String>>,
    /// The same for the errors that are no failures.
    pub(super) warnings: RefCell<BTreeSet<String>>,
}

/// What a write does when no other is sent.
pub(super) struct Alone {
    pub(super) trial: Trial,
    pub(super) claims: Vec<Claim>,
    pub(super) head: Head,
    pub(super) wording: Wording,
}

pub(super) struct Trial {
    /// One for each side of the pair, whichever was sent first. A third request comes last.
    pub(super) calls: Vec<Rc<Call>>,
    /// Without bookkeeping.
    pub(super) effect: Effect,
    pub(super) whole_effect: Effect,
    /// Whether more has changed than with a mere view of a page, or with no request at all.
    pub(super) has_written: bool,
    pub(super) is_at_once: bool,
    /// A note with what the server has printed, if a request has failed.
    pub(super) cause: Option<String>,
    /// The places of its writes.
    places: Vec<usize>,
}

impl Trial {
    /// Whether something other than the rows or a race has refused its requests.
    fn is_turned_away(&self) -> bool {
        let is_throttled = self.calls.iter().any(|call| call.is_throttled());
        (!self.has_written || is_throttled) && !self.calls.iter().any(|call| has_failed(call))
    }
}

#[derive(Copy, Clone)]
pub(super) enum Timing {
    /// These sides are sent, each after the answer to the one before, and after its jobs.
    InSeries(&'static [usize]),
    /// Each side is sent after its delay. The `follower` loads its next page right after its answer, as a browser does.
    AtOnce { delays: [Duration; 2], follower: Option<usize> },
    /// The same without a follower, but the second side is sent once more after the last delay.
    Thrice { delays: [Duration; 3] },
}

impl<'a, 'b> Trials<'a, 'b> {
    pub(super) fn new(bench: &'b Bench<'a, 'b>, writes: &'b [Write]) -> Self {
        Self {
            bench,
            writes,
            alone: writes.iter().map(|_| OnceCell::new()).collect(),
            lags: writes.iter().map(|write| write.lag.into()).collect(),
            needs_cooldown: vec![Cell::new(None); writes.len()],
            followed: Cell::new(None),
            breakdown: OnceCell::new(),
            causes: RefCell::default(),
            warnings: RefCell::default(),
        }
    }

    pub(super) fn context(&self) -> &'a Context {
        self.bench.sessions[0].context
    }

    pub(super) fn server(&self) -> sim_io::NodeId {
        self.bench.sessions[0].server.node
    }

    pub(super) async fn load_entrance(&self) -> Option<Call> {
        self.bench.load_entrance().await
    }

    pub(super) fn is_own_error(&self, call: &Call) -> bool {
        self.bench.is_own_error(call)
    }

    pub(super) fn excuse_for_errors(&self) -> Option<Why> {
        self.bench.excuse_for_errors()
    }

    pub(super) fn has_two_logins(&self) -> bool {
        self.bench.second_browser.borrow().is_some()
    }

    /// The place of the write that a timeline names.
    pub(super) fn named(&self, name: &str) -> Result<usize, Why> {
        self.writes.iter().position(|write| write.name == name).ok_or_else(|| {
            Why::with_help(
                format!("{name} is not offered any more, or changes no row"),
                "if you have moved or removed it on purpose, delete the timeline, and run a campaign",
            )
        })
    }

    pub(super) fn breakdown(&self) -> Option<Why> {
        self.breakdown.get().cloned()
    }

    pub(super) fn break_down(&self, why: Why) {
        self.breakdown.get_or_init(|| why);
    }

    pub(super) async fn alone(&self, write: usize) -> Option<&Alone> {
        if self.alone[write].get().is_none() {
            let learned = self.learn_alone(write).await;
            self.alone[write].get_or_init(|| learned);
        }
        self.alone[write].get()?.as_ref()
    }

    async fn learn_alone(&self, write: usize) -> Option<Alone> {
        let mut trial = self.send(&[write], Timing::InSeries(&[0])).await?;
        if has_failed(&trial.calls[0]) {
            sleep(RECOVERY).await;
            trial = self.send(&[write], Timing::InSeries(&[0])).await?;
        }

        let call = &trial.calls[0];
        if has_failed(call) {
            let fact = "a write that has worked now fails alone";
            reports::check()
                .undecided(Reason::Refused, advice::shown_by(fact, call, advice::for_call(call, true)));
        }
        if !call.is_accepted() || !trial.effect.is_write() {
            return None;
        }

        // A column that each request sets, such as the last path of a user, can have a sent word by chance.
        let is_chance = |claim: &Claim| {
            matches!(claim, Claim::Updated { row, column, value: Stored::Part(word) }
                if !has_marker(word) && self.bench.is_noisy(&row.table, column))
        };
        let mut claims = claims::of(&trial.effect, &SentValues::of(&call.shown));
        claims.retain(|claim| !is_chance(claim));

        Some(Alone {
            claims,
            head: Head::of(call, &trial.effect),
            wording: self.wording(&trial, 0).await,
            trial,
        })
    }

    /// Restores the base, and sends the writes at these `places`. `None` if that is not possible.
    pub(super) async fn send(&self, places: &[usize], timing: Timing) -> Option<Trial> {
        let mut trial = self.send_once(places, timing).await?;
        if trial.is_turned_away() {
            // The bench now renews its tokens, or waits for the rate limit.
            trial = self.send_once(places, timing).await?;
        }

        let needs_cooldown = &self.needs_cooldown[places[0]];
        let is_one_write = places.first() == places.last();
        if trial.is_turned_away() && is_one_write && needs_cooldown.get().is_none() {
            needs_cooldown.set(Some(true));
            trial = self.send_once(places, timing).await?;
            needs_cooldown.set(Some(!trial.is_turned_away()));
        }
        Some(trial)
    }

    async fn send_once(&self, places: &[usize], timing: Timing) -> Option<Trial> {
        if places.iter().any(|place| self.needs_cooldown[*place].get() == Some(true)) {
            sleep(COOLDOWN).await;
        }

        let writes = Vec::from_iter(places.iter().map(|place| &self.writes[*place]));
        let requests = self.bench.prepare(&writes).await.map_err(|why| self.break_down(why)).ok()??;

        let earlier_output = self.context().last_lines(self.server());
        let lag = places.iter().map(|place| self.lags[*place].get()).max().unwrap_or_default();
        let calls = self.exchange(&requests, timing, lag).await;

        // Any write may have a job that does nothing now, as after a delete, but would find the restored rows of the next trial.
        let own_lag = places.iter().map(|place| self.lags[*place].get()).sum();
        sleep(self.writes.iter().map(|write| write.lag).fold(own_lag, Duration::max)).await;
        let trial = self.read(places, calls, !matches!(timing, Timing::InSeries(_))).await?;

        let Some(failed) = trial.calls.iter().find(|call| has_failed(call)) else { return Some(trial) };
        sleep(LOGGING).await;
        let exception = self.bench.sessions[0].exception_after(failed).map(|it| it.note());
        let output =
            || self.context().last_lines(self.server()).filter(|it| Some(it) != earlier_output.as_ref());
        Some(Trial { cause: exception.or_else(output), ..trial })
    }

    /// In series, the jobs of a request get `lag` before the next one.
    async fn exchange(&self, requests: &[Request], timing: Timing, lag: Duration) -> Vec<Rc<Call>> {
        self.followed.take();
        let send = async |side: usize, delay| {
            sleep(delay).await;
            let call = self.bench.send(side, &requests[side]).await;
            if matches!(timing, Timing::AtOnce { follower, .. } if follower == Some(side)) {
                self.followed.set(self.bench.landing(side, &call).await);
            }
            Rc::new(call)
        };

        match timing {
            Timing::AtOnce { delays: [first, second], .. } => {
                <[_; 2]>::from(join(send(0, first), send(1, second)).await).into()
            }
            Timing::Thrice { delays: [first, second, third] } => {
                <[_; 3]>::from(join3(send(0, first), send(1, second), send(1, third)).await).into()
            }
            Timing::InSeries(sides) => {
                let mut calls = Vec::new();
                for &side in sides {
                    let pause = if calls.is_empty() { Duration::ZERO } else { lag };
                    calls.insert(side.min(calls.len()), send(side, pause).await);
                }
                calls
            }
        }
    }

    async fn read(&self, places: &[usize], calls: Vec<Rc<Call>>, is_at_once: bool) -> Option<Trial> {
        let changes = self.bench.database.changes().await.map_err(|why| self.break_down(why)).ok()?;
        let whole_effect = Effect::new(self.bench.without_noise(changes));

        let paths = Vec::from_iter(calls.iter().map(|call| call.shown.path.as_str()));
        let data_tables = places.iter().flat_map(|place| self.writes[*place].data_tables.clone()).collect();
        let effect = bookkeeping::without(&whole_effect, &paths, &data_tables);

        // The second request of a toggle undoes the first.
        let has_written = effect.changes.iter().any(|change| Effect::new(vec![change.clone()]).is_write());
        Some(Trial {
            calls,
            effect,
            whole_effect,
            has_written,
            is_at_once,
            cause: None,
            places: places.to_vec(),
        })
    }

    /// The latest `trial` again, when jobs have had their time. Also returns that time.
    pub(super) async fn settled(&self, trial: &Trial) -> Option<(Trial, Duration)> {
        let [least, most] = self.context().limits.settle.map_or(JOBS, |settle| [settle; 2]);
        let waiting = Waiting::new(self.context(), least, most);
        while waiting.pause().await {}

        let settled = self.read(&trial.places, trial.calls.clone(), trial.is_at_once).await?;
        Some((Trial { cause: trial.cause.clone(), ..settled }, waiting.elapsed()))
    }

    /// Makes later trials of these writes wait for `lag`, unless they do already.
    pub(super) fn raise_lags(&self, places: &[usize], lag: Duration) {
        for &place in places {
            self.lags[place].set(self.lags[place].get().max(lag));
        }
    }

    /// What the sender of one side reads afterwards. `trial` must be the latest.
    pub(super) async fn wording(&self, trial: &Trial, side: usize) -> Wording {
        let landing = match self.followed.take() {
            None => self.bench.landing(side, &trial.calls[side]).await,
            loaded => loaded,
        };
        Wording::of(landing.as_ref().unwrap_or(&trial.calls[side]), &trial.effect)
    }
}
