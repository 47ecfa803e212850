//! The command line: the commands of every simulation for a cluster file or a storage engine, and those of `faultrun` alone.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;
use std::sync::{Arc, Mutex, PoisonError};

use clap::{Command as Clap, Subcommand};
use sim_cli::check_history::{self, CheckHistoryArgs};
use sim_cli::out::{Out, escaped, print_error};
use sim_cli::timeline_file::arguments_among;
use sim_cli::{Error, Program, SimulationCommand, Status, execute};
use sim_engines::EngineFlags;

use crate::exec::ExecArgs;
use crate::file::{self, ClusterFlags};
use crate::init::InitArgs;
use crate::simulation::Subject;

const ABOUT: &str = "Tests a cluster of real servers under simulated faults: finds, replays, shrinks and explains its failures";

#[derive(Subcommand, Debug)]
#[command(about = ABOUT, mut_subcommands = with_defaults_for_servers)]
enum Command {
    /// Write a working example: a cluster file and its client.
    Init(InitArgs),
    #[command(flatten)]
    Any(SimulationCommand<ClusterFlags>),
    /// Run one program in a node, with its output and its exit status.
    Exec(ExecArgs),
    /// Test a storage engine with power losses, up to the first failure, and explain that.
    ///
    /// All options of `campaign` can be used, too.
    // For the help: `main` replaces it in other cases.
    Engine(EngineFlags),
    /// Check recorded histories against a model, and explain violations.
    CheckHistory(CheckHistoryArgs),
}

/// A seed of real servers costs a thousand times as much as one of a protocol. Harsh seeds keep a single server down for most of
/// a run, so some idle runs are normal.
fn with_defaults_for_servers(command: Clap) -> Clap {
    const IDLE: &str = "Accepted number of runs per million in which almost no write is acknowledged; with more, the exit status is 3";
    let command = command.mut_args(|arg| {
        if arg.get_id() == "idle_allowed" { arg.default_value("250000").help(IDLE) } else { arg }
    });
    match command.get_name() {
        "campaign" => command.mut_arg("seeds", |seeds| seeds.default_value("200")).long_about(
            "Run many seeds, and report failures.\n\nWithout --seeds, --time and --shard, it stops at the first failure.",
        ),
        _ => command,
    }
}

/// The clusters that this process has read. Each is read, noted and measured once.
#[derive(Clone, Default)]
struct Subjects(Arc<Mutex<BTreeMap<ClusterFlags, Arc<Subject>>>>);

impl Subjects {
    fn get(&self, flags: &ClusterFlags) -> Result<Arc<Subject>, String> {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(subject) = known.get(flags) {
            return Ok(subject.clone());
        }
        let subject = Subject::new(file::load(flags)?)?;
        for note in &subject.cluster.notes {
            print_error(&escaped(&format!("note: {}: {note}", flags.file.display())));
        }
        known.insert(flags.clone(), subject.clone());
        Ok(subject)
    }

    fn program(&self) -> Program<ClusterFlags, ()> {
        let (subjects, inputs) = (self.clone(), self.clone());
        Program::try_new(move |flags| Ok(subjects.get(flags)?.simulation())).with_inputs(move |flags| {
            // Relative paths stay the same when a project is moved.
            let here = std::env::current_dir().unwrap_or_default();
            let all = inputs.get(flags).map(|subject| subject.cluster.inputs.clone()).unwrap_or_default();
            all.iter().map(|path| Path::new(".").join(path.strip_prefix(&here).unwrap_or(path))).collect()
        })
    }
}

impl Command {
    fn results(&self) -> Vec<&Path> {
        match self {
            Self::Any(command) => command.results(),
            Self::CheckHistory(args) => args.results(),
            Self::Init(_) | Self::Exec(_) | Self::Engine(_) => Vec::new(),
        }
    }

    /// `exec` sets `own_status`.
    fn run(&self, out: &mut Out, own_status: &mut Option<u8>) -> Result<Status, Error> {
        match self {
            Self::Init(args) => args.run(out),
            Self::Any(command) => run_on_cluster(command, out),
            Self::Exec(args) => {
                *own_status = Some(args.clone().run()?);
                Ok(Status::Clean)
            }
            Self::Engine(_) => unreachable!("`main` replaces it by `campaign`"),
            Self::CheckHistory(args) => check_history::run(args, out),
        }
    }
}

fn run_on_cluster(command: &SimulationCommand<ClusterFlags>, out: &mut Out) -> Result<Status, Error> {
    let subjects = Subjects::default();
    if let SimulationCommand::Campaign(campaign) = command {
        let flags = shlex::try_join(campaign.flags.words.iter().map(String::as_str)).unwrap_or_default();
        let does_not_serve = |evidence| {
            format!(
                "the cluster does not serve, even without faults: {evidence}\n\
                 help: for all logs: faultrun replay 1 --export logs {flags}"
            )
        };
        match subjects.get(&campaign.flags.values).and_then(|subject| subject.pace().map_err(does_not_serve))
        {
            Ok(_) if campaign.quiet => {}
            Ok(pace) => print_error(&pace.to_string()),
            // It can quote lines of a program's output.
            Err(error) => {
                format!("error: {error}").lines().for_each(|line| print_error(&escaped(line.trim_end())));
                return Ok(Status::Unusable);
            }
        }
    }
    command.run(&subjects.program(), out)
}

/// Runs the command line and returns the exit status.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    run_arguments(args.into_iter().collect())
}

/// Not generic, so that the commands are compiled once, in this crate.
fn run_arguments(mut args: Vec<OsString>) -> ExitCode {
    let has = |args: &[OsString], flags: &[&str]| {
        args.iter().filter_map(|arg| arg.to_str()?.split('=').next()).any(|name| flags.contains(&name))
    };
    let command = args.get(1).and_then(|command| command.to_str()).unwrap_or_default().to_owned();
    if command == "engine" && !has(&args, &["--help", "-h"]) {
        args.splice(1..2, EngineFlags::CAMPAIGN.map(OsString::from));
        return execute_for_engine(args);
    }
    if !["exec", "engine", "check-history"].contains(&command.as_str())
        && (has(&args, &["--driver"]) || arguments_among(&args).iter().any(|saved| saved == "--driver"))
    {
        return execute_for_engine(args);
    }
    if command == "campaign" && !has(&args, &["--seeds", "--time", "--shard", "--fail-fast"]) {
        args.insert(2, "--fail-fast".into());
    }
    let mut own_status = None;
    let status = execute(args, Command::results, |command, out| command.run(out, &mut own_status));
    own_status.map_or(status, ExitCode::from)
}

fn execute_for_engine(args: Vec<OsString>) -> ExitCode {
    let program = Program::new(EngineFlags::simulation);
    execute(args, SimulationCommand::results, |command, out| command.run(&program, out))
}
