//! The real files that a command sees: its repository, and the folders that its arguments and variables name, such as `HOME`.
//!
//! They are working copies at their real paths. Only the system's folders are read-only.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use sim_process::Process;
use sim_process::copy_rules::{AddedFile, CopyRules};

use super::builds::Step;
use super::recording::{GO_BUILD, Recording, SAVED};
use crate::file::Programs;

/// Installed software, and the settings that runtimes need.
const INSTALLED: [&str; 9] = [
    "/usr",
    "/opt",
    "/nix/store",
    "/snap",
    "/etc/ssl",
    "/etc/os-release",
    "/etc/mime.types",
    "/etc/protocols",
    "/etc/services",
];
const READ_ONLY: [&str; 3] = ["/usr", "/etc", "/nix"];
/// The node has its own.
const GENERATED: [&str; 3] = ["/proc", "/sys", "/dev"];
/// Other programs keep changing them, so only their named entries are shown.
const SHARED: [&str; 7] = ["/", "/etc", "/home", "/run", "/tmp", "/var", "/var/tmp"];

#[derive(Clone)]
pub(super) struct View {
    copied: BTreeSet<PathBuf>,
    readable: BTreeSet<PathBuf>,
    /// They exist in the node in any case.
    writable: Vec<PathBuf>,
    temporary: Option<PathBuf>,
    /// The real folder behind [`GO_BUILD`].
    pub(super) go_build: Option<PathBuf>,
    recording: Recording,
    added: Vec<(PathBuf, AddedFile)>,
}

impl View {
    pub(super) fn new(
        recording: &Recording,
        program: &Path,
        command: &Step,
        reads: &[PathBuf],
    ) -> Result<Self, String> {
        let Step { folder, environment, .. } = command;
        let named = |name| environment.get(name).map(PathBuf::from).filter(|path| may_be_copied(path));
        let mut view = Self {
            copied: may_be_copied(folder).then(|| folder.clone()).into_iter().collect(),
            readable: INSTALLED.map(PathBuf::from).into(),
            writable: ["HOME", "TMPDIR"].into_iter().filter_map(named).collect(),
            temporary: named("TMPDIR"),
            go_build: recording.go_build.clone(),
            recording: recording.clone(),
            added: Vec::new(),
        };
        let is_root = |above: &&Path| {
            [".git", "Cargo.lock", "go.mod", "pyproject.toml", "package.json"]
                .iter()
                .any(|it| above.join(it).exists())
        };
        folder.ancestors().filter(is_root).for_each(|root| view.add(root));
        for path in reads {
            folder
                .join(path)
                .metadata()
                .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
            view.readable.insert(folder.join(path));
        }
        let mut programs = Programs::new(folder, &[])?;
        programs.set_path(&mut environment.clone());
        if view.go_build.is_none() {
            programs.read_program(program);
            view.add(program);
        }
        for part in programs.readable {
            editable_installs(&part).iter().for_each(|source| view.add(source));
            view.add(&part);
        }
        view.add_named(&command.words[1..], command);
        Ok(view)
    }

    /// Shows the paths of a test executable that a tool has built.
    pub(super) fn add_step(&mut self, step: &Step) {
        self.add(&step.folder);
        self.add_named(&step.words[usize::from(step.words[0].starts_with(GO_BUILD))..], step);
    }

    /// They replace the real files at their paths.
    pub(super) fn add_files(&mut self, files: impl IntoIterator<Item = (PathBuf, AddedFile)>) {
        self.added.extend(files);
    }

    /// Shows the paths in `words` and in the variables of `step`.
    fn add_named(&mut self, words: &[String], step: &Step) {
        let texts = words.iter().chain(step.environment.values());
        let parts = texts.flat_map(|text| text.split([':', '=', ',']));
        for word in parts.flat_map(|part| part.split([' ', '"', '\'', ';']).chain([part])) {
            if word.starts_with('/') || word.starts_with("..") {
                self.add(&step.folder.join(word));
            }
        }
    }

    /// A file stands for its folder: a script has modules beside it, and a report does not exist yet.
    fn add(&mut self, path: &Path) {
        let folder = if path.is_dir() { path } else { path.parent().unwrap_or(path) };
        let Ok(real) = folder.canonicalize() else { return };
        if SHARED.iter().any(|shared| real == Path::new(shared)) || self.temporary.as_deref() == Some(folder)
        {
            self.readable.extend((path.is_file() && real != Path::new("/etc")).then(|| path.to_owned()));
        } else if may_be_copied(&real) {
            let is_read_only = READ_ONLY.iter().any(|system| real.starts_with(system));
            // That shows the links on the way to it, too.
            self.readable.extend((is_read_only || real != folder).then(|| folder.to_owned()));
            self.copied.extend((!is_read_only).then_some(real));
        }
    }

    /// The rules for all its runs.
    pub(super) fn rules(&self) -> Arc<CopyRules> {
        let recording = &self.recording;
        Arc::new(CopyRules {
            is_listed: Box::new(listing_filter(recording)),
            modified: recording.date.map(|_| recording.file_times.for_runs(recording.checkout())),
            added: self.added.iter().cloned().collect(),
        })
    }

    pub(super) fn apply(&self, mut process: Process, rules: &Arc<CopyRules>) -> Process {
        let is_outermost =
            |path: &&PathBuf| !path.ancestors().skip(1).any(|above| self.copied.contains(above));
        for folder in self.copied.iter().filter(is_outermost) {
            process = process.working_copy(folder, folder, rules.clone());
        }
        if let Some(real) = &self.go_build {
            let unlisted =
                CopyRules { is_listed: Box::new(|_| false), modified: None, added: Default::default() };
            process = process.working_copy(GO_BUILD, real, Arc::new(unlisted));
        }
        process = self.writable.iter().fold(process, Process::initial_folder);
        self.readable.iter().fold(process, Process::reads)
    }
}

fn may_be_copied(folder: &Path) -> bool {
    folder.is_absolute() && folder.parent().is_some() && !GENERATED.iter().any(|own| folder.starts_with(own))
}

/// Leaves out the entries that the working folder has gained since the recording. A fix may add a module, though, which Python
/// finds only in the listing.
fn listing_filter(Recording { folder, names, .. }: &Recording) -> impl Fn(&Path) -> bool + use<> {
    let (folder, names) = (folder.clone(), names.clone());
    move |path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_new = path.parent() == Some(&folder) && !names.contains(&*name);
        name != SAVED && (!is_new || name.ends_with(".py") || path.join("__init__.py").exists())
    }
}

/// The paths that `pip install -e` has noted in the `lib` of an installation of Python.
fn editable_installs(lib: &Path) -> Vec<PathBuf> {
    let lib = glob::Pattern::escape(&lib.to_string_lossy());
    let find =
        |name| glob::glob(&format!("{lib}/python*/site-packages/{name}")).into_iter().flatten().flatten();
    let mut paths = Vec::new();
    for file in ["*.pth", "__editable__*finder.py"].into_iter().flat_map(find) {
        let text = fs::read_to_string(file).unwrap_or_default();
        paths.extend(text.split(['\n', '\'']).filter(|part| part.starts_with('/')).map(PathBuf::from));
    }
    paths
}
