//! A search whose sequences the crash test of a store runs.

use std::panic::Location;

use super::campaign::Campaign;
use super::report::{Report, Test};
use super::runner::{Runner, Sequences};
use super::time_limit::{self, TimeLimit};
use super::variables::Variables;
use super::{parse_stories, plain};
use crate::park::block_on;

/// What the sequences of a store have tested.
#[derive(Default, Debug)]
pub struct Coverage {
    /// The text of a pass.
    pub summary: String,
    /// Why the store could not be judged. Its failures do not count then.
    pub obstacle: Option<String>,
    /// Why a search without a failure is no pass.
    pub gaps: Vec<String>,
    /// They are shown also for a pass.
    pub warnings: Vec<String>,
}

/// The options of a store's search.
#[derive(Debug)]
pub struct StoreSearch {
    /// The patterns of known failures.
    pub known: Vec<String>,
    /// They are run in place of seeds.
    pub stories: Vec<String>,
    /// The number of seeds. Without one, the budget of the sequences ends the search.
    pub seeds: Option<u64>,
    /// The line of the declaration.
    pub place: &'static Location<'static>,
}

impl StoreSearch {
    /// Whether the test or a variable says which seeds are run.
    pub fn names_seeds(&self) -> bool {
        self.seeds.is_some() || Variables::read().is_ok_and(|it| it.seed.is_some() || it.seeds.is_some())
    }

    /// Runs the search on the thread of a test, prints its report, and ends the test unless that is a pass.
    pub fn run<S: Sequences>(&self, sequences: &mut S, coverage: impl FnOnce(&mut S) -> Coverage) {
        let test = Test::at(self.place);
        let variables = Variables::read();
        let report = variables
            .as_ref()
            .map_err(String::clone)
            .and_then(|it| block_on(self.search(sequences, it, &test)));
        let report = report.map(|report| self.with_coverage(report, coverage(sequences)));
        plain::conclude(report, &test, variables.ok());
    }

    async fn search(
        &self,
        sequences: &mut dyn Sequences,
        variables: &Variables,
        test: &Test,
    ) -> Result<Report, String> {
        if self.seeds == Some(0) {
            return Err("invalid number of seeds: must be greater than zero".to_owned());
        }
        let seeds = variables.seed.map(|seed| seed..=seed).or(variables.seeds.clone());
        let stories = parse_stories(&self.stories, &self.known)?;
        // One seed or story is run to look at its failure, even if that is known.
        let known = if variables.seed.is_some() || !stories.is_empty() { &[][..] } else { &self.known };

        let mut campaign = Campaign::new(Runner::Store(sequences), known, true);
        let limit = TimeLimit::begin(time_limit::OF_STORE, variables.search_time, self.names_seeds());
        campaign.use_real_time(limit, test);
        if !stories.is_empty() {
            return super::replay(&mut campaign, &stories).await;
        }
        campaign.search(seeds.unwrap_or(1..=self.seeds.unwrap_or(u64::MAX))).await?;
        Ok(Report::of(&campaign, Some(test)))
    }

    fn with_coverage(&self, mut report: Report, coverage: Coverage) -> Report {
        if let Some(obstacle) = coverage.obstacle {
            return Report {
                error: Some(format!("not a pass: {obstacle}")),
                summary: String::new(),
                warnings: Vec::new(),
            };
        }

        report.warnings.extend(coverage.warnings);
        if report.error.is_none() && self.stories.is_empty() {
            report.summary = coverage.summary;
            report.error =
                (!coverage.gaps.is_empty()).then(|| format!("not a pass: {}", coverage.gaps.join("; ")));
        }
        report
    }
}
