//! Runs released servers under kills and partitions: each seed twice, in two processes, while all processors are busy.
//!
//! It fails if a run has a finding, or if the two digests of a seed differ. `--help` lists the options.
#![expect(clippy::disallowed_methods, reason = "the load and the processes of runs are real")]

#[path = "../tests/it/servers/catalogue.rs"]
mod catalogue;
#[path = "../tests/it/servers/client.rs"]
mod client;
#[path = "../tests/it/servers/protocols.rs"]
mod protocols;

use std::collections::BTreeSet;
use std::num::NonZero;
use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};
use std::sync::Mutex;
use std::{env, fs, hint, thread};

use catalogue::{SERVERS, Server};
use serde::{Deserialize, Serialize};
use sim_io::{Cursor, Findings, Invariant, PlanConfig, Scenario, View};

const USAGE: &str = "\
usage: servers [SERVER..] [OPTION..]

  --seeds=N       how many seeds (default: 200, and 30 of zookeeper)
  --first=SEED    the first seed (default: 1)
  --jobs=N        how many seeds run at once (default: one for each processor)
  --no-load       do not keep the processors busy
  --plain         no faults
  --programs=DIR  prefer the executables in this folder
  --once          run only the first seed, in this process, and print its result as JSON
  --log           the same, and print its events";

#[derive(Default)]
struct Options {
    servers: Vec<&'static Server>,
    seeds: Option<NonZero<u64>>,
    first: u64,
    jobs: Option<NonZero<usize>>,
    programs: Option<PathBuf>,
    is_idle: bool,
    is_plain: bool,
    runs_once: bool,
    logs: bool,
}

impl Options {
    fn set(&mut self, word: &str) -> Option<()> {
        match word.split_once('=').unwrap_or((word, "")) {
            ("--seeds", count) => self.seeds = Some(count.parse().ok()?),
            ("--first", seed) => self.first = seed.parse().ok()?,
            ("--jobs", count) => self.jobs = Some(count.parse().ok()?),
            ("--programs", folder) => self.programs = Some(fs::canonicalize(folder).ok()?),
            ("--no-load", "") => self.is_idle = true,
            ("--plain", "") => self.is_plain = true,
            ("--once", "") => self.runs_once = true,
            ("--log", "") => (self.runs_once, self.logs) = (true, true),
            _ => self.servers.push(Server::named(word)?),
        }
        Some(())
    }
}

/// The result of one run.
#[derive(Default, Serialize, Deserialize)]
struct Run {
    digest: u64,
    failure: Option<String>,
    /// Writes that were acknowledged before the faults ended.
    acknowledged: u64,
    kills: u64,
    partitions: u64,
    refused: Vec<String>,
    cpu_ms: u64,
}

fn main() -> ExitCode {
    let mut options = Options { first: 1, ..Options::default() };
    if let Some(word) = env::args().skip(1).find(|word| options.set(word).is_none()) {
        if word != "--help" {
            eprintln!("error: invalid argument `{word}`");
        }
        let names: Vec<_> = SERVERS.iter().map(|server| server.name).collect();
        eprintln!("{USAGE}\n\nservers: {}", names.join(" "));
        return ExitCode::from(2);
    }
    if options.servers.is_empty() {
        options.servers.extend(SERVERS);
    }
    if !options.runs_once {
        for _ in 0..if options.is_idle { 0 } else { processors() } {
            thread::spawn(|| {
                loop {
                    hint::black_box(());
                }
            });
        }
        println!(
            "server      seeds  fail  differ  kills  partitions  acknowledged  CPU s a run  refused calls"
        );
    }
    let check = if options.runs_once { run_once } else { run_twice };
    let failed = options.servers.iter().filter(|server| !check(server, &options)).count();
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn processors() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// Prints the row of `server`. Returns whether all seeds pass and repeat.
fn run_twice(server: &'static Server, options: &Options) -> bool {
    let count = options.seeds.map_or(if server.name == "zookeeper" { 30 } else { 200 }, u64::from);
    let (seeds, pairs) = (Mutex::new(options.first..options.first + count), Mutex::new(Vec::new()));
    let next_seed = || seeds.lock().unwrap().next();
    thread::scope(|scope| {
        for _ in 0..options.jobs.map_or_else(processors, usize::from) {
            scope.spawn(|| {
                while let Some(seed) = next_seed() {
                    let pair = [(); 2].map(|()| run_in_process(server, seed));
                    let failure = pair.iter().find_map(|run| run.failure.as_deref());
                    let difference = (pair[0].digest != pair[1].digest).then_some("the digests differ");
                    for problem in failure.into_iter().chain(difference) {
                        eprintln!("error: {} --first={seed}: {problem}", server.name);
                    }
                    pairs.lock().unwrap().push(pair);
                }
            });
        }
    });
    let pairs = pairs.into_inner().unwrap();
    let failed = pairs.iter().filter(|pair| pair.iter().any(|run| run.failure.is_some())).count();
    let differing = pairs.iter().filter(|[first, second]| first.digest != second.digest).count();
    let sum = |value: fn(&Run) -> u64| pairs.iter().map(|[run, _]| value(run)).sum::<u64>();
    let (kills, partitions) = (sum(|run| run.kills), sum(|run| run.partitions));
    let refused: BTreeSet<_> = pairs.iter().flat_map(|[run, _]| run.refused.clone()).collect();
    println!(
        "{:<10} {count:>6} {failed:>5} {differing:>7} {kills:>6} {partitions:>11} {:>13} {:>12.2}  {}",
        server.name,
        sum(|run| run.acknowledged),
        sum(|run| run.cpu_ms) as f64 / 1e3 / count as f64,
        Vec::from_iter(refused).join(", "),
    );
    let is_vacuous = !options.is_plain && [kills, partitions, sum(|run| run.acknowledged)].contains(&0);
    if is_vacuous {
        eprintln!("error: {}: these seeds lack kills, partitions or acknowledged writes", server.name);
    }
    failed + differing == 0 && !is_vacuous
}

fn run_in_process(server: &Server, seed: u64) -> Run {
    let mut command = Command::new(env::current_exe().expect("the executable has a path"));
    command.args(env::args().filter(|word| word.starts_with("--")));
    command.args([server.name, "--once", &format!("--first={seed}")]).stderr(Stdio::inherit());
    let output = command.output().expect("the executable starts");
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| Run {
        failure: Some(format!("the simulator ended with {}", output.status)),
        ..Run::default()
    })
}

/// Prints the result of the first seed. Returns whether it passes.
fn run_once(server: &'static Server, options: &Options) -> bool {
    let mut simulation = server.simulation(options.programs.clone());
    if options.is_plain {
        simulation = simulation.faults(PlanConfig::none());
    }
    if options.logs {
        simulation = simulation.invariant(Log::default);
    }
    let (report, cpu_ms) = with_cpu_ms(|| simulation.run_seed(options.first));
    let refused = report.coverage.refused_calls().map(|(name, _)| name);
    let run = Run {
        digest: report.digest(),
        failure: report
            .findings
            .first()
            .map(|failure| format!("{:?}: {}", failure.category, failure.evidence)),
        acknowledged: report
            .events
            .events()
            .find(|(name, _)| *name == "stored")
            .map_or(0, |(_, count)| count.saturating_sub(client::WRITES_AFTER_FAULTS)),
        kills: report
            .coverage
            .iter()
            .filter(|(name, _)| name.starts_with("crashes: "))
            .map(|(_, count)| count)
            .sum(),
        partitions: report.coverage.get("partitions"),
        refused: refused.map(str::to_owned).collect(),
        cpu_ms,
    };
    if options.logs {
        report.coverage.iter().for_each(|(name, count)| println!("{count:>10} {name}"));
    }
    println!("{}", serde_json::to_string(&run).expect("it is plain data"));
    run.failure.is_none()
}

/// Measures the CPU time of this process and all its descendants.
#[cfg(unix)]
#[expect(unsafe_code, reason = "std has no CPU times")]
fn with_cpu_ms<T>(work: impl FnOnce() -> T) -> (T, u64) {
    let used_ms = |who| {
        // SAFETY: `rusage` consists of integers.
        let mut usage: libc::rusage = unsafe { std::mem::zeroed() };
        // SAFETY: `usage` is writable.
        unsafe { libc::getrusage(who, &raw mut usage) };
        [usage.ru_utime, usage.ru_stime].map(|time| time.tv_sec as u64 * 1_000 + time.tv_usec as u64 / 1_000)
    };
    let total_ms = || [libc::RUSAGE_SELF, libc::RUSAGE_CHILDREN].into_iter().flat_map(used_ms).sum::<u64>();
    // Only processes that were waited for count, so orphans must come here.
    #[cfg(target_os = "linux")]
    rustix::process::set_child_subreaper(Some(rustix::process::getpid())).expect("any process can be one");
    let (before, result) = (total_ms(), work());
    while !matches!(
        rustix::process::wait(rustix::process::WaitOptions::empty()),
        Err(rustix::io::Errno::CHILD)
    ) {}
    (result, total_ms() - before)
}

/// No node runs here.
#[cfg(not(unix))]
fn with_cpu_ms<T>(work: impl FnOnce() -> T) -> (T, u64) {
    (work(), 0)
}

#[derive(Default)]
struct Log(Cursor);

impl Invariant for Log {
    fn name(&self) -> &'static str {
        "log"
    }

    fn observe(&mut self, view: &View<'_>, _: &mut Findings) {
        for event in view.events(&mut self.0) {
            let fields: Vec<_> = event.fields().iter().map(|(_, value)| value.to_string()).collect();
            println!(
                "{:13.6} {} {} {}",
                event.time_ns as f64 / 1e6,
                event.node,
                event.name,
                fields.join(" ")
            );
        }
    }
}
