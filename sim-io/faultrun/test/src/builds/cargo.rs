//! Builds the tests of cargo, and finds out how cargo would start each executable.
//!
//! | command | shows |
//! |---|---|
//! | `cargo test --no-run --message-format=json` | the executables |
//! | `cargo test --no-run --verbose` | the command line of each, with the project's runner |
//! | the same with [`RUNNER`] | that cargo takes this runner for each executable |
//! | the same without `--no-run` | the variables and the folder of each |
//!
//! Invariant: only the last command lacks `--no-run`, and it needs a [`Rehearsed`]. So cargo itself has said what it will start, and no
//! assumption about its configuration decides whether a test runs on the real machine.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use faultrun_common::native::{Tool, TrustedFolder};
use serde::Deserialize;
use sim_runtime::marks::HELP;

use super::Step;
use super::arguments::CargoTest;
use super::starts::{self, RUNNER};
use super::tool::{capture, run};
use faultrun_common::{Environment, Words, is_program};

/// A test executable, as cargo would start it.
#[derive(Clone)]
pub(crate) struct Executable {
    /// Its package, and the kind and the name of its target. A new build keeps these.
    pub(crate) id: String,
    pub(crate) step: Step,
}

impl Executable {
    pub(crate) fn file_name(&self) -> Option<&OsStr> {
        Path::new(&self.step.words[0]).file_name()
    }
}

/// A message of cargo about a compiled target.
#[derive(Deserialize)]
struct Artifact {
    package_id: String,
    target: Target,
    profile: Profile,
    executable: Option<String>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
    doctest: bool,
}

#[derive(Deserialize)]
struct Profile {
    test: bool,
}

/// By their paths.
type Tests<'a> = BTreeMap<&'a str, &'a Artifact>;

/// The folders for the final and for the intermediate files of a build.
pub(super) fn build_folders(folder: &TrustedFolder) -> Result<Vec<PathBuf>, String> {
    #[derive(Deserialize)]
    struct Metadata {
        target_directory: PathBuf,
        /// A project can pin an older cargo, which has only one folder.
        build_directory: Option<PathBuf>,
    }

    let printed =
        capture(Tool::on_path("cargo").args(["metadata", "--no-deps", "--format-version=1"]), folder)?;
    let metadata: Metadata = serde_json::from_str(&printed.stdout)
        .map_err(|error| format!("cannot read the output of `cargo metadata`: {error}"))?;
    Ok([metadata.target_directory].into_iter().chain(metadata.build_directory).collect())
}

/// Calls nextest by its own name, since an alias of cargo could give `cargo nextest` any meaning.
pub(super) fn build_with_nextest(arguments: &[String], folder: &TrustedFolder) -> Result<(), String> {
    const NEXTEST: &str = "cargo-nextest";
    let mut command = Tool::on_path(NEXTEST);

    // cargo also looks for a subcommand in its home folder.
    let path = Vec::from_iter(env::split_paths(&env::var_os("PATH").unwrap_or_default()));
    let home = env::var_os("CARGO_HOME").map(PathBuf::from).or_else(|| Some(env::home_dir()?.join(".cargo")));
    let is_on_path = path.iter().any(|programs| is_program(&programs.join(NEXTEST)));
    if !is_on_path && let Ok(longer) = env::join_paths(path.into_iter().chain(home.map(|it| it.join("bin"))))
    {
        command.env("PATH", longer);
    }
    run(command.args(arguments), folder).map(drop)
}

/// The result of a build of cargo's tests.
#[derive(Default)]
pub(super) struct BuiltTests {
    pub(super) executables: Vec<Executable>,
    pub(super) doc_tests: Option<Step>,
    /// See [`build_folders`].
    pub(super) folders: Vec<PathBuf>,
}

pub(super) fn build(command: &CargoTest, folder: &TrustedFolder) -> Result<BuiltTests, String> {
    let mut compile = Tool::on_path("cargo");
    compile.args(["test", "--no-run", "--message-format=json-render-diagnostics"]).args(&command.own);
    let messages = run(&mut compile, folder)?;
    let artifacts: Vec<Artifact> =
        messages.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();

    let folders = build_folders(folder)?;
    let tested = artifacts.iter().filter(|it| it.profile.test);
    let tests = Tests::from_iter(tested.filter_map(|it| Some((it.executable.as_deref()?, it))));
    if tests.is_empty() {
        return Ok(BuiltTests { folders, ..BuiltTests::default() });
    }

    let is_library = |kind: &String| kind.ends_with("lib") || kind == "proc-macro";
    let tests_library = tests.values().any(|it| it.target.kind.iter().any(is_library));
    let as_configured =
        Invocation { arguments: command.of_executables(tests_library), replaced: BTreeSet::new() };
    let runners = as_configured.runners(&tests, folder)?;
    let replaced =
        targets(&tests, &folders, folder)?.iter().map(|target| variable_of_runner(target)).collect();
    let rehearsed = Rehearsed::check(Invocation { replaced, ..as_configured }, &tests, folder)?;

    let environment = for_doc_tests(&runners, &rehearsed.0.replaced);

    let mut executables = Vec::new();
    for mut step in rehearsed.note_starts(&command.of_tests, folder)? {
        let path = step.words[0].as_str();
        let (Artifact { target, .. }, runner) =
            tests.get(path).zip(runners.get(path)).ok_or_else(|| uncertain(path))?;
        let package = step.environment.get("CARGO_PKG_NAME").map_or("", String::as_str);

        let id = format!("{package} {} {}", target.kind.join(","), target.name);
        step.runner = starts::within_run(runner);
        executables.push(Executable { id, step });
    }
    if executables.len() != tests.len() {
        return Err(format!(
            "cargo has built {} test executables, and would start {}",
            tests.len(),
            executables.len()
        ));
    }

    let doc_tests = (command.has_doc_tests && has_documented_library(&artifacts)).then(|| Step {
        runner: Words::new(),
        words: command.of_doc_tests(),
        folder: folder.path().to_owned(),
        environment,
        is_doc_tests: true,
    });
    Ok(BuiltTests { executables, doc_tests, folders })
}

/// rustdoc also starts its tests through the runner. If that is faultrun, these `variables` get the rest of it.
fn for_doc_tests(runners: &BTreeMap<String, Words>, variables: &BTreeSet<String>) -> Environment {
    let rest_of = |runner: &Words| Some(starts::within_run(runner)).filter(|rest| rest != runner);
    let Some(rest) = runners.values().find_map(rest_of) else { return Environment::new() };
    variables.iter().map(|name| (name.clone(), format!("env {}", rest.join(" ")))).collect()
}

/// A call of `cargo test` that selects only executables.
struct Invocation {
    arguments: Words,
    /// The variables that have [`RUNNER`].
    replaced: BTreeSet<String>,
}

impl Invocation {
    fn with_flags(&self, flags: &[&str]) -> Tool {
        let mut command = Tool::on_path("cargo");
        command.arg("test").args(flags).args(&self.arguments);
        for name in &self.replaced {
            command.env(name, RUNNER.join(" "));
        }
        command
    }

    /// The runner that it has for each of the `tests`, by its path. Without a runner, that is empty.
    fn runners(&self, tests: &Tests<'_>, folder: &TrustedFolder) -> Result<BTreeMap<String, Words>, String> {
        let printed = capture(&mut self.with_flags(&["--no-run", "--verbose", "--color=never"]), folder)?;
        read_runners(&printed.stderr, &tests.keys().copied().collect())
    }
}

/// A call for which cargo has announced [`RUNNER`] for each executable.
struct Rehearsed(Invocation);

impl Rehearsed {
    fn check(call: Invocation, tests: &Tests<'_>, folder: &TrustedFolder) -> Result<Self, String> {
        match call.runners(tests, folder)?.into_iter().find(|(_, runner)| *runner != RUNNER) {
            Some((executable, _)) => Err(uncertain(&executable)),
            None => Ok(Self(call)),
        }
    }

    fn note_starts(self, of_tests: &[String], folder: &TrustedFolder) -> Result<Vec<Step>, String> {
        let mut steps = Vec::new();
        starts::note(self.0.with_flags(&["--quiet"]).args(of_tests), folder, |mut step, _| {
            // Both have come from this call.
            step.words.retain(|word| word != "--quiet");
            step.environment.retain(|name, _| !self.0.replaced.contains(name));
            steps.push(step);
            Ok(())
        })?;
        Ok(steps)
    }
}

/// Fails unless `printed` announces each of the `executables` once, and nothing else.
fn read_runners(printed: &str, executables: &BTreeSet<&str>) -> Result<BTreeMap<String, Words>, String> {
    // The compiler's warnings come before that, and can quote any text.
    let (_, end) = printed.rsplit_once("    Finished ").unwrap_or_default();

    let mut runners = BTreeMap::new();
    for announced in end.split("  Executable `").skip(1) {
        let line = announced.rsplit_once('`').map_or(announced, |(line, _)| line);
        let mut words = shlex::split(line).unwrap_or_default();
        let at = words
            .iter()
            .position(|word| executables.contains(word.as_str()))
            .ok_or_else(|| uncertain(line))?;

        let executable = words.split_off(at).swap_remove(0);
        if runners.insert(executable, words).is_some() {
            return Err(uncertain(line));
        }
    }
    match executables.iter().find(|executable| !runners.contains_key(**executable)) {
        Some(missing) => Err(uncertain(missing)),
        None => Ok(runners),
    }
}

fn uncertain(executable: &str) -> String {
    format!(
        "cannot replace cargo's runner for `{}`, so cargo might start it outside the simulation{HELP}build \
         the tests with `cargo test --no-run`, and give faultrun a test executable",
        executable.escape_debug()
    )
}

/// The names that the targets of the `tests` can have. The build of a target that is not the default has a subfolder of its name.
fn targets(
    tests: &Tests<'_>,
    build_folders: &[PathBuf],
    folder: &TrustedFolder,
) -> Result<BTreeSet<String>, String> {
    let version = capture(Tool::on_path("cargo").arg("-vV"), folder)?.stdout;
    let host = version.lines().find_map(|line| line.strip_prefix("host: "));

    let within = |path| build_folders.iter().filter_map(move |top| Path::new(path).strip_prefix(top).ok());
    let subfolders = tests.keys().copied().flat_map(within).filter_map(|path| path.iter().next()?.to_str());
    Ok(subfolders.chain(host).map(str::to_owned).collect())
}

/// It takes precedence over files and `cfg(..)`. `--config` would have to be of the same type as the project's setting.
fn variable_of_runner(target: &str) -> String {
    format!("CARGO_TARGET_{}_RUNNER", target.to_uppercase().replace(['-', '.'], "_"))
}

/// Whether a package whose tests cargo has built has a library with documentation tests.
fn has_documented_library(artifacts: &[Artifact]) -> bool {
    let is_tested = |package: &str| artifacts.iter().any(|it| it.package_id == package && it.profile.test);
    artifacts.iter().any(|it| it.target.doctest && is_tested(&it.package_id))
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    const FINISHED: &str = "    Finished `test` profile [unoptimized] target(s) in 0.01s\n";

    #[test]
    fn each_executable_is_announced_once() {
        let read = |end: &str| {
            let printed = format!("warning:  Executable `x /a`\n{FINISHED}{end}");
            read_runners(&printed, &BTreeSet::from(["/a", "/b c"])).map(|all| format!("{all:?}"))
        };
        let both = "  Executable `/a name`\n  Executable `env 'X=`1'\\''' '/b c'`\n";

        assert_eq!(read(both).unwrap(), r#"{"/a": [], "/b c": ["env", "X=`1'"]}"#);
        for end in ["", "  Executable `/a`\n", &both.repeat(2), &format!("{both}  Executable `/d`\n")] {
            assert!(read(end).unwrap_err().contains("outside the simulation"), "{end}");
        }
    }

    #[test]
    fn any_runner_is_read_back() {
        let parts = ["a", " ", "'", "\"", "`", "\n", "$", "#", "\\", "é", "/"];
        let mut random = Stream::derive(1, "runners");

        for _ in 0..2_000 {
            let count = random.below(4);
            let mut word = || String::from_iter((0..random.below(5)).map(|_| *random.pick(&parts)));
            let runner = Vec::from_iter((0..count).map(|_| word()));
            let line = shlex::try_join(runner.iter().map(String::as_str).chain(["/test"])).unwrap();

            let printed = format!("{FINISHED}  Executable `{line}`\n");
            let executables = BTreeSet::from(["/test"]);
            assert_eq!(read_runners(&printed, &executables).unwrap()["/test"], runner);

            let cut = printed.floor_char_boundary(random.below(printed.len() as u64 - 3) as usize);
            assert!(read_runners(&printed[..cut], &executables).is_err(), "{printed}");
        }
    }
}
