//! The options of `replay`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use sim_io::story::Limit;

use super::export::ExportArgs;
use super::nearby::NearbyArgs;
use crate::command::options::{ResultFile, Waiting, heading};
use crate::seed_or_file::SeedOrFile;

const TRACE: &str = "Explanation";

/// The options of `replay`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub(crate) struct ReplayOptions {
    /// Seed, or timeline file.
    #[arg(value_name = "SEED|FILE.json")]
    pub(crate) what: SeedOrFile,
    /// Repeat the calm run of the seed, in which `campaign --baseline` measures costs.
    #[arg(long, conflicts_with = "nearby")]
    pub(crate) calm: bool,
    /// Print the events that led to the violation, one column per node, and the evidence.
    #[arg(long, help_heading = TRACE)]
    pub(crate) trace: bool,
    /// Print every record, one per line.
    #[arg(long, requires = "trace", help_heading = TRACE)]
    pub(crate) all: bool,
    /// Omit everything after this record.
    #[arg(long, value_name = "RECORD", requires = "trace", help_heading = TRACE)]
    pub(crate) until: Option<u64>,
    /// Approximate number of lines to print; ignored with --all.
    #[arg(long, value_name = "LINES", requires = "trace", default_value_t = Limit::default().lines, help_heading = TRACE)]
    pub(crate) lines: usize,
    /// Output format of --trace; `json` prints one object per line and nothing else.
    #[arg(long, value_enum, requires = "trace", default_value_t, help_heading = TRACE)]
    pub(crate) format: StoryFormat,
    /// Write the whole run as an HTML page, to look at and to search; `-` is standard output.
    #[arg(long, value_name = "FILE", help_heading = heading::OUTPUT)]
    pub(crate) html: Option<PathBuf>,
    /// Write the whole run in the trace event format, for ui.perfetto.dev or chrome://tracing; `-` is standard output.
    #[arg(long, value_name = "FILE", help_heading = heading::OUTPUT)]
    pub(crate) perfetto: Option<PathBuf>,
    /// Print the timeline of the seed without running it.
    #[arg(long, conflicts_with_all = ["trace", "json", "html", "perfetto"], help_heading = heading::OUTPUT)]
    pub(crate) plan: bool,
    #[command(flatten)]
    pub(crate) result: ResultFile,
    #[command(flatten)]
    pub(super) export: ExportArgs,
    #[command(flatten)]
    pub(super) nearby: NearbyArgs,
    #[command(flatten)]
    pub(super) waiting: Waiting,
}

/// Output format of `replay --trace`.
#[derive(ValueEnum, Copy, Clone, PartialEq, Eq, Default, Debug)]
pub enum StoryFormat {
    /// Columns and sentences
    #[default]
    Text,
    /// One JSON object per line
    Json,
}
