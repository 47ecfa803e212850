//! The steps of transactions, such as `["append", key, value]` and `["r", key, null]`, with numbers for keys and values.

use linearizability::read::raw::Datum;
use serde_json::Value;
use sim_ordered::OrderedMap;
use transactions::MicroOp;

use crate::operation::Operation;
use crate::value::{brief, datum, integer, is_miscoded_number};
use crate::{Malformed, Model};

/// Numbers from here on stand for other keys and values.
const NAMED: i64 = 1 << 62;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Verb {
    Read,
    Write,
    Append,
}

/// The verb, the key and the value of a step.
pub fn step(step: &Value) -> Option<(Verb, &Value, &Value)> {
    let [Value::String(word), key, value] = step.as_array()?.as_slice() else { return None };
    let verbs = [
        ("r", Verb::Read),
        ("append", Verb::Append),
        ("w", Verb::Write),
        ("read", Verb::Read),
        ("write", Verb::Write),
    ];
    let word = word.trim_start_matches(':');
    verbs.iter().find(|(name, _)| name.eq_ignore_ascii_case(word)).map(|(_, verb)| (*verb, key, value))
}

/// Keys and values by their numbers. Small integers stand for themselves.
#[derive(Default)]
pub struct Numbers<'h> {
    numbers: OrderedMap<Datum, i64>,
    values: Vec<&'h Value>,
}

impl<'h> Numbers<'h> {
    pub fn number(&mut self, value: &'h Value) -> i64 {
        integer(value).filter(|number| *number < NAMED).unwrap_or_else(|| {
            *self.numbers.entry(datum(value)).or_insert_with(|| {
                self.values.push(value);
                NAMED + self.values.len() as i64 - 1
            })
        })
    }

    pub fn name(&self, number: i64) -> String {
        if number < NAMED { number.to_string() } else { brief(self.values[(number - NAMED) as usize]) }
    }
}

/// The steps of each operation. Only those that succeeded have reads.
pub fn steps<'h>(
    model: Model,
    operations: &[Operation<'h>],
) -> Result<(Vec<Vec<MicroOp>>, Numbers<'h>), Malformed> {
    let arguments = operations.iter().filter_map(|operation| operation.argument.as_array()).flatten();
    let mut written = arguments.filter_map(step).filter(|(verb, ..)| *verb != Verb::Read).peekable();
    let are_numbers = written.peek().is_some() && written.all(|(_, _, value)| value.is_number());
    let mut reader = Reader { numbers: Numbers::default(), is_list: model == Model::ListAppend, are_numbers };
    let steps = operations.iter().map(|operation| reader.transaction(operation)).collect::<Result<_, _>>()?;
    Ok((steps, reader.numbers))
}

struct Reader<'h> {
    numbers: Numbers<'h>,
    is_list: bool,
    /// Whether all written values are numbers.
    are_numbers: bool,
}

impl<'h> Reader<'h> {
    fn transaction(&mut self, operation: &Operation<'h>) -> Result<Vec<MicroOp>, Malformed> {
        let (write, name) = if self.is_list { (Verb::Append, "append") } else { (Verb::Write, "w") };
        let bad_argument =
            || operation.bad_argument(&format!(r#"an array of ["{name}", key, value] and ["r", key, null]"#));
        let bad_result =
            || operation.bad_result("the steps of the invocation, with the results of its reads,");
        let asked = operation.argument.as_array().ok_or_else(bad_argument)?;
        let answered = match operation.result {
            Value::Array(steps) if operation.is_ok() && steps.len() == asked.len() => Some(steps),
            Value::Array(_) if operation.is_ok() => return Err(bad_result()),
            _ => None,
        };
        let mut steps = Vec::with_capacity(asked.len());
        for (at, asked) in asked.iter().enumerate() {
            let is_known = |(verb, _, value): &(Verb, &Value, &Value)| {
                *verb == Verb::Read || *verb == write && !value.is_null()
            };
            let (verb, key, value) = step(asked).filter(is_known).ok_or_else(bad_argument)?;
            let key = self.numbers.number(key);
            let result = match answered.map(|steps| step(&steps[at])) {
                None => None,
                Some(Some((same, its_key, result)))
                    if same == verb && self.numbers.number(its_key) == key =>
                {
                    Some(result)
                }
                Some(_) => return Err(bad_result()),
            };
            if verb != Verb::Read {
                let value = self.numbers.number(value);
                if result.is_some_and(|result| self.numbers.number(result) != value) {
                    return Err(bad_result());
                }
                steps.push(if self.is_list {
                    MicroOp::Append { key, value }
                } else {
                    MicroOp::Write { key, value }
                });
            } else if operation.is_ok() {
                steps.push(self.read(operation, key, result.ok_or_else(bad_result)?)?);
            }
        }
        Ok(steps)
    }

    fn read(&mut self, operation: &Operation<'h>, key: i64, result: &'h Value) -> Result<MicroOp, Malformed> {
        let is_miscoded = |value: &Value| self.are_numbers && is_miscoded_number(value);
        match (self.is_list, result) {
            (true, Value::Null) => Ok(MicroOp::ReadList { key, list: Vec::new() }),
            (true, Value::Array(list)) if !list.iter().any(is_miscoded) => Ok(MicroOp::ReadList {
                key,
                list: list.iter().map(|value| self.numbers.number(value)).collect(),
            }),
            (false, Value::Null) => Ok(MicroOp::Read { key, value: None }),
            (false, value) if !is_miscoded(value) => {
                Ok(MicroOp::Read { key, value: Some(self.numbers.number(value)) })
            }
            (true, _) => {
                Err(operation.bad_result("steps whose reads have null or an array of appended values"))
            }
            (false, _) => Err(operation.bad_result("steps whose reads have null or a number")),
        }
    }
}
