//! What the commands need to know of how a program is configured.

use std::path::Path;

use sim_runner::known;
use sim_runtime::verdict::Failure;

use crate::shortcut::Shortcut;

/// Takes the flags in a timeline file and those of the command line, and returns the flags of the run.
type CombineFlags = fn(&[String], &[String]) -> Result<Vec<String>, String>;

/// Takes the flags in a timeline file and the path of that file, and returns the flags for this place.
type Relocate = fn(&[String], &Path) -> Vec<String>;

/// By default, users cannot mark failures as known, and a timeline file admits no other flags than its own.
#[derive(Copy, Clone, Default, Debug)]
pub struct Conventions {
    /// Says how to mark the failures with a pattern as known.
    pub marking: Option<fn(&str) -> String>,
    /// Applies flags to a timeline file. The error can have further lines that begin with `help: `.
    pub combine_flags: Option<CombineFlags>,
    /// Fits the flags of a timeline file to the checkout in which it lies.
    pub relocate: Option<Relocate>,
    /// Takes the secrets out of the flags. Files and printed commands have only the result.
    pub remove_secrets: Option<fn(&mut Vec<String>)>,
    /// The commands that reports propose for a failing seed or timeline file, besides `replay`.
    pub inspect_with: &'static [&'static str],
    /// Names the kind of a failure in plain words, if its property does not.
    pub title: Option<fn(&Failure) -> Option<String>>,
    /// Shrinks some failures without a search.
    pub shortcut: Option<Shortcut>,
}

impl Conventions {
    /// For a program whose user builds its simulation.
    pub(crate) const RUST: Self = Self {
        marking: Some(known::advice_for_rust),
        combine_flags: None,
        relocate: None,
        remove_secrets: None,
        inspect_with: &[],
        title: None,
        shortcut: None,
    };

    /// The form of the flags that may be stored.
    pub(crate) fn storable(self, mut words: Vec<String>) -> Vec<String> {
        self.remove_secrets.inspect(|remove| remove(&mut words));
        words
    }

    /// Says how to mark `failure` as known, if that is possible.
    pub(crate) fn advice(self, failure: &Failure) -> Option<String> {
        Some(self.marking?(&known::pattern_of(failure)?))
    }
}
