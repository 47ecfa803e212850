//! `exec`: one program in a node, with its output and its exit status.

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use clap::Args;
use faultrun_common::status::explained;
use faultrun_common::{Programs, assignment};
use sim_cli::internal::Error;
use sim_cli::internal::out::{escaped, print_error};
use sim_cli::internal::seeds::duration;
use sim_debug::relay;
use sim_io::fs::DiskConfig;
use sim_io::time::timeout;
use sim_io::{Node, Scenario, Simulation};
use sim_process::HOME;

use crate::file::Place;
use crate::model::cluster::{CLUSTER_FOLDER, Environment};
use crate::services::antithesis;
use crate::services::launch::base_process;
use crate::services::status::{note_threads, notes, stacks};

/// The statuses of `timeout` and `env` for a time limit, a failure of their own, and a missing program.
const TIMED_OUT: u8 = 124;
const FAILED: u8 = 125;
const NOT_FOUND: u8 = 127;

const MAX_INPUT_BYTES: u64 = 64 << 20;

#[derive(Args, Clone, Debug)]
pub(crate) struct ExecArgs {
    /// The seed of its random numbers and of the order of its threads.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Set an environment variable; none is inherited.
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = assignment)]
    env: Vec<(String, String)>,
    /// Read standard input to its end, and give it to the program.
    #[arg(short = 'i', long)]
    stdin: bool,
    /// Start in the node's home folder, which is writable, in place of /cluster, a read-only view of the current folder.
    #[arg(long)]
    home: bool,
    /// Let the program read this real file or folder, too, at its absolute path.
    #[arg(long, value_name = "PATH")]
    reads: Vec<PathBuf>,
    /// Look for programs in FOLDER first.
    #[arg(long, value_name = "FOLDER")]
    path: Vec<PathBuf>,
    /// End the program after this much virtual time, with the exit status 124.
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = duration)]
    time: Duration,
    /// Print its system calls.
    #[arg(long)]
    strace: bool,
    /// The program and its arguments.
    #[arg(required = true, trailing_var_arg = true, value_name = "COMMAND")]
    words: Vec<String>,
}

impl ExecArgs {
    /// Returns the exit status.
    pub(crate) fn run(mut self) -> Result<u8, Error> {
        let folder =
            std::env::current_dir().map_err(|error| Error::System("read the current folder", error))?;
        let mut programs = Programs::new(&folder, &self.path).map_err(Error::of_program)?;
        let mut environment: Environment = self.env.iter().cloned().collect();
        programs.set_path(&mut environment);
        let working_dir = Path::new(if self.home { HOME } else { CLUSTER_FOLDER });
        let place = Place { environment: &environment, working_dir, volumes: &[] };
        if !place.resolve(&mut self.words, &mut programs) {
            print_error(&escaped(&format!("error: cannot find the program `{}`", self.words[0])));
            return Ok(NOT_FOUND);
        }
        for path in &self.reads {
            path.metadata().map_err(|error| Error::Read(path.clone(), error))?;
            programs.readable.insert(folder.join(path));
        }
        let input = Arc::new(if self.stdin { read_input()? } else { Vec::new() });
        let (seed, limit, ended) =
            (self.seed, self.time.min(Duration::from_secs(12 * 3_600)), Arc::new(OnceLock::new()));
        let result = ended.clone();
        let program = move |me: Node| {
            let process = base_process(&self.words, &environment, working_dir, &folder, &programs.readable);
            let mut process = antithesis::listen_passively(process)
                .on_stdout(relay(io::stdout()))
                .on_stderr(relay(io::stderr()));
            process.piped_stdin().write(&input);
            let (mut process, result) =
                (if self.strace { process.trace_calls() } else { process }, result.clone());
            async move {
                let ended = timeout(limit, &mut process).await;
                drop(result.set(ended.map_err(|_| note_threads(me.id))));
            }
        };
        let simulation = Simulation::new("exec")
            .workloads(1, program)
            .disk(DiskConfig { journalled: true, ..DiskConfig::default() })
            .duration(Duration::ZERO)
            .grace(limit * 2);
        let report = simulation.run_seed(seed);
        // The explanation of an error names them, too.
        let is_explained = report.findings.first().is_none() && matches!(ended.get(), Some(Ok(Err(_))));
        if !is_explained && let Some(warning) = report.coverage.refused_calls_warning() {
            print_error(&escaped(&warning));
        }
        notes(&report.coverage).iter().for_each(|note| print_error(note));
        let complain = |text: &str| {
            text.lines().filter(|line| !line.is_empty()).for_each(|line| print_error(&escaped(line)))
        };
        if let Some(failure) = report.findings.first() {
            complain(&format!("error: {}: {}", failure.property, failure.evidence));
            return Ok(FAILED);
        }
        let status = match ended.get().expect("a run without a failure has ended") {
            Ok(Ok(())) => 0,
            Ok(Err(error)) => {
                let explanation = explained(error, "add `--reads PATH`");
                match error.status() {
                    // As a shell reports a signal.
                    Some(129..) => complain(&explanation.to_string()),
                    Some(_) => complain(&explanation.details()),
                    None => complain(&format!("error: {explanation}")),
                }
                error.status().unwrap_or(FAILED)
            }
            Err(deadlock) => {
                complain(&format!(
                    "error: the program still runs after {limit:?} of virtual time (`--time`)"
                ));
                deadlock.iter().for_each(|note| complain(&format!("  note: {note}")));
                TIMED_OUT
            }
        };
        complain(&stacks(&report.coverage));
        Ok(status)
    }
}

fn read_input() -> Result<Vec<u8>, Error> {
    let mut input = Vec::new();
    io::stdin()
        .take(MAX_INPUT_BYTES + 1)
        .read_to_end(&mut input)
        .map_err(|error| Error::System("read standard input", error))?;
    if input.len() as u64 > MAX_INPUT_BYTES {
        return Err(Error::new(format!("standard input is larger than {} MiB", MAX_INPUT_BYTES >> 20)));
    }
    Ok(input)
}
