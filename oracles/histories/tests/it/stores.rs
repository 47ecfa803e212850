//! Seeded stores with concurrent clients, failures and timeouts: a correct store is never accused, and a faulty one is.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use histories::{Event, Kind, Model, Options};
use serde_json::{Value, json};

use crate::common::{Random, outcome};

const CLIENTS: usize = 4;

/// One store for all models.
struct Store {
    registers: BTreeMap<String, Value>,
    elements: VecDeque<Value>,
    balances: [i64; 3],
}

impl Store {
    /// The result, or `None` if the operation is refused. A faulty write is acknowledged and not stored, or half stored.
    fn apply(&mut self, f: &str, value: &Value, model: Model, is_faulty: bool) -> Option<Value> {
        let number = |value: &Value| value.as_i64().unwrap();
        match (f, model) {
            ("read", Model::CasRegister) => {
                return Some(json!([value[0], self.registers.get(&value[0].to_string())]));
            }
            ("read", Model::Counter) => return Some(json!(self.elements.iter().map(number).sum::<i64>())),
            ("read", Model::Bank) => return Some(json!(self.balances)),
            ("read", _) => return Some(json!(self.elements)),
            ("dequeue", _) => return Some(json!(self.elements.pop_front())),
            ("drain", _) => return Some(json!(std::mem::take(&mut self.elements))),
            ("transfer", _) => {
                let [from, to, amount] = ["from", "to", "amount"].map(|member| number(&value[member]));
                if self.balances[from as usize] < amount {
                    return None;
                }
                self.balances[from as usize] -= amount;
                self.balances[to as usize] += if is_faulty { 0 } else { amount };
            }
            _ if is_faulty => {}
            ("write", _) => drop(self.registers.insert(value[0].to_string(), value[1].clone())),
            ("cas", _) => {
                *self.registers.get_mut(&value[0].to_string()).filter(|old| **old == value[1][0])? =
                    value[1][1].clone();
            }
            _ => self.elements.push_back(value.clone()),
        }
        Some(value.clone())
    }
}

fn draw(model: Model, step: usize, random: &mut Random) -> (&'static str, Value) {
    let (is_read, key) = (random.one_in(3), random.below(2));
    match model {
        Model::CasRegister if is_read => ("read", json!([key, null])),
        Model::CasRegister if random.one_in(3) => ("cas", json!([key, [random.below(5), random.below(5)]])),
        Model::CasRegister => ("write", json!([key, random.below(5)])),
        Model::TotalQueue if is_read => ("dequeue", Value::Null),
        Model::TotalQueue => ("enqueue", json!(step)),
        _ if is_read => ("read", Value::Null),
        Model::Counter => ("add", json!(random.below(7) as i64 - 2)),
        Model::Bank => {
            ("transfer", json!({"from": random.below(3), "to": random.below(3), "amount": 1 + key}))
        }
        _ => ("add", json!(step)),
    }
}

/// A run of clients and a final read. An operation that times out may take effect much later.
pub fn run(model: Model, seed: u64, is_faulty: bool) -> Vec<Event> {
    let mut random = Random(seed);
    let mut store = Store { registers: BTreeMap::new(), elements: VecDeque::new(), balances: [10; 3] };
    let (mut events, mut delayed) = (Vec::new(), Vec::<Event>::new());
    // The invocation of each client, and its result once the store has applied it.
    let mut clients: [Option<(Event, Option<Option<Value>>)>; CLIENTS] = Default::default();
    let mut step = 0;
    while step < 200 || clients.iter().any(Option::is_some) {
        step += 1;
        if !delayed.is_empty() && random.one_in(30) {
            let late = delayed.swap_remove(random.below(delayed.len()));
            store.apply(&late.f, &late.value, model, false);
        }
        let process = random.below(CLIENTS);
        let end = |call: &Event, kind, value| Event::new(call.process, kind, &call.f, value);
        match clients[process].take() {
            None if step >= 200 => {}
            None => {
                let (f, value) = draw(model, step, &mut random);
                let call = Event::new(process as u64, Kind::Invoke, f, value);
                events.push(call.clone());
                clients[process] = Some((call, None));
            }
            Some((call, result)) if random.one_in(25) => {
                events.push(end(&call, Kind::Info, call.value.clone()));
                delayed.extend(result.is_none().then_some(call));
            }
            Some((call, None)) => {
                let is_lost = is_faulty && random.one_in(3);
                let result =
                    if random.one_in(10) { None } else { store.apply(&call.f, &call.value, model, is_lost) };
                clients[process] = Some((call, Some(result)));
            }
            Some((call, Some(Some(result)))) => events.push(end(&call, Kind::Ok, result)),
            Some((call, Some(None))) => events.push(end(&call, Kind::Fail, call.value.clone())),
        }
    }
    let f = if model == Model::TotalQueue { "drain" } else { "read" };
    let argument = if model == Model::CasRegister { json!([0, null]) } else { Value::Null };
    let result = store.apply(f, &argument, model, false).unwrap();
    events.extend([Event::new(0, Kind::Invoke, f, argument), Event::new(0, Kind::Ok, f, result)]);
    events
}

pub const MODELS: [Model; 6] =
    [Model::CasRegister, Model::Set, Model::SetFull, Model::Counter, Model::TotalQueue, Model::Bank];

fn strictest() -> Options {
    Options::default().linearizable(true).exactly_once(true).accounts(3).total(30)
}

#[test]
fn a_correct_store_is_valid() {
    for model in MODELS {
        for seed in 0..200 {
            assert_eq!(
                outcome(model, &run(model, seed, false), &strictest()),
                "valid",
                "{model}, seed {seed}"
            );
        }
    }
}

#[test]
fn a_store_that_loses_writes_is_invalid() {
    for model in MODELS {
        let expected: &[&str] = match model {
            Model::CasRegister => &["not-linearizable"],
            Model::Counter => &["not-linearizable", "read-too-high", "read-too-low"],
            Model::Bank => &["wrong-total"],
            _ => &["lost"],
        };
        let outcomes = (0..100).map(|seed| outcome(model, &run(model, seed, true), &strictest()));
        let anomalies: Vec<String> = outcomes.filter(|outcome| *outcome != "valid").collect();
        assert!(anomalies.len() >= 80, "{model}: {} of 100", anomalies.len());
        assert_eq!(Vec::from_iter(BTreeSet::from_iter(anomalies)), expected, "{model}");
    }
}
