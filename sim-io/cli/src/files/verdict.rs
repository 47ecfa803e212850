//! The exit status of a campaign, and the line that states it.
//!
//! Not here: the rules for a pass (`conclusion` in crate `sim-runner`), which get their evidence from here.

use std::collections::BTreeMap;

use sim_runner::conclusion::{Conclusion, Evidence};
use sim_runner::known;
use sim_runtime::verdict::Category;

use super::costs::{Compared, Costs};
use super::outcome::Outcome;
use super::suspicion;
use crate::numbers::{counted, grouped, seed_list};
use crate::out::Line;
use crate::status::Status;
use crate::waiver::{self, Waived};

/// The result of a campaign in words.
pub struct Verdict {
    /// The exit status.
    pub status: Status,
    /// The reasons for the status: `1 of 12 runs failed: 1 kind`.
    pub(crate) headline: String,
    /// What else a reader of only this line should know.
    pub(crate) remarks: Vec<String>,
    pub(crate) conclusion: Conclusion,
    /// Those of the outcome.
    suspicious_runs: BTreeMap<u64, String>,
    /// Whether the program has the option `--waive`.
    has_waivers: bool,
    /// The report of a calm run that has failed, of a loss against the baseline, or of a comparison that is undecided.
    of_costs: Vec<Line>,
}

impl Verdict {
    /// Explains the checks that keep the campaign from passing. `marking` says how the user accepts one without `--waive`.
    pub(crate) fn explanation_lines(&self, marking: Option<fn(&str) -> String>) -> Vec<Line> {
        let marking = if self.has_waivers { Some(waiver::accepting as _) } else { marking };
        let of_checks = suspicion::explanation(&self.conclusion, &self.suspicious_runs, marking);
        [of_checks, self.of_costs.clone()].concat()
    }

    /// The explanation for a report in a file.
    pub(crate) fn explanation(&self, marking: Option<fn(&str) -> String>) -> Vec<String> {
        self.explanation_lines(marking).iter().map(Line::to_string).collect()
    }

    /// The headline with its remarks.
    pub(crate) fn line(&self) -> String {
        self.remarks.iter().fold(self.headline.clone(), |line, remark| line + "; " + remark)
    }

    /// The same for a report that does not show the status otherwise.
    pub fn last_line(&self) -> String {
        match self.status {
            Status::NotAPass => format!("not a pass: {}", self.line()),
            _ => self.line(),
        }
    }
}

impl Outcome {
    /// The verdict. The reasons for the status 3 are also recorded for readers of the JSON.
    pub fn conclude(&mut self, idle_allowed_per_million: u32) -> Verdict {
        let verdict = self.verdict(idle_allowed_per_million);
        verdict.status.note();
        self.not_a_pass = match verdict.status {
            Status::NotAPass => verdict.conclusion.gaps.clone(),
            _ => Vec::new(),
        };
        verdict
    }

    fn verdict(&self, idle_allowed_per_million: u32) -> Verdict {
        let conclusion = self.conclusion(idle_allowed_per_million);
        let status = Status::of(conclusion.ending);
        let headline = match status {
            Status::Clean => self.words_for_pass(),
            _ => [self.failure_counts(), conclusion.gaps.clone()].concat().join("; "),
        };
        Verdict {
            status,
            headline,
            remarks: self.remarks(status),
            conclusion,
            suspicious_runs: self.suspicious_runs.clone(),
            has_waivers: self.waived.is_some(),
            of_costs: self
                .failed_calm_run()
                .into_iter()
                .flatten()
                .chain(self.baseline.iter().flat_map(Compared::lines))
                .collect(),
        }
    }

    fn words_for_pass(&self) -> String {
        let idle = match self.count(Category::Idle) {
            0 => String::new(),
            idle => format!(", {} of them idle", grouped(idle)),
        };
        let has_known = self.known() > 0 || self.corpus.as_ref().is_some_and(|corpus| corpus.known() > 0);
        let new = if has_known { "new " } else { "" };
        format!("no {new}failure in {}{idle}", counted(self.runs, "run"))
    }

    fn remarks(&self, status: Status) -> Vec<String> {
        let mut remarks = Vec::from_iter(self.baseline.as_ref().and_then(|it| it.remark(self.shard)));
        if status == Status::Clean && !self.not_checked.is_empty() {
            remarks.push(format!("{} had nothing to judge", counted(self.not_checked.len() as u64, "check")));
        }
        if self.known() > 0 {
            let cut_short = match known::cut_short(&self.coverage) {
                0 => String::new(),
                runs => format!(", {} of them cut short", grouped(runs)),
            };
            remarks.push(format!("{} with a known failure{cut_short}", counted(self.known(), "run")));
        }

        // The others cast doubt on a pass. Beside a failure, they would only distract from it.
        if status == Status::Failed {
            return remarks;
        }
        remarks.extend(self.waived.iter().flat_map(Waived::remarks));
        if let Some(&most) = self.premise.values().max() {
            let at_least = if self.premise.len() > 1 { "at least " } else { "" };
            let rules = counted(self.premise.len() as u64, "protocol rule");
            remarks.push(format!("{rules} broken in {at_least}{}", counted(most, "run")));
        }
        if !self.traffic.storms().is_empty() {
            remarks.push("a storm of messages occurred".to_owned());
        }
        if !self.refused_calls.is_empty() {
            remarks.push(format!("{} refused", counted(self.refused_calls.values().sum(), "system call")));
        }
        if status == Status::Clean && self.none_struck() {
            remarks.push("faults were enabled, but none took effect".to_owned());
        }
        remarks
    }

    fn failure_counts(&self) -> Vec<String> {
        let mut counts = Vec::new();
        if self.failed() > 0 {
            let mut kinds = self.kinds();
            kinds.retain(|runs| runs[0].verdict.is_failure() && runs[0].known.is_none());
            let apart = match kinds.iter().filter(|runs| runs[0].is_of_first_start).count() {
                0 => String::new(),
                count if count == kinds.len() => ", only in first starts".to_owned(),
                count => format!(", {count} of them only in first starts"),
            };
            let failed = grouped(self.failed());
            let runs = counted(self.runs, "run");
            counts.push(format!("{failed} of {runs} failed: {}{apart}", counted(kinds.len() as u64, "kind")));
        }
        if let Some(corpus) = self.corpus.as_ref().filter(|corpus| corpus.failed() > 0) {
            let timelines = counted(corpus.files, "corpus timeline");
            counts.push(format!("{} of {timelines} failed", corpus.failed()));
        }
        if self.failed_calm_run().is_some() {
            counts.push("a calm run has failed".to_owned());
        }
        if self.has_loss() {
            counts.push("operations cost more than in the baseline".to_owned());
        }
        counts
    }

    /// Beside the failure of a seed, it is most likely the same one.
    fn failed_calm_run(&self) -> Option<Vec<Line>> {
        self.costs.as_ref().filter(|_| self.failed() == 0).and_then(Costs::failure_lines)
    }

    fn has_loss(&self) -> bool {
        self.baseline.as_ref().is_some_and(Compared::is_loss)
    }

    /// The result of the campaign, with its reasons.
    pub fn conclusion(&self, idle_allowed_per_million: u32) -> Conclusion {
        let evidence = Evidence {
            has_failure: self.failed() > 0
                || self.has_loss()
                || self.failed_calm_run().is_some()
                || self.corpus.as_ref().is_some_and(|corpus| corpus.failed() > 0),
            idle_allowed_per_million,
            unfinished: self.unfinished_work(),
            ..Evidence::of_counts(&self.verdicts, &self.coverage, &self.checks)
        };
        evidence.conclude()
    }

    /// What the campaign should have done, and has not.
    fn unfinished_work(&self) -> Vec<String> {
        let mut gaps = Vec::new();
        let runs = counted(self.runs, "run");
        let mut overdue = self.abandoned_seeds.clone();
        overdue.retain(|seed| !self.late_seeds.contains(seed));

        if self.interrupted {
            let share = self.share();
            gaps.push(format!("interrupted: {} of {} run", grouped(self.runs), counted(share, "seed")));
        } else if !overdue.is_empty() {
            gaps.push(format!("{} did not end within `--time`", seed_list(&overdue)));
        } else if self.lacks_faults() {
            gaps.push(format!("faults were enabled, but none took effect in {runs}"));
        }
        gaps.extend(self.gap_in_tests.clone());
        gaps.extend(self.baseline.as_ref().and_then(|compared| compared.gap(self.shard)));
        if let Some(corpus) = &self.corpus {
            let undecided = corpus.failures.len() - corpus.failed() - corpus.known();
            if undecided > 0 {
                let timelines = counted(corpus.files, "corpus timeline");
                gaps.push(format!("{undecided} of {timelines} idle or undecided"));
            }
            if !corpus.unreadable.is_empty() {
                let files = counted(corpus.unreadable.len() as u64, "corpus file");
                gaps.push(format!("{files} skipped: not a valid timeline"));
            }
        }
        gaps
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::outcome::Stopped;
    use crate::files::outcome::tests::outcome;

    fn status(outcome: &Outcome) -> (Status, String) {
        let verdict = outcome.verdict(10_000);
        (verdict.status, verdict.line())
    }

    #[test]
    fn only_passes_and_a_few_idle_runs_are_clean() {
        use Category::{Idle, Invariant, Nondeterministic, Pass, Undecided};
        let of = |verdicts: &[(Category, u64)]| status(&outcome(verdicts)).0;
        assert_eq!(of(&[(Pass, 100)]), Status::Clean);
        assert_eq!(of(&[(Pass, 99), (Idle, 1)]), Status::Clean);
        assert_eq!(of(&[(Pass, 98), (Idle, 2)]), Status::NotAPass);
        assert_eq!(of(&[(Pass, 999), (Undecided, 1)]), Status::NotAPass);
        assert_eq!(of(&[(Pass, 999), (Undecided, 1), (Invariant, 1)]), Status::Failed);
        assert_eq!(of(&[(Pass, 999), (Nondeterministic, 1)]), Status::Failed);
        assert_eq!(of(&[]), Status::NotAPass);
        let interrupted = Outcome { interrupted: true, ..outcome(&[(Pass, 5)]) };
        let reason = "interrupted: 5 of 9 seeds run".to_owned();
        assert_eq!(status(&interrupted), (Status::NotAPass, reason));
        let out_of_time = Outcome { stopped: Some(Stopped::Time), ..outcome(&[(Pass, 5)]) };
        assert_eq!(status(&out_of_time), (Status::Clean, "no failure in 5 runs".to_owned()));
        let idle = status(&outcome(&[(Pass, 1_999), (Idle, 1)]));
        assert_eq!(idle, (Status::Clean, "no failure in 2,000 runs, 1 of them idle".to_owned()));
    }
}
