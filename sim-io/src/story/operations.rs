//! Operations of clients: their events in few words (`add 7 -> ok`), and their times and results.
//!
//! | events | fields |
//! |---|---|
//! | "invoke", then "ok", "fail" or "info" | `process`, `f`, `value` as JSON, perhaps `error` |
//! | "operation begins", then "operation ends" | as for [`crate::checks::linearizable`] |
//!
//! An operation of any program is a span whose track begins with "operation". The mark of its last entry is its result.

use std::fmt::Debug;

use linearizability::{History, OpId, Outcome};
use sim_ordered::OrderedMap;
use sim_runtime::NodeId;
use sim_runtime::event::{Event, Value};

use super::description::{Description, Span, Weight, without_middle};
use super::entries::{Passage, TimelineEntries};
use super::labels::{Label, Track};
use super::spans::{TimelineSpan, spans};
use crate::checks::{OPERATION_BEGINS, OPERATION_ENDS};

/// The [mark](Description::mark) of the entry that ends an operation which certainly had no effect.
pub(crate) const FAILED_MARK: char = '✗';
/// The [mark](Description::mark) of the entry that ends an operation whose outcome is unknown.
pub const UNKNOWN_MARK: char = '?';

const LONGEST_VALUE: usize = 120;

/// How an operation ended, in Jepsen's words.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Completion {
    Ok,
    Fail,
    Info,
}

impl Completion {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Fail => "fail",
            Self::Info => "info",
        }
    }

    fn mark(self) -> char {
        match self {
            Self::Ok => '●',
            Self::Fail => FAILED_MARK,
            Self::Info => UNKNOWN_MARK,
        }
    }
}

/// An operation with its times.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct TimedOperation {
    /// Its function and input.
    pub name: String,
    pub from_ns: u64,
    /// `None` if the run ends before.
    pub to_ns: Option<u64>,
    pub completion: Completion,
    /// Its last record, if it has any.
    pub record: Option<u64>,
    /// Present if it has no records, and has returned an output.
    pub answer: Option<Answer>,
}

/// The successful end of an operation that has no records.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Answer {
    pub client: NodeId,
    /// The latest record of the run at that time.
    pub latest_record: u64,
    pub output: String,
    /// Whether it is among the answers that no order explains.
    pub is_contradicting: bool,
}

/// Names each operation that has no records at the last message that its client has received during it.
pub(crate) fn note_operations(entries: &mut TimelineEntries, operations: &[TimedOperation]) {
    for TimedOperation { name, from_ns, answer, .. } in operations {
        let Some(Answer { client, latest_record, output, is_contradicting }) = answer else { continue };
        let earlier = (0..entries.len().min(latest_record + 1)).rev();
        let is_receipt = |at: &u64| {
            entries[*at].node == *client && matches!(entries[*at].passage, Passage::Received { .. })
        };
        let Some(receipt) = earlier.take_while(|at| entries[*at].time_ns >= *from_ns).find(is_receipt) else {
            continue;
        };

        let [name, output] = [name, output].map(|text| without_middle(text, LONGEST_VALUE));
        entries.description_mut(receipt).add_note(&format!("{name} returns {output}"));
        entries.contradicting_answers.extend(is_contradicting.then_some(receipt));
    }
}

/// The operations that the entries tell of.
pub(super) fn operation_spans(entries: &TimelineEntries) -> Vec<TimelineSpan> {
    let mut all = spans(entries);
    all.retain(|span| Track::Operation.has(&span.track));
    // The next operation of a client that has lost track of one does not end it.
    for span in &mut all {
        span.ends = span.ends.filter(|end| matches!(entries[*end].description.span, Span::Ends(_)));
    }
    all
}

pub(super) fn completion(entries: &TimelineEntries, operation: &TimelineSpan) -> Completion {
    match operation.ends.map(|end| entries[end].description.mark) {
        Some(FAILED_MARK) => Completion::Fail,
        Some(UNKNOWN_MARK) | None => Completion::Info,
        Some(_) => Completion::Ok,
    }
}

impl TimedOperation {
    pub(super) fn of_entries(entries: &TimelineEntries) -> Vec<Self> {
        let timed = |span: TimelineSpan| Self {
            from_ns: span.from_ns,
            to_ns: span.ends.map(|_| span.to_ns),
            completion: completion(entries, &span),
            record: Some(span.ends.unwrap_or(span.begins)),
            name: span.name,
            answer: None,
        };
        operation_spans(entries).into_iter().map(timed).collect()
    }

    /// Those of a history that was kept beside the trace. `answered` has the client and the latest record, by the number of an operation.
    pub(crate) fn of_history<I: Debug, O: Debug>(
        history: &History<String, I, O>,
        answered: &OrderedMap<u32, (NodeId, u64)>,
        contradicting: &[OpId],
    ) -> Vec<Self> {
        let answer = |number: u32, outcome: &Outcome<O>| {
            let Outcome::Ok(output) = outcome else { return None };
            let &(client, latest_record) = answered.get(&number)?;
            let is_contradicting = contradicting.iter().any(|id| id.0 == number);
            Some(Answer { client, latest_record, output: format!("{output:?}"), is_contradicting })
        };
        let timed = (0..).zip(history.operations()).map(|(number, operation)| Self {
            name: format!("{}: {:?}", operation.key, operation.input),
            from_ns: operation.invoked.time_ns.unwrap_or(0),
            to_ns: operation.returned.and_then(|returned| returned.time_ns),
            completion: match operation.outcome {
                Outcome::Ok(_) => Completion::Ok,
                Outcome::Failed => Completion::Fail,
                Outcome::Unknown => Completion::Info,
            },
            record: None,
            answer: answer(number, &operation.outcome),
        });
        timed.collect()
    }

    /// The name of its function: the first word that is neither a key ("x:") nor numbered ("c2#4").
    pub(super) fn function(&self) -> &str {
        let is_name = |word: &&str| {
            word.starts_with(char::is_alphabetic) && !word.ends_with(':') && !word.contains('#')
        };
        let word = self.name.split(' ').find(is_name).unwrap_or(Track::Operation.name());
        word.split('(').next().unwrap_or(word)
    }
}

/// An operation that has begun.
#[derive(Clone, Debug)]
struct Invocation {
    record: u64,
    function: String,
    input: String,
}

/// Describes the events of operations, in their order.
#[derive(Clone, Debug, Default)]
pub(super) struct OperationEvents {
    /// By client and track.
    pending: OrderedMap<(NodeId, String), Invocation>,
}

impl OperationEvents {
    /// `None` for an event that is not of an operation.
    pub(super) fn describe(&mut self, event: &Event) -> Option<Description> {
        let text = |field| match event.value(field) {
            Ok(Value::Text(text)) => text.clone(),
            other => other.map(Value::to_string).unwrap_or_default(),
        };
        if matches!(event.name.as_str(), OPERATION_BEGINS | OPERATION_ENDS) {
            let track = Track::Operation.numbered(event.u64("operation").ok()?);
            if event.name == OPERATION_BEGINS {
                return Some(self.begin(event, track, format!("{}:", text("key")), compact(&text("input"))));
            }
            let (completion, output) = match serde_json::from_str(&text("outcome")).ok()? {
                Outcome::<serde_json::Value>::Ok(output) => (Completion::Ok, compact(&output.to_string())),
                Outcome::Failed => (Completion::Fail, String::new()),
                Outcome::Unknown => (Completion::Info, String::new()),
            };
            return self.end(event, track, completion, &output, "");
        }
        let completion = match event.name.as_str() {
            "invoke" => None,
            "ok" => Some(Completion::Ok),
            "fail" => Some(Completion::Fail),
            "info" => Some(Completion::Info),
            _ => return None,
        };
        event.value("process").and(event.value("f")).ok()?;
        let track = Track::Operation.numbered(format_args!("of process {}", text("process")));
        let value = compact(&text("value"));
        match completion {
            None => Some(self.begin(event, track, text("f"), value)),
            Some(completion) => self.end(event, track, completion, &value, &text("error")),
        }
    }

    fn begin(&mut self, event: &Event, track: String, function: String, input: String) -> Description {
        let name = joined([&function, &input]);
        self.pending
            .insert((event.node, track.clone()), Invocation { record: event.record, function, input });
        let description = Description::new(Weight::Detail, format!("invokes {name}"));
        Description { span: Span::Begins(track, name), ..description }
    }

    fn end(
        &mut self,
        event: &Event,
        track: String,
        completion: Completion,
        output: &str,
        error: &str,
    ) -> Option<Description> {
        let Invocation { record, function, input } = self.pending.remove(&(event.node, track.clone()))?;
        let found_nothing = completion == Completion::Ok && function == "read" && output.is_empty();
        let output = if found_nothing {
            "null"
        } else if output == input {
            ""
        } else {
            output
        };
        // A transaction returns its input, with what it has read in the place of each null.
        let input = if input.contains("null") && !output.is_empty() { "" } else { &input };
        let error = if error.is_empty() {
            String::new()
        } else {
            format!("({})", without_middle(error, LONGEST_VALUE))
        };
        let text = joined([&function, input, "->", completion.name(), output, &error]);
        let description =
            Description::new(Weight::Scene, text).marked(completion.mark()).labelled(Label::Operation);
        Some(Description { span: Span::Ends(track), ..description.after([record]) })
    }
}

fn joined<const N: usize>(parts: [&str; N]) -> String {
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Whether the event of an operation has a value that its description shortens.
pub(super) fn has_long_value(event: &Event) -> bool {
    let values = ["input", "outcome", "value"].into_iter().filter_map(|name| event.text(name).ok());
    let error = event.text("error").ok().map(str::to_owned);
    values.map(compact_in_full).chain(error).any(|text| text.chars().count() > LONGEST_VALUE)
}

fn compact(json: &str) -> String {
    without_middle(&compact_in_full(json), LONGEST_VALUE)
}

/// JSON without quotes around words, and an object of one field as "Name value". Nothing for null.
fn compact_in_full(json: &str) -> String {
    use serde_json::Value as Json;
    fn write(value: &Json) -> String {
        let is_word = |text: &str| {
            text.starts_with(char::is_alphabetic)
                && text.chars().all(|c| c.is_alphanumeric() || "_-".contains(c))
        };
        match value {
            Json::String(text) if is_word(text) => text.clone(),
            Json::Array(items) => format!("[{}]", items.iter().map(write).collect::<Vec<_>>().join(" ")),
            Json::Object(fields) => {
                let told: Vec<String> =
                    fields.iter().map(|(name, value)| format!("{name} {}", write(value))).collect();
                if told.len() == 1 { told.concat() } else { format!("{{{}}}", told.join(", ")) }
            }
            other => other.to_string(),
        }
    }
    match serde_json::from_str(json) {
        Ok(Json::Null) => String::new(),
        Ok(value) => write(&value),
        Err(_) => json.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_short_and_stay_distinct() {
        assert_eq!(compact(r#"[["append",1,2],["r","k 1",null]]"#), r#"[[append 1 2] [r "k 1" null]]"#);
        assert_eq!(compact(r#"{"Put":{"Register":5}}"#), "Put Register 5");
        assert_eq!(compact(r#"{"amount":5,"to":"7"}"#), r#"{amount 5, to "7"}"#);
        assert_eq!(compact("null"), "");
        assert_eq!(compact("{not JSON"), "{not JSON");
        let long = compact(&serde_json::to_string(&(0..1_000).collect::<Vec<_>>()).expect("numbers"));
        assert!(long.len() < 130 && long.starts_with("[0 1 2") && long.ends_with("998 999]"), "{long}");
    }
}
