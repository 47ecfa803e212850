//! The runs of a campaign that were not a pass, as its result has them, and their kinds.
//!
//! ```text
//!   runs ──equal fingerprints──► groups ──the same rule was broken first──► kinds
//! ```
//!
//! Invariant: the kinds follow from the runs alone, so a merged result has those of one campaign over all its seeds.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use sim_io::parts::Overlap;
use sim_io::simulation::Core;
use sim_io::story::Outline;
use sim_runtime::freedom::Occurrence;
use sim_runtime::verdict::{Category, Failure, Findings};

use super::stored::{self, NoteStarts};
use crate::waiver::Offer;

/// A run that was not a pass.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Failed {
    /// Its seed.
    pub seed: u64,
    /// The verdict.
    pub verdict: Category,
    /// The first violated property.
    pub property: String,
    /// All violated properties, in order.
    pub properties: Vec<String>,
    /// Equal for failures with the same cause.
    pub fingerprint: String,
    /// The evidence.
    pub evidence: String,
    /// Where its notes begin.
    #[serde(default, skip_serializing_if = "NoteStarts::is_implied")]
    pub(crate) note_starts: NoteStarts,
    /// The other failures of the run, a line each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) also: Vec<String>,
    /// The command that reproduces it.
    pub reproduce: String,
    /// The pattern that marks the failure as known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known: Option<String>,
    /// Otherwise, how to mark it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_mark_as_known: Option<String>,
    /// How to turn off the rule with which it begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) to_turn_off: Option<Offer>,
    /// Its kind in plain words, where the program has better ones than the property.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) title: Option<String>,
    /// Whether the run has made the first start of a cluster, which most runs have behind them. Such failures are listed apart.
    #[serde(rename = "first_start", default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_of_first_start: bool,
    /// The broken rule with which it begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) origin: Option<FirstRule>,
    /// What led to it. Only the lowest seed of a kind has this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) outline: Option<Outline>,
    /// Absent for a run that hung, and in results of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) size: Option<RunSize>,
    /// What `--shrink` has made of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) shrunk: Option<ShrunkRun>,
}

impl Failed {
    /// Adds what the result of an earlier release says only in words.
    pub(crate) fn migrate(&mut self) {
        self.is_of_first_start |= stored::tells_of_first_start(&self.evidence);
    }

    /// How to turn off the rule with which it begins, if `simulation` allows that.
    pub(crate) fn offer(&self, simulation: &Core) -> Option<Offer> {
        let rule = self.origin.as_ref().map_or(&self.property, |origin| &origin.rule);
        Offer::of(simulation, rule)
    }

    /// Whether the run has broken `rule`, first or later.
    pub(crate) fn has_broken(&self, rule: &str) -> bool {
        self.origin.as_ref().is_some_and(|origin| origin.rule == rule)
            || self.properties.iter().any(|it| it == rule)
    }

    /// The evidence, after that of the rule that was broken first.
    pub(crate) fn evidence_from_origin(&self) -> String {
        let with_origin = |origin: &FirstRule| origin.before(&self.property, &self.evidence);
        self.origin.as_ref().map_or_else(|| self.evidence.clone(), with_origin)
    }
}

/// The [origin](Findings::origin) of a failure.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FirstRule {
    pub(crate) rule: String,
    pub(crate) fingerprint: String,
    pub(crate) evidence: String,
    /// Whether the verdict of the run is more than a broken rule.
    pub(crate) has_harm: bool,
}

impl FirstRule {
    pub(crate) fn of(findings: &Findings) -> Option<Self> {
        let origin = findings.origin()?;
        Some(Self {
            rule: origin.property.clone(),
            fingerprint: format!("{:016x}", origin.fingerprint()),
            evidence: origin.evidence.clone(),
            has_harm: !findings.first()?.is_of_premise(),
        })
    }

    /// The evidence of this rule, and then that of the violation of `property` to which it has led.
    pub(crate) fn before(&self, property: &str, evidence: &str) -> String {
        if self.rule == property {
            return evidence.to_owned();
        }
        format!("{}then {property}: {evidence}", self.lines())
    }

    /// Where the violation of `property` begins in the text of [`before`](Self::before), unless it is this rule.
    pub(crate) fn harm_start(&self, property: &str) -> Option<usize> {
        (self.rule != property).then(|| self.lines().len())
    }

    fn lines(&self) -> String {
        format!("{}: {}\n", self.rule, self.evidence)
    }
}

/// A test that a repeated command has failed, or another kind of its failures.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailedTest {
    /// The name of the test.
    pub name: String,
    /// What has happened.
    pub evidence: String,
    /// The seeds in which it has failed.
    pub seeds: Vec<u64>,
    /// The file of one of them.
    pub timeline: Option<PathBuf>,
    /// What it needs in order to fail.
    #[serde(default)]
    pub class: sim_io::diagnoser::causes::FailureClass,
    /// Only for a test with tokio.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub can_happen: Option<Occurrence>,
    /// The runs that have had this test, unless all have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runs: Option<u64>,
    /// The line of the user's code that its evidence names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<String>,
    /// Whether its runs are no pass and no failure.
    #[serde(rename = "undecided", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_undecided: bool,
    /// The pattern that marks it as known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known: Option<String>,
    /// Otherwise, the patterns that would.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub to_mark_as_known: Vec<String>,
}

/// A failure of such a test that today's tokio cannot produce.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExcusedTest {
    /// The name of the test.
    pub name: String,
    /// What has happened.
    pub evidence: String,
    /// The lowest seed that has it.
    pub seed: u64,
    /// Why it is only a warning.
    pub can_happen: Occurrence,
}

/// Orders runs by how easy they are to read.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RunSize {
    /// Those that struck.
    pub(crate) faults: u64,
    pub(crate) virtual_ms: u64,
}

/// A shrunk failure in words, since `merge` cannot run it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ShrunkRun {
    pub(crate) file: PathBuf,
    /// The runs that shrinking and explaining took.
    pub(crate) runs: u64,
    #[serde(rename = "complete")]
    pub(crate) is_complete: bool,
    pub(crate) size: String,
    pub(crate) evidence: String,
    pub(crate) also: Vec<String>,
    /// These two are empty if a signal has left no time for them.
    pub(crate) faults: Vec<String>,
    pub(crate) explanation: Vec<String>,
}

/// The runs of each kind: the gravest verdicts first, then the most frequent kinds. Known failures come last.
///
/// The first run of a kind stands for it. It is the lowest seed of its fingerprint, and shows harm if any run of the kind does.
pub(super) fn by_kind(failures: &[Failed]) -> Vec<Vec<&Failed>> {
    let mut groups: BTreeMap<_, Vec<&Failed>> = BTreeMap::new();
    for failed in failures {
        groups.entry((failed.verdict, &failed.fingerprint, &failed.known)).or_default().push(failed);
    }
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.iter_mut().for_each(|runs| runs.sort_by_key(|run| run.is_of_first_start));
    groups.sort_by_key(|runs| (Role::of(runs[0]), Reverse(runs.len()), runs[0].seed));

    let mut kinds: Vec<Vec<&Failed>> = Vec::new();
    let mut places_by_rule = BTreeMap::new();
    for runs in groups {
        let rule = first_rule(&runs);
        let place = rule.map_or(kinds.len(), |rule| *places_by_rule.entry(rule).or_insert(kinds.len()));
        match kinds.get_mut(place) {
            Some(kind) => kind.extend(runs),
            None => kinds.push(runs),
        }
    }

    kinds.sort_by_key(|runs| {
        let is_minor = runs[0].property == sim_world::test_results::SERVER_ERROR;
        let group = (runs[0].known.is_some(), is_minor, runs[0].is_of_first_start);
        (group, runs[0].verdict.rank(), Reverse(runs.len()), runs[0].seed)
    });
    kinds
}

/// The rule with which the first of these runs begins. If another fails alike without that rule, it may have another cause.
fn first_rule<'a>(runs: &[&'a Failed]) -> Option<&'a str> {
    let origin = runs[0].origin.as_ref()?;
    runs.iter().all(|run| run.origin.is_some() && run.has_broken(&origin.rule)).then_some(&origin.rule)
}

/// What the verdict of a run is to the rule that it has broken first. The earlier ones explain a bug better.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    Harm,
    FirstRule,
    LaterRule,
}

impl Role {
    fn of(run: &Failed) -> Self {
        match &run.origin {
            Some(origin) if origin.rule == run.property => Self::FirstRule,
            Some(origin) if !origin.has_harm => Self::LaterRule,
            _ => Self::Harm,
        }
    }
}

/// The places of the notes in the evidence of a run's verdict.
pub(crate) fn note_starts(findings: &Findings) -> NoteStarts {
    findings
        .first()
        .map(|first| NoteStarts::new(&first.evidence, first.details().note_starts()))
        .unwrap_or_default()
}

/// What else went wrong in a run: a lack of progress beside a wrong answer is often the better clue. Further violations of
/// safety mostly follow from the first, so they are left out. Races between requests do not, so all of them are listed.
pub(crate) fn further_failures(findings: &Findings) -> Vec<String> {
    let Some(first) = findings.first() else { return Vec::new() };
    let is_news =
        |other: &&Failure| other.category.is_failure() && other.category.rank() > first.category.rank();
    let line = |other: &Failure| {
        format!(
            "{}: {}: {}",
            other.category,
            other.property,
            of_further_failure(other).lines().next().unwrap_or_default()
        )
    };
    let is_race = |other: &&Failure| *other != first && other.details().has::<Overlap>();

    let others = findings.failures.iter().filter(is_news).filter(|other| !is_race(other)).take(2);
    findings.failures.iter().filter(is_race).chain(others).map(line).collect()
}

/// The evidence of a failure that is not the verdict. A run that is stuck after another failure lists tasks that only have no work.
pub(crate) fn of_further_failure(failure: &Failure) -> String {
    let Some(stuck) = &failure.details().stuck else { return failure.evidence.clone() };
    stuck.reason.clone().unwrap_or_else(|| "the run does not end".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `rule` is empty for a run that has broken none. Properties of harm are in capitals.
    fn run(seed: u64, rule: &str, property: &str) -> Failed {
        let has_harm = property.starts_with(char::is_uppercase);
        let origin =
            serde_json::json!({"rule": rule, "fingerprint": rule, "evidence": "", "has_harm": has_harm});
        let run = serde_json::json!({
            "seed": seed, "verdict": "invariant", "property": property, "properties": [], "fingerprint": property,
            "evidence": "", "reproduce": "", "origin": (!rule.is_empty()).then_some(origin),
        });
        serde_json::from_value(run).expect("a failed run")
    }

    fn seeds(runs: &[Failed]) -> Vec<Vec<u64>> {
        by_kind(runs).iter().map(|kind| kind.iter().map(|run| run.seed).collect()).collect()
    }

    #[test]
    fn a_failure_of_a_first_start_comes_last_also_in_the_result_of_an_earlier_release() {
        let mut runs = [run(1, "", "A"), run(2, "", "B")];
        runs[0].evidence = format!("db was killed during its first start{}", stored::MARK_OF_FIRST_START);
        assert_eq!(seeds(&runs), [[1], [2]]);

        runs.iter_mut().for_each(Failed::migrate);
        assert_eq!(seeds(&runs), [[2], [1]]);
    }

    #[test]
    fn what_follows_from_one_rule_is_one_kind_which_begins_with_its_harm() {
        let mut runs = vec![run(1, "vote", "quorum"), run(2, "vote", "vote"), run(3, "sync", "sync")];
        assert_eq!(seeds(&runs), [vec![2, 1], vec![3]]);

        runs.push(run(4, "vote", "Leaders"));
        assert_eq!(seeds(&runs), [vec![4, 2, 1], vec![3]]);
    }

    #[test]
    fn harm_that_also_occurs_without_a_broken_rule_stays_apart() {
        let runs = [run(1, "vote", "vote"), run(2, "vote", "Leaders"), run(3, "", "Leaders")];
        assert_eq!(seeds(&runs), [vec![2, 3], vec![1]]);

        let runs = [run(1, "vote", "vote"), run(2, "vote", "Leaders"), run(3, "sync", "Leaders")];
        assert_eq!(seeds(&runs), [vec![2, 3], vec![1]], "seed 3 has not broken the rule of the others");
    }
}
