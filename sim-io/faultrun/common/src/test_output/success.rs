//! What the exit status 0 of a test command proves. For a test runner, it is evidence only if a test has run, and none has failed.

use sim_runtime::check::{CheckHandle, Reason, Why};
use sim_runtime::counter::Counter;
use sim_runtime::words::counted;
use sim_runtime::{Handle, secrets};

use super::early_end::has_stopped_early;
use super::failed_totals::counts_failure;
use super::pipelines::Pipelines;
use super::totals::TestTotals;
use super::{runners, totals};

/// What a command that has exited with 0 has printed.
pub struct Success {
    /// `None` if its output shows no runner.
    pub totals: Option<TestTotals>,
    /// A shell can hide the exit status of a runner.
    failed_test: Option<String>,
    /// A line of totals that counts a failure. A runner need not print names.
    failed_totals: Option<String>,
    has_ended_early: bool,
    /// The end of a process that may have been the runner.
    hidden_failure: Option<String>,
    has_cached_package: bool,
}

impl Success {
    /// Reads the `lines` of the command.
    pub fn of_output(lines: &[impl AsRef<str>]) -> Self {
        let lines: Vec<&str> = lines.iter().map(AsRef::as_ref).collect();
        let failed_test = runners::failed_tests(&lines).into_iter().next().map(|test| test.name);
        let failed_totals = runners::own_lines(&lines).find(|line| counts_failure(line));
        let failed_totals = failed_totals.map(|line| line.trim_matches(['=', ' ']).to_owned());
        let has_cached_package = lines.iter().any(|line| totals::is_cached_package(line));
        let totals = totals::of_output(&lines);
        let has_ended_early = has_stopped_early(&lines);
        Self { totals, failed_test, failed_totals, has_ended_early, hidden_failure: None, has_cached_package }
    }

    /// Adds what the `pipelines` of the command have hidden.
    pub fn with_pipelines(self, pipelines: &Pipelines) -> Self {
        Self { hidden_failure: pipelines.hidden_failure(self.totals.is_some()), ..self }
    }

    /// So many of the tests that the runner counts as passed have not run.
    pub fn with_left_out(mut self, tests: u64) -> Self {
        if let Some(totals) = &mut self.totals {
            totals.ran = totals.ran.saturating_sub(tests);
            totals.skipped += tests;
        }
        self
    }

    /// Decides `check`, or leaves it undecided.
    pub fn report(&self, check: &CheckHandle) {
        let named = self.failed_test.as_ref().map(|name| format!("prints that the test `{name}` has failed"));
        let in_totals =
            self.failed_totals.as_ref().map(|line| format!("its totals count a failure: `{line}`"));
        let early = self.has_ended_early.then(|| "its tests have not come to their end".to_owned());
        if let Some(failure) = named.or(in_totals).or(early).or_else(|| self.hidden_failure.clone()) {
            let text = format!("the command exits with 0, but {failure}");
            let help = "pass on the exit status of the test runner; a pipe or a later command can hide it";
            return check.undecided(Reason::Inconclusive, Why::with_help(text, help));
        }

        let Some(totals) = self.totals else { return check.held(1, "exit code") };
        match why_empty(totals) {
            Some(_) if self.has_cached_package => {
                let text = "the command has run no test: Go has taken the results from its cache";
                check.undecided(Reason::NothingToJudge, Why::with_help(text, "add `-count=1` to `go test`"));
            }
            Some(why) => check.undecided(Reason::NothingToJudge, why),
            None => check.held(totals.ran, "test"),
        }
        if totals.ran > 0 && totals.skipped > 0 {
            let note = format!("the command skipped {}", counted(totals.skipped, "test"));
            Handle::current().count(Counter::Note(&secrets::current().masked(&note)).interned(), 1);
        }
    }
}

/// Why the `totals` prove nothing. `None` if a test has run.
pub fn why_empty(totals: TestTotals) -> Option<Why> {
    match totals {
        TestTotals { ran: 1.., .. } => None,
        TestTotals { skipped: 0, .. } => {
            Some(Why::with_help("the command has run no test", "check its folder and its selection of tests"))
        }
        TestTotals { skipped, .. } => Some(Why::with_help(
            format!("the command has skipped {}, and run none", counted(skipped, "test")),
            "check what the tests require: a simulated node has its own files, network and date",
        )),
    }
}
