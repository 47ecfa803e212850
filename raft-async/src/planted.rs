//! The defect that a server has, and the test whether one is active.

use serde::{Deserialize, Serialize};

use crate::mutant::Mutant;

/// The defect that a test has planted in a server, if any. Production code passes [`Planted::NONE`].
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Planted(Option<Mutant>);

impl Planted {
    /// No defect.
    pub const NONE: Self = Self(None);

    /// The defect `mutant`. Without the cargo feature `mutants` it has no effect.
    pub const fn one(mutant: Mutant) -> Self {
        Self(Some(mutant))
    }

    /// The defect, even if this build does not have it.
    pub const fn mutant(self) -> Option<Mutant> {
        self.0
    }

    /// Whether `mutant` is planted.
    #[inline(always)]
    pub fn has(self, mutant: Mutant) -> bool {
        let has = cfg!(feature = "mutants") && self.0 == Some(mutant);
        if has {
            cold_path();
        }
        has
    }
}

/// Tells the compiler that code of defects is cold.
#[cold]
#[inline(never)]
fn cold_path() {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defects_need_the_feature_mutants() {
        let planted = Planted::one(Mutant::Figure8);
        assert_eq!(planted.has(Mutant::Figure8), cfg!(feature = "mutants"));
        assert!(!planted.has(Mutant::DoubleVote));
        assert!(!Planted::NONE.has(Mutant::Figure8));
    }
}
