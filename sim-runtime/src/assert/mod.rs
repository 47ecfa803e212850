//! Assertions: conditions that always hold, and states that runs must reach at least once.
//!
//! ```text
//!   assert_sometimes!(..) ──link time──► catalogue of all sites, by crate ──► sites never reached
//!           └──run──► the world's Hits ──► RunReport ──merged by a campaign──► counts, values, extremes
//! ```
//!
//! | macro | complains when | listed as a gap when |
//! |---|---|---|
//! | [`assert_always!`](crate::assert_always) | it is false | never reached |
//! | [`assert_always_or_unreachable!`](crate::assert_always_or_unreachable) | it is false | |
//! | [`assert_unreachable!`](crate::assert_unreachable) | reached | |
//! | [`assert_reachable!`](crate::assert_reachable) | | never reached |
//! | [`assert_sometimes!`](crate::assert_sometimes) | | never true |
//! | [`assert_sometimes_all!`](crate::assert_sometimes_all) | | never all true at once |
//! | [`assert_sometimes_each!`](crate::assert_sometimes_each) | | never reached |
//! | [`assert_always_greater_than!`](crate::assert_always_greater_than) and its like | it is false | never reached |
//! | [`assert_sometimes_greater_than!`](crate::assert_sometimes_greater_than) and its like | | never true |
//!
//! The names are those of the Antithesis SDK. What complains is a [`Failure`](crate::verdict::Failure) whose property
//! is the message: run, campaign and exit status fail, and the run goes on. What an assertion holds of one run is in
//! its [`RunReport`](crate::verdict::RunReport), and a search takes what is new there for progress: a site that is
//! reached, a value, a watermark.
//!
//! Invariants: hits belong to a world, so a run is a function of its timeline; an assertion leaves no record and draws
//! nothing, so it changes no digest; what grows with a run is bounded by [`MOST_VALUES`], and a report says where
//! that bound was met.
//! Not here: properties of the trace (`invariant.rs`), many runs (crate `sim-runner`).

mod hits;
mod macros;
mod site;

pub(crate) use hits::Sites;
pub use hits::{Assertions, Hits, MOST_VALUES, Measure};
pub use site::{Comparison, Duty, Listed, Shape, Site, catalogue, crate_of};

#[doc(hidden)]
pub use inventory;

use serde::{Deserialize, Serialize};

use crate::context;
use crate::export::{Exported, export, is_exporting};
use crate::handle::Handle;
use crate::verdict::Category;

/// What an assertion sees when it is reached.
#[derive(Copy, Clone)]
struct Hit<'a> {
    is_so: bool,
    /// The number that is looked at.
    mark: Option<i64>,
    values: Option<&'a [i64]>,
}

/// The same as data, for another process, with the place in the source.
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

impl Site {
    /// Something is looked at, and is so or not. For the macros.
    #[doc(hidden)]
    #[inline]
    pub fn see(&'static self, is_so: bool, evidence: impl FnOnce() -> String) {
        self.judge(Hit { is_so, mark: None, values: None }, evidence);
    }

    /// [`Site::see`] in a run, for a node that its failures call `host`.
    #[doc(hidden)]
    pub fn see_on(&'static self, host: &str, is_so: bool, evidence: impl FnOnce() -> String) {
        let world = Handle::current();
        world.note_hit(self, Hit { is_so, mark: None, values: None });
        if !is_so && self.duty == Duty::Always {
            world.complain_on(&host, self, self.with_evidence(&evidence()));
        }
    }

    /// Tells the run of an [external](Site::external) site, so that it is listed if it is never reached.
    pub fn declare(&'static self) {
        context::with(|world| world.core.sites.borrow_mut().note(self, |_| {}));
    }

    /// Two numbers are compared. For the macros.
    #[doc(hidden)]
    pub fn compare(
        &'static self,
        left: impl Measure,
        right: impl Measure,
        evidence: impl FnOnce() -> String,
    ) {
        let Shape::Number(comparison) = self.shape else {
            unreachable!("the macro of a comparison makes a site for numbers")
        };
        let (left, right) = (left.measure(), right.measure());
        let is_so = comparison.holds(left, right);
        self.judge(Hit { is_so, mark: Some(left), values: None }, || {
            let text = evidence();
            let rest = if text.is_empty() { text } else { format!(": {text}") };
            format!("{left} is not {comparison} {right}{rest}")
        });
    }

    /// So many of several things are so. For the macros.
    #[doc(hidden)]
    pub fn see_together(&'static self, are_so: &[bool]) {
        let so = are_so.iter().filter(|is_so| **is_so).count();
        self.judge(Hit { is_so: so == are_so.len(), mark: Some(so as i64), values: None }, String::new);
    }

    /// These values are taken. For the macros.
    #[doc(hidden)]
    pub fn see_values(&'static self, values: &[i64]) {
        self.judge(Hit { is_so: true, mark: None, values: Some(values) }, String::new);
    }

    #[inline]
    fn judge(&'static self, hit: Hit<'_>, evidence: impl FnOnce() -> String) {
        let seen = context::with(|world| (!world.is_real()).then(|| world.note_hit(self, hit))).flatten();
        let fails = !hit.is_so && self.duty == Duty::Always;
        if fails || seen.is_none() {
            self.judge_elsewhere(seen.is_some(), hit, fails.then(evidence));
        }
    }

    #[cold]
    fn judge_elsewhere(&'static self, is_in_a_run: bool, hit: Hit<'_>, evidence: Option<String>) {
        let evidence = evidence.map(|text| self.with_evidence(&text));
        match (context::try_current(), evidence) {
            (Some(world), Some(evidence)) if is_in_a_run => world.complain(self, evidence),
            (_, evidence) if is_exporting() => export(|| Exported::Hit(self.exported(hit, evidence))),
            (_, Some(evidence)) => assert!(is_in_a_run, "{evidence}"),
            (_, None) => {}
        }
    }

    fn with_evidence(&self, text: &str) -> String {
        if text.is_empty() { self.to_string() } else { format!("{self}: {text}") }
    }

    fn exported(&self, hit: Hit<'_>, evidence: Option<String>) -> ExportedHit {
        ExportedHit {
            file: self.file.to_owned(),
            line: self.line,
            column: self.column,
            is_so: hit.is_so,
            mark: hit.mark,
            values: hit.values.map(<[i64]>::to_vec),
            evidence,
        }
    }
}

impl Handle {
    #[inline]
    fn note_hit(&self, site: &'static Site, hit: Hit<'_>) {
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
        self.note_hit(site, Hit { is_so: hit.is_so, mark: hit.mark, values: hit.values.as_deref() });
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
