//! What differs between a replay and the run that its timeline file records: flags, images and files.

use crate::files::files_read::Files;
use crate::files::timeline::{CoreFile, Origin};

/// Further changes of inputs are only counted.
const SHOWN: usize = 10;

/// The differences, in phrases.
pub(crate) struct Changes {
    pub(crate) flags: Option<String>,
    /// Of the inputs that the program names, and then of the files that the run has read.
    pub(crate) inputs: Vec<String>,
}

impl Changes {
    /// `files` are those of the replay. A file without checksums says nothing about them. `recorded_flags` are those of the
    /// file without secrets, if the user has given further ones.
    pub(crate) fn new(
        saved: &CoreFile,
        origin: &Origin,
        recorded_flags: Option<&[String]>,
        files: &Files,
    ) -> Self {
        let mut inputs =
            if saved.inputs.is_empty() { Vec::new() } else { origin.inputs.changes_since(&saved.inputs) };
        if !saved.files_read.is_empty() {
            inputs.extend(files.changes_since(&saved.files_read));
        }
        let shown = |words: &[String]| {
            if words.is_empty() { "none".to_owned() } else { format!("`{}`", words.join(" ")) }
        };
        let flags = recorded_flags.filter(|recorded| *recorded != origin.arguments).map(|recorded| {
            format!("the flags have changed (was {}, is {})", shown(recorded), shown(&origin.arguments))
        });
        Self { flags, inputs }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.flags.is_none() && self.inputs.is_empty()
    }

    pub(crate) fn lines(&self) -> Vec<String> {
        let more = self.inputs.len().checked_sub(SHOWN).filter(|more| *more > 0);
        let more = more.map(|more| format!("and {more} more; `--json FILE` lists all"));
        let all = self.flags.iter().chain(self.inputs.iter().take(SHOWN)).chain(&more);
        all.map(|change| format!("note: {change}")).collect()
    }
}
