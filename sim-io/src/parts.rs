//! Facts that the checks of real programs attach to a failure. Shrinking, stories and reports act on them.

use sim_runtime::details::Part;

/// Two overlapping requests have caused the failure. It does not follow from the other failures of its run.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Overlap {
    /// The time from which a client has sent them, and no other request.
    pub from_ns: u64,
}

impl Part for Overlap {}

/// The run has made the first start of a cluster, which most runs have behind them. Reports list such failures apart.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct FirstStart;

impl Part for FirstStart {}

/// The parameters, as JSON, of a smaller run that should have the same failure. Shrinking tries them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SimplerParameters(pub String);

impl Part for SimplerParameters {}
