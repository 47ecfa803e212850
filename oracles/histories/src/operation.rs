//! Operations: each invocation with its completion and its key.

use std::fmt;

use serde_json::Value;
use sim_ordered::OrderedMap;

use crate::value::{brief, datum, pair, seconds};
use crate::{Event, Kind, Malformed, Model};

static NULL: Value = Value::Null;

/// The functions whose invocations have no argument, and whose completions have a result.
pub const READS: [&str; 4] = ["read", "get", "dequeue", "drain"];

/// An invocation and its completion.
#[derive(Clone, Copy)]
pub struct Operation<'h> {
    history: &'h [Event],
    /// The index of the invocation.
    pub invoked: usize,
    /// The index of the completion.
    pub completed: Option<usize>,
    /// `Info` if there is no completion.
    pub outcome: Kind,
    pub f: &'h str,
    pub key: Option<&'h Value>,
    /// The value of the invocation, without the key.
    pub argument: &'h Value,
    /// The value of the completion, without the key.
    pub result: &'h Value,
}

impl<'h> Operation<'h> {
    pub fn is_ok(&self) -> bool {
        self.outcome == Kind::Ok
    }

    pub fn is_read(&self) -> bool {
        READS.contains(&self.f)
    }

    /// The index of its last event.
    pub fn last_event(&self) -> usize {
        self.completed.unwrap_or(self.invoked)
    }

    pub fn events(&self) -> impl Iterator<Item = usize> + use<> {
        std::iter::once(self.invoked).chain(self.completed)
    }

    pub fn invocation(&self) -> &'h Event {
        &self.history[self.invoked]
    }

    /// The server that answered, or else the one that was asked.
    pub fn node(&self) -> Option<&'h str> {
        self.history[self.last_event()].node.as_deref().or(self.invocation().node.as_deref())
    }

    pub fn is_marked_final(&self) -> bool {
        self.events().any(|at| self.history[at].is_final)
    }

    pub fn bad_argument(&self, expected: &str) -> Malformed {
        Malformed::new(self.invoked, self.invocation(), format_args!("expected {expected} as the value"))
    }

    pub fn bad_result(&self, expected: &str) -> Malformed {
        let at = self.last_event();
        Malformed::new(at, &self.history[at], format_args!("expected {expected} as the value"))
    }

    /// `process 2 at db`.
    pub fn actor_and_server(&self) -> String {
        let known = self.node().filter(|_| !self.invocation().may_ask_any_node);
        let server = known.map(|node| format!(" at {}", node.escape_debug())).unwrap_or_default();
        self.invocation().actor() + &server
    }

    /// `process 2 at db, 1.250 s to 1.300 s`; lines or indices where there are no times.
    pub fn origin(&self) -> String {
        let place = |at: usize| match (self.history[at].time_ns, self.history[at].line) {
            (Some(time_ns), _) => seconds(time_ns),
            (None, Some(line)) => format!("line {line}"),
            (None, None) => format!("event {at}"),
        };
        let (actor, from) = (self.actor_and_server(), place(self.invoked));
        match (self.completed.map(place), self.outcome) {
            (Some(until), Kind::Ok) if until == from => format!("{actor}, {from}"),
            (Some(until), Kind::Ok) => format!("{actor}, {from} to {until}"),
            (Some(until), Kind::Fail) => format!("{actor}, {from}, failed at {until}"),
            _ => format!("{actor}, {from}, outcome unknown"),
        }
    }
}

/// `add 7 (process 2, 1.250000 s to 1.300000 s)`
impl fmt::Display for Operation<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_read() || self.argument.is_null() && ["acquire", "release", "generate"].contains(&self.f) {
            write!(f, "{} ({})", self.f, self.origin())
        } else {
            write!(f, "{} {} ({})", self.f, brief(self.argument), self.origin())
        }
    }
}

/// The operations in the order of their invocations.
pub fn operations(history: &[Event]) -> Result<Vec<Operation<'_>>, Malformed> {
    let mut operations: Vec<Operation<'_>> = Vec::with_capacity(history.len() / 2);
    let mut pending: OrderedMap<u64, usize> = OrderedMap::new();
    for (at, event) in history.iter().enumerate() {
        let problem = match (event.kind, pending.remove(&event.process)) {
            (Kind::Invoke, None) => {
                pending.insert(event.process, operations.len());
                operations.push(Operation {
                    history,
                    invoked: at,
                    completed: None,
                    outcome: Kind::Info,
                    f: &event.f,
                    key: event.key.as_ref(),
                    argument: &event.value,
                    result: &NULL,
                });
                continue;
            }
            (Kind::Invoke, Some(open)) => format!("expected the completion of {} first", operations[open]),
            (_, None) => "expected an invocation before this completion".to_owned(),
            (outcome, Some(open)) => {
                let operation = &mut operations[open];
                let is_other_key =
                    event.key.as_ref().is_some_and(|key| Some(datum(key)) != operation.key.map(datum));
                if operation.f == event.f && !is_other_key {
                    (operation.completed, operation.outcome, operation.result) =
                        (Some(at), outcome, &event.value);
                    continue;
                }
                let key = operation.key.map(|key| format!(" on key {}", brief(key))).unwrap_or_default();
                format!("expected the completion of {operation}{key}")
            }
        };
        return Err(Malformed::new(at, event, problem));
    }
    Ok(operations)
}

/// Whether the values can be `[key, value]` pairs.
pub fn can_be_pairs(model: Model, operations: &[Operation<'_>]) -> bool {
    let is_register = matches!(model, Model::Register | Model::CasRegister);
    let fits = |operation: &Operation<'_>| {
        let argument = pair(operation.argument);
        match operation.f {
            _ if operation.key.is_some() => false,
            "cas" => argument.is_some_and(|(_, swap)| pair(swap).is_some()),
            _ if !operation.is_read() => argument.is_some(),
            // A register that is read with pairs has keys, and a result without one is an error. A set may hold pairs.
            _ if argument.is_some() && is_register => true,
            _ if operation.is_ok() => pair(operation.result).is_some(),
            _ => argument.is_some() || operation.argument.is_null(),
        }
    };
    !model.has_transactions() && operations.iter().all(fits)
}

/// Whether the values are `[key, value]` pairs: they can be, and no read is invoked without a key.
pub fn are_pairs(model: Model, operations: &[Operation<'_>]) -> bool {
    let mut reads = operations.iter().filter(|operation| operation.is_read()).peekable();
    let is_shown = reads.peek().is_some() || operations.iter().any(|operation| operation.f == "cas");
    is_shown && reads.all(|read| pair(read.argument).is_some()) && can_be_pairs(model, operations)
}

/// Moves the keys of `[key, value]` pairs out of the values.
pub fn take_keys(operations: &mut Vec<Operation<'_>>) -> Result<(), Malformed> {
    // A read that names its key only in its result has no key without a result, and shows nothing.
    operations
        .retain(|operation| operation.is_ok() || operation.f != "read" || !operation.argument.is_null());
    for operation in operations {
        let (key, argument) = match (pair(operation.argument), pair(operation.result)) {
            (Some(parts), _) => parts,
            (None, Some((key, _))) if operation.is_read() && operation.argument.is_null() => (key, &NULL),
            _ => return Err(operation.bad_argument("[key, value]")),
        };
        let result = match pair(operation.result) {
            Some((its_key, result)) if datum(its_key) == datum(key) => result,
            found if operation.is_ok() && (operation.is_read() || found.is_some()) => {
                return Err(operation.bad_result(&format!("[{}, value]", brief(key))));
            }
            _ => operation.result,
        };
        (operation.key, operation.argument, operation.result) = (Some(key), argument, result);
    }
    Ok(())
}
