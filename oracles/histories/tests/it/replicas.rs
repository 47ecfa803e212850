//! Long runs of a primary with replicas, in which many writes time out or are refused: the checkers decide, are silent on
//! correct servers, and find blatant defects.

use histories::{Event, Kind, Model, NoteKind, Options, Verdict, report};
use serde_json::{Value, json};

use crate::common::{Random, outcome};

const SERVERS: [&str; 3] = ["a", "b", "c"];
const CLIENTS: usize = 6;
const ACCOUNTS: usize = 5;

#[derive(Clone, Copy, PartialEq, Debug)]
enum Behaviour {
    Linearizable,
    /// Reads return any earlier state, and so do the first final reads.
    Lags,
    /// One replica stays at the middle of the log.
    StaysStale,
    /// The first half of the log is gone at the end.
    Forgets,
    /// Reads now and then lack the last write that timed out.
    Flickers,
}

fn state(model: Model, log: &[Value]) -> Value {
    let number = |value: &Value| value.as_i64().unwrap();
    match model {
        Model::Counter => json!(log.iter().map(number).sum::<i64>()),
        Model::Bank => {
            let mut balances = [0; ACCOUNTS];
            for transfer in log {
                balances[number(&transfer["from"]) as usize] -= number(&transfer["amount"]);
                balances[number(&transfer["to"]) as usize] += number(&transfer["amount"]);
            }
            json!(balances)
        }
        _ => json!(log),
    }
}

fn write(model: Model, unique: usize, random: &mut Random) -> (&'static str, Value) {
    let amount = 1 + random.below(5);
    match model {
        Model::Counter => ("add", json!(amount)),
        Model::Bank => (
            "transfer",
            json!({"from": random.below(ACCOUNTS), "to": random.below(ACCOUNTS), "amount": amount}),
        ),
        _ => ("add", json!(unique)),
    }
}

/// One in `timeouts` writes times out. It takes effect before that, much later, or never.
fn run(model: Model, behaviour: Behaviour, operations: usize, timeouts: usize, seed: u64) -> Vec<Event> {
    let mut random = Random(seed);
    let (mut events, mut log, mut delayed, mut doubtful) = (Vec::new(), Vec::new(), Vec::new(), None);
    let event = |client: usize, kind, f: &str, value| {
        let mut event = Event::new(client as u64, kind, f, value);
        event.node = Some(SERVERS[client % SERVERS.len()].to_owned());
        event
    };
    // The invocation of each client, or its completion once the server has handled it.
    let mut clients: [Option<Event>; CLIENTS] = Default::default();
    let mut left = operations;
    while left > 0 || clients.iter().any(Option::is_some) {
        if !delayed.is_empty() && random.one_in(40) {
            log.push(delayed.swap_remove(random.below(delayed.len())));
        }
        let client = random.below(CLIENTS);
        clients[client] = match clients[client].take() {
            None if left == 0 => None,
            None => {
                left -= 1;
                // A counter that may lag has only final reads.
                let is_read = random.one_in(3) && (model != Model::Counter || behaviour.is_read_fresh());
                let (f, value) =
                    if is_read { ("read", Value::Null) } else { write(model, left, &mut random) };
                events.push(event(client, Kind::Invoke, f, value));
                events.last().cloned()
            }
            Some(completion) if completion.kind != Kind::Invoke => {
                events.push(completion);
                None
            }
            Some(call) if call.f == "read" => {
                let mut seen = log.clone();
                match (behaviour, doubtful) {
                    (Behaviour::Flickers, Some(at)) if random.one_in(2) => drop(seen.remove(at)),
                    _ if behaviour.is_read_fresh() => {}
                    _ => seen.truncate(random.below(log.len() + 1)),
                }
                Some(event(client, Kind::Ok, "read", state(model, &seen)))
            }
            Some(call) => {
                let outcome = match (random.one_in(timeouts), random.below(8)) {
                    (true, 0..4) => {
                        doubtful = Some(log.len());
                        log.push(call.value);
                        Kind::Info
                    }
                    (true, fate) => {
                        delayed.extend((fate == 7).then_some(call.value));
                        Kind::Info
                    }
                    (false, 0) => Kind::Fail,
                    (false, _) => {
                        log.push(call.value);
                        Kind::Ok
                    }
                };
                Some(event(client, outcome, &call.f, Value::Null))
            }
        };
    }
    for (round, server) in (0..3).flat_map(|round| (0..SERVERS.len()).map(move |server| (round, server))) {
        let seen = match behaviour {
            Behaviour::Lags if round < 2 => &log[..random.below(log.len())],
            Behaviour::StaysStale if server == 1 => &log[..log.len() / 2],
            Behaviour::Forgets => &log[log.len() / 2..],
            _ => &log,
        };
        for (kind, value) in [(Kind::Invoke, Value::Null), (Kind::Ok, state(model, seen))] {
            let mut read = event(server, kind, "read", value);
            read.is_final = true;
            events.push(read);
        }
    }
    events
}

impl Behaviour {
    fn is_read_fresh(self) -> bool {
        matches!(self, Self::Linearizable | Self::Flickers)
    }
}

fn options(behaviour: Behaviour) -> Options {
    Options::default().initial(0).negative_balances(true).linearizable(behaviour.is_read_fresh())
}

#[test]
fn correct_servers_are_valid_with_many_unknown_writes() {
    for (model, behaviour, operations) in [
        (Model::SetFull, Behaviour::Linearizable, 120),
        (Model::Counter, Behaviour::Linearizable, 400),
        (Model::Set, Behaviour::Lags, 120),
        (Model::Counter, Behaviour::Lags, 200),
        (Model::Bank, Behaviour::Lags, 150),
    ] {
        for seed in 0..12 {
            let events = run(model, behaviour, operations, 2 + seed as usize % 4, seed);
            let report = report(model, &events, &options(behaviour)).unwrap();
            let has_given_up = report.notes.iter().any(|note| note.kind == NoteKind::OutOfBudget);
            assert!(report.verdict == Verdict::Valid && !has_given_up, "{model}, seed {seed}: {report:?}");
        }
    }
}

#[test]
fn defects_are_found_in_spite_of_unknown_writes() {
    for (model, behaviour, expected) in [
        (Model::Set, Behaviour::StaysStale, "lost"),
        (Model::Counter, Behaviour::StaysStale, "lost"),
        (Model::Counter, Behaviour::Forgets, "lost"),
        (Model::Counter, Behaviour::Flickers, "not-linearizable"),
        (Model::Bank, Behaviour::StaysStale, "lost"),
        (Model::Bank, Behaviour::Forgets, "lost"),
    ] {
        let outcome = |seed| outcome(model, &run(model, behaviour, 120, 6, seed), &options(behaviour));
        let outcomes: Vec<String> = (0..10).map(outcome).filter(|outcome| outcome != "valid").collect();
        let is_found = outcomes.len() >= 8 && outcomes.iter().all(|outcome| outcome == expected);
        assert!(is_found, "{model}, {behaviour:?}: {outcomes:?}");
    }
}
