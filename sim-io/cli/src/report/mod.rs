//! What the commands print of a run or a campaign.
//!
//! | module | contents |
//! |---|---|
//! | `notes` | the remarks on runs that are no failure |
//! | `run` | the verdict and the story of one run |
//! | `changes` | how the flags and files of a replay differ from those in its timeline file |
//! | `comparison` | how a run differs from the result in its timeline file |
//! | `table` | all counters of a campaign |
//! | `summary` | its failures and totals |
//! | `pull_request` | the same as Markdown |
//! | `kinds`, `page`, `junit` | each kind of failure with its smallest run, as HTML and as JUnit XML |

pub(crate) mod notes;
pub(crate) mod run;
pub(crate) mod changes;
pub(crate) mod comparison;
pub(crate) mod table;
pub(crate) mod summary;
pub(crate) mod pull_request;
mod kinds;
pub(crate) mod page;
pub(crate) mod junit;
