//! The text of a [`ProcessError`](crate::ProcessError), in parts that a tool can show or leave out.
//!
//! Not here: finding the parts (`machine/diagnosis.rs`).

use std::fmt;
use std::path::PathBuf;

use sim_runtime::details::{Details, Part, Passage};
use sim_runtime::marks::HELP_IN_EVIDENCE;
use sim_runtime::notes::embed;
use sim_runtime::verdict::NOTE;

use crate::cause::{self, Cause, Line};
use crate::stored;

/// Why a program has failed.
#[derive(Clone, Debug, Default)]
pub struct Explanation {
    /// Its status, signal or error: `exit status 2`.
    pub summary: String,
    /// The error of `exec`, if it has not started.
    pub start_error: Option<String>,
    /// The signal of which it has died.
    pub signal: Option<i32>,
    /// The last lines of its standard error, unless they are among the notes.
    pub printed: Option<String>,
    /// Further output and refused calls.
    pub notes: Vec<String>,
    /// The files that may be missing.
    pub hidden_files: Option<HiddenFiles>,
    /// The reason that it printed.
    pub cause: Option<Cause>,
    /// The innermost frame of the trace that it printed with that reason.
    pub frame: Option<String>,
    pub(crate) formerly_quoted: String,
}

impl Part for Explanation {}

/// Real files that a node looked for and cannot see.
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

    /// Of a program that has printed `last_lines` and then ended with status 0, although it should have gone on.
    pub fn of_success(last_lines: &[String]) -> Self {
        let line = |(text, number)| Line { text, number, time_ns: 0, is_stderr: false };
        let lines: Vec<Line> = last_lines.iter().cloned().zip(0..).map(line).collect();
        Self {
            cause: cause::read(lines.iter(), 0, 0),
            notes: Vec::from_iter(
                (!lines.is_empty()).then(|| format!("it last printed:\n    {}", last_lines.join("\n    "))),
            ),
            ..Self::new("exit status 0".to_owned())
        }
    }

    /// What exits with one cause have in common, for the shape of a failure. It ends with the status, so that the pattern for one
    /// message does not match a longer one.
    pub fn kind(&self) -> String {
        let exit = self.summary.lines().next().unwrap_or_default();
        match &self.cause {
            Some(cause) => format!("{} ({exit})", cause.words),
            None => format!("{exit}, cause unknown"),
        }
    }

    /// What stood in the place of [`Explanation::kind`] up to the release bafe595.
    pub fn former_cause(&self) -> String {
        let printed = if self.printed.is_some() { "; it printed:" } else { "" };
        let hidden = self.hidden_files.as_ref().map(|files| format!("{NOTE}{files}")).unwrap_or_default();
        stored::cause(&format!("{}{printed}{}{hidden}", self.summary, self.formerly_quoted))
    }

    /// As a failure, of which it is a part, and whose shape has [`Explanation::kind`].
    /// The summary continues `sentence`, as in "db-1 exits with".
    pub fn to_details(&self, sentence: String) -> Details {
        let mut details = Details::new(sentence + " " + &self.summary);
        details.sequel.extend(self.quoted_output().map(Passage::Text));
        details.notes(self.all_notes()).with_unknown_cause(self.cause.is_none()).with(self.clone())
    }

    /// The lines after the summary, each after a line break.
    pub fn details(&self) -> String {
        let printed = self.printed.as_ref().map(|lines| format!("\n{lines}")).unwrap_or_default();
        self.all_notes().fold(printed, |text, note| text + NOTE + &note)
    }

    fn quoted_output(&self) -> Option<String> {
        self.printed.as_ref().map(|lines| format!("; it printed:\n{lines}"))
    }

    fn all_notes(&self) -> impl Iterator<Item = String> {
        self.notes.iter().cloned().chain(self.hidden_files.as_ref().map(HiddenFiles::to_string))
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.summary, self.quoted_output().unwrap_or_default())?;
        // Users' code passes this text on as any error or as a panic, so the run has to recognise the notes in it.
        self.all_notes().try_for_each(|note| f.write_str(&embed(&note)))
    }
}

impl fmt::Display for HiddenFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { first, names, advice } = self;
        write!(f, "the node looked for real files that it cannot see: {names}")?;
        write!(
            f,
            "{HELP_IN_EVIDENCE}{} exists outside the simulation: to let the node read it, {advice}",
            first.display()
        )
    }
}
