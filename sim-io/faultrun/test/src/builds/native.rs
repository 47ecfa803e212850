//! Lets the real `go`, `cargo` or `uv` build the present code. A script takes the place of each test executable, and notes how the tool
//! would have started it.
//!
//! Invariant: the tool gets the variables of the present shell, and none of a timeline.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Mutex, PoisonError};

use serde_json::Value;
use sim_cli::native::{Tool, TrustedFolder};
use sim_runtime::rng::hash_name;

use super::arguments::{Build, cargo_arguments_of_nextest};
use super::{Step, progress};
use crate::recording::{GO_BUILD, create_saved, trusted};
use crate::variables;
use faultrun_common::{Environment, Words};

/// It has no single quote, since Go splits it as a shell would. Go removes its executables, so they are copied.
const NOTE_START: &str = r#"d=$(mktemp -d "$FAULTRUN_STARTS/XXXXXX") && printf "%s\0" "$(pwd -P)" "$0" "$@" >"$d/words" && cat /proc/$$/environ >"$d/variables" && case $0 in *.test) cp "$0" "$d/program";; esac"#;
const STARTS: &str = "FAULTRUN_STARTS";

/// An error quotes so many lines of the tool.
const MOST_LINES: usize = 20;

/// The commands that this process has built, by their folder and their words.
static DONE: Mutex<BTreeMap<(PathBuf, Words), Built>> = Mutex::new(BTreeMap::new());

/// The result of a build.
#[derive(Clone, Default)]
pub(crate) struct Built {
    /// Their variables are those that the tool would have had, before [`Built::steps`].
    steps: Vec<Step>,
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
        Build::Cargo { own, of_tests, has_doc_tests } => of_cargo(&own, &of_tests, has_doc_tests, folder)?,
        Build::Other(name, arguments) => {
            run(Tool::on_path(name).args(arguments), folder).map(|_| Built::default())?
        }
    };
    Ok(Some(done.entry(key).or_insert(built).clone()))
}

/// The test executables that `cargo nextest run` has built for `command`, as cargo would start them. Empty if cargo lacks one of its flags.
pub(crate) fn executables_of_nextest(command: &Step) -> Result<Vec<Step>, String> {
    let Some(words) = cargo_arguments_of_nextest(&command.words) else { return Ok(Vec::new()) };
    let of_cargo = Step { words, ..command.clone() };

    let Some(built) = build(&of_cargo)?.filter(|built| !built.steps.is_empty()) else {
        return Ok(Vec::new());
    };
    Ok(built.steps(&of_cargo).into_iter().filter(|step| !step.is_doc_tests).collect())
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
    let mut command = Tool::on_path("go");
    command.args(["test", "-exec", &format!("sh -c '{NOTE_START}'")]).args(arguments);

    let name = format!("go-{:08x}", hash_name(&arguments.join(" ")) as u32);
    let real = create_saved(folder).map_err(|error| unwritable(&error))?.join(name);
    let mut steps = Vec::new();
    noting_starts(&mut command, folder, |mut step, noted| {
        let name = Path::new(&step.words[0]).file_name().unwrap_or_default();
        let within = Path::new(&steps.len().to_string()).join(name);
        fs::create_dir_all(real.join(steps.len().to_string()))?;
        fs::rename(noted.join("program"), real.join(&within))?;

        step.words[0] = Path::new(GO_BUILD).join(within).to_string_lossy().into_owned();
        // Only then does it tell skipped tests from passed ones.
        step.words.insert(1, "-test.v=true".to_owned());
        steps.push(step);
        Ok(())
    })?;
    Ok(Built { go_build: (!steps.is_empty()).then_some(real), steps })
}

fn of_cargo(
    own: &[String],
    of_tests: &[String],
    has_doc_tests: bool,
    folder: &TrustedFolder,
) -> Result<Built, String> {
    let mut compile = Tool::on_path("cargo");
    compile.args(["test", "--no-run", "--message-format=json-render-diagnostics"]).args(own);
    let messages = run(&mut compile, folder)?;

    let artifacts =
        Vec::from_iter(messages.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()));

    // A runner for a target's own name takes precedence over any other. Only another target than the host is in the paths.
    let version = run(Tool::on_path("cargo").arg("-vV"), folder)?;
    let host =
        version.lines().find_map(|line| line.strip_prefix("host: ")).ok_or("`cargo -vV` names no host")?;
    let in_paths = artifacts.iter().filter_map(|it| it["executable"].as_str()?.rsplit('/').nth(3));
    let targets = BTreeSet::from_iter(in_paths.filter(|name| name.contains('-')).chain([host]));

    let mut command = Tool::on_path("cargo");
    command.args(["test", "--quiet"]);
    for target in targets {
        command.arg("--config").arg(format!("target.{target:?}.runner = ['sh', '-c', '{NOTE_START}']"));
    }
    command.args(has_doc_tests.then_some("--tests"));
    command
        .args(own.iter().filter(|word| !["--quiet", "-q", "--verbose", "-v"].contains(&word.as_str())))
        .args(of_tests);
    let mut steps = Vec::new();
    noting_starts(&mut command, folder, |mut step, _| {
        // It has come from the flag above.
        step.words.retain(|word| word != "--quiet");
        steps.push(step);
        Ok(())
    })?;

    if has_doc_tests && has_documented_library(&artifacts) && !steps.is_empty() {
        let words = ["cargo", "test", "--doc"]
            .map(str::to_owned)
            .into_iter()
            .chain([own, of_tests].concat())
            .collect();
        steps.push(Step {
            words,
            folder: folder.path().to_owned(),
            environment: Environment::new(),
            is_doc_tests: true,
        });
    }
    Ok(Built { steps, go_build: None })
}

/// Whether a package whose tests cargo has built has a library with documentation tests.
fn has_documented_library(artifacts: &[Value]) -> bool {
    let is_tested = |package: &Value| {
        artifacts.iter().any(|it| it["package_id"] == *package && it["profile"]["test"] == true)
    };
    artifacts.iter().any(|it| it["target"]["doctest"] == true && is_tested(&it["package_id"]))
}

/// Runs `command`, and calls `take` with each start of a test executable and the folder of its notes, in a fixed order.
fn noting_starts(
    command: &mut Tool,
    folder: &TrustedFolder,
    mut take: impl FnMut(Step, &Path) -> std::io::Result<()>,
) -> Result<(), String> {
    let saved = create_saved(folder).map_err(|error| unwritable(&error))?;
    let starts = saved.join(format!("starts-{}", std::process::id()));
    fs::create_dir_all(&starts).map_err(|error| unwritable(&error))?;

    let result = run(command.env(STARTS, &starts), folder).and_then(|_| {
        let mut all = Vec::new();
        for noted in fs::read_dir(&starts).map_err(|error| unwritable(&error))?.flatten() {
            all.push((read_start(&noted.path()).map_err(|error| unwritable(&error))?, noted.path()));
        }

        all.sort_by_key(|(step, _)| {
            (step.folder.clone(), Path::new(&step.words[0]).file_name().map(ToOwned::to_owned))
        });
        all.into_iter().try_for_each(|(step, noted)| take(step, &noted)).map_err(|error| unwritable(&error))
    });
    _ = fs::remove_dir_all(starts);
    result
}

fn read_start(noted: &Path) -> std::io::Result<Step> {
    let list = |name| {
        let bytes = fs::read(noted.join(name))?;
        std::io::Result::Ok(Vec::from_iter(
            String::from_utf8_lossy(&bytes).split_terminator('\0').map(str::to_owned),
        ))
    };
    let mut words = list("words")?;
    let folder = words.remove(0).into();

    let all = list("variables")?;
    let pairs = all.iter().filter_map(|variable| variable.split_once('='));
    let lasting = pairs.filter(|(name, _)| *name != STARTS && !variables::is_volatile(name));
    let environment = lasting.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    Ok(Step { words, folder, environment, is_doc_tests: false })
}

/// Returns its standard output. A terminal shows the tool's own progress.
fn run(command: &mut Tool, folder: &TrustedFolder) -> Result<String, String> {
    const STEP: &str = "building the tests";
    let name = command.name();
    if std::io::stderr().is_terminal() {
        command.stderr(Stdio::inherit());
    }

    let output = sim_cli::watch::renamed(STEP, || progress::wait_for(command.start(folder)?, STEP))
        .map_err(|error| format!("cannot start `{name}` to build the tests: {error}"))?;
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() {
        return Ok(printed);
    }

    let errors = String::from_utf8_lossy(&output.stderr);
    let lines = errors
        .lines()
        .chain(printed.lines().filter(|line| !line.starts_with(['{', '?']) && !line.starts_with("ok ")));
    let telling = lines.skip_while(|line| line.starts_with(' ')).take(MOST_LINES);
    let quoted: String = telling.map(|line| format!("\n  {}", line.replace('\t', " "))).collect();
    Err(format!("`{name}` cannot build the tests{quoted}"))
}

fn unwritable(error: &std::io::Error) -> String {
    format!("cannot keep the test executables in {}: {error}", crate::recording::SAVED)
}
