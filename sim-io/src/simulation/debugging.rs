//! What `debug` and `SIM_DEBUG` ask of a debugger.
//!
//! Not here: the debugger itself (the crate `sim-debug`), which only programs with node processes link.

use std::panic::resume_unwind;
use std::path::PathBuf;
use std::str::FromStr;

use sim_runner::scenario::Scenario;
use sim_runner::variables;
use sim_runtime::verdict::RunReport;
use sim_runtime::words::{escaped, printable};

use super::{Core, CoreTimeline};

/// A moment of a run.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug)]
pub enum At {
    /// After everything that happens up to this virtual time, in nanoseconds.
    Time(u64),
    /// Just after the record with this number.
    Record(u64),
    /// When the first failure is noticed, or a process crashes and so causes it.
    #[default]
    Failure,
    /// After the last step.
    End,
}

impl FromStr for At {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let at = match text {
            "failure" => Some(Self::Failure),
            "end" => Some(Self::End),
            _ => match text.strip_prefix('#') {
                Some(number) => number.parse().ok().map(Self::Record),
                None => nanoseconds(text).map(Self::Time),
            },
        };
        at.ok_or_else(|| {
            "expected a time such as 4006ms, 4006.630ms or 4.5s, a record such as '#52', `failure` or `end`"
                .to_owned()
        })
    }
}

/// The last nanosecond of the microsecond that `text` names, since times are printed in microseconds.
fn nanoseconds(text: &str) -> Option<u64> {
    let us = humantime::parse_duration(text).ok()?.as_micros();
    u64::try_from(us).ok()?.checked_mul(1_000)?.checked_add(999)
}

/// What is done at the moment.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub enum Action {
    /// A shell reads commands from standard input.
    #[default]
    Shell,
    /// A program with its arguments.
    Command(Vec<String>),
    /// The stacks of all threads are printed.
    Stacks,
    /// A core file is written.
    Core(PathBuf),
    /// gdb is served on this port of the loopback interface, or on any for 0.
    Gdb(u16),
}

/// The options of `debug`.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Request {
    /// The name of a node.
    pub host: Option<String>,
    /// The id or name of a process.
    pub process: Option<String>,
    /// The moment.
    pub at: At,
    /// What is done then.
    pub action: Action,
}

impl FromStr for Request {
    type Err = String;

    /// The options as one text, without quoting. All that follows `--` is a command for the shell.
    fn from_str(text: &str) -> Result<Self, String> {
        let text = format!(" {text} ");
        let (options, command) = text.split_once(" -- ").map_or((&*text, None), |(a, b)| (a, Some(b.trim())));
        let (mut request, mut actions) = (Self::default(), Vec::new());
        actions.extend(command.map(|line| Action::Command(["sh", "-c", line].map(String::from).into())));
        let mut words = options.split_whitespace();
        while let Some(word) = words.next() {
            let (option, attached) = word.split_once('=').map_or((word, None), |(a, b)| (a, Some(b)));
            let mut value = || attached.or_else(|| words.next()).ok_or(format!("`{option}` needs a value"));
            match (option, attached) {
                ("--host", _) => request.host = Some(value()?.to_owned()),
                ("--process", _) => request.process = Some(value()?.to_owned()),
                ("--at", _) => request.at = value()?.trim_matches('\'').parse()?,
                ("--core", _) => actions.push(Action::Core(value()?.into())),
                ("--gdb", port) => {
                    let port =
                        port.map_or(Ok(0), str::parse).map_err(|_| "expected a port after `--gdb=`")?;
                    actions.push(Action::Gdb(port));
                }
                ("--stacks", None) => actions.push(Action::Stacks),
                ("1", None) => {}
                _ => {
                    let expected = "--host, --at, --process, --stacks, --core, --gdb, or -- before a command";
                    return Err(format!("unknown option `{}`: expected {expected}", escaped(word)));
                }
            }
        }
        request.action = actions.pop().unwrap_or_default();
        if actions.is_empty() {
            Ok(request)
        } else {
            Err("expected only one of --stacks, --core, --gdb and a command".into())
        }
    }
}

/// How a debugger has ended.
#[derive(Debug)]
pub enum Debugged {
    /// It has left the run unfinished. This is the exit status of the command, or 0.
    Left(u8),
    /// gdb has detached, and the run has gone on to its end.
    Finished(Box<RunReport>),
}

/// Replays a timeline and fulfils a request. An error can have further lines that begin with `help: `.
pub struct Debugger(pub fn(&Core, &CoreTimeline, &Request) -> Result<Debugged, String>);

inventory::collect!(Debugger);

impl Core {
    /// Calls the [`Debugger`].
    ///
    /// # Errors
    /// Its error, or if there is none.
    pub fn debug(&self, timeline: &CoreTimeline, request: &Request) -> Result<Debugged, String> {
        let missing = "only node processes can be debugged, with `faultrun` or the crate `sim-tokio`";
        inventory::iter::<Debugger>.into_iter().next().ok_or(missing)?.0(self, timeline, request)
    }
}

/// With `SIM_DEBUG`, debugs the seed of `SIM_SEED`, and ends the test. It then fails, since it has judged nothing.
pub(super) fn debug_test_if_asked(core: &Core) {
    let Some(text) = variables::debug() else { return };
    let debug = || {
        let request = text.parse().map_err(|why| format!("invalid SIM_DEBUG: {why}"))?;
        let seed = variables::seed()?.ok_or("SIM_DEBUG needs SIM_SEED")?;
        core.debug(&core.timeline(seed), &request)
    };
    let message = match debug() {
        Ok(Debugged::Left(0)) => "SIM_DEBUG has ended the run".to_owned(),
        Ok(Debugged::Left(status)) => format!("SIM_DEBUG has ended the run; the command exits with {status}"),
        Ok(Debugged::Finished(report)) => {
            format!(
                "the run under SIM_DEBUG ends as: {}, digest {:016x}",
                report.findings.category(),
                report.digest()
            )
        }
        Err(error) => format!("error: {error}"),
    };
    eprintln!("{}", printable(&message));
    resume_unwind(Box::new(message));
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    #[test]
    fn a_time_includes_its_whole_microsecond() {
        for (text, us) in
            [("4006ms", 4_006_000), ("4006.630 ms", 4_006_630), ("4.5s", 4_500_000), ("2m", 120_000_000)]
        {
            assert_eq!(text.parse(), Ok(At::Time(us * 1_000 + 999)), "{text}");
        }
        assert_eq!("#52".parse(), Ok(At::Record(52)));
        for text in ["", "52", "#", "-1s", "+1s", "ms", ".s", "1.2.3s", "1e3s", "99999999999999999999s"] {
            assert!(text.parse::<At>().is_err(), "{text}");
        }
    }

    #[test]
    fn the_variable_has_the_options_of_the_command() {
        let request: Request = "--host n2 --at='#7' -- ls -- a  b".parse().unwrap();
        let command = Action::Command(["sh", "-c", "ls -- a  b"].map(String::from).into());
        assert_eq!(
            request,
            Request { host: Some("n2".into()), process: None, at: At::Record(7), action: command }
        );
        assert_eq!("--gdb=9".parse::<Request>().unwrap().action, Action::Gdb(9));
        for text in ["--gdb --stacks", "--host", "--stacks=1", "--gdb=x", "ls"] {
            assert!(text.parse::<Request>().is_err(), "{text}");
        }
    }

    #[test]
    fn no_text_makes_a_parser_panic() {
        let parts =
            ["--at", "--gdb", "--core", "--", " ", " ", "=", "#", ".", "9", "18446744073709", "m", "s", "é"];
        let mut stream = Stream::derive(1, "texts");
        for _ in 0..20_000 {
            let text: String = (0..stream.below(9)).map(|_| *stream.pick(&parts)).collect();
            if let Ok(At::Time(ns)) = text.parse() {
                assert_eq!(ns % 1_000, 999, "{text}");
            }
            drop(text.parse::<Request>());
        }
    }
}
