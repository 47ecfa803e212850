//! The flags of a command under test, and its subject of the command line.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{ArgMatches, Args, Command, FromArgMatches};
use faultrun_common::{
    Words, assignment, change_values, combine_flags, opened_by, resolve_set, without_secret_values,
};
use sim_cli::Program;
use sim_cli::internal::ProgramExt;
use sim_cli::internal::app::{Conventions, Selector, Subject};
use sim_cli::internal::files::Tracer;
use sim_cli::internal::out::{escaped, print_error};
use sim_io::Simulation;
use sim_runtime::device::Coverage;
use sim_runtime::rng::hash_name;
use sim_runtime::tokio_order::NAME_OF_CODE;
use sim_runtime::verdict::Failure;
use sim_world::circumstances::LONGEST_DELAY;
use sim_world::holds::HOLD_THREADS;

use super::builds::Step;
use super::file_times::FileTimes;
use super::recording::{Recording, SAVED, is_of_go_test};
use super::roster::Roster;
use super::tokio_tasks::TaskOrder;
use super::verdict::{ENDLESS_TEST, TEST};
use super::{checkout, command, harness, placeholders, roster, variables};

const ABOUT: &str = "Repeat a test command with other orders of tasks, timing, times of day and random bytes, and save a timeline of each test that fails";

const HOLDS: &str = HOLD_THREADS.as_str();
const KEEP_TASK_ORDER: &str = "--keep-task-order";

#[derive(Args, Clone, Debug)]
struct Settings {
    /// With `none`, no thread is preempted or delayed, and tokio's tasks keep their order.
    #[arg(long, value_name = "NAME", default_value = HOLDS, value_parser = [HOLDS, "none"])]
    faults: String,
    /// The largest delay that counts, from 1ms to 200ms: preemptions and delays that follow each other closely take no longer in all.
    #[arg(long, value_name = "DURATION", value_parser = max_delay)]
    max_delay: Option<Duration>,
    /// Run tokio's tasks only in their usual order.
    #[arg(long)]
    keep_task_order: bool,
    /// Let the program read this real file or folder, too, at its absolute path.
    #[arg(long, value_name = "PATH")]
    reads: Vec<PathBuf>,
}

fn max_delay(text: &str) -> Result<Duration, String> {
    let delay = sim_cli::internal::seeds::duration(text)?;
    if delay > LONGEST_DELAY { Err(format!("must be at most {LONGEST_DELAY:?}")) } else { Ok(delay) }
}

#[derive(Args)]
struct TestArgs {
    #[command(flatten)]
    settings: Settings,
    /// The program and its arguments.
    #[arg(required = true, trailing_var_arg = true, value_name = "COMMAND")]
    words: Vec<String>,
}

#[derive(Args, Clone, Debug)]
struct TestFlags {
    /// The command of `test`, as one argument.
    #[arg(long, value_name = "COMMAND")]
    command: Option<String>,
    #[command(flatten)]
    settings: Settings,
    /// Change a variable that a timeline file records.
    #[arg(long, value_name = "NAME=VALUE", value_parser = assignment)]
    set: Vec<(String, String)>,
    /// Only timeline files have it. Otherwise, the current shell counts.
    #[arg(long, hide = true, value_parser = Recording::parse)]
    recording: Option<Recording>,
}

/// A test command as the program of `replay`, `shrink` and the other commands.
pub(crate) fn of_tests() -> Subject {
    let tracer = |flags: &TestFlags| {
        let project = flags.recorded().ok()?.1.folder;
        Some(Tracer { project, earlier: Default::default(), trace: opened_by })
    };
    let secrets = |flags: &TestFlags| {
        let Ok((words, recording)) = flags.recorded() else { return Vec::new() };
        recording
            .variables
            .withheld()
            .chain(&placeholders::numbered(&words))
            .map(|name| format!("${name}").into())
            .collect()
    };
    let program = Program::try_new(TestFlags::simulation).with_secrets(secrets);
    let program = program.running_executables(|_| Vec::new(), |_, _| (), tracer);
    let combine = |recorded: &[String], given: &[String]| {
        combine_flags(recorded, given)
            .map_err(|_| "only `--set` can change the timeline of a test".to_owned())
    };
    Subject::new("Tests", Selector::Flag("command"), Box::new(program)).with_conventions(Conventions {
        title: None,
        shortcut: None,
        marking: None,
        combine_flags: Some(combine),
        relocate: Some(relocate),
        remove_secrets: Some(remove_secrets),
        inspect_with: &["logs", "debug"],
    })
}

/// The command `test`, without the options of its search.
pub(crate) fn definition() -> Command {
    TestArgs::augment_args(Command::new("test")).about(ABOUT).long_about(None)
}

impl TestFlags {
    fn recorded(&self) -> Result<(Words, Recording), String> {
        let words = self.command.as_deref().and_then(shlex::split).filter(|words| !words.is_empty());
        let mut words =
            words.ok_or("invalid `--command`: expected a program and its arguments, quoted as in a shell")?;
        let recording = self.recording.clone().map_or_else(|| Recording::new(&mut words), Ok)?;
        Ok((words, recording))
    }

    fn simulation(&self) -> Result<Simulation, String> {
        sim_process::check_machine()?;
        let (mut words, mut recording) = self.recorded()?;
        if self.recording.is_none() {
            recording.select_version(&words[0]);
        }

        let set = resolve_set(&self.set)?;
        let folder = recording.folder.clone();
        if let Some(old) = &recording.moved_from {
            print_error(&escaped(&format!(
                "warning: {} does not exist, so the command runs here",
                old.display()
            )));
        } else if std::env::current_dir().is_ok_and(|here| !folder.starts_with(here)) {
            print_error(&escaped(&format!("note: the command runs in {}, as recorded", folder.display())));
        }
        for message in recording.variables.differences(&variables::of_shell(), &set, recording.is_lean) {
            print_error(&escaped(&message));
        }
        let environment = recording.restore(&mut words, &set)?;
        let typed = Step { runner: Words::new(), words, folder, environment, is_doc_tests: false };
        let Settings { faults, max_delay, keep_task_order, reads } = &self.settings;
        let order = if *keep_task_order || faults != HOLDS { TaskOrder::Kept } else { TaskOrder::Varied };

        NAME_OF_CODE.get_or_init(|| sim_debug::future_polled_by);
        let secrets = placeholders::secrets_of_step(&typed.words, &typed.environment);
        let command = command::prepare(&typed, &recording, reads, faults == HOLDS, *max_delay, order);
        // The error of a build can quote its options, and reports store it.
        Ok(command.map_err(|error| secrets.masked(&error).into_owned())?.simulation())
    }
}

/// The [`TestFlags`] of a timeline.
fn flags(words: &[String], settings: &Settings, recording: &Recording) -> Result<Words, String> {
    let command = shlex::try_join(words.iter().map(String::as_str)).map_err(|error| error.to_string())?;
    let recording = serde_json::to_string(recording).map_err(|error| error.to_string())?;
    let reads = settings.reads.iter().map(|path| ("reads", path.display().to_string()));
    let all = [("command", command), ("faults", settings.faults.clone()), ("recording", recording)];
    let max_delay = settings.max_delay.map(|delay| ("max-delay", format!("{}ms", delay.as_millis())));
    Ok(all
        .into_iter()
        .chain(max_delay)
        .chain(reads)
        .map(|(flag, value)| format!("--{flag}={value}"))
        .chain(settings.keep_task_order.then(|| KEEP_TASK_ORDER.to_owned()))
        .collect())
}

/// For the flags that [`record`] has not made: those that the user types, and those in the timelines of earlier releases.
fn remove_secrets(flags: &mut Words) {
    without_secret_values(flags);
    change_values(flags, "--command", |command| {
        let given = shlex::split(command).unwrap_or_default();
        let mut words = given.clone();
        placeholders::take_others(&mut words, &variables::of_shell());
        let changed = shlex::try_join(words.iter().map(String::as_str)).ok().filter(|_| words != given);
        changed.unwrap_or_else(|| command.to_owned())
    });
    change_values(flags, "--recording", |text| {
        let mut recording: Recording = serde_json::from_str(text).expect("the flags were parsed");
        let has_changed = recording.variables.withhold_secrets();
        if has_changed { serde_json::to_string(&recording).expect("it was JSON") } else { text.to_owned() }
    });
}

/// The flags of the timeline in `file`, for the checkout in which that lies.
fn relocate(recorded: &[String], file: &Path) -> Words {
    let moved = || {
        let command = TestFlags::augment_args(Command::new("test").no_binary_name(true));
        // The usual parser would already replace a missing folder.
        let command = command.mut_arg("recording", |flag| {
            flag.value_parser(|text: &str| serde_json::from_str::<Recording>(text))
        });
        let mut given = TestFlags::from_arg_matches(&command.try_get_matches_from(recorded).ok()?).ok()?;

        let mut recording = given.recording.take()?;
        let mut words = shlex::split(given.command.as_deref()?)?;
        let mut reads = Vec::from_iter(given.settings.reads.iter().map(|path| path.display().to_string()));
        let values = given.set.iter_mut().map(|(_, value)| value);
        if !checkout::relocate(
            &mut recording,
            &mut Vec::from_iter(words.iter_mut().chain(&mut reads).chain(values)),
            file,
        ) {
            return None;
        }

        given.settings.reads = reads.into_iter().map(PathBuf::from).collect();
        let set = given.set.iter().map(|(name, value)| format!("--set={name}={value}"));
        Some(flags(&words, &given.settings, &recording).ok()?.into_iter().chain(set).collect())
    };
    moved().unwrap_or_else(|| recorded.to_vec())
}

/// Turns the arguments of the command into the flags of its subject.
pub(crate) fn record(matches: &ArgMatches) -> Result<Words, String> {
    let TestArgs { settings, mut words } = TestArgs::from_arg_matches(matches).expect("they were parsed");
    let mut recording = Recording::new(&mut words)?;
    recording.select_version(&words[0]);

    // Only then does a test program of Go tell skipped tests from passed ones. A later flag of the user overrides it.
    let is_go_test = recording.go_build.is_some() && words[0].ends_with(".test");
    if is_go_test {
        words.insert(1, "-test.v=true".to_owned());
    }
    harness::go_on_after_failures(&mut words);
    flags(&words, &settings, &recording)
}

/// The arguments of the command that decide its runs, with secrets masked. It has none if it cannot be started again.
pub(crate) fn shown_arguments(matches: &ArgMatches) -> Words {
    let TestArgs { settings, mut words } = TestArgs::from_arg_matches(matches).expect("they were parsed");
    // `go test -exec` removes its program afterwards.
    if is_of_go_test(Path::new(&words[0])) {
        return Vec::new();
    }

    let mut shown =
        Vec::from_iter((settings.faults != HOLDS).then(|| format!("--faults={}", settings.faults)));
    shown.extend(settings.reads.iter().map(|path| format!("--reads={}", path.display())));
    shown.extend(settings.max_delay.map(|delay| format!("--max-delay={}ms", delay.as_millis())));
    shown.extend(settings.keep_task_order.then(|| KEEP_TASK_ORDER.to_owned()));
    shown.push("--".to_owned());

    placeholders::take_others(&mut words, &variables::of_shell());
    shown.extend(words);
    shown
}

/// Called after the last seed, with the seeds and the coverage of the runs that have ended.
pub(crate) fn finish_roster(matches: &ArgMatches, seeds: &[u64], coverage: &Coverage) -> Roster {
    let TestArgs { mut words, .. } = TestArgs::from_arg_matches(matches).expect("they were parsed");
    placeholders::take_others(&mut words, &variables::of_shell());
    roster::finish(&words, &command::searched_suite().unwrap_or_default(), seeds, coverage)
}

/// Those of the seeds whose runs have the test with this name.
pub(crate) fn seeds_with_test(name: &str, seeds: &[u64]) -> Vec<u64> {
    roster::seeds_with_test(&command::searched_suite().unwrap_or_default(), name, seeds)
}

/// The flags of a timeline whose verdict is one failure.
pub(crate) struct Kept {
    /// With all of the user's environment.
    pub(crate) whole: KeptFlags,
    /// With only the settings of tools. These are saved if the command does not need the others.
    pub(crate) lean: KeptFlags,
    /// The folder and the start of the name of its file.
    pub(crate) file: PathBuf,
}

/// Two lists of flags that give the same run.
pub(crate) struct KeptFlags {
    /// With these, it reports all its failures.
    pub(crate) of_all: Words,
    /// With these, it reports only the one.
    pub(crate) of_failure: Words,
}

/// Turns the flags from [`record`] into those of a timeline.
pub(crate) fn keep(matches: &ArgMatches, failure: &Failure) -> Result<Kept, String> {
    let given = TestFlags::from_arg_matches(matches).expect("they were parsed");
    let (words, mut recording) = given.recorded()?;
    // The shape is the name of the test, and rustdoc forms its names so.
    recording.is_about_doc_test = failure.shape.contains(" (line ");
    recording.suite = command::searched_suite().map(|suite| suite.for_timeline_of(&failure.shape));
    recording.file_times = FileTimes::seen(recording.checkout(), &recording.folder);
    recording.make_lasting(Path::new(&words[0])).map_err(|error| format!("cannot write {SAVED}: {error}"))?;
    // These two start a test in another folder than the user's.
    let is_runner = recording.go_build.is_some() || std::env::var_os("CARGO_MANIFEST_DIR").is_some();
    let folder = if is_runner { recording.folder.join(SAVED) } else { SAVED.into() };
    let name = file_name(if [TEST, ENDLESS_TEST].contains(&&*failure.property) {
        &failure.shape
    } else {
        &words[0]
    });

    let focus = Some(hash_name(&failure.shape));
    let both = |mut recording: Recording| {
        let of_all = flags(&words, &given.settings, &recording)?;
        recording.focus = focus;
        let of_failure = flags(&words, &given.settings, &recording)?;
        Ok::<_, String>(KeptFlags { of_all, of_failure })
    };
    Ok(Kept { lean: both(recording.lean())?, whole: both(recording)?, file: folder.join(name) })
}

/// The last part of the name of a test or a program, in characters that need no quotes.
fn file_name(name: &str) -> String {
    const MOST_CHARS: usize = 40;
    let last = name.split(" (").next().and_then(|name| name.rsplit([':', '/']).next()).unwrap_or(name);
    last.chars().take(MOST_CHARS).map(|it| if it.is_ascii_alphanumeric() { it } else { '_' }).collect()
}
