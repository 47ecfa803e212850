//! Options that several commands have, and the headings under which the help lists options.

use std::path::PathBuf;

use clap::Args;
use sim_runner::campaign::Settings;

pub(crate) mod heading {
    pub(crate) const SEARCH: &str = "Search";
    pub(crate) const FAILURES: &str = "Failures";
    pub(crate) const OUTPUT: &str = "Output";
    pub(crate) const MACHINES: &str = "Several machines";
}

/// The number of threads.
#[derive(Args, Copy, Clone, Debug)]
pub struct Workers {
    /// Number of worker threads; results do not depend on it [default: all cores]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=256))]
    pub jobs: Option<u16>,
}

impl Workers {
    /// The number of threads.
    pub fn count(self) -> usize {
        self.jobs.map_or_else(|| Settings::default().jobs, usize::from)
    }
}

/// The file for the result as data.
#[derive(Args, Clone, Debug)]
pub struct ResultFile {
    /// Write the result as JSON; with `-`, it goes to standard output and messages go to standard error.
    #[arg(long, value_name = "FILE", help_heading = heading::OUTPUT)]
    pub json: Option<PathBuf>,
}

/// Parses the options of one command.
#[cfg(test)]
pub(crate) fn parsed<A: Args>(line: &str) -> A {
    let command = A::augment_args(clap::Command::new("command").no_binary_name(true));
    let matches = command.try_get_matches_from(line.split_whitespace()).expect(line);
    A::from_arg_matches(&matches).expect(line)
}
