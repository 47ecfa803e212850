//! The lines between a search and its worker. Both are the same executable, so these forms may change.
//!
//! Fields are separated by tabs, which no printable text has. The worker's lines begin with a mark, since the user's code prints too.

use std::fmt;
use std::time::Duration;

use crate::alarm::{Alarm, Rule};
use crate::counts::{Calls, CheckRow, OperationRow};
use crate::sequence::Care;
use crate::step::Step;
use crate::story::Line;

pub(super) const MARK: &str = "\u{1}sim-calls\t";

/// The exit status of a worker whose poll has not returned.
pub(super) const HUNG: i32 = 86;

const CARES: [Care; 4] = [Care::Quick, Care::AllTimers, Care::ManyTicks, Care::RealTime];

pub(super) struct Job {
    /// Of one step.
    pub(super) time_limit: Duration,
    pub(super) work: Work,
}

pub(super) enum Work {
    /// The worker tells only the stories of the seeds that fail. It stops early if they are slow, or after one that hangs.
    Batch {
        first: u64,
        last: u64,
    },
    /// It tells each line before its step runs.
    Seed(u64),
    Steps(Vec<Step>, Care),
}

pub(super) enum Message {
    Ready,
    Line(usize, Line),
    Cut(usize),
    Subject(String),
    Alarm(Alarm),
    /// Ends the story of a seed of a batch.
    Failed(u64),
    Operation(OperationRow),
    Check(CheckRow),
    Done {
        sequences: u64,
        cut_short: u64,
    },
}

impl Job {
    pub(super) fn parse(line: &str) -> Option<Self> {
        let fields = Vec::from_iter(line.split('\t'));
        let work = match fields[1..] {
            ["batch", first, last] => Work::Batch { first: first.parse().ok()?, last: last.parse().ok()? },
            ["seed", seed] => Work::Seed(seed.parse().ok()?),
            ["steps", care, ref steps @ ..] => {
                let steps = steps.iter().map(|step| Step::parse(step)).collect::<Option<_>>()?;
                Work::Steps(steps, *CARES.get(care.parse::<usize>().ok()?)?)
            }
            _ => return None,
        };
        Some(Self { time_limit: Duration::from_millis(fields[0].parse().ok()?), work })
    }
}

impl fmt::Display for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\t", self.time_limit.as_millis().min(u32::MAX.into()))?;
        match &self.work {
            Work::Batch { first, last } => write!(f, "batch\t{first}\t{last}"),
            Work::Seed(seed) => write!(f, "seed\t{seed}"),
            Work::Steps(steps, care) => {
                write!(f, "steps\t{}", *care as usize)?;
                steps.iter().try_for_each(|step| write!(f, "\t{step}"))
            }
        }
    }
}

impl Message {
    /// Reads what follows the mark.
    pub(super) fn parse(line: &str) -> Option<Self> {
        let number = |text: &str| text.parse::<u64>().ok();
        Some(match Vec::from_iter(line.split('\t'))[..] {
            ["ready"] => Self::Ready,
            ["line", number, is_implied, step, remark] => {
                let is_implied = is_implied.parse().ok()?;
                let line =
                    Line { step: Step::parse(step), is_implied, remark: remark.to_owned(), place: None };
                Self::Line(number.parse().ok()?, line)
            }
            ["cut", number] => Self::Cut(number.parse().ok()?),
            ["subject", subject] => Self::Subject(subject.to_owned()),
            ["alarm", rule, subject, evidence, is_hasty] => {
                let alarm = Alarm::new(Rule::named(rule)?, subject, evidence.to_owned());
                Self::Alarm(Alarm { is_hasty: is_hasty.parse().ok()?, ..alarm })
            }
            ["failed", seed] => Self::Failed(number(seed)?),
            ["operation", kind, name, started, ended, waited, cancelled] => {
                let calls = Calls {
                    started: number(started)?,
                    ended: number(ended)?,
                    waited: number(waited)?,
                    cancelled: number(cancelled)?,
                };
                Self::Operation(OperationRow {
                    kind: kind.to_owned().into(),
                    name: name.to_owned().into(),
                    calls,
                })
            }
            ["check", name, is_asked_for, judged] => Self::Check(CheckRow {
                name: name.to_owned().into(),
                is_asked_for: is_asked_for.parse().ok()?,
                judged: number(judged)?,
            }),
            ["done", sequences, cut_short] => {
                Self::Done { sequences: number(sequences)?, cut_short: number(cut_short)? }
            }
            _ => return None,
        })
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ready => write!(f, "ready"),
            Self::Line(number, line) => {
                let step = line.step.as_ref().map(Step::to_string).unwrap_or_default();
                write!(f, "line\t{number}\t{}\t{step}\t{}", line.is_implied, line.remark_with_place())
            }
            Self::Cut(number) => write!(f, "cut\t{number}"),
            Self::Subject(subject) => write!(f, "subject\t{subject}"),
            Self::Alarm(Alarm { rule, subject, evidence, is_hasty }) => {
                write!(f, "alarm\t{}\t{subject}\t{evidence}\t{is_hasty}", rule.name())
            }
            Self::Failed(seed) => write!(f, "failed\t{seed}"),
            Self::Operation(OperationRow {
                kind,
                name,
                calls: Calls { started, ended, waited, cancelled },
            }) => {
                write!(f, "operation\t{kind}\t{name}\t{started}\t{ended}\t{waited}\t{cancelled}")
            }
            Self::Check(CheckRow { name, is_asked_for, judged }) => {
                write!(f, "check\t{name}\t{is_asked_for}\t{judged}")
            }
            Self::Done { sequences, cut_short } => write!(f, "done\t{sequences}\t{cut_short}"),
        }
    }
}
