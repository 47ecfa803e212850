//! The pages of one run, which must answer after the faults as they did before.

use std::rc::Rc;
use std::time::Duration;

use sim_io::time::{Instant, sleep};
use sim_runtime::details::Details;
use sim_runtime::rng::Stream;

use super::call::Call;
use super::session::Session;
use super::waiting::Waiting;
use super::{RATE_LIMIT, await_as, not_checked, note};
use crate::model::http::plan::{Page, Site};
use crate::services::state::State;

/// Of each server, besides those of the file.
const PAGES_PER_RUN: usize = 6;
/// So many answers in a row must be right. One worker of several may be broken.
pub(super) const STREAK: usize = 8;
/// A server that starts can give any answer for this long.
const START: Duration = Duration::from_secs(60);
const LONGEST_RATE_LIMIT: Duration = Duration::from_secs(3_600);
const START_POLL: Duration = Duration::from_millis(500);

pub(super) struct Pages<'a> {
    pub(super) session: Rc<Session<'a>>,
    pub(super) chosen: Vec<&'a Page>,
}

/// How the answer to `call` is worse than the usual one.
pub(super) fn difference(page: &Page, call: &Call) -> Option<String> {
    call.answer().map_or_else(|| Some(call.result()), |answer| page.usual.difference(&answer.appearance()))
}

impl<'a> Pages<'a> {
    /// The first page, any other, and then those that reach the most hosts.
    pub(super) fn draw(session: &Rc<Session<'a>>, site: &'a Site, stream: &mut Stream) -> Self {
        let mut chosen = Vec::from_iter(&site.pages);
        let fixed = chosen.iter().filter(|page| session.declares(&page.path)).count().max(1);
        if let Some(others) = chosen.get_mut(fixed..).filter(|others| !others.is_empty()) {
            stream.shuffle(others);
            others[1..].sort_by_key(|page| std::cmp::Reverse(page.reached.len()));
        }
        chosen.truncate(fixed + PAGES_PER_RUN - 1);
        Self { session: session.clone(), chosen }
    }

    /// Waits for the first answers. Pages that this run does not have are left out: their paths may hold ids of another first start.
    pub(super) async fn until_served(&mut self) {
        let (context, mut answers_since) = (self.session.context, None);
        let waiting = Waiting::endless(context);
        for page in std::mem::take(&mut self.chosen) {
            while !self.session.is_gone() {
                let Some(call) = self.failure_of(page).await else {
                    self.chosen.push(page);
                    break;
                };
                let has_started = call.status().is_some()
                    && (answers_since.get_or_insert_with(Instant::now).elapsed() > START
                        || !self.chosen.is_empty());
                // In a seed, `start_timeout` decides.
                let limit = context.cluster.test.start_timeout * 9 / 10;
                let gives_up = !context.is_judged && waiting.elapsed() > limit;
                if has_started && !call.is_outage() && !call.is_preliminary || gives_up {
                    note(
                        "a page was left out, since it answered otherwise than in the pilot run before any fault",
                    );
                    break;
                }
                sleep(START_POLL.max(answers_since.map_or(Duration::ZERO, |time| time.elapsed() / 4))).await;
            }
        }
    }

    /// Returns when all pages, and at least `streak` requests in a row, have answered as before. False if that cannot be told.
    pub(super) async fn until_recovered(&self, streak: usize) -> bool {
        let (waiting, mut pages) =
            (Waiting::endless(self.session.context), self.chosen.iter().cycle().peekable());
        let (mut right, mut wrong, mut has_rested) = (0, 0, false);
        while let Some(page) = pages.peek()
            && right < streak.max(self.chosen.len())
            && !self.session.is_gone()
        {
            match self.failure_of(page).await {
                Some(call) if call.is_throttled() && wrong < STREAK => {
                    not_checked(RATE_LIMIT);
                    return false;
                }
                // Our own retries have used up the limit.
                Some(call) if call.is_throttled() && !std::mem::replace(&mut has_rested, true) => {
                    self.session.context.without_limit(sleep(LONGEST_RATE_LIMIT)).await;
                }
                Some(_) => {
                    (right, wrong) = (0, wrong + 1);
                    sleep(waiting.short_pause()).await;
                }
                None => {
                    (right, wrong) = (right + 1, 0);
                    pages.next();
                }
            }
        }
        right > 0
    }

    /// Requests `page`. A wrong answer becomes the evidence of the run, should its time end.
    async fn failure_of(&self, page: &Page) -> Option<Call> {
        let (session, call) = (&self.session, self.session.get(&page.path).await);
        let difference = difference(page, &call)?;
        // Another version has other pages.
        if session.context.services.state.read(State::is_upgraded) && !call.is_outage() {
            note(&format!("after the upgrade, {} got {difference}", call.request()));
            return None;
        }
        if call.is_throttled() {
            return Some(call);
        }
        let (name, usual) = (session.name(), page.usual.status);
        let (what, sentence) = match call.is_preliminary {
            true => ("the login", format!("the login at {name} fails: {}", call.sentence())),
            false => (
                "a page",
                format!("{} at {name} gets {difference}; it had status {usual} before", call.request()),
            ),
        };
        let cause = if difference.contains('/') {
            sim_runtime::words::without_numbers(&difference)
        } else {
            difference
        };
        await_as(session, format!("{what} gets {cause}"), Details::new(sentence).notes([call.note()]));
        if !call.is_outage() {
            session.log_out();
        }
        Some(call)
    }
}
