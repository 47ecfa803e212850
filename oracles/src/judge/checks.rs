//! The checks of a [`Judge`].

use sim_runtime::Handle;
use sim_runtime::check::Reason;
use sim_runtime::invariant::View;
use sim_runtime::verdict::{Category, Failure, Findings};

use super::{Checkers, Judge};
use crate::checks::{self, Topic};
use crate::property::Property;

impl<C> Judge<C> {
    /// Declares its checks, so that a campaign can announce them. Otherwise they appear at the end of a run.
    pub fn declare_checks(&self, world: &Handle) {
        for topic in Topic::ALL.into_iter().filter(|topic| self.checkers.is_equipped_for(*topic)) {
            topic.declare(&world.check(topic.name()), self.checkers.disabled);
        }
    }
}

impl Checkers {
    /// Whether every run should have something for `topic`. The other topics are listed only where they occur.
    fn is_equipped_for(&self, topic: Topic) -> bool {
        match topic {
            Topic::Leaders | Topic::Logs | Topic::Commits | Topic::StateMachines => true,
            Topic::Sessions | Topic::Linearizability => self.clients.is_some(),
            Topic::Votes | Topic::Acknowledgements | Topic::Durability | Topic::Reads | Topic::Progress => {
                self.decisions.is_some()
            }
            Topic::Members => false,
        }
    }

    pub(super) fn conclude_checks(&self, view: &View<'_>, found: &Findings) {
        for topic in Topic::ALL {
            let has_judged = self.judged.of(topic) > 0;
            if !has_judged && !self.is_equipped_for(topic) && !topic.has_findings(found) {
                continue;
            }
            let check = view.check(topic.name());
            topic.declare(&check, self.disabled);

            let is_cut_short = topic == Topic::Progress && !self.has_settled;
            if !is_cut_short && !topic.is_off(self.disabled) {
                self.judged.conclude(topic, &check);
            }
        }
        checks::assign_losses(view, found);

        let is_over_budget = |failure: &&Failure| {
            failure.category == Category::Undecided && failure.property == Property::Linearizability.name()
        };
        if let Some(failure) = found.failures.iter().find(is_over_budget) {
            view.check(Topic::Linearizability.name()).undecided(Reason::OverBudget, &failure.evidence);
        }
    }
}
