//! The command line: the commands of every simulation for a cluster file or a storage engine, and those of `faultrun` alone.

mod scaffold;
mod init;
mod exec;
mod account;
mod titles;
mod narrowing;
mod debug;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::{Arc, Mutex, PoisonError};

use clap::builder::Resettable;
use clap::{Args, Command};
use faultrun_common::{combine_flags, opened_by};
use sim_cli::Program;
use sim_cli::internal::ProgramExt;
use sim_cli::internal::app::{self, App, Conventions, Examples, Forecast, OwnCommand, Selector};
use sim_cli::internal::campaign::CampaignOptions;
use sim_cli::internal::files::{Digests, Tracer};
use sim_cli::internal::out::{escaped, print_error};
use sim_engines::EngineFlags;
use sim_runtime::marks::HELP;
use sim_runtime::words::listed;

use crate::file::{self, ClusterFlags};
use crate::images::{ListArgs, LoadArgs, PruneArgs, PullArgs};
use crate::model::cluster::{Cluster, Load};
use crate::model::{Parameters, Simulation};
use crate::setup::Subject;
use exec::ExecArgs;
use init::InitArgs;

const ABOUT: &str = "Tests a cluster of real servers under simulated faults: finds, replays, shrinks and explains its failures";

const DETAILS: &str = "\
A Compose file names the servers, as images or as programs of this machine. faultrun runs them, unmodified, on a simulated \
network, disk and clock. It crashes servers, cuts links and turns the power off, and checks that they recover. It sends \
requests to those that speak HTTP, or runs your client or tests, and checks the answers. A run is determined by its seed, so every failure can be repeated.";

/// The first line of a campaign only counts further services.
const NAMED_SERVICES: usize = 6;

const ENGINE: &str = "Test a storage engine with power losses, up to the first failure, and explain that";

const EXAMPLES: Examples = &[
    (
        "faultrun",
        "# Test the Compose project in this folder\n\
         faultrun pull\n\
         faultrun campaign\n\
         # Write a small cluster with a bug, and find the bug\n\
         faultrun init\n\
         faultrun campaign\n\
         # Explain the failure of seed 6\n\
         faultrun replay 6 --trace",
    ),
    (
        "init",
        "# Beside a Compose file: draft a login and HTTP requests\n\
         faultrun init\n\
         # Or write a client to fill in\n\
         faultrun init --language go --workload register\n\
         # Write a cluster of etcd servers to a new folder\n\
         faultrun init etcd-test --example etcd",
    ),
    (
        "pull",
        "# Get the images of the Compose file in this folder\n\
         faultrun pull\n\
         # Get one image\n\
         faultrun pull redis:7",
    ),
    (
        "load",
        "# Read an archive of `docker save`\n\
         faultrun load app.tar\n\
         # Read an OCI folder, whose image has no name\n\
         faultrun load build/oci --name app:1",
    ),
    ("images", "# List the images and the saved results\nfaultrun images"),
    (
        "prune",
        "# Remove saved results and replaced images\n\
         faultrun prune\n\
         # Also remove one image\n\
         faultrun prune redis:7",
    ),
    (
        "campaign",
        "# Run cluster.yaml up to the first failure\n\
         faultrun campaign\n\
         # Search for ten minutes, and keep a small timeline of each failure\n\
         faultrun campaign --seeds 100000 --time 10m --shrink --corpus failures\n\
         # Test the upgrade of a service under faults\n\
         faultrun campaign --upgrade web=shop:2",
    ),
    ("test", "# Make a flaky test fail\nfaultrun test -- pytest tests/test_pool.py"),
    (
        "replay",
        "# Explain the failure of seed 6\n\
         faultrun replay 6 --trace\n\
         # Write the logs and disks of all servers to a folder\n\
         faultrun replay 6 --export logs\n\
         # After a fix: repeat a saved failure, and search around it\n\
         faultrun replay shrunk-6.json --nearby\n\
         # The same with another version of the programs\n\
         faultrun replay shrunk-6.json --nearby --path fixed/bin",
    ),
    (
        "logs",
        "# Print what all hosts printed in seed 6, with its faults and operations\n\
         faultrun logs 6\n\
         # Only one service, in the last second before the failure\n\
         faultrun logs 6 --host db --last 1s\n\
         # The system calls of one host in one millisecond\n\
         faultrun logs 6 --host db-2 --strace --from 4006ms --until 4007ms",
    ),
    (
        "debug",
        "# Open a shell at the failure of seed 6\n\
         faultrun debug 6\n\
         # List the files of a host at a moment\n\
         faultrun debug 6 --host db-2 --at 4006ms -- ls -l /data\n\
         # Serve gdb at a crash, and go back from there\n\
         faultrun debug shrunk-6.json --gdb",
    ),
    ("shrink", "# Save the smallest run with the failure of seed 6 as shrunk-6.json\nfaultrun shrink 6"),
    (
        "sweep",
        "# Try one fault in each run, at 500 points of seed 1\n\
         faultrun sweep 1 --no-planned-faults --runs 500\n\
         # Interrupt a migration at each of its statements and syncs\n\
         faultrun sweep 1 --upgrade web=shop:2",
    ),
    ("explore", "# Stop at the first finding, or after 500 runs\nfaultrun explore --runs 500 --fail-fast"),
    (
        "check-determinism",
        "# Run each of the seeds 1 to 10 twice, and compare their runs\n\
         faultrun check-determinism --seeds 10 --twice\n\
         # Repeat seeds 1 to 3 under 13 different conditions\n\
         faultrun check-determinism --seeds 3",
    ),
    ("bench", "# Measure with ten seeds\nfaultrun bench --seeds 10 --rounds 3"),
    (
        "merge",
        "# Run one half of the seeds on each of two machines, then combine them\n\
         faultrun campaign --shard 1/2 --json 1.json\n\
         faultrun campaign --shard 2/2 --json 2.json\n\
         faultrun merge 1.json 2.json --json all.json",
    ),
    ("exec", "# See whether a program runs in a node\nfaultrun exec -- python3 --version"),
    (
        "check-history",
        "# Check a history that Jepsen has recorded\nfaultrun check-history history.edn --model set",
    ),
    ("engine", "# Test SQLite with 200 seeds\nfaultrun engine --driver sqlite --seeds 200"),
];

/// Runs the command line and returns the exit status.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    sim_cli::internal::watch::describe_steps(&[
        ("`prepare`", "running the `prepare` commands"),
        ("first start", "starting the services on empty disks"),
        ("first start of the new version", "starting the new version on empty disks"),
        ("calibration run", "trying the services without faults"),
    ]);
    app().run(&args.into_iter().collect::<Vec<_>>())
}

/// The command line, for the programs that write its manual pages and completions.
pub fn app() -> App {
    let root = Command::new("faultrun").version(env!("CARGO_PKG_VERSION"));
    let root = root.about(ABOUT).long_about(format!("{ABOUT}.\n\n{DETAILS}"));
    let init = "Draft HTTP requests or a client for a Compose project, or else write a working example";
    let exec = "Run one program in a node, with its output and its exit status";
    let pull = "Get images from the local docker or podman command, or else from their registries";
    let load = "Put the images of archives into the cache";
    let images = "List the cache";
    let prune = "Remove saved results, and the images without a name, from the cache";
    let subjects = [cluster(), engine(), faultrun_test::subject()];
    let subjects = subjects.map(|subject| subject.program_command(debug::definition(), debug::run));
    App::new(root, EXAMPLES, subjects.into())
        .command(OwnCommand::new("init", init, |_| Vec::new(), InitArgs::run))
        .command(OwnCommand::new("exec", exec, |_| Vec::new(), |args: &ExecArgs, _| args.clone().run()))
        .command(OwnCommand::new("pull", pull, |_| Vec::new(), PullArgs::run))
        .command(OwnCommand::new("load", load, |_| Vec::new(), LoadArgs::run))
        .command(OwnCommand::new("images", images, |_| Vec::new(), ListArgs::run))
        .command(OwnCommand::new("prune", prune, |_| Vec::new(), PruneArgs::run))
        .command(OwnCommand::check_history())
}

fn cluster() -> app::Subject {
    let subjects = Subjects::default();
    app::Subject::new("Clusters", Selector::Default, Box::new(subjects.program()))
        .adjusting(with_defaults_for_servers)
        .with_conventions(Conventions {
            marking: Some(file::known_advice),
            combine_flags: Some(combine_flags),
            relocate: None,
            remove_secrets: Some(faultrun_common::without_secret_values),
            inspect_with: &["logs", "debug"],
            title: Some(titles::of),
            shortcut: Some(narrowing::SHORTCUT),
        })
        .stopping_at_first_failure()
        .before_campaign(move |flags, words| subjects.measure_pace(flags, words))
}

fn engine() -> app::Subject {
    app::Subject::new(
        "Storage engines",
        Selector::Flag("driver"),
        Box::new(Program::try_new(|flags: &EngineFlags| {
            sim_process::check_machine().map(|()| flags.simulation())
        })),
    )
    .campaign_command(engine_command())
}

/// A campaign up to the first failure, which it shrinks with few runs.
fn engine_command() -> Command {
    let campaign = CampaignOptions::augment_args(Command::new("engine"));
    let campaign = campaign.mut_args(|option| match option.get_id().as_str() {
        "fail_fast" | "shrink" => option.default_value("true").hide(true),
        "shrink_seeds" => option
            .default_value("1")
            .help("Try each reduction under so many seeds; a higher number leads to a smaller run"),
        "shrink_time" => option
            .requires(Resettable::Reset)
            .help("The time for shrinking; after it, the smallest run so far is kept"),
        _ => option,
    });
    let details = "The other commands test an engine, too, if they have --driver.";
    campaign.about(ENGINE).long_about(format!("{ENGINE}.\n\n{details}"))
}

/// A seed of real servers costs a thousand times as much as one of a protocol. Harsh seeds keep a single server down for most of
/// a run, so some idle runs are normal.
fn with_defaults_for_servers(command: Command) -> Command {
    const IDLE: &str = "Accepted share of runs in which almost no write is acknowledged, such as 5%, or a number per million; with more, the exit status is 3";
    let is_campaign = command.get_name() == "campaign";
    let command = command.mut_args(|arg| match arg.get_id().as_str() {
        "idle_allowed" => arg.default_value("250000").help(IDLE),
        "seeds" if is_campaign => arg.default_value("200"),
        _ => arg,
    });
    let stop = "Run many seeds, and report failures.\n\nWithout --seeds, --time and --shard, it stops at the first failure, or after 200 seeds. With several services, it first goes on until a fault has hit each of them. A failure of a first start does not stop it.";
    if is_campaign { command.long_about(stop) } else { command }
}

/// The images of `cluster`, and those in whose place it has programs of this machine.
fn digests(cluster: &Cluster, flags: &ClusterFlags) -> Digests {
    let replaces = cluster.services.iter().any(|service| service.warning.is_some());
    let named = if replaces { file::images(flags).unwrap_or_default() } else { Vec::new() };
    let replaced =
        named.into_iter().map(|image| image.name).filter(|name| !cluster.images.contains_key(name));
    let used = cluster.images.iter().map(|(name, image)| (name.clone(), Some(image.digest().to_string())));
    used.chain(replaced.map(|name| (name, None))).collect()
}

fn recall_images(flags: &mut ClusterFlags, images: Digests) {
    let names = |is_used| {
        images.iter().filter(move |(_, digest)| digest.is_some() == is_used).map(|(name, _)| name.clone())
    };
    flags.recorded_images = Some(names(true).collect());
    flags.replaced_images = names(false).collect();
}

/// The clusters that this process has read. Each is read, noted and measured once.
#[derive(Clone, Default)]
struct Subjects(Arc<Mutex<BTreeMap<ClusterFlags, Result<Loaded, String>>>>);

#[derive(Clone)]
struct Loaded {
    subject: Arc<Subject>,
    /// The real files that `prepare` and the first start have opened.
    opened: Arc<BTreeSet<PathBuf>>,
}

impl Subjects {
    fn get(&self, flags: &ClusterFlags) -> Result<Arc<Subject>, String> {
        self.load(flags).map(|loaded| loaded.subject)
    }

    fn load(&self, flags: &ClusterFlags) -> Result<Loaded, String> {
        let load = || {
            sim_process::check_machine()?;
            let mut subject = None;
            let opened = opened_by(&mut || subject = Some(file::load(flags).and_then(Subject::new))).into();
            let subject = subject.expect("the function was called")?;
            for note in &subject.cluster.notes {
                print_error(&escaped(&format!("note: {}: {note}", subject.cluster.file.display())));
            }
            for warning in subject.cluster.services.iter().filter_map(|service| service.warning.as_ref()) {
                let cure = match flags.recorded_images {
                    Some(_) => "the timeline was recorded so".to_owned(),
                    None => format!("`{}` gets the image", flags.pull_command()),
                };
                print_error(&escaped(&format!("warning: {warning}; {cure}")));
            }
            if let (Some(why), Some(_)) = (&subject.cluster.why_unsettled, subject.cluster.test.first_starts)
            {
                print_error(&escaped(&format!("warning: `first_start` has no effect: {why}")));
            }
            if !subject.cluster.images.is_empty() {
                crate::images::warn_of_stale_images(flags);
            }
            Ok(Loaded { subject, opened })
        };
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .entry(flags.clone())
            .or_insert_with(load)
            .clone()
    }

    fn program(&self) -> Program<ClusterFlags, Parameters> {
        let paths = |of: fn(&Cluster) -> &BTreeSet<PathBuf>| {
            let subjects = self.clone();
            move |flags: &ClusterFlags| {
                // Relative paths stay the same when a project is moved.
                let here = std::env::current_dir().unwrap_or_default();
                let relative = |path: &PathBuf| match path.to_str() {
                    Some(variable) if variable.starts_with('$') => path.clone(),
                    _ => Path::new(".").join(path.strip_prefix(&here).unwrap_or(path)),
                };
                subjects
                    .get(flags)
                    .map_or(Vec::new(), |subject| of(&subject.cluster).iter().map(relative).collect())
            }
        };
        let subjects = self.clone();
        let digests = move |flags: &ClusterFlags| {
            subjects.get(flags).map(|subject| digests(&subject.cluster, flags)).unwrap_or_default()
        };
        let subjects = self.clone();
        let tracer = move |flags: &ClusterFlags| {
            let Loaded { subject, opened } = subjects.load(flags).ok()?;
            Some(Tracer {
                project: subject.cluster.folder.clone(),
                earlier: (*opened).clone(),
                trace: opened_by,
            })
        };
        let subjects = self.clone();
        let simulation = move |flags: &ClusterFlags| {
            let subject = subjects.get(flags)?;
            Ok(subject
                .cluster
                .test
                .known
                .iter()
                .map(String::as_str)
                .fold(subject.simulation(), Simulation::known_failure))
        };
        Program::try_new(simulation)
            .with_inputs(paths(|cluster| &cluster.inputs))
            .with_secrets(paths(|cluster| &cluster.secrets))
            .running_executables(digests, recall_images, tracer)
    }

    /// Runs the cluster without faults. A campaign ends if it does not serve then.
    fn measure_pace(&self, flags: &ClusterFlags, words: &[String]) -> Result<Forecast, String> {
        let words = sim_runtime::shell::line(words.iter().map(String::as_str));
        let with_help = |error| format!("{error}{HELP}for all logs: faultrun logs 1 {words}");
        let subject = self.get(flags)?;
        let pace = subject.pace().map_err(with_help)?;
        let cluster = &subject.cluster;

        let mut warnings = Vec::from_iter(pace.warning());
        if matches!(cluster.test.load, Load::Program(_)) && pace.duration.as_secs() == 0 {
            let help =
                "help: few faults can meet so quick a `client`; under `tests`, its command is repeated";
            warnings.push(help.to_owned());
        }

        if cluster.postponed.is_some() {
            warnings.push(
                "note: these are the main collections; others are tried when a seed needs them".to_owned(),
            );
        }

        let services = listed(cluster.services.iter().map(|service| service.name.clone()), NAMED_SERVICES);
        Ok(Forecast {
            project: Some(cluster.project.clone()).filter(|name| !name.is_empty()),
            parts: Some(format!("{services} (ready after {:.2} s)", pace.ready.as_secs_f64())),
            warnings,
            details: vec![pace.describe(cluster)],
            ..account::forecast(cluster, &pace)
        })
    }
}
