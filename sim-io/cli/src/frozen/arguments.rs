//! The arguments of each command together with the typed flags of a program.
//!
//! Programs can read and change the fields that are listed here. The options themselves, with their help and defaults, are
//! defined in `command/`; a new option needs no entry here.

use std::ops::Deref;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgMatches, Args, FromArgMatches};
use sim_io::simulation::Parameters;
use sim_runner::determinism::KnownCause;

use super::program::{Flags, Program, ProgramFlags};
use crate::command::bench::BenchOptions;
use crate::command::campaign::{self, CampaignOptions, ShrinkTime};
use crate::command::check_determinism::CheckDeterminismOptions;
use crate::command::explore::ExploreOptions;
use crate::command::logs::LogsOptions;
use crate::command::options::{ResultFile, Workers, yield_to};
use crate::command::replay::{self, ReplayExtras, ReplayOptions, StoryFormat};
use crate::command::report_files::ReportFiles;
use crate::command::shrink::{ShrinkOptions, TimeLimit};
use crate::command::sweep::SweepOptions;
use crate::configured::Configured;
use crate::out::Out;
use crate::seed_or_file::SeedOrFile;
use crate::seeds::Seeds;
use crate::shard::Shard;
use crate::status::{Error, Status};

/// Adds the flags of a program under a heading of their own.
fn add_flags(command: clap::Command, add: fn(clap::Command) -> clap::Command) -> clap::Command {
    let command = yield_to(&add(clap::Command::new("flags")), command);
    add(command.next_help_heading("Program")).next_help_heading(None)
}

/// Defines `$name<F>` as `$options` with the flags `F`, and with a public copy of each listed field. `$run` runs the command.
macro_rules! arguments {
    ($name:ident: $options:ident, $visibility:vis flags, { $($field:ident: $type:ty),* $(,)? } $(, $run:expr)?) => {
        /// The arguments of a command.
        #[derive(Clone, Debug)]
        pub struct $name<F: ProgramFlags> {
            $(
                /// The argument of this name.
                pub $field: $type,
            )*
            /// Flags of the program.
            $visibility flags: Flags<F>,
            pub(super) parsed: Box<$options>,
        }

        impl<F: ProgramFlags> $name<F> {
            /// The options, with any changes to the public fields.
            pub(super) fn options(&self) -> $options {
                #[allow(unused_mut, reason = "some commands have no public field")]
                let mut options = (*self.parsed).clone();
                $(options.$field.clone_from(&self.$field);)*
                options
            }

            $(
                /// Runs the command for `program`.
                ///
                /// # Errors
                /// When arguments or input cannot be used, or a file cannot be written.
                pub fn run<P: Parameters>(&self, program: &Program<F, P>, out: &mut Out) -> Result<Status, Error> {
                    let run: Run<$options> = $run;
                    run(&self.options(), &program.configured(&self.flags), out)
                }
            )?
        }

        impl<F: ProgramFlags> FromArgMatches for $name<F> {
            fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
                let (parsed, flags) = ($options::from_arg_matches(matches)?, Flags::from_arg_matches(matches)?);
                Ok(Self { $($field: Clone::clone(&parsed.$field),)* flags, parsed: Box::new(parsed) })
            }

            fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
                *self.parsed = self.options();
                self.parsed.update_from_arg_matches(matches)?;
                $(self.$field = Clone::clone(&self.parsed.$field);)*
                self.flags.update_from_arg_matches(matches)
            }
        }

        impl<F: ProgramFlags> Args for $name<F> {
            fn augment_args(command: clap::Command) -> clap::Command {
                add_flags($options::augment_args(command), F::augment_args)
            }

            fn augment_args_for_update(command: clap::Command) -> clap::Command {
                add_flags($options::augment_args_for_update(command), F::augment_args_for_update)
            }
        }
    };
}

type Run<Options> = fn(&Options, &Configured<'_>, &mut Out) -> Result<Status, Error>;

arguments!(CampaignArgs: CampaignOptions, pub flags, {
    seeds: Seeds,
    workers: Workers,
    reverse: bool,
    result: ResultFile,
    quiet: bool,
    coverage: bool,
    shard: Option<Shard>,
    time: Option<Duration>,
    fail_fast: bool,
    corpus: Option<PathBuf>,
    shrink: bool,
    shrink_seeds: Option<u32>,
    summary: Option<PathBuf>,
    idle_allowed: u32,
    hung_after_s: u64,
}, |options, program, out| campaign::run(options, ShrinkTime::default(), &ReportFiles::default(), Default::default(), program, out));

arguments!(ReplayArgs: ReplayOptions, pub flags, {
    what: SeedOrFile,
    trace: bool,
    all: bool,
    until: Option<u64>,
    lines: usize,
    format: StoryFormat,
    html: Option<PathBuf>,
    perfetto: Option<PathBuf>,
    plan: bool,
    result: ResultFile,
}, |options, program, out| replay::run(options, &ReplayExtras::default(), program, out));

arguments!(ShrinkArgs: ShrinkOptions, pub flags, {
    what: SeedOrFile,
    out: Option<PathBuf>,
    html: Option<PathBuf>,
    workers: Workers,
    result: ResultFile,
}, |options, program, out| options.run(TimeLimit::default(), program, out));

arguments!(LogsArgs: LogsOptions, pub(super) flags, {});

arguments!(SweepArgs: SweepOptions, pub(super) flags, {});

arguments!(ExploreArgs: ExploreOptions, pub flags, {
    seed: u64,
    first_root: u64,
    roots: u64,
    plateau: u64,
    runs: u64,
    workers: Option<u16>,
    runs_per_root: u64,
    branching: u32,
    frontier: usize,
    recipe: usize,
    steps: u64,
    time: Option<Duration>,
    fail_fast: bool,
    out: PathBuf,
    shrink: bool,
    result: ResultFile,
    quiet: bool,
}, ExploreOptions::run);

arguments!(CheckDeterminismArgs: CheckDeterminismOptions, pub flags, {
    seeds: Seeds,
    accept: Vec<KnownCause>,
    workers: Workers,
    result: ResultFile,
    quiet: bool,
}, CheckDeterminismOptions::run);

arguments!(BenchArgs: BenchOptions, pub flags, {
    seeds: Seeds,
    rounds: u16,
    workers: Workers,
    result: ResultFile,
}, BenchOptions::run);

/// `campaign`
#[derive(Args, Clone, Debug)]
pub struct CampaignCommand<F: ProgramFlags> {
    #[command(flatten)]
    pub(super) args: CampaignArgs<F>,
    #[command(flatten)]
    pub(super) limit: ShrinkTime,
    #[command(flatten)]
    pub(super) reports: ReportFiles,
}

impl<F: ProgramFlags> Deref for CampaignCommand<F> {
    type Target = CampaignArgs<F>;

    fn deref(&self) -> &CampaignArgs<F> {
        &self.args
    }
}

/// `replay`
#[derive(Args, Clone, Debug)]
pub struct ReplayCommand<F: ProgramFlags> {
    #[command(flatten)]
    pub(super) args: ReplayArgs<F>,
    #[command(flatten)]
    pub(super) extras: ReplayExtras,
}

/// `shrink`
#[derive(Args, Clone, Debug)]
pub struct ShrinkCommand<F: ProgramFlags> {
    #[command(flatten)]
    pub(super) args: ShrinkArgs<F>,
    #[command(flatten)]
    pub(super) limit: TimeLimit,
}
