//! The real files that a command sees: its repository, and the folders that its arguments and variables name, such as `HOME`.
//!
//! They are working copies at their real paths, and the checkout may also have an [`Alias`]. Only the system's folders are read-only.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use sim_process::Process;
use sim_process::copy_rules::{AddedFile, CopyRules};

use super::alias::Alias;
use super::builds::Step;
use super::cargo_settings;
use super::recording::{GO_BUILD, Recording, SAVED};
use faultrun_common::Programs;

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
/// `CARGO_TARGET_TMPDIR`, within a build folder.
const OF_CARGO_TESTS: &str = "tmp";

#[derive(Clone)]
pub(super) struct View {
    copied: BTreeSet<PathBuf>,
    readable: BTreeSet<PathBuf>,
    /// They exist in the node in any case.
    writable: Vec<PathBuf>,
    temporary: Option<PathBuf>,
    /// The real folder behind [`GO_BUILD`].
    pub(super) go_build: Option<PathBuf>,
    pub(super) alias: Option<Alias>,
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
            alias: Alias::of(recording),
            recording: recording.clone(),
            added: Vec::new(),
        };
        let is_root = |above: &&Path| {
            [".git", "Cargo.lock", "go.mod", "pyproject.toml", "package.json"]
                .iter()
                .any(|it| above.join(it).exists())
        };
        for root in folder.ancestors().filter(is_root) {
            view.add(root);
            // Without a repository, the alias would show only a part of the project.
            view.alias.take_if(|alias| recording.root.is_none() && root != alias.real);
        }
        for path in reads {
            folder
                .join(path)
                .metadata()
                .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
            view.readable.insert(folder.join(path));
            view.keep_reachable(folder, path);
        }
        let mut programs = Programs::new(folder, &[])?;
        programs.set_path(&mut environment.clone());
        if view.go_build.is_none() {
            programs.read_program(program);
            view.add(program);
        }
        if let Some(top) = sim_runtime::cargo::folder_of_tests(program).and_then(|it| it.ancestors().nth(2)) {
            view.add_build_folder(&top.join(OF_CARGO_TESTS));
        }
        for part in programs.readable {
            for source in editable_installs(&part) {
                view.add(&source);
                // Python would find each module under two paths.
                view.alias.take_if(|alias| source.starts_with(&alias.real));
            }
            view.add(&part);
        }
        view.add_named(&command.words[1..], command);
        for path in cargo_settings::paths(command) {
            view.add(&path);
        }

        view.keep_reachable(folder, Path::new(&command.words[0]));
        view.alias.take_if(|alias| {
            let hides_files =
                view.copied.iter().chain(&view.readable).any(|path| path.starts_with(&alias.in_node));
            hides_files || !view.copied.contains(&alias.real) || !may_be_copied(&alias.in_node)
        });
        Ok(view)
    }

    /// Gives up the alias if the relative `path` leads from `folder` out of the checkout, since its neighbours do not move with it.
    fn keep_reachable(&mut self, folder: &Path, path: &Path) {
        let steps_up = path.iter().take_while(|name| *name == "..").count();
        let top = folder.ancestors().nth(steps_up);
        self.alias.take_if(|alias| !top.is_some_and(|top| top.starts_with(&alias.real)));
    }

    /// Shows the paths of a test executable that a tool has built.
    pub(super) fn add_step(&mut self, step: &Step) {
        self.add(&step.folder);
        self.add_named(&step.words[usize::from(step.words[0].starts_with(GO_BUILD))..], step);
        self.add_named(&step.runner, step);
    }

    /// Shows a folder in which a tool keeps its build. Tests write there, so it is a copy even among the system's folders.
    pub(super) fn add_build_folder(&mut self, folder: &Path) {
        // The subfolder counts if other programs share the folder itself.
        for folder in [folder, &folder.join(OF_CARGO_TESTS)].into_iter().filter(|folder| folder.is_dir()) {
            self.add(folder);
            let is_own = |real: &PathBuf| {
                may_be_copied(real) && !SHARED.iter().chain(&INSTALLED).any(|other| real == Path::new(other))
            };
            if let Some(real) = folder.canonicalize().ok().filter(is_own) {
                self.readable.remove(&real);
                self.copied.insert(real);
            }
        }
    }

    /// They replace the real files at their paths.
    pub(super) fn add_files(&mut self, files: impl IntoIterator<Item = (PathBuf, AddedFile)>) {
        for (path, file) in files {
            self.added.push((self.real_path(&path), file));
        }
    }

    /// The real path of a file of the node.
    pub(super) fn real_path(&self, path: &Path) -> PathBuf {
        self.alias.as_ref().map_or_else(|| path.to_owned(), |alias| alias.real_path(path))
    }

    /// Shows the paths in `words` and in the variables of `step`.
    fn add_named(&mut self, words: &[String], step: &Step) {
        let texts = words.iter().chain(step.environment.values());
        let parts = texts.flat_map(|text| text.split([':', '=', ',']));
        for word in parts.flat_map(|part| part.split([' ', '"', '\'', ';']).chain([part])) {
            if word.starts_with('/') || word.starts_with("..") {
                self.add(&step.folder.join(word));
                self.keep_reachable(&step.folder, Path::new(word));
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
        let mut copies =
            BTreeMap::from_iter(self.copied.iter().filter(is_outermost).map(|real| (real, real)));
        if let Some(Alias { real, in_node }) = &self.alias {
            copies.remove(real);
            copies.insert(in_node, real);
            // The scripts of a virtual environment name the real path. A second copy there would change the numbers of all
            // later inodes, and so the order in which folders list them.
            process = process.reads(real);
        }

        for (in_node, real) in copies {
            process = process.working_copy(in_node, real, rules.clone());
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
