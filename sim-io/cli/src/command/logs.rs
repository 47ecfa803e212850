//! `logs`: prints what all nodes printed in one run, with its faults, boots, exits and operations.
//!
//! Not here: the lines and their choice (`sim_io::story::Log`).

use clap::builder::PossibleValuesParser;
use clap::{Args, ValueEnum};
use sim_io::story::{LineKind, LogBound, LogFilter};
use sim_runner::conclusion::{Ending, Evidence};
use sim_runtime::words::{counted, millis};

use super::options::{Waiting, heading};
use super::replay::virtual_time_ns;
use crate::configured::Configured;
use crate::files::Outputs;
use crate::out::{Out, print_error};
use crate::seed_or_file::SeedOrFile;
use crate::status::{Error, Status};
use crate::watch;

const FILTERS: &str = "Filters";

/// So many lines are written at once.
const LINES_IN_A_WRITE: usize = 256;

/// The options of `logs`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub(crate) struct LogsOptions {
    /// Seed, or timeline file.
    #[arg(value_name = "SEED|FILE.json")]
    what: SeedOrFile,
    /// Only the lines of these hosts or services, such as `db-2,client`; faults and the failure stay. May be repeated.
    #[arg(id = "yielding:host", long = "host", value_name = "NAME", value_delimiter = ',', help_heading = FILTERS)]
    hosts: Vec<String>,
    /// Begin at this virtual time or record, such as 4006.630ms or '#52'.
    #[arg(id = "yielding:from", long = "from", value_name = "TIME", value_parser = bound, help_heading = FILTERS)]
    from: Option<LogBound>,
    /// End at this virtual time or record [default: the failure]
    #[arg(id = "yielding:until", long = "until", value_name = "TIME", value_parser = bound, help_heading = FILTERS)]
    until: Option<LogBound>,
    /// Begin so long before the failure, or before the end of a run that passes, such as 500ms.
    #[arg(id = "yielding:last", long = "last", value_name = "DURATION", value_parser = virtual_time_ns, conflicts_with = "yielding:from", help_heading = FILTERS)]
    last_ns: Option<u64>,
    /// Go on after the failure, to the end of the run.
    #[arg(id = "yielding:all", long = "all", conflicts_with = "yielding:until", help_heading = FILTERS)]
    is_whole_run: bool,
    /// Only the lines that contain this text, in any case. May be repeated; a line needs one of the texts.
    #[arg(id = "yielding:grep", long = "grep", value_name = "TEXT", help_heading = FILTERS)]
    texts: Vec<String>,
    /// Only these kinds of lines, such as `stderr,exit`. May be repeated.
    #[arg(id = "yielding:kind", long = "kind", value_name = "KIND", value_delimiter = ',', value_parser = PossibleValuesParser::new(LineKind::NAMES), help_heading = FILTERS)]
    kinds: Vec<String>,
    /// Also print the system calls of node processes; the run stays the same.
    #[arg(id = "yielding:strace", long = "strace", help_heading = heading::OUTPUT)]
    has_calls: bool,
    /// Output format.
    #[arg(id = "yielding:format", long = "format", value_name = "FORMAT", value_enum, default_value_t, help_heading = heading::OUTPUT)]
    format: LogFormat,
    #[command(flatten)]
    waiting: Waiting,
}

#[derive(ValueEnum, Copy, Clone, Default, Debug)]
enum LogFormat {
    /// Columns: time, record, host, kind, text
    #[default]
    Text,
    /// One JSON object per line
    Json,
}

fn bound(text: &str) -> Result<LogBound, String> {
    let bound = match text.strip_prefix('#') {
        Some(record) => record.parse().ok().map(LogBound::Record),
        None => virtual_time_ns(text).ok().map(LogBound::TimeNs),
    };
    bound.ok_or_else(|| {
        "expected a time with a unit, such as 4006.630ms, or a record, such as '#52'".to_owned()
    })
}

impl LogsOptions {
    /// Runs the timeline and prints its log. The status is that of the run.
    ///
    /// # Errors
    /// When a file cannot be read, flags contradict it, or a host is unknown.
    pub(crate) fn run(&self, program: &Configured<'_>, out: &mut Out) -> Result<Status, Error> {
        self.waiting.apply();
        self.check_bounds()?;
        let (simulation, saved, _) = program.timeline_of(&self.what, &mut Outputs::default())?;
        let timeline = saved.timeline();
        let filter = self.filter(simulation.nodes_named(&timeline, &self.hosts).map_err(Error::of_program)?);
        let calls_of = filter.kinds.iter().any(|kind| kind == LineKind::Call.name()) || self.has_calls;
        let (ending, log) = watch::during("logs", || {
            let calls_of = calls_of.then_some(&filter.nodes[..]);
            simulation.record_log(&timeline, calls_of, |run, log| {
                (Evidence::of_run(&run.report).conclude().ending, log)
            })
        });

        let (lines, later) = filter.apply(&log);
        for lines in lines.chunks(LINES_IN_A_WRITE) {
            let written = lines.iter().map(|line| match self.format {
                LogFormat::Text => log.as_text(line),
                LogFormat::Json => log.as_json(line),
            });
            out.verbatim(written.collect::<Vec<_>>().join("\n"));
        }
        if later > 0 && !out.is_closed() {
            print_error(&format!("note: `--all` adds {} after the failure", counted(later as u64, "line")));
        }
        let from_there = LogFilter { from: self.from, is_whole_run: true, ..LogFilter::default() };
        if let Some(last) =
            log.lines.last().filter(|_| lines.is_empty() && from_there.apply(&log).0.is_empty())
        {
            let place = format!("{}ms, record #{}", millis(last.time_ns), last.record);
            print_error(&format!("note: `--from` is after the last line of the run, which is at {place}"));
        }
        if saved.is_failure() && ending != Ending::Failed && !out.is_closed() {
            print_error(
                "warning: the file records a failure, but this run has none; `replay` says what has changed",
            );
        }
        if ending == Ending::Passed {
            program.check_preparation_of(&self.what)?;
        }
        Ok(Status::of(ending))
    }

    fn check_bounds(&self) -> Result<(), Error> {
        match (self.from, self.until) {
            (Some(LogBound::TimeNs(from)), Some(LogBound::TimeNs(until)))
            | (Some(LogBound::Record(from)), Some(LogBound::Record(until)))
                if from > until =>
            {
                Err(Error::new("`--from` is after `--until`").with_help("exchange their values"))
            }
            _ => Ok(()),
        }
    }

    fn filter(&self, nodes: Vec<sim_runtime::NodeId>) -> LogFilter {
        let mut kinds = self.kinds.clone();
        if self.has_calls && !kinds.is_empty() {
            kinds.push(LineKind::Call.name().to_owned());
        }
        let Self { from, until, last_ns, is_whole_run, .. } = *self;
        LogFilter { nodes, from, until, last_ns, texts: self.texts.clone(), kinds, is_whole_run }
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    #[test]
    fn any_text_is_a_time_a_record_or_an_error() {
        assert_eq!(bound("4006.630ms"), Ok(LogBound::TimeNs(4_006_630_000)));
        assert_eq!(bound("#52"), Ok(LogBound::Record(52)));
        let mut stream = Stream::derive(1, "texts");
        let pieces = ["#", "5", ".", "-", "ms", " ", "µ", "\0", "99999999999999999999"];
        for _ in 0..1_000 {
            let text: String = (0..stream.below(5)).map(|_| *stream.pick(&pieces)).collect();
            match bound(&text) {
                Ok(LogBound::Record(record)) => assert_eq!(text, format!("#{record}")),
                Ok(LogBound::TimeNs(_)) => assert!(text.trim_end().ends_with("ms"), "{text}"),
                Err(error) => assert!(error.starts_with("expected"), "{error}"),
            }
        }
    }
}
