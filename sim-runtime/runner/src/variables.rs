//! The environment variables that tests and commands read, with one error for each invalid value.
//!
//! An empty variable counts as not set. Not here: their meanings ([`crate::testing`]).

use std::ops::RangeInclusive;
use std::time::Duration;

use sim_runtime::NodeId;
use sim_runtime::words::escaped;
use sim_runtime::work::{self, WorkLimit};

/// The nodes whose system calls are printed.
#[derive(Debug)]
pub enum Traced {
    /// Every node.
    All,
    /// These, which may be none.
    Nodes(Vec<NodeId>),
}

/// Checks the variables that any run reads, before the first one starts.
///
/// # Errors
/// The message for an invalid one.
pub fn check_for_runs() -> Result<(), String> {
    hung_after().and(progress_after()).and(traced()).and(memory_limit_bytes()).and(work_limit()).map(drop)
}

/// The same with those that only tests read.
pub(crate) fn check_for_tests() -> Result<(), String> {
    seed().and(seeds()).and(shrink()).and(tokio_node()).and(check_for_runs())
}

/// Reads `SIM_DEBUG`, whose text the debugger checks.
pub fn debug() -> Option<String> {
    read("SIM_DEBUG", "", |text| Some(text.to_owned())).ok().flatten()
}

/// Reads `SIM_SEED`.
///
/// # Errors
/// The message for an invalid value.
pub fn seed() -> Result<Option<u64>, String> {
    number("SIM_SEED", 0, "a whole number")
}

/// Reads `SIM_SEEDS`: a number of seeds from 1, or a range without its end, as on the command line.
pub(crate) fn seeds() -> Result<Option<RangeInclusive<u64>>, String> {
    let parse = |text: &str| {
        let seeds = match text.split_once("..") {
            Some((first, end)) => first.parse().ok()?..=end.parse::<u64>().ok()?.checked_sub(1)?,
            None => 1..=text.parse().ok()?,
        };
        (!seeds.is_empty()).then_some(seeds)
    };
    read(
        "SIM_SEEDS",
        "a whole number, 1 or more, or a range such as `100..200` whose end is above its start",
        parse,
    )
}

/// The kinds of node in which the body of a tokio test can run.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum TokioNode {
    /// A runtime within the simulator.
    Task,
    /// A runtime in a process.
    Process,
}

impl TokioNode {
    /// The variable that selects it, with its value.
    pub fn variable(self) -> (&'static str, &'static str) {
        ("SIM_TOKIO", if self == Self::Task { "task" } else { "process" })
    }
}

/// The value of `SIM_TOKIO` that asks for no node.
const NATIVE: &str = "native";

/// Whether the body of a tokio test is to run as under `#[tokio::test]`.
pub fn wants_native_tokio() -> bool {
    std::env::var_os("SIM_TOKIO").is_some_and(|value| value == NATIVE)
}

/// Reads `SIM_TOKIO`.
///
/// # Errors
/// The message for an invalid value.
pub fn tokio_node() -> Result<Option<TokioNode>, String> {
    let kinds = [TokioNode::Task, TokioNode::Process];
    if wants_native_tokio() {
        return Ok(None);
    }
    read("SIM_TOKIO", "`task`, `process` or `native`", |text| {
        kinds.into_iter().find(|kind| kind.variable().1 == text)
    })
}

/// Reads `SIM_UNCONFINED`.
///
/// # Errors
/// The message for an invalid value.
pub fn is_unconfined() -> Result<bool, String> {
    let is_on = read("SIM_UNCONFINED", "0 or 1", |text| ["0", "1"].contains(&text).then_some(text == "1"))?;
    Ok(is_on == Some(true))
}

pub(crate) fn shrink() -> Result<Option<u64>, String> {
    number("SIM_SHRINK", 0, "1, or a number of seconds without a unit")
}

/// How long a run may go without a step, in real time.
pub(crate) fn hung_after() -> Result<Duration, String> {
    let seconds = number("SIM_HUNG_AFTER", 1, "a number of seconds without a unit, 1 or more")?;
    // A run that stands at a breakpoint is not hung.
    let default = if *crate::alone::IS_DEBUGGED { u64::MAX } else { 20 };
    // More could overflow an instant.
    Ok(Duration::from_secs(seconds.unwrap_or(default).min(u32::MAX.into())))
}

/// Reads `SIM_WORK_LIMIT`.
///
/// # Errors
/// The message for an invalid value.
pub fn work_limit() -> Result<WorkLimit, String> {
    let units = number(work::VARIABLE, 1, "a whole number, 1 or more")?;
    Ok(units.map_or(WorkLimit::DEFAULT, |units| WorkLimit { units }))
}

/// The real time after which a command first shows its progress, if the user has set it.
///
/// # Errors
/// The message for an invalid value.
pub fn progress_after() -> Result<Option<Duration>, String> {
    let seconds = number("SIM_PROGRESS_AFTER", 0, "a number of seconds without a unit")?;
    Ok(seconds.map(|seconds| Duration::from_secs(seconds.min(u32::MAX.into()))))
}

/// Reads `SIM_MEMORY_LIMIT`.
///
/// # Errors
/// The message for an invalid value.
pub fn memory_limit_bytes() -> Result<Option<u64>, String> {
    let parse = |text: &str| {
        let (number, unit) = text.split_at(text.find(|letter: char| !letter.is_ascii_digit())?);
        let unit_bytes = match unit.to_ascii_lowercase().as_str() {
            "m" | "mb" | "mib" => 1 << 20,
            "g" | "gb" | "gib" => 1 << 30,
            _ => return None,
        };
        number.parse::<u64>().ok()?.checked_mul(unit_bytes).filter(|bytes| *bytes > 0)
    };
    read("SIM_MEMORY_LIMIT", "a size above zero, such as `512m` or `8g`", parse)
}

/// The part of the log that a test prints.
#[derive(Debug)]
pub struct Logged {
    /// Names of nodes or services; all nodes if there is none.
    pub hosts: Vec<String>,
    /// With their system calls.
    pub has_calls: bool,
}

/// Reads `SIM_LOGS`. Only the simulation knows which names are valid.
pub(crate) fn logged() -> Option<Logged> {
    let parse = |text: &str| {
        let words = || text.split(',').map(str::trim);
        let hosts = words().filter(|word| !["1", "all", "calls"].contains(word)).map(str::to_owned);
        Some(Logged { hosts: hosts.collect(), has_calls: words().any(|word| word == "calls") })
    };
    read("SIM_LOGS", "", parse).ok().flatten()
}

/// Reads `SIM_STRACE`.
///
/// # Errors
/// The message for an invalid value.
pub fn traced() -> Result<Traced, String> {
    let node = |name: &str| name.trim().strip_prefix('n')?.parse().ok().map(NodeId);
    let parse = |text: &str| match text {
        "all" => Some(Traced::All),
        list => list.split(',').map(node).collect::<Option<_>>().map(Traced::Nodes),
    };
    let traced = read("SIM_STRACE", "`all`, or nodes such as `n1,n3`", parse)?;
    Ok(traced.unwrap_or(Traced::Nodes(Vec::new())))
}

fn number(name: &str, least: u64, expected: &str) -> Result<Option<u64>, String> {
    read(name, expected, |text| text.parse().ok().filter(|number| *number >= least))
}

fn read<T>(name: &str, expected: &str, parse: impl FnOnce(&str) -> Option<T>) -> Result<Option<T>, String> {
    let Some(text) = std::env::var_os(name).filter(|text| !text.is_empty()) else { return Ok(None) };
    let text = text.to_string_lossy();
    parse(&text).map(Some).ok_or_else(|| format!("invalid {name} `{}`: expected {expected}", escaped(&text)))
}
