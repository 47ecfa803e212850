//! What other checkers need besides the events: their form of some values, a history for each key, and options.

use std::borrow::Cow;

use serde_json::Value;
use sim_ordered::OrderedMap;

use crate::check::prepare;
use crate::value::key_name;
use crate::{Event, Kind, Model, Options, infer};

/// The check that a history was recorded for.
#[derive(Clone, Debug)]
pub struct Promise {
    pub model: Model,
    pub options: Options,
}

impl Promise {
    /// The model with default options, if the events show it.
    pub fn infer(events: &[Event]) -> Option<Self> {
        match infer::models(events).ok()?[..] {
            [model] | [model @ Model::Set, Model::SetFull] => {
                Some(Self { model, options: Options::default() })
            }
            _ => None,
        }
    }

    /// The events with the values that Jepsen's checker of the model expects.
    pub fn in_jepsen_form<'h>(&self, events: &'h [Event]) -> Cow<'h, [Event]> {
        if ![Model::Bank, Model::TotalQueue].contains(&self.model) {
            return Cow::Borrowed(events);
        }
        let mut converted = events.to_vec();
        for read in prepare(self.model, events, &self.options).unwrap_or_default() {
            let Some(at) = read.completed.filter(|_| read.is_ok()) else { continue };
            let event = &mut converted[at];
            match (read.f, read.result) {
                ("read", Value::Array(balances)) => {
                    let accounts =
                        balances.iter().enumerate().map(|(at, balance)| (at.to_string(), balance.clone()));
                    let is_pair = read.key.is_some() && read.invocation().key.is_none();
                    *(if is_pair { &mut event.value[1] } else { &mut event.value }) = accounts.collect();
                }
                // Jepsen would take the `nil` for an element that nobody enqueued.
                ("dequeue", Value::Null) => {
                    (event.kind, event.error) = (Kind::Fail, Some("empty".to_owned()))
                }
                _ => {}
            }
        }
        Cow::Owned(converted)
    }

    /// The history of each key, without the key; none if there are no keys. Knossos and elle-cli know only one object.
    pub fn by_key(&self, events: &[Event]) -> Vec<(String, Vec<Event>)> {
        let mut parts: Vec<Option<(String, &Value)>> = vec![None; events.len()];
        for operation in prepare(self.model, events, &self.options).unwrap_or_default() {
            for (at, value) in operation.events().zip([operation.argument, operation.result]) {
                parts[at] = operation.key.map(|key| (key_name(key), value));
            }
        }
        let mut keys: OrderedMap<String, Vec<Event>> = OrderedMap::new();
        for (event, part) in events.iter().zip(parts) {
            let Some((key, value)) = part else { continue };
            keys.entry(key).or_default().push(Event { key: None, value: value.clone(), ..event.clone() });
        }
        keys.into_iter().collect()
    }

    /// The flags that give `check-history` the options of a workload of faultrun.
    pub fn check_history_flags(&self) -> String {
        let options = &self.options;
        let flags = [
            Some(format!("--model {}", self.model)),
            self.model.has_level().then(|| format!("--consistency-model {}", options.level)),
            options.pairs.map(|are_pairs| format!("--pairs {}", if are_pairs { "yes" } else { "no" })),
            options.initial.map(|value| format!("--initial {value}")),
            options.linearizable.then(|| "--linearizable".to_owned()),
            options.exactly_once.then(|| "--exactly-once".to_owned()),
            options.accounts.map(|count| format!("--accounts {count}")),
            options.total.map(|total| format!("--total-amount {total}")),
        ];
        flags.into_iter().flatten().collect::<Vec<_>>().join(" ")
    }

    /// The same for elle-cli, unless it has no checker that a correct system would pass.
    pub fn elle_cli_flags(&self) -> Option<String> {
        let (model, options) = (self.model, &self.options);
        let further = match model {
            Model::CasRegister | Model::Set | Model::SetFull => None,
            // Jepsen's counter allows no read to lag.
            Model::Counter if options.linearizable => None,
            Model::Bank => options.total.map(|total| format!(" --total-amount {total}")),
            Model::ListAppend => Some(format!(" --consistency-models {}", options.level)),
            _ => return None,
        };
        Some(format!("--model {model}{}", further.unwrap_or_default()))
    }
}
