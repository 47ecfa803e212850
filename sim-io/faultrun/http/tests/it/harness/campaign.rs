//! The runs of a campaign, and its result.
//!
//! ```text
//!   first start ──► pilot run ──► first start of the new version ──► seeds with restarts ──► a seed with pairs
//! ```

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use faultrun_http::context::Purpose;
use faultrun_http::context::study::Study;
use faultrun_http::plan::Http;
use faultrun_http::plan::learned::{Collection, Plan};
use faultrun_http::plan::pairs::Pairs;
use sim_io::Category;
use sim_io::parts::SimplerParameters;
use sim_io::runner::campaign::Summary;
use sim_runner::conclusion::{Ending, Evidence, lasting_gap};
use sim_runtime::check::{CheckRow, CheckTable};
use sim_runtime::counter::Counter;
use sim_runtime::verdict::{Failure, RunReport};
use sim_world::test_results::SERVER_ERROR;

use super::message::{Request, Response};
use super::run::run;
use super::server::Process;
use super::testbed::{Cluster, Faults, RunSettings};

/// The budget of a seed with pairs in system calls, as in faultrun.
const CALLS_OF_PAIRS: u64 = 350_000;
/// The default of `--idle-allowed`.
const IDLE_ALLOWED_PER_MILLION: u32 = 10_000;

pub(crate) struct Campaign {
    cluster: Cluster,
    seeds: u64,
    pairs: Option<Pairs>,
    /// A campaign that cannot pass any more ends after so many seeds.
    seeds_with_gap: u64,
}

impl Campaign {
    /// Two seeds with restarts of one server, `web:8000`.
    pub(crate) fn new(handler: impl Fn(&Process, &Request) -> Response + Send + Sync + 'static) -> Self {
        Self::of_async(async move |process, request| handler(process, request))
    }

    /// The same for a handler that waits.
    pub(crate) fn of_async(
        handler: impl AsyncFn(&Process, &Request) -> Response + Send + Sync + 'static,
    ) -> Self {
        let handler = Arc::new(handler);
        let cluster = Cluster {
            handler: Arc::new(move |process, request| {
                let handler = handler.clone();
                Box::pin(async move { (*handler)(&process, &request).await })
            }),
            at_boot: Box::new(|_| {}),
            http: Http { operations: Some(40), ..Http::default() },
            environment: Default::default(),
            replicas: 1,
            has_upgrade: false,
            has_database: false,
            has_fresh_installation: true,
            faults: Faults::Restarts,
            watch: Duration::ZERO,
            known: Default::default(),
        };
        Self { cluster, seeds: 2, pairs: None, seeds_with_gap: u64::MAX }
    }

    /// Each process calls `start` before it listens.
    pub(crate) fn at_boot(mut self, start: impl Fn(&Process) + Send + Sync + 'static) -> Self {
        self.cluster.at_boot = Box::new(start);
        self
    }

    /// Changes what the cluster file has under `http`.
    pub(crate) fn http(mut self, change: impl FnOnce(&mut Http)) -> Self {
        change(&mut self.cluster.http);
        self
    }

    pub(crate) fn environment(mut self, name: &str, value: &str) -> Self {
        self.cluster.environment.insert(name.to_owned(), value.to_owned());
        self
    }

    pub(crate) fn replicas(mut self, count: u16) -> Self {
        self.cluster.replicas = count;
        self
    }

    /// Lets the client find the tables of [`Process::database`].
    pub(crate) fn database(mut self) -> Self {
        self.cluster.has_database = true;
        self
    }

    /// Each seed restarts the servers with the new version.
    pub(crate) fn upgrade(mut self) -> Self {
        self.cluster.has_upgrade = true;
        self
    }

    /// The new version only migrates, so its first start fails.
    pub(crate) fn without_fresh_installation(mut self) -> Self {
        self.cluster.has_fresh_installation = false;
        self
    }

    pub(crate) fn faults(mut self, faults: Faults) -> Self {
        self.cluster.faults = faults;
        self
    }

    /// Each seed waits for a minute before its last reads, as the first seed of faultrun does.
    pub(crate) fn long_watch(mut self) -> Self {
        self.cluster.watch = Duration::from_secs(60);
        self
    }

    /// Adds a pattern to `known`.
    pub(crate) fn known(mut self, pattern: &str) -> Self {
        self.cluster.known.add(pattern).unwrap();
        self
    }

    /// Sets the number of seeds with restarts. None is needed for a look at the plan.
    pub(crate) fn seeds(self, seeds: u64) -> Self {
        Self { seeds, ..self }
    }

    /// Adds a seed that sends each pair of requests at once so many times.
    pub(crate) fn pairs(self, tries: u32) -> Self {
        let pairs = serde_json::json!({"tries": tries, "calls": CALLS_OF_PAIRS});
        Self { pairs: Some(serde_json::from_value(pairs).unwrap()), ..self }
    }

    pub(crate) fn seeds_with_gap(self, seeds_with_gap: u64) -> Self {
        Self { seeds_with_gap, ..self }
    }

    /// Sends only the pair of the first failure of `broken`, as often as a fix must pass.
    #[track_caller]
    pub(crate) fn check_fix_of(self, broken: &Ended) -> Ended {
        let pairs = broken.narrowed.first().unwrap_or_else(|| panic!("no pair has failed:\n{broken}"));
        self.replay(pairs.clone())
    }

    /// Runs one seed, which has this plan.
    pub(crate) fn replay(self, pairs: Pairs) -> Ended {
        Self { seeds: 0, pairs: Some(pairs), ..self }.run()
    }

    /// Runs until a seed fails.
    pub(crate) fn run(self) -> Ended {
        let cluster = Arc::new(self.cluster);
        let plan = match settle(&cluster) {
            Ok(plan) => plan,
            Err(error) => return Ended { status: 2, reasons: vec![error], ..Ended::default() },
        };

        let has_database = plan.sites.iter().any(|site| site.sources.database.is_some());
        let has_writes = has_database || plan.collections().next().is_some();
        let pairs = self.pairs.filter(|pairs| !cluster.has_upgrade && (has_writes || pairs.only.is_some()));
        let seeds = (0..self.seeds).map(|_| None).chain(pairs.map(Some));
        let mut summary = Summary::default();
        let mut failures = Vec::new();
        let mut narrowed = Vec::new();
        let mut has_failure = false;
        for (seed, pairs) in (1..).zip(seeds) {
            let mut report = run(RunSettings { seed, pairs, ..settings(&cluster, Purpose::Seed, &plan) });
            assert_is_verdict(&report);
            let is_complete =
                report.findings.category() != Category::Stuck || has_only_server_errors(&report);
            cluster.known.mark(&mut report, is_complete);
            summary.add(&report, &[]);

            has_failure = report.findings.has_new_failure();
            narrowed.extend(narrowed_pairs(&report));
            failures.extend(report.findings.failures);
            let cannot_pass =
                lasting_gap(&summary).is_some() || plan.gaps.iter().any(|gap| gap.undecided.is_some());
            if has_failure || (seed >= self.seeds_with_gap && cannot_pass) {
                break;
            }
        }

        let evidence = Evidence {
            has_failure,
            idle_allowed_per_million: IDLE_ALLOWED_PER_MILLION,
            ..Evidence::of(&summary)
        };
        let conclusion = evidence.conclude();
        let status = match conclusion.ending {
            Ending::Passed => 0,
            Ending::Failed => 1,
            Ending::NotAPass => 3,
        };
        Ended { status, reasons: conclusion.gaps, failures, narrowed, checks: evidence.checks, plan, summary }
    }
}

fn settings(cluster: &Arc<Cluster>, purpose: Purpose, plan: &Plan) -> RunSettings {
    let study = Study::default();
    RunSettings { cluster: cluster.clone(), seed: 0, purpose, plan: plan.clone(), study, pairs: None }
}

fn settle(cluster: &Arc<Cluster>) -> Result<Plan, String> {
    let explored = learn(cluster, Purpose::FirstStart, &Plan::default())?;
    let mut plan = learn(cluster, Purpose::Pilot, &explored)?;

    if cluster.has_upgrade
        && cluster.has_fresh_installation
        && plan.has_requests()
        && let Ok(new) = learn(cluster, Purpose::FirstStartOfNewVersion, &plan)
    {
        plan.sites = new.sites;
    }
    Ok(plan)
}

fn learn(cluster: &Arc<Cluster>, purpose: Purpose, plan: &Plan) -> Result<Plan, String> {
    let (report, lessons) = Study::until_harmless(plan, |study| {
        let report = run(RunSettings { study: study.clone(), ..settings(cluster, purpose, plan) });
        assert_is_verdict(&report);
        report
    });

    match lessons.error {
        Some(error) => Err(error),
        None if !lessons.has_ended => {
            Err(format!("a run without faults fails: {:?}", report.findings.failures))
        }
        None => Ok(lessons.plan),
    }
}

fn narrowed_pairs(RunReport { findings, .. }: &RunReport) -> impl Iterator<Item = Pairs> {
    let proposed = findings.failures.iter().filter_map(|it| {
        it.details().part::<SimplerParameters>().map(|SimplerParameters(json)| json.clone())
    });
    proposed.map(|json| serde_json::from_str(&json).unwrap())
}

/// Such failures are added when the run has ended, so they do not cut it short.
fn has_only_server_errors(report: &RunReport) -> bool {
    report.findings.failures.iter().all(|failure| failure.property == SERVER_ERROR)
}

/// A panic of the client or of a handler must not count as a defect that was found.
fn assert_is_verdict(report: &RunReport) {
    for failure in &report.findings.failures {
        let is_of_server = matches!(failure.category, Category::Invariant | Category::Stuck);
        assert!(is_of_server || !failure.category.is_failure(), "{failure:#?}");
    }
}

/// The result of a campaign. It displays as a report with all failures, checks and notes.
#[derive(Default)]
pub(crate) struct Ended {
    /// The exit status of faultrun. It is 2 if the campaign could not begin.
    pub(crate) status: u8,
    /// The failures of all seeds. An idle run has one too.
    pub(crate) failures: Vec<Failure>,
    /// For each failure of a pair, the plan that looks only for it.
    pub(crate) narrowed: Vec<Pairs>,
    pub(crate) checks: CheckTable,
    pub(crate) plan: Plan,
    /// The causes of status 2 or 3.
    reasons: Vec<String>,
    summary: Summary,
}

impl Ended {
    /// Asserts the status, and that the report contains each of `parts`.
    #[track_caller]
    pub(crate) fn expect(&self, status: u8, parts: &[&str]) -> &Self {
        let report = self.to_string();
        assert_eq!(self.status, status, "{report}");
        for part in parts {
            assert!(report.contains(part), "`{part}` is not in:\n{report}");
        }
        self
    }

    /// Asserts that the report contains none of `parts`.
    #[track_caller]
    pub(crate) fn lacks(&self, parts: &[&str]) -> &Self {
        let report = self.to_string();
        for part in parts {
            assert!(!report.contains(part), "`{part}` is in:\n{report}");
        }
        self
    }

    /// The sum of a counter over all seeds.
    pub(crate) fn count(&self, name: &str) -> u64 {
        self.summary.coverage.get(name)
    }

    #[track_caller]
    pub(crate) fn check(&self, name: &str) -> &CheckRow {
        self.checks.get(name).unwrap_or_else(|| panic!("no check `{name}`:\n{self}"))
    }

    /// Whether a seed has a note with this `name`.
    pub(crate) fn has_noted(&self, name: &str) -> bool {
        self.summary
            .coverage
            .counters()
            .any(|(counter, _)| matches!(counter, Counter::Note(note) if note == name))
    }

    /// `name` is as in `POST /notes`.
    #[track_caller]
    pub(crate) fn collection(&self, name: &str) -> &Collection {
        let found = self.plan.collections().find(|collection| collection.name == name);
        found.unwrap_or_else(|| panic!("no collection `{name}`:\n{self}{:#?}", self.plan.gaps))
    }
}

/// `[held] NAME: SCOPE`, `[broken] NAME`, `[not_applicable] NAME: WHY`, or `[REASON] NAME: WHY`.
fn headline(CheckRow { name, scope, held, broken, example, .. }: &CheckRow) -> String {
    match example {
        _ if *broken > 0 => format!("[broken] {name}"),
        Some(example) if *held == 0 => {
            let reason = serde_json::json!(example.reason);
            format!("[{}] {name}: {}", reason.as_str().unwrap_or("not_applicable"), example.why.text)
        }
        _ => format!("[held] {name}: {}", scope.as_deref().unwrap_or_default()),
    }
}

impl fmt::Display for Ended {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "status {} after {} seeds {}", self.status, self.summary.runs, self.reasons.join("; "))?;
        for Failure { category, property, shape, evidence, .. } in &self.failures {
            writeln!(f, "{category:?}: {property}: {shape}\n  {evidence}")?;
        }

        for row @ CheckRow { name, scope, held, broken, undecided, example, .. } in self.checks.rows() {
            writeln!(f, "{}", headline(row))?;
            writeln!(f, "  {name}: {held} held, {broken} broken, {undecided} undecided")?;
            let why = example.iter().flat_map(|it| [&it.why.text].into_iter().chain(&it.why.help));
            scope.iter().chain(why).try_for_each(|line| writeln!(f, "  {line}"))?;
        }

        for (counter, count) in self.summary.coverage.counters() {
            if let Counter::Note(note) = counter {
                writeln!(f, "note: {note} ({count})")?;
            }
        }
        Ok(())
    }
}
