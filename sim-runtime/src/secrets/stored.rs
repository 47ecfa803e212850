//! Failures as the releases up to 89ce7dbb masked them. Users' patterns and timelines have those kinds.
//!
//! Those releases showed the tokens that a server issues, and masked a password also where it is a [name](super::names).
//!
//! Invariant: the former texts contain tokens, so they are compared, and never shown or stored.

use std::fmt;

use sim_ordered::OrderedSet;

use super::Secrets;
use crate::Handle;
use crate::verdict::Failure;

/// What a run has masked.
#[derive(Clone, Default)]
pub(crate) struct Masking {
    pub(crate) secrets: Secrets,
    /// Texts that were derived from masked output, each with its former form.
    derived: OrderedSet<(String, String)>,
}

impl fmt::Debug for Masking {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Masking").finish_non_exhaustive()
    }
}

#[doc(hidden)]
impl Handle {
    /// Records that `text`, which may become a part of a failure, would be `with_tokens` if issued tokens were not masked. Masking
    /// a pattern is not enough, since a kind may have only a piece or a hash of a token.
    pub fn note_with_tokens(&self, text: String, with_tokens: String) {
        if text != with_tokens {
            self.core.findings.borrow_mut().masking.derived.insert((text, with_tokens));
        }
    }
}

#[doc(hidden)]
impl Failure {
    /// The secrets of its run.
    pub fn secrets(&self) -> Option<&Secrets> {
        self.masking.as_ref().map(|masking| &masking.secrets)
    }

    /// The forms that it may have had in earlier releases.
    pub fn formerly_masked(&self) -> Vec<Self> {
        let Some(Masking { secrets, derived }) = self.masking.as_deref() else { return Vec::new() };
        let changed = |change: &dyn Fn(&str) -> String| {
            let mut former = self.clone();
            former.shape = change(&self.shape);
            former.amend(|details| details.map_texts(change));
            former
        };

        let without_names = changed(&|text| secrets.masked(text).into_owned());
        let with_tokens = derived.iter().map(|(now, former)| changed(&|text| text.replace(now, former)));
        with_tokens.chain([without_names]).collect()
    }
}
