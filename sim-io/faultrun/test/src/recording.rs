//! All that a timeline needs from the shell that started a command, so that any other shell can repeat its run.

use std::collections::BTreeSet;
use std::env::split_paths;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::SystemTime;
use std::{fs, io};

use faultrun_common::native::{self, TrustedFolder};
use serde::{Deserialize, Serialize};
use sim_cli::internal::files::is_output;
use sim_cli::internal::out::print_error;
use sim_runtime::rng::hash_bytes;

use super::checkout::root_of;
use super::file_times::FileTimes;
use super::go::{self, GoBuild};
use super::placeholders;
use super::suite::Suite;
use super::variables::{self, Variables};
use crate::names;
use faultrun_common::{Environment, Words};
use faultrun_common::{Programs, is_program, secrets_of_command};

/// The folder for timelines and their programs.
pub(super) const SAVED: &str = ".faultrun";

/// Where the node has the folder in which `go test` has built its program. The real name is new each time.
pub(super) const GO_BUILD: &str = "/tmp/go-build";

/// All recordings of this process have the same date. So does a command that is repeated soon, which then saves no second file.
static STARTED: LazyLock<u64> = LazyLock::new(|| {
    (SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() + 1).next_multiple_of(3_600)
});

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Recording {
    /// The working folder.
    pub(super) folder: PathBuf,
    /// The top folder of its repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) root: Option<PathBuf>,
    /// The path of the checkout in which the failure was found, if this is another one. The command still sees that path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) first_checkout: Option<PathBuf>,
    #[serde(skip)]
    pub(super) moved_from: Option<PathBuf>,
    /// The entries that it had. Python and test runners list it, so a new log file would change their runs.
    pub(super) names: BTreeSet<String>,
    /// The end of the real hour, in seconds since 1970. Without it, runs start in 2020, and all files are from then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) date: Option<u64>,
    #[serde(default, skip_serializing_if = "FileTimes::is_empty")]
    pub(super) file_times: FileTimes,
    pub(super) variables: Variables,
    /// Whether it has only the settings of tools.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_lean: bool,
    /// The variables that stand in the command as `${NAME}`, since they are secrets.
    quoted: Vec<String>,
    /// The folder of the program that a version manager has chosen. Its shim would start dozens of processes in each run.
    pub(super) first_on_path: Option<String>,
    /// The real folder behind [`GO_BUILD`].
    pub(super) go_build: Option<PathBuf>,
    /// How to build the program there again. Without it, that folder has a copy of the old build.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) go_test: Option<GoBuild>,
    /// The hash of the shape of the failure that the timeline is about. A run with that failure reports no other.
    pub(super) focus: Option<u64>,
    /// Whether that is a documentation test of Rust, which other seeds than the first would leave out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_about_doc_test: bool,
    /// Has no effect. It is kept so that a stored recording is written back as it was read.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    sees_tokio: bool,
    /// The tests of the search that has found the failure. Without them, a run looks for them first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) suite: Option<Suite>,
}

impl Recording {
    /// Records this process, and changes `words` to the form for a timeline.
    pub(super) fn new(words: &mut Words) -> Result<Self, String> {
        let unreadable = |error| format!("cannot read the current folder: {error}");
        let (folder, shell) = (std::env::current_dir().map_err(unreadable)?, variables::of_shell());
        if folder.to_str().is_none() {
            return Err("the path of the current folder is not UTF-8".to_owned());
        }
        let entries = fs::read_dir(&folder).map_err(unreadable)?.flatten();
        let names = entries.filter(|entry| !is_own(&entry.path()));
        let masked = |error: String| secrets_of_command(words, &shell).masked(&error).into_owned();
        let program = find_program(&words[0], &folder, &shell).map_err(masked)?;
        let go_build = program.parent().filter(|_| is_of_go_test(&program)).map(Path::to_owned);
        if let Some(real) = &go_build {
            replace(words, &real.to_string_lossy(), GO_BUILD);
        }
        let quoted = placeholders::take_variables(words, &shell);
        placeholders::take_others(words, &shell);
        Ok(Self {
            names: names.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect(),
            date: Some(*STARTED),
            file_times: FileTimes::default(),
            variables: Variables::record(&shell),
            quoted,
            first_on_path: None,
            go_test: go_build.as_ref().and_then(|_| GoBuild::of_parent()),
            go_build,
            is_lean: false,
            root: root_of(&folder).map(Path::to_owned),
            focus: None,
            is_about_doc_test: false,
            sees_tokio: true,
            suite: None,
            first_checkout: None,
            moved_from: None,
            folder,
        })
    }

    /// If the program `name` is a shim of one of the user's version managers, asks that which version it selects.
    pub(super) fn select_version(&mut self, name: &str) {
        let shim = find_program(name, &self.folder, &variables::of_shell()).ok();
        let chosen = shim.and_then(|shim| Programs::new(&self.folder, &[]).ok()?.behind_shim(&shim));
        self.first_on_path = chosen.and_then(|program| Some(program.parent()?.to_str()?.to_owned()));
    }

    /// The top folder of the project.
    pub(super) fn checkout(&self) -> &Path {
        self.root.as_deref().unwrap_or(&self.folder)
    }

    /// The same without the variables that tools do not read.
    pub(super) fn lean(&self) -> Self {
        Self { variables: self.variables.lean(&self.quoted), is_lean: true, ..self.clone() }
    }

    /// Reads the text in a timeline. If its folder is gone, and no checkout was found for it, the current one takes its place in all paths.
    pub(super) fn parse(text: &str) -> serde_json::Result<Self> {
        let recorded: Self = serde_json::from_str(text)?;
        if recorded.date.is_some_and(|date| date > u32::MAX.into()) {
            return Err(serde::de::Error::custom("the date is after the year 2106"));
        }
        if !recorded.folder.is_absolute() {
            return Err(serde::de::Error::custom("the folder is not an absolute path"));
        }
        if recorded.folder.is_dir() {
            return Ok(recorded);
        }
        let [old, new] =
            [&recorded.folder, &std::env::current_dir().unwrap_or_default()].map(serde_json::to_string);
        let mut moved: Self =
            serde_json::from_str(&text.replace(old?.trim_matches('"'), new?.trim_matches('"')))?;

        if recorded.checkout() == recorded.folder {
            moved.first_checkout.get_or_insert_with(|| recorded.folder.clone());
        }
        moved.variables.take_tools_from(&variables::of_shell(), &moved.folder);
        Ok(Self { moved_from: Some(recorded.folder), ..moved })
    }

    /// Gives `words` their secrets back, and returns the environment.
    pub(super) fn restore(&self, words: &mut Words, set: &Environment) -> Result<Environment, String> {
        let shell = variables::of_shell();
        let given = shell.clone().into_iter().chain(set.clone()).collect();
        let restored = placeholders::put_back(words, &self.quoted, &given);
        // `replay --plan` runs nothing.
        if !native::is_only_reading() {
            restored?;
        }

        let mut environment = self.variables.restore(&shell);

        let is_missing =
            !words[0].contains('/') && find_program(&words[0], &self.folder, &environment).is_err();
        if let Some((recorded, present)) = environment.get_mut("PATH").zip(shell.get("PATH")) {
            variables::complete_path(recorded, present, is_missing);
        }
        if let Some((first, path)) = self.first_on_path.as_ref().zip(environment.get_mut("PATH")) {
            *path = format!("{first}:{path}");
        }
        environment.extend(set.clone());
        environment.entry("HOME".to_owned()).or_insert(sim_process::HOME.to_owned());
        if let Some(old) = &self.moved_from {
            replace(words, &old.to_string_lossy(), &self.folder.to_string_lossy());
        }
        Ok(environment)
    }

    /// Returns the real path of the program that the command has as `name`. That of a saved Go test is built again.
    pub(super) fn real_program(&self, name: &str) -> Result<String, String> {
        let Some(build) = &self.go_build else { return Ok(name.to_owned()) };
        let real = name.replacen(GO_BUILD, &build.to_string_lossy(), 1);
        let saved = self.folder.join(SAVED);
        if !build.starts_with(&saved) {
            return Ok(real);
        }

        let Some(test) = &self.go_test else {
            print_error(
                "warning: this timeline runs a saved copy of the old build, and not the present code",
            );
            return Ok(real);
        };
        // The file may come from a stranger, so it does not choose where the program is written.
        let folder = saved.join(test.folder_name());
        let program = folder.join(Path::new(name).file_name().unwrap_or_default());
        if *build != folder || program != Path::new(&real) {
            return Err(format!("the program of a Go test cannot be `{}`", real.escape_debug()));
        }

        let package = trusted(&self.folder)?;
        let created = create_saved(&package).and_then(|_| fs::create_dir_all(build));
        created.map_err(|error| format!("cannot write {}: {error}", saved.display()))?;
        test.renew(&package, &program).map(|()| real)
    }

    /// Creates the folder for timelines, with a copy of `program` if `go test` will remove that.
    pub(super) fn make_lasting(&mut self, program: &Path) -> io::Result<()> {
        let saved = create_saved(&trusted(&self.folder).map_err(io::Error::other)?)?;
        if let Some((build, name)) = self.go_build.as_mut().zip(program.file_name()) {
            let real = build.join(name);
            *build = saved.join(match &self.go_test {
                Some(test) => test.folder_name(),
                None => format!("{:016x}", hash_bytes(0, &fs::read(&real)?)),
            });
            fs::create_dir_all(&build)?;
            // A replay may be running an earlier copy.
            let unfinished = tempfile::NamedTempFile::new_in(&build)?.into_temp_path();
            fs::copy(real, &unfinished)?;
            unfinished.persist(build.join(name))?;
            go::note_as_current(&build.join(name));
        }
        Ok(())
    }
}

/// Checks that a build may run and write in `folder`. A build runs programs of its project, so a timeline must not choose that.
pub(super) fn trusted(folder: &Path) -> Result<TrustedFolder, String> {
    TrustedFolder::check(folder).ok_or_else(|| {
        let folder = folder.display();
        format!("the command builds {folder} outside the simulation; if you trust that project, start faultrun there")
    })
}

/// Creates the folder for timelines and their programs, and returns it.
pub(super) fn create_saved(folder: &TrustedFolder) -> io::Result<PathBuf> {
    let saved = folder.path().join(SAVED);
    if !saved.exists() {
        fs::create_dir_all(&saved)?;
        fs::write(saved.join(".gitignore"), "*\n")?;
    }
    Ok(saved)
}

/// The file that a shell in `folder` starts for `name`.
pub(super) fn find_program(name: &str, folder: &Path, environment: &Environment) -> Result<PathBuf, String> {
    let path =
        if name.contains('/') { "" } else { environment.get("PATH").map_or("/bin:/usr/bin", String::as_str) };
    let mut candidates = split_paths(path).map(|programs| folder.join(programs).join(name));
    candidates.find(|file| is_program(file)).ok_or_else(|| {
        let why = match (name.contains('/'), folder.join(name).exists()) {
            (false, _) => "is not on the PATH",
            (true, false) => "does not exist",
            (true, true) => "is not an executable file",
        };
        format!("the command cannot start: `{}` {why}", name.escape_debug())
    })
}

/// As in `/tmp/go-build123/b001/pool.test`.
pub(super) fn is_of_go_test(program: &Path) -> bool {
    program.iter().nth_back(2).is_some_and(|name| name.as_encoded_bytes().starts_with(b"go-build"))
}

/// Whether faultrun has written it, or only faultrun reads it.
fn is_own(path: &Path) -> bool {
    let may_be_output = path.extension().is_some_and(|end| end == "json" || end == "html")
        && path.metadata().is_ok_and(|file| (1..16 << 20).contains(&file.len()));
    path.ends_with(SAVED)
        || path.ends_with(names::KNOWN_FILE)
        || (may_be_output || path.is_dir()) && is_output(path)
}

fn replace(words: &mut Words, old: &str, new: &str) {
    words.iter_mut().for_each(|word| *word = word.replace(old, new));
}
