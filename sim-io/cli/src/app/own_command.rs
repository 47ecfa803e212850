//! A command that only one executable has.

use std::path::Path;
use std::process::ExitCode;

use clap::{ArgMatches, Args};

use super::execution::finish;
use crate::check_history::{self, CheckHistoryArgs};
use crate::command::merge::MergeArgs;
use crate::out::Out;
use crate::status::Error;

type Run = Box<dyn Fn(&ArgMatches) -> Result<ExitCode, clap::Error>>;

/// The definition of a command, and the function that runs it.
pub struct OwnCommand {
    pub(super) definition: clap::Command,
    pub(super) run: Run,
}

impl OwnCommand {
    /// A command with the arguments `A`. `results` names the files that it writes, and `run` returns its exit status.
    pub fn new<A: Args + 'static, S: Into<ExitCode> + 'static>(
        name: &'static str,
        about: &'static str,
        results: fn(&A) -> Vec<&Path>,
        run: fn(&A, &mut Out) -> Result<S, Error>,
    ) -> Self {
        let run = move |matches: &ArgMatches| {
            let args = A::from_arg_matches(matches)?;
            Ok(finish(&results(&args), |out| run(&args, out).map(S::into)))
        };
        let definition = A::augment_args(clap::Command::new(name)).about(about).long_about(None);
        Self { definition, run: Box::new(run) }
    }

    /// `check-history`
    pub fn check_history() -> Self {
        let about = "Check recorded histories against a model, such as a register, a set or transactions, and explain violations";
        Self::new("check-history", about, CheckHistoryArgs::results, check_history::run)
    }

    pub(super) fn merge() -> Self {
        let about = "Combine the JSON results of all shards of a campaign or a sweep";
        Self::new("merge", about, MergeArgs::results, MergeArgs::run)
    }

    /// Changes the definition, for example to hide the command.
    #[must_use]
    pub fn adjusted(self, adjust: impl FnOnce(clap::Command) -> clap::Command) -> Self {
        Self { definition: adjust(self.definition), ..self }
    }
}
