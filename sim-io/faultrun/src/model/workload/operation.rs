//! One request to a client: its line, its value in the history, and the answers that fit it.

use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};

use super::Workload;

/// One request to a client.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Operation {
    Read,
    ReadKey {
        key: u64,
    },
    Write {
        key: u64,
        value: i64,
    },
    Cas {
        key: u64,
        old: i64,
        new: i64,
    },
    Add(i64),
    Enqueue(i64),
    Dequeue,
    Drain,
    Transfer {
        from: u64,
        to: u64,
        amount: u64,
    },
    /// A key with a value is an append, one without is a read.
    Transaction(Vec<(u64, Option<i64>)>),
    Submit(i64),
    /// The driver follows it with a `Release`, so that shrinking cannot separate the two.
    Acquire {
        hold: Duration,
    },
    Release,
    Generate,
}

impl Operation {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Read | Self::ReadKey { .. } => "read",
            Self::Write { .. } => "write",
            Self::Cas { .. } => "cas",
            Self::Add(_) => "add",
            Self::Enqueue(_) => "enqueue",
            Self::Dequeue => "dequeue",
            Self::Drain => "drain",
            Self::Transfer { .. } => "transfer",
            Self::Transaction(_) => "txn",
            Self::Submit(_) => "submit",
            Self::Acquire { .. } => "acquire",
            Self::Release => "release",
            Self::Generate => "generate",
        }
    }

    pub(crate) fn is_write(&self) -> bool {
        match self {
            Self::Read | Self::ReadKey { .. } | Self::Dequeue | Self::Drain | Self::Release => false,
            Self::Transaction(steps) => steps.iter().any(|(_, appended)| appended.is_some()),
            _ => true,
        }
    }

    fn key(&self) -> Option<u64> {
        if let Self::ReadKey { key } | Self::Write { key, .. } | Self::Cas { key, .. } = self {
            Some(*key)
        } else {
            None
        }
    }

    fn argument(&self) -> Value {
        match self {
            Self::Read | Self::ReadKey { .. } | Self::Dequeue | Self::Drain => Value::Null,
            Self::Acquire { .. } | Self::Release | Self::Generate => Value::Null,
            Self::Write { value, .. } | Self::Add(value) | Self::Enqueue(value) | Self::Submit(value) => {
                json!(value)
            }
            Self::Cas { old, new, .. } => json!([old, new]),
            Self::Transfer { from, to, amount } => json!({"from": from, "to": to, "amount": amount}),
            Self::Transaction(steps) => steps
                .iter()
                .map(|(key, value)| json!([if value.is_some() { "append" } else { "r" }, key, value]))
                .collect(),
        }
    }

    /// Its value as Jepsen records it, where a key makes a pair.
    pub(crate) fn in_history(&self) -> Value {
        self.key().map_or_else(|| self.argument(), |key| json!([key, self.argument()]))
    }

    /// The line for the client.
    pub(crate) fn request(&self) -> String {
        let mut request = json!({"f": self.name()});
        if let Some(key) = self.key() {
            request["key"] = key.into();
        }
        if !self.argument().is_null() {
            request["value"] = self.argument();
        }
        request.to_string()
    }
}

impl Workload {
    /// The value of an `ok` in the history, from the value of the client's answer. The error describes a valid value.
    pub(crate) fn result(self, operation: &Operation, answer: Option<Value>) -> Result<Value, &'static str> {
        fn checked<T: for<'a> Deserialize<'a>>(
            answer: Option<Value>,
            expected: &'static str,
        ) -> Result<Value, &'static str> {
            answer.filter(|value| T::deserialize(value).is_ok()).ok_or(expected)
        }
        match (operation, self) {
            (Operation::ReadKey { key }, _) => {
                Ok(json!([key, checked::<Option<i64>>(answer, "an integer or null")?]))
            }
            (Operation::Dequeue, _) => {
                checked::<Option<i64>>(answer, "an integer, or null for an empty queue")
            }
            (Operation::Acquire { .. }, Self::Lock { is_fenced: true, .. }) => {
                checked::<i64>(answer, "the fencing token, an integer")
            }
            (Operation::Generate, _) => answer.filter(|id| !id.is_null()).ok_or("an id other than null"),
            (Operation::Read, Self::Counter { .. }) => checked::<i64>(answer, "an integer"),
            (Operation::Read, Self::Bank) => checked::<Vec<i64>>(answer, "the list of all balances"),
            (Operation::Read | Operation::Drain, _) => checked::<Vec<i64>>(answer, "a list of integers"),
            (Operation::Transaction(steps), _) => {
                const EXPECTED: &str = "the steps of the request, with a list of integers in each read";
                let answered = Vec::<(String, u64, Value)>::deserialize(answer.as_ref().ok_or(EXPECTED)?)
                    .or(Err(EXPECTED))?;
                let fits = |((key, appended), (f, answered_key, value)): (
                    &(u64, Option<i64>),
                    &(String, u64, Value),
                )| {
                    key == answered_key
                        && match appended {
                            Some(appended) => f == "append" && value == appended,
                            None => f == "r" && Option::<Vec<i64>>::deserialize(value).is_ok(),
                        }
                };
                answer
                    .filter(|_| steps.len() == answered.len() && steps.iter().zip(&answered).all(fits))
                    .ok_or(EXPECTED)
            }
            _ => Ok(operation.in_history()),
        }
    }
}
