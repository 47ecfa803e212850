//! The defects of any protocol, as search and report know them.

use std::fmt;

use sim_runtime::observer::RunContext;
use sim_runtime::verdict::RunReport;

/// The part of a catalogue with harmless changes, which must raise no alarm.
pub(crate) const CONTROL: &str = "control";

/// The abbreviation and the name of each property of a protocol.
pub(crate) type Properties = fn() -> Vec<(&'static str, &'static str)>;

/// Runs a seed with one defect.
pub(crate) type Runner = Box<dyn Fn(u64, &RunContext) -> RunReport + Send + Sync>;

/// A defect or a control.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Entry {
    pub name: &'static str,
    pub part: &'static str,
    /// Abbreviations of the properties that it should violate.
    pub expected: &'static [&'static str],
    pub properties: Properties,
}

impl Entry {
    /// Whether it should violate this property, or have this verdict.
    pub(crate) fn expects(&self, oracle: &str) -> bool {
        let property = (self.properties)().into_iter().find(|(_, name)| *name == oracle);
        self.expected.contains(&match (property, oracle) {
            (Some((abbreviation, _)), _) => abbreviation,
            (None, "crash") => "CRASH",
            (None, "stuck" | "livelock" | "hung") => "LIVE",
            (None, other) => other,
        })
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name)
    }
}

/// The settings of a search.
pub(crate) struct Measurement {
    pub protocol: &'static str,
    pub profile: String,
    /// The flags that repeat a run, without `--mutant`.
    pub flags: Vec<String>,
    pub properties: Properties,
    pub budget: u64,
    pub repeat: u64,
    pub(crate) until_expected: bool,
}
