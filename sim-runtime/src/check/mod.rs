//! Checks as data: what a run has judged, and what it could not judge.
//!
//! ```text
//!   Handle::check ──► CheckHandle ──held, undecided, ..──► Findings::checks ──► CheckTable of many runs
//! ```
//!
//! Invariants: a check begins a run as undecided, and only evidence makes it held, so code that returns early cannot pass;
//! a check is broken only by a failure of the run, and each failure belongs to a check; checks enter no digest.
//! Not here: the result that follows from a table (`conclusion` in crate `sim-runner`).

mod run;
mod handle;
mod implicit;
mod table;

use serde::{Deserialize, Serialize};

pub use handle::CheckHandle;
pub(crate) use run::RunChecks;
pub use table::{CheckRow, CheckTable, Example};

/// One check at the end of one run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Check {
    /// A short name, which is the same in every run: `data of /orders`.
    pub name: String,
    /// What the check requires of the program, if the name does not say enough.
    pub scope: Option<String>,
    /// How much a pass depends on the check.
    pub need: Need,
    /// Whether the user accepts that the check is undecided.
    pub is_accepted: bool,
    /// The result of the check.
    pub state: State,
}

/// The result of a check in one run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum State {
    /// The check has judged something, and found nothing wrong.
    Held {
        /// How much it has judged. This is never 0.
        amount: u64,
        /// The singular of a noun that takes an s: `item`, `answer`, `commit`.
        unit: &'static str,
    },
    /// The run has a failure that belongs to the check.
    Broken,
    /// The check applied, but could not judge.
    Undecided(Reason, Why),
    /// The run or the program has nothing for the check.
    NotApplicable(Why),
}

/// How much a pass depends on a check. Each level includes the demands of those before it.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Need {
    /// The check was only guessed, and has not worked without faults. It is listed, and changes no status.
    Optional,
    /// The check must judge in at least half of the runs in which it applies, and none may be
    /// [suspicious](Reason::is_suspicious). This is the default.
    Required,
    /// The check must also apply in some run, unless the runs are so few that they may lack its subject by chance.
    Expected,
    /// The user has asked for just this check, so it must apply in some run, however few there are.
    Requested,
}

macro_rules! reasons {
    ($($(#[$doc:meta])* $reason:ident,)+) => {
        /// Why a check could not judge. Each reason has a test in which a broken program reaches it.
        #[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Reason {
            $($(#[$doc])* $reason,)+
        }

        impl Reason {
            /// All reasons.
            pub const ALL: &[Self] = &[$(Self::$reason),+];
        }
    };
}

reasons! {
    /// The run ended before the check had judged. Every check begins with this reason.
    NotReached,
    /// The program did nothing that the check could judge: no operation succeeded, or no test ran.
    NothingToJudge,
    /// The check saw nothing wrong, but the run lacks a part of what it needs.
    Incomplete,
    /// The check saw something that looks wrong, but has no proof.
    Inconclusive,
    /// The search for a verdict used up its budget.
    OverBudget,
    /// A server refused the requests that the check needs, or had left.
    Refused,
    /// A rate limit kept stopping the requests that the check needs.
    RateLimited,
}

impl Reason {
    /// Whether the run has a symptom of a bug. Most bugs show in few runs, so no number of good runs makes up for such a run.
    pub fn is_suspicious(self) -> bool {
        match self {
            Self::NotReached | Self::NothingToJudge | Self::Incomplete => false,
            // A search takes longest if the history is wrong.
            Self::Inconclusive | Self::OverBudget | Self::Refused | Self::RateLimited => true,
        }
    }
}

/// Tells a user why a check has not judged.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Why {
    /// What happened, in one line: `POST gets 422 {"detail": "unknown tax id"}`.
    pub text: String,
    /// What the user can do about it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub help: Option<String>,
}

impl Why {
    /// An explanation with a cure.
    pub fn with_help(text: impl Into<String>, help: impl Into<String>) -> Self {
        Self { text: text.into(), help: Some(help.into()) }
    }
}

impl<T: Into<String>> From<T> for Why {
    fn from(text: T) -> Self {
        Self { text: text.into(), help: None }
    }
}

/// The pattern of known failures with which a user accepts that the check `name` is undecided.
pub fn acceptance(name: &str) -> String {
    format!("{ACCEPTANCE}{name}")
}

/// The inverse of [`acceptance`].
pub fn accepted_by(pattern: &str) -> Option<&str> {
    pattern.strip_prefix(ACCEPTANCE)
}

const ACCEPTANCE: &str = "undecided: ";
