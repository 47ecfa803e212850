//! Options that several commands have, and the headings under which the help lists options.

use std::path::PathBuf;

use clap::Args;
use sim_runner::campaign::Settings;
use sim_runner::isolation;

/// Begins the id of an option whose name a program may well want for a flag of its own. The option is then spelt `--sim-NAME`.
const YIELDING: &str = "yielding:";

/// Renames the [yielding](YIELDING) options of `command` that have the name of one of the program's `flags`.
pub(crate) fn yield_to(flags: &clap::Command, command: clap::Command) -> clap::Command {
    let is_taken = |name: &str| {
        flags.get_arguments().any(|flag| {
            flag.get_long() == Some(name) || flag.get_all_aliases().is_some_and(|all| all.contains(&name))
        })
    };
    command.mut_args(|option| match option.get_long() {
        Some(name) if option.get_id().as_str().starts_with(YIELDING) && is_taken(name) => {
            let name = format!("sim-{name}");
            option.long(name)
        }
        _ => option,
    })
}

/// The limit of real time for the single runs of a command.
#[derive(Args, Copy, Clone, Default, Debug)]
#[group(skip)]
pub(crate) struct HungAfter {
    /// Report a run as hung after this many seconds of real time without progress [default: 20]
    #[arg(id = "yielding:hung-after-s", long = "hung-after-s", value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub(crate) seconds: Option<u64>,
}

impl HungAfter {
    /// Sets it for all later runs, also for those that prepare the simulation.
    pub(crate) fn apply(self) {
        self.seconds.into_iter().for_each(isolation::set_hung_after);
    }
}

/// The options of a command that waits for one run.
#[derive(Args, Copy, Clone, Default, Debug)]
#[group(skip)]
pub(crate) struct Waiting {
    #[command(flatten)]
    hung_after: HungAfter,
    /// Do not show the state of the nodes while a run takes long.
    #[arg(id = "yielding:quiet", long = "quiet", help_heading = heading::OUTPUT)]
    pub(crate) quiet: bool,
}

impl Waiting {
    /// Sets both for all later runs.
    pub(crate) fn apply(self) {
        self.hung_after.apply();
        crate::watch::set_quiet(self.quiet);
    }
}

/// Parses a share: a percentage such as `2.5%`, or a number per million.
pub(crate) fn per_million(text: &str) -> Result<u32, &'static str> {
    let of_percent =
        |percent: f64| (0.0..=100.0).contains(&percent).then(|| (percent * 10_000.0).round() as u32);
    let share = match text.strip_suffix('%') {
        Some(percent) => percent.trim_end().parse().ok().and_then(of_percent),
        None => text.parse().ok(),
    };
    share.ok_or("expected a percentage from 0% to 100%, or a whole number per million")
}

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

#[cfg(test)]
mod tests {
    use super::per_million;

    #[test]
    fn a_share_is_a_percentage_or_a_number_per_million() {
        assert_eq!(["25%", "0.07 %", "100%", "25"].map(per_million), [250_000, 700, 1_000_000, 25].map(Ok));
        for text in ["", "%", "101%", "-1%", "NaN%", "inf%", "5%%", "0.5", "é%"] {
            assert!(per_million(text).is_err(), "{text}");
        }
    }
}
