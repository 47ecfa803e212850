//! The pages of one run, which must answer after the faults as they did before.
//!
//! After an upgrade, a page may also answer as on a fresh installation of the new version. Some page of each server must still work.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use sim_io::time::{Instant, sleep};
use sim_runtime::Handle;
use sim_runtime::check::{Need, Reason};
use sim_runtime::details::Details;
use sim_runtime::rng::Stream;
use sim_world::test_results::TestLog;

use crate::checks::awaiting::{await_as, end_as_awaited};
use crate::checks::scope;
use crate::client::answer::Answer;
use crate::client::call::{Call, difference};
use crate::client::session::Session;
use crate::client::{advice, setup};
use crate::context::waiting::Waiting;
use crate::context::world::note;
use crate::plan::gaps::NO_FRESH_INSTALLATION;
use crate::plan::learned::{NewPage, Page, Site};

/// Of each server, besides those of the file.
const PAGES_PER_RUN: usize = 6;
/// So many answers in a row must be right. One worker of several may be broken.
pub(crate) const STREAK: usize = 8;
/// At the end of a run, so many further answers are judged, as far as that is cheap.
const SAMPLE: usize = 16;
/// A page that fails again after it has worked must then work so many times in a row. A server that fails every fourth request
/// does that once in 10,000 attempts.
const STREAK_AFTER_RELAPSE: usize = 32;
/// A server that starts can give any answer for this long.
const START: Duration = Duration::from_secs(60);
/// Lists the few minor pages that an upgrade has changed, if the new version has no fresh installation.
const CHANGED_PAGES: &str = "changed pages";
/// Is undecided if the account that the client has made is lost.
const ACCOUNT: &str = "account";
/// After so many refusals, the client signs up again. The first can be due to a lost session.
const REFUSALS_BEFORE_SIGNUP: [usize; 2] = [4, 12];
/// Before that, the account gets this time to come back. A server that starts may refuse any login.
const ACCOUNT_PATIENCE: Duration = Duration::from_secs(30);
const START_POLL: Duration = Duration::from_millis(500);

pub(crate) struct Pages<'a> {
    pub(crate) session: Rc<Session<'a>>,
    pub(crate) chosen: Vec<&'a Page>,
    /// The page that has last failed after the server had seemed to have recovered.
    relapsed: Cell<Option<&'a Page>>,
    site: &'a Site,
    /// The wrong answers after the faults that a lost account would explain.
    refusals: Cell<usize>,
}

/// An answer that is no failure.
pub(crate) enum Reply {
    Works,
    /// The new version lacks the page, also on a fresh installation. This and the next have a sentence about the answer.
    Dropped(String, Rc<Call>),
    /// The page differs since the upgrade, and no fresh installation shows whether it should.
    Changed(String, Rc<Call>),
    /// The page has none of its usual data, and no sign of an error.
    Replaced(Rc<Call>),
}

/// `page` keeps the server from recovering, so removing it is no fix.
fn require_in_fix(page: &Page) {
    if page.usual.is_success() {
        TestLog::of(&Handle::current()).needs_part("recovery", &scope::name_of_page(&page.path));
    }
}

impl<'a> Pages<'a> {
    /// The first page, any other, and then those that reach the most hosts.
    pub(crate) fn draw(session: &Rc<Session<'a>>, site: &'a Site, stream: &mut Stream) -> Self {
        let mut chosen = Vec::from_iter(&site.pages);
        let fixed = chosen.iter().filter(|page| session.declares(&page.path)).count().max(1);
        if let Some(others) = chosen.get_mut(fixed..).filter(|others| !others.is_empty()) {
            stream.shuffle(others);
            others[1..].sort_by_key(|page| std::cmp::Reverse(page.reached.len()));
        }
        chosen.truncate(fixed + PAGES_PER_RUN - 1);
        Self { session: session.clone(), chosen, relapsed: Cell::new(None), site, refusals: Cell::new(0) }
    }

    /// Waits for the first answers. Pages that this run does not have are left out: their paths may hold ids of another first start.
    pub(crate) async fn until_served(&mut self) {
        let (context, mut answers_since) = (self.session.context, None);
        let waiting = Waiting::endless(context);
        let mut left_out = Vec::new();
        for page in std::mem::take(&mut self.chosen) {
            while !self.session.is_gone() {
                let Err(call) = self.request(page).await else {
                    self.chosen.push(page);
                    break;
                };
                let has_started = call.status().is_some()
                    && (answers_since.get_or_insert_with(Instant::now).elapsed() > START
                        || !self.chosen.is_empty());
                // In a seed, `start_timeout` decides.
                let limit = context.limits.start_timeout * 9 / 10;
                let gives_up = !context.is_judged() && waiting.elapsed() > limit;
                if has_started && !call.is_outage() && !call.is_preliminary || gives_up {
                    note(
                        "a page was left out, since it answered otherwise than in the calibration run before any fault",
                    );
                    left_out.push((page, call));
                    break;
                }
                sleep(START_POLL.max(answers_since.map_or(Duration::ZERO, |time| time.elapsed() / 4))).await;
            }
        }

        let is_needed = |page: &Page| self.chosen.is_empty() || self.session.declares(&page.path);
        if let Some((_, call)) = left_out.iter().find(|(page, _)| is_needed(page)) {
            let why = self.session.why_refused(call);
            Handle::current().check(scope::PAGES).undecided(scope::reason_before_faults(call), why);
        }
    }

    /// Returns when all pages, and at least `streak` requests in a row, have had answers that are no failure. They are listed by
    /// path. The error is a rate limit that does not end.
    pub(crate) async fn until_recovered(&self, streak: usize) -> Result<BTreeMap<&str, Reply>, Rc<Call>> {
        let (waiting, mut pages) =
            (Waiting::endless(self.session.context), self.chosen.iter().cycle().peekable());
        let (mut right, mut wrong, mut has_rested) = (0, 0, false);
        let mut replies = BTreeMap::new();
        while let Some(&&page) = pages.peek()
            && right < streak.max(self.chosen.len())
            && !self.session.is_gone()
        {
            match self.request(page).await {
                // Our own requests may have used up the limit.
                Err(call) if call.is_throttled() && !has_rested => {
                    has_rested = true;
                    self.session.outlast_rate_limit().await;
                }
                Err(call) if call.is_throttled() && wrong < STREAK => return Err(call),
                Err(call) => {
                    let has_worked = streak == 0 || replies.contains_key(page.path.as_str());
                    if has_worked && call.is_outage() {
                        self.relapsed.set(Some(page));
                    }
                    if waiting.elapsed() > self.session.context.patience() / 2 {
                        require_in_fix(page);
                    }
                    (right, wrong) = (0, wrong + 1);
                    self.restore_account(&call).await;
                    sleep(waiting.short_pause()).await;
                }
                // It may be an error that ends by itself.
                Ok(Reply::Replaced(_)) if waiting.elapsed() < self.session.context.patience() / 4 => {
                    sleep(waiting.short_pause()).await;
                }
                Ok(reply) => {
                    (right, wrong) = (right + 1, 0);
                    replies.insert(page.path.as_str(), reply);
                    pages.next();
                }
            }
        }
        Ok(replies)
    }

    fn has_signed_up(&self) -> bool {
        self.site.account.as_ref().is_some_and(|it| it.is_by_forms() && !it.signup.is_empty())
    }

    /// Repeats the forms that have created the client's account, if answers such as that to `call` persist. The other checks can then
    /// go on. The run is no pass, but neither a failure: a site may keep its users only for a while.
    async fn restore_account(&self, call: &Call) {
        if !self.has_signed_up() || call.is_outage() {
            return;
        }

        let context = self.session.context;
        let refusals = self.refusals.get() + 1;
        self.refusals.set(refusals);
        if refusals + 1 == REFUSALS_BEFORE_SIGNUP[0] {
            context.without_limit(sleep(ACCOUNT_PATIENCE)).await;
        } else if REFUSALS_BEFORE_SIGNUP.contains(&refusals) {
            let fact = "faultrun signed up again, since its account did not work after the faults";
            let help = "check that the site stores its users durably, and on a volume";
            Handle::current()
                .check(ACCOUNT)
                .undecided(Reason::Inconclusive, advice::shown_by(fact, call, help));
            context.without_limit(setup::sign_up(&self.session, self.site)).await;
        }
    }

    /// Judges a fixed number of answers. Ends the run if a page still fails now and then when `recovery_timeout` is over.
    async fn sample(&self) {
        let session = &self.session;
        let waiting = Waiting::endless(session.context);
        let mut pages = self.chosen.iter().copied().cycle();
        let mut right = 0;

        while !session.is_gone() {
            let is_affordable = waiting.is_cheap() && !session.was_throttled.get();
            let next = match self.relapsed.get() {
                Some(page) => (right < STREAK_AFTER_RELAPSE).then_some(page),
                None => pages.next().filter(|_| right < SAMPLE && is_affordable),
            };
            let Some(page) = next else { return };

            let mut reply = self.request(page).await;
            // The session may have expired in silence. The next request logs in again.
            if session.has_login() && reply.as_ref().is_err_and(|call| !call.is_outage()) {
                reply = self.request(page).await;
            }
            match reply {
                Ok(_) => right += 1,
                Err(call) if call.is_throttled() => return,
                Err(_) if waiting.elapsed() > session.context.patience() => {
                    require_in_fix(page);
                    end_as_awaited(session.context).await
                }
                Err(_) => {
                    self.relapsed.set(Some(page));
                    right = 0;
                    sleep(waiting.short_pause()).await;
                }
            }
        }
    }

    /// Requests each page a last time, and reports to the check.
    pub(crate) async fn judge(&self) {
        let plan = self.session.context.plan();
        let has_pages = |site: &Site| site.server == self.session.server && !site.pages.is_empty();
        if !plan.sites.iter().any(has_pages) {
            return;
        }

        let check = Handle::current().check(scope::PAGES);
        check.need(Need::Requested);

        // A session can outlive its user.
        if self.has_signed_up() {
            self.session.renew_login();
        }
        let replies = match self.until_recovered(0).await {
            _ if self.session.is_gone() => return self.session.report_absence(&check),
            Err(call) => return check.undecided(Reason::RateLimited, self.session.why_refused(&call)),
            Ok(replies) => replies,
        };
        self.session.context.without_limit(self.sample()).await;

        let working = replies.values().filter(|reply| matches!(reply, Reply::Works)).count();
        let changed = replies.values().filter(|reply| matches!(reply, Reply::Changed(..))).count();
        check.held(working as u64, "page");

        for (path, reply) in &replies {
            let is_declared = self.session.declares(path);
            match reply {
                Reply::Works => {}
                Reply::Replaced(call) => {
                    let text = format!("after the faults, {} has none of its usual data", call.request());
                    let help = "if this answer is no error, add the path to `skip` under `http`";
                    check.undecided(Reason::Inconclusive, advice::given_up(&text, call, help));
                }
                Reply::Dropped(sentence, call) | Reply::Changed(sentence, call) if working == 0 => {
                    return self.report_outage(sentence, call);
                }
                Reply::Dropped(sentence, call) if is_declared => {
                    let help = "if the new version should lack it, remove it from `pages`";
                    check.undecided(Reason::Refused, advice::given_up(sentence, call, help));
                }
                Reply::Dropped(..) => {}
                Reply::Changed(sentence, call) => {
                    let why = advice::given_up(sentence, call, NO_FRESH_INSTALLATION);
                    let is_minor = !is_declared && *path != "/" && changed < working;
                    if is_minor && !self.has_fresh_installation() {
                        Handle::current()
                            .check(CHANGED_PAGES)
                            .need(Need::Optional)
                            .undecided(Reason::Inconclusive, why);
                    } else {
                        check.undecided(Reason::Inconclusive, why);
                    }
                }
            }
        }
    }

    /// Many new versions have none, since their commands only migrate.
    fn has_fresh_installation(&self) -> bool {
        self.chosen.iter().any(|page| page.new_answer != NewPage::Unknown)
    }

    /// No page works since the upgrade. The new version may have moved them all, but it is far more often broken.
    fn report_outage(&self, example: &str, call: &Call) {
        let world = Handle::current();
        let text = format!("no page of {} works; {example}", self.session.name());
        let why =
            advice::given_up(&text, call, "name a page that both versions have in `pages` under `http`");

        world.check(scope::PAGES).undecided(Reason::Refused, why.clone());
        if let Some(upgrade) = self.session.context.upgrade {
            world.check(upgrade).undecided(Reason::Refused, why);
        }
    }

    /// The reply for an answer of another version that has this `difference`. `None` if it is a failure.
    fn excuse(&self, page: &Page, call: &Rc<Call>, difference: &str) -> Option<Reply> {
        if !self.session.is_upgraded() || call.is_outage() || call.is_throttled() {
            return None;
        }

        let sentence = format!("after the upgrade, {} gets {difference}", call.request());
        let reply = match &page.new_answer {
            NewPage::Kept => return None,
            NewPage::Moved(usual) if usual.difference(&call.answer()?.appearance()).is_some() => return None,
            NewPage::Moved(_) => Reply::Works,
            NewPage::Dropped => Reply::Dropped(sentence, call.clone()),
            NewPage::Unknown => Reply::Changed(sentence, call.clone()),
        };
        note(&format!("after the upgrade, {} got {difference}", call.request()));
        Some(reply)
    }

    /// Requests `page`. A wrong answer becomes the evidence of the run, should its time end.
    async fn request(&self, page: &Page) -> Result<Reply, Rc<Call>> {
        let session = &self.session;
        let call = Rc::new(session.get(&page.path).await);
        let Some(difference) = difference(page, &call) else {
            let is_replaced = |answer: &Answer| page.usual.shape.is_replaced_by(&answer.appearance().shape);
            let is_doubtful = page.usual.is_success() && call.answer().is_some_and(is_replaced);
            return Ok(if is_doubtful { Reply::Replaced(call) } else { Reply::Works });
        };
        if let Some(reply) = self.excuse(page, &call, &difference) {
            return Ok(reply);
        }
        if call.is_throttled() {
            return Err(call);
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
        let works_when_fresh =
            session.is_upgraded() && matches!(page.new_answer, NewPage::Kept | NewPage::Moved(_));
        let details = Details::new(sentence)
            .notes([call.note()])
            .notes(works_when_fresh.then(|| "on empty disks, the new version serves it".to_owned()));
        await_as(session, scope::PAGES, format!("{what} gets {cause}"), details);
        if !call.is_outage() {
            session.log_out();
        }
        Err(call)
    }
}
