//! Assertions: conditions that always hold, and states that runs must reach at least once.
//!
//! ```text
//!   assert_sometimes!(..) ──link time──► catalogue of all sites, by crate ──► sites never reached
//!           └──run──► the world's Hits ──► RunReport ──merged by a campaign──► counts, values, extremes
//! ```
//!
//! The macros are those of the crate `sim-hooks`, which lists them. A failed assertion is a [`Failure`](crate::verdict::Failure) whose property
//! is the message: run, campaign and exit status fail, and the run goes on. What an assertion holds of one run is in
//! its [`RunReport`](crate::verdict::RunReport), and a search takes what is new there for progress: a site that is
//! reached, a value, a watermark.
//!
//! Invariants: hits belong to a world, so a run is a function of its timeline; an assertion leaves no record and draws
//! nothing, so it changes no digest; what grows with a run is bounded by [`MOST_VALUES`], and a report says where
//! that bound was met.
//! Not here: properties of the trace (`invariant.rs`), many runs (crate `sim-runner`).

mod catalogue;
mod hits;

pub use catalogue::{catalogue, external_site};
pub(crate) use hits::Sites;
pub use hits::{Assertions, Hits, MOST_VALUES};
pub(crate) use sim_hooks::backend::Listed;
pub use sim_hooks::backend::{Comparison, Duty, Shape, Site, crate_of};

pub use inventory;

use serde::{Deserialize, Serialize};
use sim_hooks::backend::Hit;

use crate::context;
use crate::export::{Exported, export, is_exporting};
use crate::handle::Handle;
use crate::verdict::Category;

/// A hit as data, for another process, with its place in the source.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ExportedHit {
    file: String,
    line: u32,
    column: u32,
    is_so: bool,
    mark: Option<i64>,
    values: Option<Vec<i64>>,
    /// Why a condition that must hold does not.
    evidence: Option<String>,
}

/// Tells the run of an [external](external_site) site, so that it is listed if it is never reached.
pub fn declare(site: &'static Site) {
    context::with(|world| world.core.sites.borrow_mut().note(site, |_| {}));
}

/// Counts a hit of an [external](external_site) site, on a node that failures call `host`.
///
/// # Panics
/// Outside a run.
pub fn see_on(site: &'static Site, host: &str, is_so: bool, evidence: impl FnOnce() -> String) {
    let world = Handle::current();
    world.note_hit(site, &Hit { is_so, mark: None, values: None, failure: None });
    if !is_so && site.duty == Duty::Always {
        world.complain_on(&host, site, with_evidence(site, &evidence()));
    }
}

/// Handles each assertion that the program reaches.
pub(crate) fn judge(site: &'static Site, hit: Hit<'_>) {
    let seen = context::with(|world| (!world.is_real()).then(|| world.note_hit(site, &hit))).flatten();
    if hit.failure.is_some() || seen.is_none() {
        judge_elsewhere(site, seen.is_some(), &hit);
    }
}

#[cold]
fn judge_elsewhere(site: &'static Site, is_in_a_run: bool, hit: &Hit<'_>) {
    let evidence = hit.failure.as_ref().map(|text| with_evidence(site, text));
    match (context::try_current(), evidence) {
        (Some(world), Some(evidence)) if is_in_a_run => world.complain(site, evidence),
        (_, evidence) if is_exporting() => export(|| Exported::Hit(exported(site, hit, evidence))),
        (_, Some(evidence)) => assert!(is_in_a_run, "{evidence}"),
        (_, None) => {}
    }
}

fn with_evidence(site: &Site, text: &str) -> String {
    if text.is_empty() { site.to_string() } else { format!("{site}: {text}") }
}

fn exported(site: &Site, hit: &Hit<'_>, evidence: Option<String>) -> ExportedHit {
    ExportedHit {
        file: site.file.to_owned(),
        line: site.line,
        column: site.column,
        is_so: hit.is_so,
        mark: hit.mark,
        values: hit.values.map(<[i64]>::to_vec),
        evidence,
    }
}

impl Handle {
    #[inline]
    fn note_hit(&self, site: &'static Site, hit: &Hit<'_>) {
        self.core.sites.borrow_mut().note(site, |hits| {
            hits.see(hit.is_so);
            if let Some(mark) = hit.mark {
                hits.mark(mark);
            }
            if let Some(values) = hit.values {
                hits.take(values);
            }
        });
    }

    /// An assertion was reached in another process of this executable.
    pub(crate) fn import_hit(&self, hit: &ExportedHit) {
        let place = (hit.file.as_str(), hit.line, hit.column);
        let listed = inventory::iter::<Listed>.into_iter().map(|Listed(site)| *site);
        let Some(site) = listed.into_iter().find(|site| (site.file, site.line, site.column) == place) else {
            return;
        };
        let values = hit.values.as_deref();
        self.note_hit(site, &Hit { is_so: hit.is_so, mark: hit.mark, values, failure: None });
        if let Some(evidence) = &hit.evidence {
            self.complain(site, evidence.clone());
        }
    }

    /// An assertion does not hold.
    fn complain(&self, site: &'static Site, evidence: String) {
        self.complain_on(&self.owner().node, site, evidence);
    }

    fn complain_on(&self, who: &dyn std::fmt::Display, site: &'static Site, evidence: String) {
        let evidence = format!("on {who}: {evidence}");
        let record = self.core.trace.borrow().len();
        match self.core.findings.try_borrow_mut() {
            Ok(mut findings) => {
                findings.at(self.now_ns(), record);
                findings.failure(Category::Invariant, site.message, site.macro_name(), evidence);
            }
            // An invariant asserts while it is asked: its own findings come first.
            Err(_) => self.core.sites.borrow_mut().postpone(site, evidence),
        }
    }

    /// Puts on record what invariants asserted in vain.
    #[inline]
    pub(crate) fn complain_of_postponed(&self) {
        if self.core.sites.borrow().has_postponed() {
            self.fail_postponed();
        }
    }

    #[cold]
    fn fail_postponed(&self) {
        let postponed = self.core.sites.borrow_mut().take_postponed();
        for (site, evidence) in postponed {
            let mut findings = self.core.findings.borrow_mut();
            findings.failure(Category::Invariant, site.message, site.macro_name(), evidence);
        }
    }
}
