//! The state of one reading of a cluster's files: its limits, the files that it has opened, and its notes.
//!
//! Invariants: every file is opened here, and thereby becomes an input of the runs. Whatever can make the work larger than the
//! text, such as an alias, a variable or an `include`, is counted with [`Reading::spend`].

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeSet;
use std::fmt::Display;
use std::io::Read;
use std::path::{Path, PathBuf};

use faultrun_common::Candidates;

use super::problem::{Problem, Result};
use super::variables::Environment;
use crate::model::names::ProjectName;

pub(crate) const MAX_FILE_BYTES: usize = 256 << 10;

/// Half a million values, which is five times Compose's own limit for a file.
const MAX_EXPANDED_BYTES: usize = 32 << 20;
/// What a value counts besides its text; about its size in memory.
pub(crate) const VALUE_BYTES: usize = 64;
/// What a file counts besides its text, so that some thousands can be opened.
const OPEN_BYTES: usize = 4 << 10;

#[derive(Default)]
pub(crate) struct Reading {
    /// From `--set`.
    pub(crate) set: Environment,
    pub(crate) process: Environment,
    /// The folder of the images. `None`: that of the user.
    pub(crate) cache: Option<PathBuf>,
    /// All variables that were looked up.
    pub(crate) asked: RefCell<BTreeSet<String>>,
    /// Those that had no value and no default.
    pub(crate) unset: RefCell<BTreeSet<String>>,
    pub(crate) inputs: RefCell<BTreeSet<PathBuf>>,
    /// See [`Cluster::secrets`](crate::model::cluster::Cluster::secrets).
    pub(crate) secrets: RefCell<BTreeSet<PathBuf>>,
    pub(in crate::file) candidates: RefCell<Candidates>,
    /// Known once the files are parsed.
    pub(crate) project_name: OnceCell<ProjectName>,
    notes: RefCell<Vec<String>>,
    spent_bytes: Cell<usize>,
}

impl Reading {
    pub(crate) fn new(set: Environment, process: Environment, cache: Option<PathBuf>) -> Self {
        Self { set, process, cache, ..Self::default() }
    }

    pub(crate) fn spend(&self, bytes: usize, place: &dyn Display) -> Result<()> {
        self.spent_bytes.set(self.spent_bytes.get().saturating_add(bytes));
        if !self.is_exhausted() {
            return Ok(());
        }
        let cause = format!("the cluster expands to more than {} MiB", MAX_EXPANDED_BYTES >> 20);
        Err(Problem::new(place, cause, "repeat less with aliases, `<<`, variables, `extends` and `include`"))
    }

    pub(crate) fn is_exhausted(&self) -> bool {
        self.spent_bytes.get() > MAX_EXPANDED_BYTES
    }

    pub(crate) fn note(&self, note: String) {
        self.notes.borrow_mut().push(note);
    }

    /// Each note once, in their order.
    pub(crate) fn take_notes(&self) -> Vec<String> {
        let mut seen = BTreeSet::new();
        self.notes.take().into_iter().filter(|note| seen.insert(note.clone())).collect()
    }

    pub(crate) fn project_name(&self) -> Option<&str> {
        let name = self.project_name.get()?;
        if name.is_of_folder {
            self.note("$COMPOSE_PROJECT_NAME is the name of the folder; add `name` to get the same runs in any folder".into());
        }
        Some(&name.text)
    }

    /// The contents of `file` without a byte order mark, in UTF-8 if they were in UTF-16. `named_at` is `None` for a file of the
    /// command line, or one that is read by default.
    pub(crate) fn open(&self, file: &Path, named_at: Option<&dyn Display>) -> Result<Vec<u8>> {
        let bytes = self.read(file, named_at, MAX_FILE_BYTES)?;
        self.spend(OPEN_BYTES + bytes.len(), named_at.unwrap_or(&shown(file).display()))?;
        Ok(bytes)
    }

    /// For a file whose reader has limits of its own.
    pub(crate) fn large_text(&self, file: &Path, named_at: &dyn Display, max_bytes: usize) -> Result<String> {
        Ok(String::from_utf8_lossy_owned(self.read(file, Some(named_at), max_bytes)?))
    }

    fn read(&self, file: &Path, named_at: Option<&dyn Display>, max_bytes: usize) -> Result<Vec<u8>> {
        let error = |why: &dyn Display| unreadable(file, why, named_at);
        let mut bytes = Vec::new();
        std::fs::File::open(file)
            .and_then(|file| file.take(max_bytes as u64 + 1).read_to_end(&mut bytes))
            .map_err(|why| error(&why))?;
        if bytes.len() > max_bytes {
            return Err(error(&format_args!("it is larger than {} KiB", max_bytes >> 10)));
        }
        self.inputs.borrow_mut().insert(file.to_owned());
        // The caller reports other encodings.
        let bytes = sim_cli::internal::files::decode(&bytes).map_or(bytes, String::into_bytes);
        if bytes.contains(&0) { Err(error(&NOT_TEXT)) } else { Ok(bytes) }
    }

    pub(crate) fn text(&self, file: &Path, named_at: Option<&dyn Display>) -> Result<String> {
        String::from_utf8(self.open(file, named_at)?).map_err(|_| unreadable(file, &NOT_TEXT, named_at))
    }
}

const NOT_TEXT: &str = "it is not text in UTF-8";

pub(crate) fn unreadable(file: &Path, why: &dyn Display, named_at: Option<&dyn Display>) -> Problem {
    let cause = format!("cannot read {}: {why}", shown(file).display());
    match named_at {
        Some(place) => Problem::new(place, cause, "a relative path starts at the folder of the cluster file"),
        None => Problem::without_place(
            cause,
            "name a cluster file with `-f FILE`, or write an example with `faultrun init`",
        ),
    }
}

/// The name of a file in messages.
pub(crate) fn shown(file: &Path) -> &Path {
    std::env::current_dir().ok().and_then(|here| file.strip_prefix(here).ok()).unwrap_or(file)
}
