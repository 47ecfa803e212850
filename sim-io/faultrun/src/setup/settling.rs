//! Decides what seeds begin with, and what their load does.
//!
//! ```text
//!   first start ──► pilot run from its disks ──┬─► it works as the first start did: seeds begin with those disks
//!                                              └─► otherwise: a pilot run from empty disks, and so do all seeds
//! ```
//!
//! With an upgrade, a first start of the new version follows. It shows which requests that version has.
//!
//! Invariant: what a restart breaks never becomes the state that seeds are compared with.

use std::sync::Arc;

use faultrun_http::context::study::Lessons;
use faultrun_http::plan::gaps::{Gap, Topic};
use faultrun_http::plan::learned::Plan;
use serde::Deserialize;
use serde_json::{Value, json};
use sim_cli::internal::watch;
use sim_runtime::check::Reason;
use sim_world::fs::inodes::SharedBytes;

use super::installation::{self, FirstStart};
use super::pilot::Pilot;
use super::saved::{Outcome, Runs, Steps};
use crate::model::cluster::{Cluster, FirstStarts, Load};
use crate::model::pace::Pace;
use crate::model::prepared::{Disks, FailedStart, FirstStartTimes, Installation, Prepared, Suite};

const UNSAVED_SETUP: &str = "`setup` may leave its state in the memory of a service that no fault restarts";
const NO_REQUESTS: &str = "HTTP requests";
const AFTER_RESTART: &str = "after a stop and a start";

struct Settled {
    installation: Option<Installation>,
    why_unsettled: Option<String>,
    plan: Plan,
    postponed: Option<Plan>,
    suite: Option<Suite>,
    /// The error says why no campaign can begin.
    pace: Result<Pace, String>,
}

impl Outcome for Settled {
    fn save(&self, files: &mut Vec<SharedBytes>) -> Option<Value> {
        let (times, pace) = (self.installation.as_ref().map(|it| &it.times), self.pace.as_ref().ok()?);
        let disks = self.installation.as_ref().map_or(&Disks::default(), |it| &it.disks).save(files)?;
        Some(json!([disks, (times, &self.why_unsettled, &self.plan, &self.postponed, self.suite, pace)]))
    }

    fn load(data: &Value, files: &[SharedBytes], cluster: &Cluster) -> Option<Self> {
        let (times, why_unsettled, plan, postponed, suite, pace) =
            <(Option<FirstStartTimes>, _, _, _, _, _)>::deserialize(&data[1]).ok()?;
        let disks = Disks::load(&data[0], files, cluster)?;
        let installation = times.map(|times| Installation { disks, times });
        Some(Self { installation, why_unsettled, plan, postponed, suite, pace: Ok(pace) })
    }
}

/// Completes `cluster`. Returns the pace, unless no pilot run was needed for that.
pub(super) fn run(cluster: &mut Prepared, steps: &Steps) -> Result<Option<Result<Pace, String>>, String> {
    if !cluster.wants_installation() && !cluster.test.load.learns() {
        return Ok(None);
    }
    let fresh = Arc::new(cluster.clone());
    let Settled { installation, why_unsettled, plan, postponed, suite, pace } =
        steps.result(&fresh, "first start", |runs| {
            let settled = settle(&fresh, runs);
            Ok(with_new_version(&fresh, settled, runs))
        })?;
    let is_refused =
        cluster.test.first_starts.is_some_and(|it| it != FirstStarts::Fresh) && !cluster.wants_installation();
    // What fails from empty disks too says nothing about the saved ones.
    let why_unsettled =
        why_unsettled.filter(|_| pace.is_ok()).or(is_refused.then(|| UNSAVED_SETUP.to_owned()));
    *cluster = Prepared { installation, why_unsettled, plan, postponed, suite, ..cluster.clone() };
    Ok(Some(pace))
}

fn settle(fresh: &Arc<Prepared>, runs: &mut Runs) -> Settled {
    let (is_wanted, explores) = (fresh.wants_installation(), matches!(fresh.test.load, Load::Http(_)));
    let first = (is_wanted || explores).then(|| installation::run(fresh, is_wanted, runs));
    let reason = |why: &str| why.lines().next().unwrap_or_default().to_owned();
    match first {
        None => from_empty_disks(fresh, Plan::default(), runs),
        Some(Ok(first)) if !is_wanted || first.lessons.error.is_some() => after_exploring(fresh, first, runs),
        Some(Ok(first)) => from_saved_disks(fresh, &first, runs).unwrap_or_else(|why| Settled {
            why_unsettled: Some(format!("{AFTER_RESTART}, {}", reason(&why))),
            ..after_exploring(fresh, first, runs)
        }),
        Some(Err(failed)) => {
            let why = format!("the first start has failed: {}", reason(&failed.headline));
            let doubtful = Prepared { failed_start: Some(failed), ..Prepared::clone(fresh) };
            let mut settled = from_empty_disks(&doubtful, Plan::default(), runs);
            // Its date or its seed may be the cause.
            let is_worth_trying =
                explores && is_wanted && settled.pace.as_ref().is_ok_and(|pace| pace.has_recovered);
            match is_worth_trying.then(|| installation::run(fresh, false, runs)) {
                Some(Ok(first)) => settled = after_exploring(fresh, first, runs),
                _ => {
                    let is_declared = matches!(&fresh.test.load, Load::Http(http) if http.is_declared);
                    let gap = Gap::new(Topic::Other, NO_REQUESTS, &why);
                    settled.plan.gaps.push(gap.required_if(is_declared, Reason::NothingToJudge));
                }
            }
            Settled { why_unsettled: is_wanted.then_some(why), ..settled }
        }
    }
}

/// Adds to the plan how a fresh installation of the new version answers. If that does not work, the answers stay unknown.
fn with_new_version(fresh: &Prepared, mut settled: Settled, runs: &mut Runs) -> Settled {
    if !fresh.has_upgrades() || !settled.plan.has_requests() {
        return settled;
    }

    let cluster = Arc::new(Prepared { plan: settled.plan.clone(), starts_upgraded: true, ..fresh.clone() });
    let first = watch::during("first start of the new version", || installation::run(&cluster, false, runs));
    if let Ok(FirstStart { lessons, .. }) = first {
        settled.plan.sites = lessons.plan.sites;
    }
    settled
}

fn pilot(cluster: Prepared, runs: &mut Runs) -> Result<Pilot, FailedStart> {
    watch::during("calibration run", || Pilot::run(&cluster.into(), runs))
}

/// The error says how the second start differs from the first.
fn from_saved_disks(fresh: &Prepared, first: &FirstStart, runs: &mut Runs) -> Result<Settled, String> {
    let installation = Some(first.installation.clone());
    let explored = &first.lessons.plan;
    // A campaign with deploys has no seed for which the main collections suffice.
    let postponed = (explored.is_large() && !fresh.has_deploys()).then(|| explored.clone());
    let cluster = Prepared {
        installation: installation.clone(),
        plan: explored.clone(),
        postponed: postponed.clone(),
        ..fresh.clone()
    };
    let pilot = pilot(cluster, runs).map_err(|failed| failed.headline)?;
    let outline = pilot.outline.as_ref().map_err(|failed| &failed.headline)?;
    let doubt = pilot.lessons.error_headline.clone().or(pilot.lessons.doubt.clone());
    if let Some(why) = first.outline.difference(outline, fresh).or(doubt) {
        return Err(why);
    }
    if pilot.lessons.has_failed_creates && pilot.lessons.plan.collections().next().is_none() {
        let other = from_empty_disks(fresh, first.lessons.plan.clone(), runs);
        if other.plan.collections().next().is_some() {
            return Ok(Settled { why_unsettled: Some(format!("{AFTER_RESTART}, creates fail")), ..other });
        }
    }

    let has_postponed = pilot.lessons.has_postponed;
    Ok(Settled { installation, postponed: postponed.filter(|_| has_postponed), ..Settled::of(Ok(pilot)) })
}

fn after_exploring(fresh: &Prepared, first: FirstStart, runs: &mut Runs) -> Settled {
    match first.lessons.error {
        Some(error) => Settled::of(Err(does_not_work(&error))),
        None => from_empty_disks(fresh, first.lessons.plan, runs),
    }
}

fn from_empty_disks(fresh: &Prepared, plan: Plan, runs: &mut Runs) -> Settled {
    Settled::of(match pilot(Prepared { plan, ..fresh.clone() }, runs) {
        Ok(Pilot { lessons: Lessons { error: Some(error), .. }, .. }) => Err(does_not_work(&error)),
        other => other.map_err(|failed| does_not_serve(failed.evidence)),
    })
}

fn does_not_work(error: &str) -> String {
    format!("even without faults, {error}")
}

pub(super) fn does_not_serve(evidence: String) -> String {
    format!("the cluster does not serve, even without faults: {evidence}")
}

impl Settled {
    fn of(pilot: Result<Pilot, String>) -> Self {
        let mut lessons = pilot.as_ref().map(|pilot| pilot.lessons.clone()).unwrap_or_default();
        if !lessons.has_ended && !std::mem::take(&mut lessons.plan.sites).is_empty() {
            let gap = Gap::new(Topic::Other, NO_REQUESTS, "a service has failed in the calibration run");
            lessons.plan.gaps.push(gap.required_if(true, Reason::NothingToJudge));
        }
        let suite = pilot.as_ref().ok().and_then(|pilot| pilot.suite);
        let pace = pilot.map(|pilot| pilot.pace);
        Self { installation: None, why_unsettled: None, plan: lessons.plan, postponed: None, suite, pace }
    }
}
