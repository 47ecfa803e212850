//! Timeline files: a timeline and its expected result.
//!
//!   { format, simulator, program, inputs, files_read, target, processor, arguments, expected { verdict, property, fingerprint, digests,
//!     milestones }, seed, config, plan, custom_faults, overrides, held_lines, search_parameters, broken_check }
//!
//! A file contains everything that the run depends on, so it needs no options. `expected` is missing in files that
//! were not run yet, such as the output of `replay SEED --plan`.
//!
//! Invariant: a file that was read can be run. Unknown, contradictory or absurd values are refused with a one-line
//! error. Not here: comparison with the expected result (`report/comparison.rs`).

mod traced_run;
mod origin;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

pub use origin::Origin;
use serde::{Deserialize, Serialize};
use sim_io::nemesis::{Plan, PlannedCustomFault};
use sim_io::parts::SimplerParameters;
use sim_io::simulation::attempts::Lead;
use sim_io::simulation::broken_check::BrokenCheck;
use sim_io::simulation::{
    AnyParameters, Core, CoreTimeline, Parameters, SimulationConfig, SimulationTimeline,
};
use sim_runner::scenario::Timeline;
use sim_runtime::condition::Override;
use sim_runtime::verdict::{Category, RunReport};
use sim_runtime::waiting_loops::WaitingLoop;
use sim_world::holds::HeldLine;
pub use traced_run::TracedRun;

use super::files_read::{FilesRead, Watch};
use super::input::read_text;
use super::inputs::{Inputs, checksum};
use super::kind::{TIMELINE, other_kind};
use super::milestones::{Milestones, Survey};
use super::processor::Processor;
use crate::status::{TIMELINE_FORMAT, Unreadable};

/// The version of the simulator. Increase the last number with every change that makes a stored timeline run differently.
const SIMULATOR: &str = concat!(env!("CARGO_PKG_VERSION"), "+14");

/// Stands in place of the evidence.
const WITHHELD: &str = "not recorded, since it may quote a secret";

/// The version of this program, a checksum of its executable: two processes that have it run every timeline alike.
pub fn program_version() -> &'static str {
    static VERSION: OnceLock<String> = OnceLock::new();
    VERSION.get_or_init(|| std::env::current_exe().map_or("unknown".to_owned(), |path| checksum(&path, &[])))
}

/// The contents of a file.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TimelineFile<P> {
    /// The version of this format.
    format: u32,
    /// The version of the simulator that ran it. Releases 97254d4 and 0502f30 did not write one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    simulator: Option<String>,
    /// Settings of an earlier format that have no effect any more, with their values.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) unsupported: BTreeMap<String, serde_json::Value>,
    /// The name of the simulation.
    #[serde(default)]
    pub simulation: String,
    /// The version of the program that ran it.
    pub program: String,
    /// The checksums of the other files that the run depended on.
    #[serde(default, skip_serializing_if = "Inputs::is_empty")]
    pub(crate) inputs: Inputs,
    /// The checksums of the further files that the run has read.
    #[serde(default, skip_serializing_if = "FilesRead::is_empty")]
    pub(crate) files_read: FilesRead,
    /// The platform that it ran on, as [`sim_runner::target`] names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// The processor that it ran on, if the nodes run executables.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) processor: Option<Processor>,
    /// The flags of the program.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub arguments: Vec<String>,
    /// The result of the run.
    pub expected: Option<Expected>,
    seed: u64,
    config: SimulationConfig<P>,
    /// Has only the built-in faults.
    plan: Plan,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    custom_faults: Vec<PlannedCustomFault>,
    overrides: Vec<Override>,
    /// The loops without a system call that runs of its seed have found.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    waiting_loops: Vec<WaitingLoop>,
    /// Where the run has held threads, if that is known and the lines are few. Only a search uses them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) held_lines: Option<Vec<HeldLine>>,
    /// The parameters that the failure has proposed for a smaller run. A search uses them in place of those of `config`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    search_parameters: Option<serde_json::Value>,
    /// What a run must judge to show that the failure is fixed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    broken_check: Option<BrokenCheck>,
}

/// A file as the commands hold it, for any program.
pub(crate) type CoreFile = TimelineFile<AnyParameters>;

/// The result of a run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expected {
    /// The verdict.
    pub verdict: Category,
    /// The property that objected first; empty for a pass.
    pub property: String,
    /// What happened, in a sentence.
    pub evidence: String,
    /// Identifies the failure. To compare it with others, use [`Expected::kind`].
    #[serde(with = "hex")]
    pub fingerprint: u64,
    /// The digest of every record.
    #[serde(with = "hex")]
    pub behaviour: u64,
    /// The digest of every draw.
    #[serde(with = "hex")]
    pub draws: u64,
    /// Digests of the behaviour up to some moments.
    pub(crate) milestones: Milestones,
}

impl Expected {
    /// The fingerprint that failures of its kind share.
    pub fn kind(&self) -> u64 {
        super::stored::kind_in_timeline(self.verdict, &self.property, self.fingerprint)
    }

    fn of(report: &RunReport, milestones: Milestones) -> Self {
        let first = report.findings.first();
        Self {
            verdict: report.findings.category(),
            property: first.map(|failure| failure.property.clone()).unwrap_or_default(),
            evidence: first.map(|failure| failure.evidence.clone()).unwrap_or_default(),
            fingerprint: first.map_or(0, super::stored::fingerprint_in_timeline),
            behaviour: report.behaviour,
            draws: report.draws,
            milestones,
        }
    }
}

impl<P> TimelineFile<P> {
    /// Whether another version of the simulator has written it. Then a failure can be gone although the program is not fixed.
    pub(crate) fn simulator_changed(&self) -> bool {
        self.simulator.as_deref() != Some(SIMULATOR)
    }
}

impl<P: Parameters> TimelineFile<P> {
    /// A timeline without a result, of the simulation with this name and these flags.
    pub fn of(simulation: &str, arguments: &[String], mut timeline: SimulationTimeline<P>) -> Self {
        let custom_faults = PlannedCustomFault::take_from(&mut timeline);
        let Timeline { seed, config, plan, overrides } = timeline;
        Self {
            format: TIMELINE_FORMAT,
            simulator: Some(SIMULATOR.to_owned()),
            unsupported: BTreeMap::new(),
            simulation: simulation.to_owned(),
            program: program_version().to_owned(),
            inputs: Inputs::default(),
            files_read: FilesRead::default(),
            target: Some(sim_runner::target()),
            processor: None,
            arguments: arguments.to_vec(),
            expected: None,
            seed,
            config,
            plan,
            custom_faults,
            overrides,
            waiting_loops: Vec::new(),
            held_lines: None,
            search_parameters: None,
            broken_check: None,
        }
    }

    /// The same with the result of a run by this version of the simulator.
    pub(crate) fn with_report(self, report: &RunReport, milestones: Milestones) -> Self {
        let mut expected = Expected::of(report, milestones);
        if self.has_secrets() && !expected.evidence.is_empty() {
            WITHHELD.clone_into(&mut expected.evidence);
        }
        let broken_check = BrokenCheck::of(report, &[]);
        Self { broken_check, expected: Some(expected), simulator: Some(SIMULATOR.to_owned()), ..self }
    }

    /// The same file with another type of parameters.
    pub(crate) fn with_config<Q>(self, config: SimulationConfig<Q>) -> TimelineFile<Q> {
        TimelineFile {
            format: self.format,
            simulator: self.simulator,
            unsupported: self.unsupported,
            simulation: self.simulation,
            program: self.program,
            inputs: self.inputs,
            files_read: self.files_read,
            target: self.target,
            processor: self.processor,
            arguments: self.arguments,
            expected: self.expected,
            seed: self.seed,
            config,
            plan: self.plan,
            custom_faults: self.custom_faults,
            overrides: self.overrides,
            waiting_loops: self.waiting_loops,
            held_lines: self.held_lines,
            search_parameters: self.search_parameters,
            broken_check: self.broken_check,
        }
    }

    /// Whether the run has depended on something that the file must not reveal.
    pub(crate) fn has_secrets(&self) -> bool {
        self.inputs.has_secrets() || self.files_read.has_secrets()
    }

    /// Whether it failed when it was written.
    pub fn is_failure(&self) -> bool {
        self.expected.as_ref().is_some_and(|expected| expected.verdict.is_failure())
    }

    /// The timeline.
    pub fn timeline(&self) -> SimulationTimeline<P> {
        let Self { seed, config, plan, custom_faults, overrides, .. } = self.clone();
        let mut timeline = Timeline { seed, config, plan, overrides };
        custom_faults.into_iter().for_each(|fault| fault.add_to(&mut timeline));
        timeline
    }

    /// The text of the file.
    pub fn to_text(&self) -> String {
        serde_json::to_string_pretty(self).expect("a timeline is plain data") + "\n"
    }

    /// From the text of a file. Its timeline is not checked.
    ///
    /// # Errors
    /// See [`Unreadable`].
    pub fn parse(text: &str) -> Result<Self, Unreadable> {
        /// What any format has.
        #[derive(Deserialize)]
        struct Any {
            format: u32,
        }
        let Any { format } = serde_json::from_str(text)
            .map_err(|error| other_kind(text, TIMELINE).map_or(Unreadable::Json(error), Unreadable::Kind))?;
        if format != TIMELINE_FORMAT {
            return Err(Unreadable::Format(format));
        }
        Ok(serde_json::from_str(text)?)
    }
}

impl CoreFile {
    /// The same with the parameters in the type that `simulation` has for them. The simulation learns the loops of the file.
    pub(crate) fn decoded(self, simulation: &Core) -> Result<Self, Unreadable> {
        let mut timeline = self.timeline();
        simulation.decode(&mut timeline)?;
        self.waiting_loops.iter().for_each(|found| simulation.found_loops().add(self.seed, found.clone()));
        Ok(self.with_timeline(timeline))
    }

    /// The text of the file, with the parameters in the form in which `simulation` stores them.
    pub(crate) fn encoded(&self, simulation: &Core) -> String {
        self.clone().with_timeline(simulation.encoded(&self.timeline())).to_text()
    }

    fn with_timeline(self, mut timeline: CoreTimeline) -> Self {
        let custom_faults = PlannedCustomFault::take_from(&mut timeline);
        let Timeline { seed, config, plan, overrides } = timeline;
        Self { seed, config, plan, custom_faults, overrides, ..self }
    }

    /// The narrowed run that the recorded failure has proposed.
    pub(crate) fn lead(&self) -> Option<Lead> {
        Some(Lead { kind: self.expected.as_ref()?.kind(), parameters: self.search_parameters.clone()? })
    }

    /// For the result of shrinking. If that is not narrowed, the proposed run lacks the failure, and would pass without a fix.
    pub(crate) fn without_refuted_lead(mut self, simulation: &Core) -> Self {
        let timeline = self.timeline();
        self.search_parameters
            .take_if(|_| simulation.makes_attempts(&timeline) && simulation.demand(&timeline).is_none());
        self
    }

    /// The timeline around which a search is made.
    pub(crate) fn timeline_for_search(&self, simulation: &Core) -> CoreTimeline {
        let mut simpler = self.timeline();
        match self.search_parameters.as_ref().and_then(|json| simpler.config.parameters.read(json).ok()) {
            Some(parameters) => simpler.config.parameters = parameters,
            None => return simpler,
        }
        if simulation.check(&simpler).is_ok() { simpler } else { self.timeline() }
    }

    /// Runs the timeline, and adds the result and the files that `watch` has seen.
    pub(crate) fn surveyed(self, simulation: &Core, watch: &Watch) -> Self {
        let run = TracedRun::of(simulation, &self.timeline(), watch);
        self.with_run(simulation, run)
    }

    /// Adds the result of a run of the timeline.
    pub fn with_run(self, simulation: &Core, run: TracedRun) -> Self {
        let TracedRun { survey: Survey { report, milestones, struck }, files_read } = run;
        let loops = simulation.found_loops();

        let held_lines = (struck.holds.is_some() && struck.are_lines_telling).then_some(struck.lines);
        let proposed = report.findings.first().and_then(|first| first.details().part::<SimplerParameters>());
        let search_parameters = proposed.and_then(|SimplerParameters(json)| serde_json::from_str(json).ok());
        let search_parameters =
            search_parameters.filter(|it| *it != serde_json::json!(self.config.parameters));
        let file = Self {
            files_read,
            waiting_loops: loops.of_seed(self.seed),
            held_lines,
            search_parameters,
            ..self
        }
        .with_report(&report, milestones);

        // The parameters in the name of a test can quote a secret, as the evidence can.
        let broken_check =
            simulation.broken_check(&file.timeline(), &report, &struck.tests, !file.has_secrets());
        Self { broken_check, ..file }
    }

    /// The check that the recorded failure has broken. A run that has hung has one, but no recorded result.
    pub(crate) fn broken_check(&self) -> BrokenCheck {
        let Some(was) = self.expected.as_ref().filter(|_| self.is_failure()) else {
            return self.broken_check.clone().unwrap_or_default();
        };
        let derived =
            || BrokenCheck::of_released(&self.simulation, was.verdict, &was.property, &was.evidence);
        self.broken_check.clone().unwrap_or_else(derived)
    }
}

/// Chooses the file for a result whose name the user has not given: `path`, or else `NAME-2.json`, `NAME-3.json` and so on. An
/// existing file is chosen only if this version of the simulator has written it, and `may_replace` agrees.
pub(crate) fn free_path(simulation: &Core, path: &Path, may_replace: &dyn Fn(&CoreFile) -> bool) -> PathBuf {
    let is_free = |path: &PathBuf| match read_text(path) {
        Ok(text) => CoreFile::parse(&text)
            .and_then(|old| old.decoded(simulation))
            .is_ok_and(|old| !old.simulator_changed() && may_replace(&old)),
        Err(_) => !path.is_file(),
    };
    let name = path.file_stem().unwrap_or_default().to_string_lossy();
    let numbered = (2_u64..).map(|number| path.with_file_name(format!("{name}-{number}.json")));
    std::iter::once(path.to_owned()).chain(numbered).find(is_free).expect("there are more numbers than files")
}

/// The flags with which a timeline file runs; none if it cannot be read.
pub(crate) fn arguments_of(file: &Path) -> Vec<String> {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Any {
        simulation: String,
        arguments: Vec<String>,
    }
    let Any { simulation, arguments } =
        serde_json::from_str(&read_text(file).unwrap_or_default()).unwrap_or_default();
    super::stored::flags_of_timeline(&simulation, &arguments)
}

/// Digests as text: JSON numbers of 64 bits do not survive every tool.
mod hex {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks for it")]
    pub(super) fn serialize<S: Serializer>(digest: &u64, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(&format_args!("{digest:016x}"))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
        let text = String::deserialize(from)?;
        u64::from_str_radix(&text, 16).map_err(|_| D::Error::custom(format!("invalid digest `{text}`")))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::{Value, json};
    use sim_io::Simulation;
    use sim_io::simulation::erase_timeline;
    use sim_runner::scenario::Scenario;

    use super::*;
    use crate::files::milestones::survey;

    fn simulation() -> Simulation {
        let node = |_| async { sim_runtime::time::sleep(Duration::from_millis(5)).await };
        Simulation::new("any").processes(1, node).workloads(1, node).duration(Duration::from_millis(100))
    }

    fn saved(seed: u64) -> TimelineFile<()> {
        let simulation = simulation();
        let timeline = simulation.timeline(seed);
        let survey = survey(simulation.core(), &erase_timeline(&timeline));
        TimelineFile::of(simulation.name(), &["--lying".to_owned()], timeline)
            .with_report(&survey.report, survey.milestones)
    }

    #[test]
    fn a_file_holds_the_whole_timeline_and_its_result() {
        let (file, simulation) = (saved(3), simulation());
        let read = TimelineFile::parse(&file.to_text()).expect("it was written so");
        assert_eq!((read.timeline(), &read), (simulation.timeline(3), &file));
        let (expected, report) = (read.expected.expect("it was run"), simulation.run_seed(3));
        assert_eq!((expected.behaviour, expected.draws), (report.behaviour, report.draws));
    }

    #[test]
    fn what_cannot_be_read_is_refused_with_the_reason() {
        let text = |edit: fn(&mut Value)| {
            let mut value = serde_json::to_value(saved(1)).expect("plain data");
            edit(&mut value);
            value.to_string()
        };
        let parse = |text: &str| TimelineFile::<()>::parse(text);
        let refused = |edit: fn(&mut Value)| parse(&text(edit)).expect_err("refused").to_string();
        assert!(refused(|v| v["format"] = json!(3)).contains("format 3"));
        assert!(refused(|v| v["format"] = json!("new")).contains("invalid type"));
        assert!(refused(|v| *v = json!({})).contains("missing field `format`"));
        assert!(refused(|v| v["surprise"] = json!(1)).contains("surprise"));
        assert!(refused(|v| v["config"]["surprise"] = json!(1)).contains("surprise"));
        assert!(refused(|v| v["expected"]["surprise"] = json!(1)).contains("surprise"));
        assert!(refused(|v| v["expected"]["behaviour"] = json!("xyz")).contains("digest"));
        assert!(refused(|v| v["config"]["processes"] = json!(-1)).contains("invalid value"));
        let whole = text(|_| {});
        for cut in [0, 1, 20, whole.len() / 2, whole.len() - 1] {
            assert!(matches!(parse(&whole[..cut]), Err(Unreadable::Json(_))), "{cut}");
        }
    }
}
