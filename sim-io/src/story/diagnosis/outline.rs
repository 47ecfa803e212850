//! Chooses the [`Outline`] of a failure from its proof and its diagnosis.
//!
//! | events | source |
//! |---|---|
//! | those that show the violation | the proof |
//! | the loss or the stop that caused it | the best observation |
//! | otherwise, the fault that is nearest to the failure | the records; its text says why it was chosen |

use std::collections::BTreeSet;

use sim_runtime::trace::{Down, NodeDown};
use sim_runtime::words::shortened;

use super::{Case, Diagnosis};
use crate::records::FaultBegan;
use crate::story::cited::Cited;
use crate::story::description::{Origin, Span};
use crate::story::labels::Label;
use crate::story::outline::{Outline, OutlineEvent};
use crate::story::page::is_steering;
use crate::story::rows::{Row, arrange_briefly};

/// With a fault and its loss, these make five lines.
const MOST_ROOTS: usize = 3;
/// Enough for a loss of data with its file. A read of many values is cut.
const LONGEST_EVENT: usize = 110;
const LONGEST_CAUSE: usize = 300;

impl Case<'_> {
    pub(crate) fn outline(&self, diagnosis: &Diagnosis) -> Outline {
        if diagnosis.whole_overlap().is_some() {
            // The evidence has both requests, and the last events of the run are unrelated.
            return Outline::default();
        }
        let observation = self.best_observation(diagnosis);

        let mut shown = self.roots_in_outline();
        shown.extend(observation.map(|text| self.faults_cited_in(text)).unwrap_or_default());
        let has_fault = shown.iter().any(|at| self.entries[*at].description.origin == Origin::Fault);
        let nearest_fault = if has_fault { None } else { self.nearest_fault() };
        shown.extend(nearest_fault.as_ref().map(|(at, _)| *at));

        let event = |row: Row| {
            let remark = match &nearest_fault {
                Some((at, remark)) if *at == row.ordinal => format!(" [{remark}]"),
                _ => String::new(),
            };
            OutlineEvent { at_ns: row.time_ns, text: shortened(&row.text, LONGEST_EVENT) + &remark }
        };
        let rows = arrange_briefly(self.entries, &shown);
        Outline {
            events: rows.into_iter().map(event).collect(),
            cause: observation.map(|cause| shortened(&cause.brief, LONGEST_CAUSE)),
        }
    }

    /// The first observation about an event of the violation, or else the first of all.
    fn best_observation<'d>(&self, diagnosis: &'d Diagnosis) -> Option<&'d Cited> {
        let cites_root = |cause: &Cited| cause.records.iter().any(|at| self.proof.roots.contains(at));
        let about_violation = diagnosis.causes.iter().position(cites_root).filter(|_| self.is_violation());
        let place = about_violation.unwrap_or(0);

        // The title of the failure names that rule already.
        diagnosis.causes.get(place).filter(|_| diagnosis.first_rule != Some(place))
    }

    /// The last root usually contradicts the first ones. Printed lines are left out, since the evidence has them.
    fn roots_in_outline(&self) -> BTreeSet<u64> {
        let is_telling = |root: &&u64| {
            let is_printed = self.entries[**root].description.is(Label::LogLine);
            let is_named_by_check = self.is_violation() || self.subject.has_own_words;
            !is_printed && !self.is_summary(**root) && (is_named_by_check || !self.has_processes())
        };
        let roots: BTreeSet<u64> = self.proof.roots.iter().filter(is_telling).copied().collect();
        roots.iter().take(MOST_ROOTS - 1).chain(roots.last()).copied().collect()
    }

    /// Whether `root` ends an operation that took no time. A client reports its own conclusions so, and has sent nothing.
    fn is_summary(&self, root: u64) -> bool {
        let operation = self.operations.iter().find(|operation| operation.ends == Some(root));
        operation
            .is_some_and(|operation| self.entries[operation.begins].time_ns == self.entries[root].time_ns)
    }

    /// The first stop or loss of data that an observation names. A loss comes with its power loss.
    fn faults_cited_in(&self, observation: &Cited) -> Vec<u64> {
        let is_fault = |at: &u64| self.entries.is_loss(*at) || self.is_forced_stop(*at);
        let Some(cited) = observation.records.iter().copied().filter(|at| *at < self.end).find(is_fault)
        else {
            return Vec::new();
        };
        let causes = self.entries[cited].description.causes.iter().copied();
        causes.filter(|cause| self.is_forced_stop(*cause)).chain([cited]).collect()
    }

    fn is_forced_stop(&self, at: u64) -> bool {
        self.record(at).get::<NodeDown>().is_some_and(|down| down.how != Down::Exit)
    }

    /// The fault to look at first if no observation names one, and the reason for this choice.
    fn nearest_fault(&self) -> Option<(u64, String)> {
        let is_real = |at: &u64| !matches!(&self.entries[*at].description.span, Span::Begins(_, name) if is_steering(name));
        let faults: Vec<u64> = self.faults().filter(is_real).collect();
        if let [only] = faults[..] {
            return Some((only, "the only fault so far".to_owned()));
        }

        let node = self.details.node.filter(|node| *node <= self.subject.last_server);
        let is_of_node = |at: &u64| Some(self.entries[*at].node) == node;
        if self.is_violation() {
            let after_first_root = *self.proof.roots.iter().min()?..self.end;
            let stop = after_first_root.filter(is_of_node).find(|at| self.is_forced_stop(*at))?;
            return Some((stop, "its first stop after that".to_owned()));
        }

        let strikes_node = |at: &&u64| {
            let struck = &self.entries[**at].description.struck;
            self.record(**at).get::<FaultBegan>().is_some() && node.is_some_and(|node| struck.contains(&node))
        };
        let has_exited = !self.failure.category.is_about_progress();
        match faults.iter().rfind(strikes_node).filter(|_| has_exited) {
            Some(last) => Some((*last, "the last fault of this host".to_owned())),
            None => Some((*faults.last()?, format!("the last of {} faults", faults.len()))),
        }
    }
}
