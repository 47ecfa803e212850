//! What a timeline of a cluster holds besides its faults.
//!
//! Invariant: the default is written as `null`, and has the rules for clients of release 48ba09c.

pub(crate) use faultrun_http::plan::pairs::Pairs;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use sim_io::NodeId;

use super::choices::{CheckChoices, SeedChoices};

/// The rules for clients. A timeline keeps those that it was made with, so that it runs the same in later releases.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Rules {
    /// A program is killed at `operation_timeout`, and a `set` that has stopped is `lost`. Pilot runs have these rules, too.
    #[default]
    Databases,
    /// Calls must return, pauses do not count towards `operation_timeout`, and writes after the faults are marked.
    Applications,
}

/// How a run begins, if the cluster has a saved installation.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "first_start", rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Start {
    Saved,
    Fresh,
    /// `at_us` counts from the start of its program.
    Interrupted {
        node: NodeId,
        at_us: u64,
        loses_power: bool,
    },
}

/// The hosts whose programs have kept running in the pilot run. Others may be jobs, which end with status 0.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Lasting {
    pub(crate) hosts: Vec<NodeId>,
    /// How long it has watched them.
    pub(crate) seconds: u64,
}

/// When the operations of the HTTP client, or the runs of the tests, are due.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Requests {
    pub(crate) from_ms: u64,
    pub(crate) gap_us: u64,
}

/// The plan of a focused seed, whose clock stands still during each round.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rounds {
    /// The time of the plan at which the cluster is ready.
    pub(crate) from_ms: u32,
    pub(crate) lasts_ms: u32,
    /// The ids of the first and the last round. Any other fault has the time of the run.
    pub(crate) ids: [u32; 2],
    /// A long wait is given up when it has cost so many system calls.
    pub(crate) calls: Option<u32>,
}

const PAIRS: &str = "pairs";
const CHOICES: &str = "choices";
const DURATION: &str = "duration_ms";
const ROUNDS: &str = "rounds";
const DEADLINES: &str = "deadlines";
const PROCESSORS: &str = "several_processors";
const REQUESTS: &str = "requests";
const RULES: &str = "rules";
const LASTING: &str = "lasting";
const EARLY_FAULTS: &str = "early_faults";

#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(try_from = "Option<Map<String, Value>>", into = "Value")]
pub(crate) struct Parameters {
    /// `None` in a pilot run, and in a timeline of release 29202fd or earlier.
    pub(crate) choices: Option<SeedChoices>,
    /// How long the faults go on without a long outage. Where `choices` is `None`, that follows from the recovery time.
    pub(crate) duration_ms: Option<u64>,
    pub(crate) start: Option<Start>,
    pub(crate) rules: Rules,
    /// Faults can begin as soon as the cluster is ready, before the workload has stored anything.
    pub(crate) has_early_faults: bool,
    pub(crate) lasting: Lasting,
    pub(crate) requests: Option<Requests>,
    pub(crate) rounds: Option<Rounds>,
    pub(crate) pairs: Option<Pairs>,
    /// An aimed fault begins even if its moment does not come.
    pub(crate) has_deadlines: bool,
    /// Whether hosts report several processors, even with `fast: true`.
    pub(crate) has_processors: bool,
}

impl Parameters {
    /// The choices that the run of `seed` reads.
    pub(crate) fn checks(&self, seed: u64) -> CheckChoices {
        self.choices.as_ref().map_or_else(|| CheckChoices::of_older_timeline(seed), SeedChoices::checks)
    }
}

impl From<Parameters> for Value {
    fn from(parameters: Parameters) -> Self {
        let mut written = serde_json::json!(parameters.start);
        if parameters.rules != Rules::default() {
            written[RULES] = serde_json::json!(parameters.rules);
        }
        let flags = [
            (EARLY_FAULTS, parameters.has_early_faults),
            (DEADLINES, parameters.has_deadlines),
            (PROCESSORS, parameters.has_processors),
        ];
        for (flag, _) in flags.into_iter().filter(|(_, is_set)| *is_set) {
            written[flag] = true.into();
        }
        if let Some(choices) = parameters.choices {
            written[CHOICES] = serde_json::json!(choices);
        }
        if let Some(duration_ms) = parameters.duration_ms {
            written[DURATION] = duration_ms.into();
        }
        if let Some(rounds) = parameters.rounds {
            written[ROUNDS] = serde_json::json!(rounds);
        }
        if let Some(pairs) = parameters.pairs {
            written[PAIRS] = serde_json::json!(pairs);
        }
        if !parameters.lasting.hosts.is_empty() {
            written[LASTING] = serde_json::json!(parameters.lasting);
        }
        if let Some(requests) = parameters.requests {
            written[REQUESTS] = serde_json::json!(requests);
        }
        written
    }
}

impl TryFrom<Option<Map<String, Value>>> for Parameters {
    type Error = serde_json::Error;

    fn try_from(written: Option<Map<String, Value>>) -> Result<Self, Self::Error> {
        let mut members = written.unwrap_or_default();
        let rules = members.remove(RULES).map(Rules::deserialize).transpose()?.unwrap_or_default();
        let mut flag = |name| members.remove(name).map_or(Ok(false), bool::deserialize);
        let (has_early_faults, has_deadlines) = (flag(EARLY_FAULTS)?, flag(DEADLINES)?);
        let has_processors = flag(PROCESSORS)?;
        let choices = members.remove(CHOICES).map(SeedChoices::deserialize).transpose()?;
        let duration_ms = members.remove(DURATION).map(u64::deserialize).transpose()?;
        let rounds = members.remove(ROUNDS).map(Rounds::deserialize).transpose()?;
        let pairs = members.remove(PAIRS).map(Pairs::deserialize).transpose()?;
        let lasting = members.remove(LASTING).map(Lasting::deserialize).transpose()?.unwrap_or_default();
        let requests = members.remove(REQUESTS).map(Requests::deserialize).transpose()?;
        let start = (!members.is_empty()).then(|| Start::deserialize(Value::Object(members))).transpose()?;
        Ok(Self {
            choices,
            duration_ms,
            start,
            rules,
            has_early_faults,
            lasting,
            requests,
            rounds,
            pairs,
            has_deadlines,
            has_processors,
        })
    }
}
