//! The checkers of sets, counters and banks give the verdicts of a search through all orders or subsets.

use std::collections::BTreeSet;

use histories::{Event, Kind, Model, Options};
use serde_json::{Value, json};

use crate::common::{Random, outcome};

/// An add or a read of a process of its own.
struct Call {
    /// `None` for a read.
    added: Option<i64>,
    result: Value,
    outcome: Kind,
    begin: usize,
    end: usize,
}

fn state(model: Model, added: &[i64]) -> Value {
    if model == Model::Counter { json!(added.iter().sum::<i64>()) } else { json!(BTreeSet::from_iter(added)) }
}

/// Overlapping calls of a correct object, of which some reads return the state of a random subset of the adds.
fn calls(model: Model, random: &mut Random) -> Vec<Call> {
    let (count, length) = (3 + random.below(6), 5 + random.below(40));
    let least = if random.one_in(3) { -2 } else { 1 };
    let (mut calls, mut applied) = (Vec::new(), Vec::new());
    for at in 0..count {
        let added = (!random.one_in(2)).then(|| least + random.below(5) as i64);
        let outcomes = [Kind::Ok, Kind::Ok, Kind::Ok, Kind::Info, Kind::Info, Kind::Fail];
        let outcome = if added.is_some() { outcomes[random.below(6)] } else { Kind::Ok };
        applied.extend(added.filter(|_| outcome == Kind::Ok || outcome == Kind::Info && random.one_in(2)));
        let instant = 100 + 10 * at;
        let (begin, end) = (instant - 1 - random.below(length), instant + 1 + random.below(length));
        // No two events have the same time.
        let (begin, end) = (begin * 16 + 2 * at, end * 16 + 2 * at + 1);
        calls.push(Call { added, result: state(model, &applied), outcome, begin, end });
    }
    let possible: Vec<i64> =
        calls.iter().filter(|call| call.outcome != Kind::Fail).filter_map(|call| call.added).collect();
    for call in &mut calls {
        if random.one_in(3) {
            call.result =
                state(model, &Vec::from_iter(possible.iter().copied().filter(|_| random.one_in(2))));
        }
    }
    calls
}

fn events(calls: &[Call]) -> Vec<Event> {
    let mut events = Vec::new();
    for (process, call) in (0..).zip(calls) {
        let (f, result) = call.added.map_or(("read", call.result.clone()), |added| ("add", json!(added)));
        events.push(Event::new(process, Kind::Invoke, f, json!(call.added)).at(call.begin as u64));
        events.push(Event::new(process, call.outcome, f, result).at(call.end as u64));
    }
    events.sort_by_key(|event| event.time_ns);
    events
}

/// Whether the calls that are `left` have an order after the adds of `added`.
fn has_order(model: Model, left: &[&Call], added: &[i64]) -> bool {
    let Some(deadline) = left.iter().filter(|call| call.outcome == Kind::Ok).map(|call| call.end).min()
    else {
        return true;
    };
    left.iter().enumerate().any(|(at, call)| {
        let fits = call.begin < deadline && (call.added.is_some() || call.result == state(model, added));
        let others = || [&left[..at], &left[at + 1..]].concat();
        fits && has_order(model, &others(), &[added, call.added.as_slice()].concat())
    })
}

#[test]
fn sets_and_counters_are_invalid_exactly_if_they_have_no_order() {
    for model in [Model::SetFull, Model::Counter] {
        let (mut valid, mut only_by_order) = (0, 0);
        for seed in 0..3_000 {
            let calls = calls(model, &mut Random(seed));
            let possible: Vec<&Call> = calls.iter().filter(|call| call.outcome != Kind::Fail).collect();
            let found = outcome(model, &events(&calls), &Options::default().linearizable(true));
            let is_accepted = ["valid", "undecided"].contains(&found.as_str());
            assert_eq!(is_accepted, has_order(model, &possible, &[]), "{model}, seed {seed}: {found}");
            valid += usize::from(found == "valid");
            only_by_order += usize::from(found == "not-linearizable");
        }
        assert!(valid > 500 && only_by_order > 10, "{model}: {valid} and {only_by_order}");
    }
}

#[test]
fn final_balances_are_valid_exactly_if_some_unknown_transfers_give_them() {
    let mut valid = 0;
    for seed in 0..1_500 {
        let mut random = Random(seed);
        let (accounts, largest) = (2 + random.below(4), [2, 5, 30, 1 << 40][random.below(4)]);
        let draw = |random: &mut Random| {
            (random.below(accounts), random.below(accounts), 1 + random.below(largest) as i64)
        };
        let apply = |mut balances: Vec<i64>, (from, to, amount): (usize, usize, i64)| {
            balances[from] -= amount;
            balances[to] += amount;
            balances
        };
        let (mut events, mut possible) = (Vec::new(), vec![vec![0; accounts]]);
        // Rarely so many that the transfers between two accounts do not fit on one edge.
        for at in 0..if seed % 100 == 0 { 14 } else { 2 + random.below(8) } {
            let transfer @ (from, to, amount) = draw(&mut random);
            let applied = possible.iter().map(|balances| apply(balances.clone(), transfer)).collect();
            let outcome = if at == 0 || random.one_in(8) { Kind::Ok } else { Kind::Info };
            possible = if outcome == Kind::Ok { applied } else { [possible, applied].concat() };
            let argument = json!({"from": from, "to": to, "amount": amount});
            events.extend(
                [Kind::Invoke, outcome].map(|kind| Event::new(0, kind, "transfer", argument.clone())),
            );
        }
        let mut balances = possible[random.below(possible.len())].clone();
        if !random.one_in(4) {
            balances = apply(balances, draw(&mut random));
        }
        events.push(Event::new(0, Kind::Invoke, "read", Value::Null));
        events.push(Event::new(0, Kind::Ok, "read", json!(balances)));
        let found = outcome(Model::Bank, &events, &Options::default().initial(0).negative_balances(true));
        let expected: &[&str] =
            if possible.contains(&balances) { &["valid"] } else { &["lost", "unexpected"] };
        assert!(expected.contains(&found.as_str()), "seed {seed}: {found}");
        valid += usize::from(found == "valid");
    }
    assert!((500..1_200).contains(&valid), "{valid}");
}
