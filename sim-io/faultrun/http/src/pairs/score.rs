//! What the schedule and the report know about a pair of requests, whichever oracle judges it.

use super::race::Race;
use super::reports;
use crate::context::Context;
use crate::plan::pairs::FailedPair;

/// The check of a fix gives up on a pair that has a verdict less often.
const TRIES_PER_VERDICT: u32 = 4;

/// A pair of requests with its oracle.
pub(super) trait Contender {
    fn score(&self) -> &Score;

    /// The groups share the budget of a seed equally.
    fn group(&self) -> &str;

    fn has_alike_requests(&self) -> bool;

    /// Whether it deserves several attempts before the other pairs get their first.
    fn is_likely(&self) -> bool;

    /// Whether a further attempt can show anything.
    fn is_open(&self) -> bool;

    /// The pair as a timeline stores it.
    fn as_failed(&self) -> FailedPair;

    /// Sends the requests at once, and judges the outcome. It counts an attempt, or closes the pair.
    async fn attempt(&mut self);

    fn may_try(&self, most_tries: u32) -> bool {
        self.score().tries < most_tries && self.is_open()
    }

    /// Whether attempts without a verdict, as with status 503, have left fewer than `wanted` with one.
    fn lacks_verdicts(&self, wanted: u32) -> bool {
        let score = self.score();
        let is_clean = score.races.is_empty() && score.suspicion.is_none();
        is_clean && score.judged < wanted.into() && self.may_try(wanted.saturating_mul(TRIES_PER_VERDICT))
    }

    async fn try_once(&mut self, context: &Context) {
        reports::note_current(context, Some((self.as_failed(), self.score().tries + 1)));
        self.attempt().await;
        reports::note_current(context, None);
    }
}

#[derive(Default)]
pub(super) struct Score {
    pub(super) tries: u32,
    /// The attempts at once that have had a verdict.
    pub(super) judged: u64,
    pub(super) races: Vec<Race>,
    /// An outcome that is wrong in most designs, but not in all.
    pub(super) suspicion: Option<String>,
}

impl Score {
    pub(super) fn has_wrong_data(&self) -> bool {
        self.races.iter().any(|race| race.has_wrong_data)
    }

    /// The run gets each result at once, since the server may exit at the next request.
    pub(super) fn confirm(&mut self, context: &Context, pair: FailedPair, race: Race) {
        reports::add(context, Some(pair), &race, self.tries);
        self.races.push(race);
    }

    pub(super) fn count_verdict(&mut self) {
        self.judged += 1;
        reports::check().held(1, "pair");
    }
}
