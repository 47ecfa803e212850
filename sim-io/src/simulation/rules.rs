//! Rules that assume a design, and that a program with another design turns off.
//!
//! Invariant: turning a rule off changes no run and no digest. Its findings are removed when the run is over, so all other checks judge
//! as before.
//! Not here: the option that turns them off (crate `sim-cli`).

use std::collections::BTreeMap;

use sim_runtime::Handle;
use sim_runtime::check::{Need, Reason};
use sim_runtime::verdict::{Category, Failure, Findings};

use super::{Core, Parameters, Simulation};

#[derive(Clone, Default)]
pub(super) struct Rules {
    /// Whether a broken protocol rule fails its run.
    pub(super) is_strict: bool,
    /// The design that each declared rule assumes.
    assumptions: BTreeMap<&'static str, &'static str>,
    off: Vec<String>,
}

impl Rules {
    /// A check with the name of such a rule must not count as held.
    pub(super) fn mark_checks(&self, world: &Handle) {
        for name in &self.off {
            if world.declared_checks().iter().any(|check| check.name == *name) {
                world.check(name).need(Need::Optional).undecided(Reason::Incomplete, "it is turned off");
            }
        }
    }

    /// Makes failures of the broken protocol rules if they fail a run, and removes all findings of the rules that are off.
    pub(super) fn apply(&self, found: &mut Findings) {
        if self.is_strict {
            found.fail_for_premises();
        }

        let is_off = |rule: &str| self.off.iter().any(|off| off == rule);
        found.premise.retain(|rule, _| !is_off(rule));
        found.premise_evidence.retain(|rule, _| !is_off(rule));
        found.failures.retain(|failure| !is_off(&failure.property) || !self.is_of_rule(failure));
    }

    fn is_of_rule(&self, failure: &Failure) -> bool {
        let is_declared = self.assumptions.contains_key(failure.property.as_str());
        failure.is_of_premise() || is_declared && failure.category == Category::Invariant
    }
}

impl<P: Parameters> Simulation<P> {
    /// Declares a rule that holds only for some designs. `name` is that of a [protocol rule](Findings::premise), or the property of a
    /// [violation](Findings::violation).
    ///
    /// When the rule is broken, a command line of `sim-cli` prints the design that it `assumes`, and the option `--waive` that turns it
    /// off. That option refuses a rule that is not declared.
    ///
    /// ```
    /// # use sim_io::Simulation;
    /// let simulation = Simulation::new("store").rule("read at a backup", "only the primary answers reads");
    /// ```
    #[must_use]
    pub fn rule(mut self, name: &'static str, assumes: &'static str) -> Self {
        self.core.rules.assumptions.insert(name, assumes);
        self
    }
}

impl Core {
    /// The design that each rule of [`Simulation::rule`] assumes, by the name of the rule.
    pub fn declared_rules(&self) -> &BTreeMap<&'static str, &'static str> {
        &self.rules.assumptions
    }

    /// The same simulation with this rule turned off.
    #[must_use]
    pub fn without_rule(mut self, name: &str) -> Self {
        if !self.rules.off.iter().any(|off| off == name) {
            self.rules.off.push(name.to_owned());
        }
        self
    }

    /// The rules that are turned off.
    pub fn rules_off(&self) -> &[String] {
        &self.rules.off
    }
}
