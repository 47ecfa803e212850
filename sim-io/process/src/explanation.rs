//! The text of a [`ProcessError`](crate::ProcessError), in parts that a tool can show or leave out.
//!
//! Not here: finding the parts (`machine/diagnosis.rs`).

use std::fmt;
use std::path::PathBuf;

use sim_runtime::verdict::NOTE;

/// Why a program has failed.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Explanation {
    /// Its status, signal or error: `exit status 2`.
    pub summary: String,
    /// The last lines of its standard error, unless they are among the notes.
    pub printed: Option<String>,
    /// Further output and refused calls. Each note begins with a line break.
    pub notes: String,
    /// The files that may be missing.
    pub hidden_files: Option<HiddenFiles>,
}

/// Real files that a node looked for and cannot see.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct HiddenFiles {
    /// The most likely one.
    pub first: PathBuf,
    /// That one and some others, as a list.
    pub names: String,
    /// How to let the node read the first.
    pub advice: String,
}

impl Explanation {
    /// With nothing but a summary.
    pub fn new(summary: String) -> Self {
        Self { summary, ..Self::default() }
    }

    /// The lines after the summary, each after a line break.
    pub fn details(&self) -> String {
        let printed = self.printed.as_ref().map(|lines| format!("\n{lines}")).unwrap_or_default();
        let hidden_files = self.hidden_files.as_ref().map(HiddenFiles::to_string).unwrap_or_default();
        format!("{printed}{}{hidden_files}", self.notes)
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let printed = if self.printed.is_some() { "; it printed:" } else { "" };
        write!(f, "{}{printed}{}", self.summary, self.details())
    }
}

impl fmt::Display for HiddenFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { first, names, advice } = self;
        write!(f, "{NOTE}the node looked for real files that it cannot see: {names}")?;
        write!(
            f,
            "\n  help: {} exists outside the simulation: to let the node read it, {advice}",
            first.display()
        )
    }
}
