//! The defect that a server has, and the test whether one is active.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Mutant, ROWS, UnknownMutant};

/// Defects of async code that a retry hides. They are apart from [`Mutant`], which is released and cannot gain a member.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum AsyncMutant {
    ReadWaitsForCommand,
    HalfReadFrame,
    LogWriteTimeout,
    ConnectUnderLock,
}

/// In the order of the enum, with their names and sentences.
const ASYNC_ROWS: [(AsyncMutant, &str, &str); 4] = [
    (
        AsyncMutant::ReadWaitsForCommand,
        "read_waits_for_command",
        "Only an applied command of a client wakes the reads that wait for the state machine.",
    ),
    (
        AsyncMutant::HalfReadFrame,
        "half_read_frame",
        "A connection reads in a select, so that something to send drops a half-read frame.",
    ),
    (AsyncMutant::LogWriteTimeout, "log_write_timeout", "A timeout drops a slow write of the log."),
    (AsyncMutant::ConnectUnderLock, "connect_under_lock", "A lock for all peers is held while one connects."),
];

/// A defect of either kind. Files have its name.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Defect {
    Listed(Mutant),
    Async(AsyncMutant),
}

impl Defect {
    fn name(self) -> &'static str {
        match self {
            Self::Listed(mutant) => mutant.name(),
            Self::Async(mutant) => ASYNC_ROWS[mutant as usize].1,
        }
    }

    fn named(name: &str) -> Result<Self, UnknownMutant> {
        let of_async = ASYNC_ROWS.iter().find(|row| row.1 == name);
        of_async.map_or_else(|| name.parse().map(Self::Listed), |row| Ok(Self::Async(row.0)))
    }
}

impl Serialize for Defect {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for Defect {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::named(&String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
    }
}

/// The planted defect of a server, if any.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Planted(Option<Defect>);

impl Planted {
    /// No defect.
    pub const NONE: Self = Self(None);

    /// The defect `mutant`. Without the cargo feature `mutants` it has no effect.
    pub const fn one(mutant: Mutant) -> Self {
        Self(Some(Defect::Listed(mutant)))
    }

    /// All defects with their names and sentences, also those that are no [`Mutant`].
    #[doc(hidden)]
    pub fn all() -> impl Iterator<Item = (Self, &'static str, &'static str)> {
        let listed = ROWS.iter().map(|row| (Self::one(row.mutant), row.name, row.sentence));
        listed.chain(
            ASYNC_ROWS.map(|(mutant, name, sentence)| (Self(Some(Defect::Async(mutant))), name, sentence)),
        )
    }

    /// The checks that should find it, as in [`Row::expected`](super::Row::expected).
    #[doc(hidden)]
    pub fn expected(self) -> &'static [&'static str] {
        match self.0 {
            Some(Defect::Listed(mutant)) => mutant.row().expected,
            Some(Defect::Async(AsyncMutant::HalfReadFrame)) => &["broken connections"],
            Some(Defect::Async(AsyncMutant::ReadWaitsForCommand | AsyncMutant::LogWriteTimeout)) => {
                &["progress"]
            }
            Some(Defect::Async(AsyncMutant::ConnectUnderLock)) => &["throughput"],
            None => &[],
        }
    }

    /// The defect if it is a [`Mutant`], even if this build does not have it.
    pub const fn mutant(self) -> Option<Mutant> {
        match self.0 {
            Some(Defect::Listed(mutant)) => Some(mutant),
            Some(Defect::Async(_)) | None => None,
        }
    }

    /// Whether `mutant` is planted.
    #[inline]
    pub fn has(self, mutant: Mutant) -> bool {
        self.is(Defect::Listed(mutant))
    }

    #[inline]
    pub(crate) fn has_async(self, mutant: AsyncMutant) -> bool {
        self.is(Defect::Async(mutant))
    }

    #[inline(always)]
    fn is(self, defect: Defect) -> bool {
        let has = cfg!(feature = "mutants") && self.0 == Some(defect);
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
