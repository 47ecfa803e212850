//! A folder of timelines of past failures: the names of its files, and the results of their runs.
//!
//! Not here: running them (`command/campaign/corpus.rs`).

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sim_runtime::rng::hash_bytes;
use sim_runtime::verdict::Category;

use super::stored::NoteStarts;
use crate::seed_or_file::is_json;
use crate::status::Error;

/// A timeline file whose run was not a pass.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailedFile {
    /// The file.
    pub file: PathBuf,
    /// The verdict.
    pub verdict: Category,
    /// The first violated property.
    pub property: String,
    /// The evidence.
    pub evidence: String,
    /// Where its notes begin.
    #[serde(default, skip_serializing_if = "NoteStarts::is_implied")]
    pub(crate) note_starts: NoteStarts,
    /// The command that reproduces it.
    pub reproduce: String,
    /// The pattern that marks the failure as known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known: Option<String>,
}

/// A file that is not a valid timeline.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UnreadableFile {
    /// The file.
    pub file: PathBuf,
    /// Why it cannot be run.
    pub error: String,
}

/// The results of the files of a corpus.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(from = "StoredOutcome")]
pub struct CorpusOutcome {
    /// Number of files that were run.
    pub files: u64,
    /// How often the faults that the campaign enables took effect in them.
    #[serde(skip_serializing_if = "is_zero")]
    pub faults: u64,
    /// Files whose run was not a pass, by name.
    pub failures: Vec<FailedFile>,
    /// Files whose failure a search with the same simulator no longer finds, by name.
    pub(crate) fixed: Vec<PathBuf>,
    /// Files that failed with another version of the simulator and do not fail now, by name.
    pub(crate) not_reproduced: Vec<PathBuf>,
    /// Files that could not be run, by name.
    pub(crate) unreadable: Vec<UnreadableFile>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks for it")]
fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// A [`CorpusOutcome`] of any release.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredOutcome {
    files: u64,
    #[serde(default)]
    faults: u64,
    failures: Vec<FailedFile>,
    fixed: Option<Vec<PathBuf>>,
    /// The name of `fixed` in release 97254d4. Releases up to 3337ca0a write both.
    #[serde(default)]
    mended: Vec<PathBuf>,
    #[serde(default)]
    not_reproduced: Vec<PathBuf>,
    #[serde(default)]
    unreadable: Vec<UnreadableFile>,
}

impl From<StoredOutcome> for CorpusOutcome {
    fn from(stored: StoredOutcome) -> Self {
        let StoredOutcome { files, faults, failures, fixed, mended, not_reproduced, unreadable } = stored;
        Self { files, faults, failures, fixed: fixed.unwrap_or(mended), not_reproduced, unreadable }
    }
}

impl CorpusOutcome {
    /// Number of files whose run has a failure that is not known.
    pub fn failed(&self) -> usize {
        self.failures.iter().filter(|failed| failed.verdict.is_failure()).count() - self.known()
    }

    /// Number of files whose run has only known failures.
    pub fn known(&self) -> usize {
        self.failures.iter().filter(|failed| failed.verdict.is_failure() && failed.known.is_some()).count()
    }

    /// Adds the results of other files.
    pub fn merge(&mut self, other: Self) {
        self.files += other.files;
        self.faults = self.faults.saturating_add(other.faults);
        self.failures.extend(other.failures);
        self.failures.sort_unstable();
        self.fixed.extend(other.fixed);
        self.fixed.sort_unstable();
        self.not_reproduced.extend(other.not_reproduced);
        self.not_reproduced.sort_unstable();
        self.unreadable.extend(other.unreadable);
        self.unreadable.sort_unstable();
    }
}

/// The JSON files of a folder, in order of name.
pub(crate) fn files_in(folder: &Path) -> Result<Vec<PathBuf>, Error> {
    let refuse = |error| Error::Read(folder.to_owned(), error);
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder).map_err(refuse)? {
        let file = entry.map_err(refuse)?.path();
        if is_json(&file) {
            files.push(file);
        }
    }
    files.sort_unstable();
    Ok(files)
}

/// The file name for the timeline of a failing seed of a program with these flags.
pub(crate) fn file_name(fingerprint: u64, flags: &[String], seed: u64) -> String {
    let kind = flags.iter().fold(fingerprint, |kind, flag| hash_bytes(kind, flag.as_bytes()));
    format!("{kind:016x}-{seed}.json")
}
