//! The rules that a sequence can break.

use std::panic::resume_unwind;
use std::time::Duration;

use crate::step::CallId;

/// The subject of an alarm that comes before the first step.
pub(crate) const DECLARATION: &str = "the declaration";

/// A check that needs no model, and is on by default. [`Search::without`](crate::Search::without) switches one off.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Oracle {
    /// At rest, one more poll ends no call that nobody has woken.
    LostWakeUp,
    /// If a call waits for ever, the same call anew waits too, ends together with it, or is refused.
    SecondCall,
    /// Each poll returns, and calls and tasks stop waking each other.
    Rest,
    /// No call, task or destructor panics.
    Panic,
    /// No [`Token`](crate::Token) is dropped twice, leaked, or destroyed by the cancellation of another call.
    Tokens,
    /// No call waits for ever because bytes lie in a [`Pipe`](crate::Pipe) without a flush.
    Flush,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Rule {
    LostWakeUp,
    SecondCall,
    NoRest,
    Hung,
    Panic,
    Crash,
    DroppedTwice,
    Leaked,
    LostToken,
    NeverEnds,
    Limit,
    Check,
    Order,
    Unflushed,
    Undelivered,
    DeliveredTwice,
    OutOfOrder,
    WrongBytes,
    Creation,
    DoesNotOpen,
    CallFails,
    LostCall,
    WrongContents,
    BrokenLog,
    /// The declaration or the text to replay is wrong. That is no failure of the object.
    Invalid,
}

/// Each rule with its name, which users' patterns match, and the oracle that switches it off.
const RULES: [(Rule, &str, Option<Oracle>); 25] = [
    (Rule::LostWakeUp, "lost wake-up", Some(Oracle::LostWakeUp)),
    (Rule::SecondCall, "second call", Some(Oracle::SecondCall)),
    (Rule::NoRest, "no rest", Some(Oracle::Rest)),
    (Rule::Hung, "hung", Some(Oracle::Rest)),
    (Rule::Panic, "panic", Some(Oracle::Panic)),
    (Rule::Crash, "crash", None),
    (Rule::DroppedTwice, "token dropped twice", Some(Oracle::Tokens)),
    (Rule::Leaked, "token leaked", Some(Oracle::Tokens)),
    (Rule::LostToken, "token lost", Some(Oracle::Tokens)),
    (Rule::NeverEnds, "never ends", None),
    (Rule::Limit, "too many holders", None),
    (Rule::Check, "check", None),
    (Rule::Order, "no sequential order", None),
    (Rule::Unflushed, "not flushed", Some(Oracle::Flush)),
    (Rule::Undelivered, "not delivered", None),
    (Rule::DeliveredTwice, "delivered twice", None),
    (Rule::OutOfOrder, "out of order", None),
    (Rule::WrongBytes, "wrong bytes", None),
    (Rule::Creation, "crash during creation", None),
    (Rule::DoesNotOpen, "does not open", None),
    (Rule::CallFails, "call fails", None),
    (Rule::LostCall, "lost call", None),
    (Rule::WrongContents, "wrong contents", None),
    (Rule::BrokenLog, "broken log", None),
    (Rule::Invalid, "error", None),
];

impl Rule {
    pub(crate) fn name(self) -> &'static str {
        RULES[self as usize].1
    }

    pub(crate) fn named(name: &str) -> Option<Self> {
        RULES.iter().find(|row| row.1 == name).map(|row| row.0)
    }

    pub(crate) fn oracle(self) -> Option<Oracle> {
        RULES[self as usize].2
    }

    /// Whether it says that something never happens, which another thread or a real timer could still disprove.
    pub(crate) fn needs_rest(self) -> bool {
        matches!(self, Self::LostWakeUp | Self::SecondCall | Self::NeverEnds | Self::Check | Self::Leaked)
            || matches!(self, Self::Unflushed | Self::Undelivered)
    }

    /// Whether it is a rule of a store's crash test.
    pub(crate) fn is_of_store(self) -> bool {
        use Rule::*;
        matches!(self, Creation | DoesNotOpen | CallFails | LostCall | WrongContents | BrokenLog)
    }

    /// Whether it ends the process that runs the sequence.
    pub(crate) fn is_fatal(self) -> bool {
        matches!(self, Self::Hung | Self::Crash)
    }
}

/// A broken rule.
#[derive(Clone, Debug)]
pub struct Alarm {
    pub rule: Rule,
    /// The operation, the check or the place of a panic. It can be empty.
    pub subject: String,
    /// A sentence with the numbers of the calls.
    pub evidence: String,
    /// A periodic task has kept the oracle from waiting for all timers.
    pub is_hasty: bool,
}

impl Alarm {
    pub fn new(rule: Rule, subject: &str, evidence: String) -> Self {
        Self { rule, subject: subject.to_owned(), evidence, is_hasty: false }
    }

    pub fn invalid(evidence: String) -> Self {
        Self::new(Rule::Invalid, "", evidence)
    }

    pub(crate) fn unwoken(operation: &str, id: CallId) -> Self {
        Self::new(Rule::LostWakeUp, operation, format!("nothing has woken {id}, but one more poll ends it"))
    }

    pub(crate) fn note_shortened_rest(&mut self, waited: Duration) {
        self.is_hasty = true;
        self.evidence +=
            &format!(" (beside a periodic task, the oracle has waited only {} s)", waited.as_secs());
    }

    pub(crate) fn is_hung_declaration(&self) -> bool {
        self.rule == Rule::Hung && self.subject == DECLARATION
    }

    pub fn is_like(&self, other: &Self) -> bool {
        self.rule == other.rule && self.subject == other.subject
    }

    /// Ends the sequence from within the user's code, without the panic hook.
    pub(crate) fn raise(self) -> ! {
        resume_unwind(Box::new(self))
    }
}

#[cfg(test)]
#[test]
fn each_rule_has_its_own_row() {
    for (index, (rule, name, _)) in RULES.into_iter().enumerate() {
        assert_eq!(rule as usize, index);
        assert_eq!(Rule::named(name), Some(rule));
    }
}
