//! How the code of a run declares a check, and reports what it has judged.

use std::cell::RefMut;

use super::run::Entry;
use super::{Check, Need, Reason, State, Why};
use crate::handle::Handle;

/// A check of a run that is under way. Secrets are masked in all texts that it is given.
///
/// A check can report several times, as for several replicas. In whatever order it does so, `undecided` outranks `held`, and
/// that outranks `not_applicable`.
#[derive(Debug)]
pub struct CheckHandle {
    pub(super) world: Handle,
    pub(super) place: usize,
}

#[doc(hidden)]
impl Handle {
    /// The check `name`. The first call declares it as required and undecided.
    ///
    /// Declare checks while the world is built. A run that ends early then lists them, and a campaign can announce them.
    pub fn check(&self, name: &str) -> CheckHandle {
        let place = self.core.checks.borrow_mut().declare(&self.core.secrets.borrow().masked(name));
        CheckHandle { world: self.clone(), place }
    }

    /// The checks that have been declared so far, without regard to failures.
    pub fn declared_checks(&self) -> Vec<Check> {
        self.core.checks.borrow().clone().decided_by(&[])
    }
}

impl CheckHandle {
    /// Sets how much a pass depends on the check.
    pub fn need(&self, need: Need) -> &Self {
        self.entry().need = need;
        self
    }

    /// Says what the check requires of the program: `created items stay; updates are not undone`.
    pub fn scope(&self, scope: &str) -> &Self {
        self.entry().scope = Some(self.masked(scope));
        self
    }

    /// Failures with these properties belong to the check, as do those with its name, unless another check reports them.
    pub fn covers(&self, properties: &[&'static str]) -> &Self {
        self.entry().covered.extend(properties);
        self
    }

    /// In this run, the failures with `property` belong to the check. This is for checks that share a property.
    pub fn reports(&self, property: &str) {
        self.entry().reported.push(property.to_owned());
    }

    /// The check has judged `amount` more of `unit`, and found nothing wrong. An amount of 0 is no evidence, and changes nothing.
    pub fn held(&self, amount: u64, unit: &'static str) {
        if amount == 0 {
            return;
        }
        match &mut self.entry().state {
            Some(State::Undecided(..)) => {}
            Some(State::Held { amount: earlier, .. }) => *earlier += amount,
            state => *state = Some(State::Held { amount, unit }),
        }
    }

    /// The check applies, but cannot judge all that it should. The first suspicious reason stays, or else the first of all.
    pub fn undecided(&self, reason: Reason, why: impl Into<Why>) {
        let state = &mut self.entry().state;
        let says_more = match state {
            Some(State::Undecided(earlier, _)) => reason.is_suspicious() && !earlier.is_suspicious(),
            _ => true,
        };

        if says_more {
            *state = Some(State::Undecided(reason, self.masked_why(why.into())));
        }
    }

    /// The run has nothing for the check. If that is said while the world is built, it is taken to hold for every run.
    pub fn not_applicable(&self, why: impl Into<Why>) {
        self.entry().state.get_or_insert_with(|| State::NotApplicable(self.masked_why(why.into())));
    }

    pub(super) fn entry(&self) -> RefMut<'_, Entry> {
        RefMut::map(self.world.core.checks.borrow_mut(), |checks| &mut checks.entries[self.place])
    }

    fn masked(&self, text: &str) -> String {
        self.world.core.secrets.borrow().masked(text).into_owned()
    }

    fn masked_why(&self, why: Why) -> Why {
        Why { text: self.masked(&why.text), help: why.help.map(|help| self.masked(&help)) }
    }
}
