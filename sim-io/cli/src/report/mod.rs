//! What the commands print of a run or a campaign.
//!
//! | module | contents |
//! |---|---|
//! | `notes` | the remarks on runs that are no failure |
//! | `evidence` | a long sentence of evidence in several lines |
//! | `run` | the verdict and the story of one run |
//! | `changes` | how the flags and files of a replay differ from those in its timeline file |
//! | `comparison` | how a run differs from the result in its timeline file |
//! | `table` | all counters of a campaign |
//! | `checks` | the table of checks, and those that have judged nothing |
//! | `announcement` | what a campaign says before its first seed |
//! | `kinds` | the failures of a campaign by kind, for all the following |
//! | `failures`, `summary` | the report on a terminal |
//! | `pull_request`, `page`, `junit` | the same as Markdown, HTML and JUnit XML |

pub(crate) mod notes;
pub(crate) mod evidence;
pub(crate) mod run;
pub(crate) mod changes;
pub(crate) mod comparison;
pub(crate) mod table;
pub(crate) mod checks;
pub(crate) mod announcement;
mod kinds;
pub(crate) mod failures;
pub(crate) mod summary;
pub(crate) mod pull_request;
pub(crate) mod page;
pub(crate) mod junit;

/// How much a campaign prints.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub(crate) enum Detail {
    /// Failures, and what keeps it from being a pass.
    Quiet,
    /// What fits a screen.
    #[default]
    Usual,
    /// All lists are complete, and the totals follow.
    Verbose,
}

impl Detail {
    pub(crate) fn new(is_quiet: bool, is_verbose: bool) -> Self {
        match (is_quiet, is_verbose) {
            (true, _) => Self::Quiet,
            (false, false) => Self::Usual,
            (false, true) => Self::Verbose,
        }
    }

    /// How many items of a list are shown, if `usual` fit a screen.
    fn most(self, usual: usize) -> usize {
        if self == Self::Verbose { usize::MAX } else { usual }
    }
}
