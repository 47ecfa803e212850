//! Lets the real `go`, `cargo` or `uv` build the present code.
//!
//! Invariant: the tool gets the variables of the present shell, and none of a timeline.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use faultrun_common::native::{Tool, TrustedFolder};
use sim_runtime::rng::hash_name;

use super::Step;
use super::arguments::{Build, cargo_arguments_of_nextest};
use super::cargo::{self, BuiltTests, Executable};
use super::starts::{self, RUNNER, unwritable};
use super::tool::{capture, run};
use crate::recording::{GO_BUILD, create_saved, trusted};
use crate::variables;
use faultrun_common::Words;

/// The commands that this process has built, by their folder and their words.
static DONE: Mutex<BTreeMap<(PathBuf, Words), Built>> = Mutex::new(BTreeMap::new());

/// The result of a build.
#[derive(Clone, Default)]
pub(crate) struct Built {
    /// Their variables are those that the tool would have had, before [`Built::steps`].
    steps: Vec<Step>,
    /// The [`Executable::id`] of each step that cargo has built. Those come first.
    ids: Vec<String>,
    /// The folders in which cargo keeps its build.
    pub(crate) folders: Vec<PathBuf>,
    /// The real folder behind [`GO_BUILD`].
    pub(crate) go_build: Option<PathBuf>,
}

/// Builds `command`, unless this process has done so. `None` if it is not one of the known tools.
pub(crate) fn build(command: &Step) -> Result<Option<Built>, String> {
    let Some(tool) = Build::of(&command.words) else { return Ok(None) };
    let key = (command.folder.clone(), command.words.clone());
    let mut done = DONE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(built) = done.get(&key) {
        return Ok(Some(built.clone()));
    }

    let folder = &trusted(&command.folder)?;
    let built = match tool {
        Build::Go(arguments) => of_go(&arguments, folder)?,
        Build::Cargo(arguments) => {
            let BuiltTests { executables, doc_tests, folders } = cargo::build(&arguments, folder)?;
            let (ids, mut steps): (_, Vec<_>) = executables.into_iter().map(|it| (it.id, it.step)).unzip();
            steps.extend(doc_tests);
            Built { steps, ids, folders, go_build: None }
        }
        Build::Nextest(arguments) => {
            cargo::build_with_nextest(&arguments, folder)?;
            Built { folders: cargo::build_folders(folder)?, ..Built::default() }
        }
        Build::Uv(arguments) => run(Tool::on_path("uv").args(arguments), folder).map(|_| Built::default())?,
    };
    Ok(Some(done.entry(key).or_insert(built).clone()))
}

/// The test executables that `cargo nextest run` has built for `command`, as cargo would start them. Empty if cargo lacks one of its flags.
pub(crate) fn executables_of_nextest(command: &Step) -> Result<Vec<Executable>, String> {
    let Some(words) = cargo_arguments_of_nextest(&command.words) else { return Ok(Vec::new()) };
    let of_cargo = Step { words, ..command.clone() };

    let built = build(&of_cargo)?.unwrap_or_default();
    let steps = built.steps(&of_cargo);
    Ok(built.ids.into_iter().zip(steps).map(|(id, step)| Executable { id, step }).collect())
}

impl Built {
    /// What a run starts in place of `command`. Each step has its variables, and those that the tool sets.
    pub(crate) fn steps(&self, command: &Step) -> Vec<Step> {
        let shell = variables::of_shell();
        let with_variables = |step: &Step| {
            let mut environment = command.environment.clone();
            for (name, value) in
                step.environment.iter().filter(|(name, value)| shell.get(*name) != Some(value))
            {
                // A tool puts its folders before those of the user.
                let added = shell.get(name).and_then(|old| value.strip_suffix(&format!(":{old}")));
                let joined = added.zip(environment.get(name)).map(|(added, own)| format!("{added}:{own}"));
                environment.insert(name.clone(), joined.unwrap_or_else(|| value.clone()));
            }
            Step { environment, ..step.clone() }
        };
        if self.steps.is_empty() {
            vec![command.clone()]
        } else {
            self.steps.iter().map(with_variables).collect()
        }
    }
}

fn of_go(arguments: &[String], folder: &TrustedFolder) -> Result<Built, String> {
    let runner = runner_of_go(&capture(Tool::on_path("go").args(["env", "GOFLAGS"]), folder)?.stdout);

    // This flag takes precedence over `GOFLAGS` for each package, and `arguments` cannot have another.
    let mut command = Tool::on_path("go");
    command.args(["test", "-exec", &RUNNER.join(" ")]).args(arguments);

    let name = format!("go-{:08x}", hash_name(&arguments.join(" ")) as u32);
    let real = create_saved(folder).map_err(|error| unwritable(&error))?.join(name);
    let mut steps = Vec::new();
    starts::note(&mut command, folder, |mut step, noted| {
        let name = Path::new(&step.words[0]).file_name().unwrap_or_default();
        let within = Path::new(&steps.len().to_string()).join(name);
        fs::create_dir_all(real.join(steps.len().to_string()))?;
        fs::rename(noted.join("program"), real.join(&within))?;

        step.words[0] = Path::new(GO_BUILD).join(within).to_string_lossy().into_owned();
        // Only then does it tell skipped tests from passed ones.
        step.words.insert(1, "-test.v=true".to_owned());
        steps.push(Step { runner: runner.clone(), ..step });
        Ok(())
    })?;
    Ok(Built { go_build: (!steps.is_empty()).then_some(real), steps, ..Built::default() })
}

/// The value of `-exec` in the text of `GOFLAGS`.
fn runner_of_go(flags: &str) -> Words {
    let flags = shlex::split(flags).unwrap_or_default();
    let value = flags.iter().rev().find_map(|flag| flag.trim_start_matches('-').strip_prefix("exec="));
    starts::within_run(&value.and_then(shlex::split).unwrap_or_default())
}
