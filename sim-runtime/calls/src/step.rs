//! The steps of a sequence, and their text.
//!
//! Invariant: a step's text parses to that step. Users keep these texts in their tests, so each form stays valid for ever.
//! A text has only names and no positions, so that it outlives the addition of operations and choices.

use std::fmt;
use std::time::Duration;

use crate::pipe::step::PipeStep;
use crate::text::{Name, excerpt};

/// What follows it on a line is no part of the step.
pub(crate) const COMMENT: &str = "//";

/// The other lines of a report, which a user may paste with its steps.
const REPORT_LINES: [&str; 8] =
    ["seed ", "failure: ", "rule: ", "note: ", "help: ", "output: ", "reproduce: ", "not a pass: "];

const LONGEST_WAIT: Duration = Duration::from_secs(86_400);

/// The number of a call within its sequence.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct CallId(pub u32);

impl CallId {
    /// The declaration makes the first handles.
    pub(crate) const DECLARATION: Self = Self(0);
}

/// The call that has made a handle or a token, and how many of its kind that call had made before.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Origin {
    pub call: CallId,
    pub earlier: u32,
}

/// `tx` is the declaration's first handle of that kind, and `tx@3` the one that call 3 has kept.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HandleName {
    pub kind: Name,
    pub origin: Origin,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CallStep {
    pub id: CallId,
    pub handle: HandleName,
    pub operation: Name,
    /// The values that the call has chosen, with commas between them.
    pub arguments: String,
}

/// A thread that runs calls. It has a letter, since the simulator's reports number all threads.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Thread {
    A,
    B,
    C,
}

impl Thread {
    pub(crate) const ALL: [Self; 3] = [Self::A, Self::B, Self::C];
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// A choice of the declaration. It takes effect before all other steps.
    Choose {
        name: Name,
        value: String,
    },
    /// Makes a future, and polls it once.
    Call(CallStep),
    Poll(CallId),
    PollWithNewWaker(CallId),
    Cancel(CallId),
    /// Lets a call go on that holds a guard.
    Release(CallId),
    Drop(HandleName),
    /// One turn of the runtime.
    RunTasks,
    /// Tasks and woken calls run until none is ready.
    RunAll,
    /// Time passes, in which tasks run, but no call is polled.
    Wait(Duration),
    /// The steps that follow run on this thread, while no other runs a call.
    OnThread(Thread),
    /// The steps that follow run on this thread, and overlap those of its neighbours of this form.
    InParallel(Thread),
    Pipe(PipeStep),
    /// A store is closed.
    Close,
    /// The program of a store ends within the step before this, or right after it, and starts again.
    Stop(Stop),
    /// In the next call of a store, the write or sync with this number fails. They count from 1.
    DiskError(u32),
}

/// How the program of a store ends, the mildest way first.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Stop {
    /// By itself, after [`Step::Close`].
    Exit,
    Kill,
    PowerLoss,
}

impl Step {
    /// Whether it runs the code of a call or a handle.
    pub(crate) fn needs_thread(&self) -> bool {
        matches!(self, Self::Call(_) | Self::Drop(_)) || self.call().is_some()
    }

    /// The open call that it acts on.
    pub(crate) fn call(&self) -> Option<CallId> {
        match self {
            Self::Poll(id) | Self::PollWithNewWaker(id) | Self::Cancel(id) | Self::Release(id) => Some(*id),
            _ => None,
        }
    }

    /// The call that it starts or acts on.
    pub(crate) fn call_mut(&mut self) -> Option<&mut CallId> {
        match self {
            Self::Call(CallStep { id, .. })
            | Self::Poll(id)
            | Self::PollWithNewWaker(id)
            | Self::Cancel(id)
            | Self::Release(id) => Some(id),
            _ => None,
        }
    }

    pub(crate) fn handle_mut(&mut self) -> Option<&mut HandleName> {
        match self {
            Self::Call(CallStep { handle, .. }) | Self::Drop(handle) => Some(handle),
            _ => None,
        }
    }

    /// Reads a step without its comment.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let number =
            |digits: &str| digits.parse().ok().filter(|number| (1..1 << 30).contains(number)).map(CallId);

        if let Some(rest) = text.strip_prefix("choose ") {
            let (name, value) = rest.split_once(" =")?;
            Some(Self::Choose { name: name.to_owned().into(), value: value.trim_start().to_owned() })
        } else if let Some(rest) = text.strip_prefix("call ") {
            let (id, rest) = rest.split_once(": ")?;
            let (handle, rest) = rest.split_once('.')?;
            let (operation, arguments) = rest.strip_suffix(')')?.split_once('(')?;
            Some(Self::Call(CallStep {
                id: number(id)?,
                handle: HandleName::parse(handle)?,
                operation: operation.to_owned().into(),
                arguments: arguments.to_owned(),
            }))
        } else if let Some(rest) = text.strip_prefix("poll call ") {
            match rest.strip_suffix(" with a new waker") {
                Some(id) => number(id).map(Self::PollWithNewWaker),
                None => number(rest).map(Self::Poll),
            }
        } else if let Some(id) = text.strip_prefix("cancel call ") {
            number(id).map(Self::Cancel)
        } else if let Some(id) = text.strip_prefix("release call ") {
            number(id).map(Self::Release)
        } else if let Some(handle) = text.strip_prefix("drop ") {
            HandleName::parse(handle).map(Self::Drop)
        } else if let Some(rest) = text.strip_prefix("wait ") {
            let (digits, unit_ms) = match rest.strip_suffix(" ms") {
                Some(digits) => (digits, 1),
                None => (rest.strip_suffix(" s")?, 1_000),
            };
            let time = Duration::from_millis(u64::from(digits.parse::<u32>().ok()?) * unit_ms);
            (time <= LONGEST_WAIT).then_some(Self::Wait(time))
        } else if let Some(number) = text.strip_prefix("fail write or sync ") {
            number.parse().ok().filter(|number| *number > 0).map(Self::DiskError)
        } else if let Some(step) = PipeStep::parse(text) {
            Some(Self::Pipe(step))
        } else {
            let of_stores = [Stop::Exit, Stop::Kill, Stop::PowerLoss].map(Self::Stop);
            let of_threads =
                Thread::ALL.into_iter().flat_map(|it| [Self::OnThread(it), Self::InParallel(it)]);
            let plain = [Self::RunTasks, Self::RunAll, Self::Close].into_iter();
            plain.chain(of_stores).chain(of_threads).find(|step| step.to_string() == text)
        }
    }
}

/// Reads the steps of a user's text.
pub(crate) fn parse_sequence(text: &str) -> Result<Vec<Step>, String> {
    let mut steps = Vec::new();
    let mut calls = Vec::new();
    for line in text.trim_start_matches('\u{feff}').lines() {
        let line = line.split(COMMENT).next().unwrap_or_default().trim();
        if line.is_empty() || REPORT_LINES.iter().any(|start| line.starts_with(start)) {
            continue;
        }

        let invalid = |reason: &str| format!("invalid step `{}`: {reason}", excerpt(line, 100));
        let mut step = Step::parse(line)
            .filter(|_| !line.contains(char::is_control))
            .ok_or_else(|| invalid("expected a line of a report, such as `call 1: tx.send()`"))?;
        if let Some(maker) = step.handle_mut().map(|handle| handle.origin.call)
            && maker != CallId::DECLARATION
            && !calls.contains(&maker)
        {
            return Err(invalid(&format!("no earlier line starts {maker}")));
        }
        let is_start = matches!(step, Step::Call(_));
        match step.call_mut().map(|id| (*id, calls.contains(id))) {
            Some((id, true)) if is_start => return Err(invalid(&format!("an earlier line starts {id} too"))),
            Some((id, false)) if is_start => calls.push(id),
            Some((id, false)) => return Err(invalid(&format!("no earlier line starts {id}"))),
            _ => {}
        }
        steps.push(step);
    }

    if steps.is_empty() {
        return Err("the text to replay has no step".to_owned());
    }
    Ok(steps)
}

impl HandleName {
    fn parse(text: &str) -> Option<Self> {
        let Some((kind, origin)) = text.split_once('@') else {
            return Some(Self { kind: text.to_owned().into(), origin: Origin::default() });
        };
        let (call, earlier) = origin.split_once('+').unwrap_or((origin, "0"));
        let origin = Origin { call: CallId(call.parse().ok()?), earlier: earlier.parse().ok()? };
        Some(Self { kind: kind.to_owned().into(), origin })
    }
}

impl fmt::Display for CallId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "call {}", self.0)
    }
}

impl fmt::Display for Thread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.call, self.earlier) {
            (CallId::DECLARATION, 0) => Ok(()),
            (CallId(call), 0) => write!(f, "@{call}"),
            (CallId(call), earlier) => write!(f, "@{call}+{earlier}"),
        }
    }
}

impl fmt::Display for HandleName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.kind, self.origin)
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Choose { name, value } => write!(f, "choose {name} = {value}"),
            Self::Call(CallStep { id, handle, operation, arguments }) => {
                write!(f, "{id}: {handle}.{operation}({arguments})")
            }
            Self::Poll(id) => write!(f, "poll {id}"),
            Self::PollWithNewWaker(id) => write!(f, "poll {id} with a new waker"),
            Self::Cancel(id) => write!(f, "cancel {id}"),
            Self::Release(id) => write!(f, "release {id}"),
            Self::Drop(handle) => write!(f, "drop {handle}"),
            Self::RunTasks => f.write_str("let tasks run"),
            Self::RunAll => f.write_str("let tasks and woken calls run"),
            Self::Wait(time) if time.subsec_millis() == 0 => write!(f, "wait {} s", time.as_secs()),
            Self::Wait(time) => write!(f, "wait {} ms", time.as_millis()),
            Self::OnThread(thread) => write!(f, "on thread {thread}:"),
            Self::InParallel(thread) => write!(f, "in parallel, on thread {thread}:"),
            Self::Pipe(step) => step.fmt(f),
            Self::Close => f.write_str("close"),
            Self::Stop(Stop::Exit) => f.write_str("start again"),
            Self::Stop(Stop::Kill) => f.write_str("kill"),
            Self::Stop(Stop::PowerLoss) => f.write_str("lose power"),
            Self::DiskError(number) => write!(f, "fail write or sync {number}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Random;

    /// Each form that a release has printed.
    const FORMS: &str = r#"choose capacity = Some("a = b")
call 1: tx.send()
call 2: tx@1+1.stream.next(1, ("x.y", 2))
poll call 2
poll call 2 with a new waker
cancel call 2
release call 1
drop tx@0+2
let tasks run
let tasks and woken calls run
wait 10 s
wait 1 ms
on thread A:
in parallel, on thread C:
stall the flushes of client
stall the reads of client after 1 byte
resume client
shorten the reads of a.b to 7 bytes
shorten the writes of client to 0 bytes after 21 bytes
fail the writes of client
close the reads of client after 2 bytes
fail write or sync 2
close
start again
kill
lose power"#;

    #[test]
    fn each_form_is_read_and_written_alike() {
        let written = Vec::from_iter(parse_sequence(FORMS).unwrap().iter().map(Step::to_string));
        assert_eq!(written.join("\n"), FORMS);
    }

    #[test]
    fn indentation_comments_and_windows_line_ends_do_not_matter() {
        let pasted = format!("\u{feff}seed 1: x\r\n\r\n\t{} ", FORMS.replace('\n', "  // waits\r\n   "));
        assert_eq!(parse_sequence(&pasted), parse_sequence(FORMS));
    }

    #[test]
    fn errors_quote_their_line() {
        for (text, error) in [
            ("", "has no step"),
            ("call 1: send", "`call 1: send`: expected"),
            ("close the writes of a", "expected"),
            ("shorten the reads of a to 0 bytes", "expected"),
            ("stall the flushes of a after 1 byte", "expected"),
            ("cancel call 2", "no earlier line starts call 2"),
            ("drop tx@2", "no earlier line starts call 2"),
            ("call 1: a.b()\ncall 1: a.b()", "starts call 1 too"),
            ("drop a\u{1b}[2J", "`drop a\\u{1b}[2J`"),
        ] {
            let message = parse_sequence(text).unwrap_err();
            assert!(message.contains(error), "{message}");
        }
    }

    #[test]
    fn damaged_texts_are_refused_or_survive_writing() {
        let letters = Vec::from_iter(FORMS.chars().chain("é\t/-9".chars()));
        let mut accepted = 0;
        for seed in 1..=20_000 {
            let mut random = Random::new(seed);
            let mut text = Vec::from_iter(FORMS.chars());
            for _ in 0..=random.below(3) {
                let start = random.below(text.len());
                let end = text.len().min(start + random.below(3));
                let inserted =
                    Vec::from_iter((0..random.below(3)).map(|_| letters[random.below(letters.len())]));
                text.splice(start..end, inserted);
            }

            let Ok(steps) = parse_sequence(&String::from_iter(text)) else { continue };
            for step in steps {
                assert_eq!(Step::parse(&step.to_string()), Some(step), "seed {seed}");
            }
            accepted += 1;
        }
        assert!(accepted > 1_000, "{accepted}");
    }
}
