//! Histories from short notes, and seeded random numbers.

use histories::{Event, Kind, Model, Options, Verdict, check};
use serde_json::Value;

/// Events from `PROCESS TYPE F [VALUE]`, separated by `;`. `PROCESS do F ARGUMENT [RESULT]` is an invocation and its
/// `ok`. Values have no blanks. Event n has the time n ms. The process `1@a` asks the server a, and `1@a!` makes a final read.
pub fn history(notes: &str) -> Vec<Event> {
    let mut events = Vec::new();
    for note in notes.split(';').filter(|note| !note.trim().is_empty()) {
        let words: Vec<&str> = note.split_whitespace().collect();
        let value = |at: usize| words.get(at).map_or(Value::Null, |text| serde_json::from_str(text).unwrap());
        let kinds = match Kind::ALL.into_iter().find(|kind| kind.name() == words[1]) {
            Some(kind) => vec![kind],
            None => vec![Kind::Invoke, Kind::Ok],
        };
        for (at, kind) in kinds.into_iter().enumerate() {
            let mut names = words[0].trim_end_matches('!').split('@');
            let mut event = Event::new(names.next().unwrap().parse().unwrap(), kind, words[2], value(3 + at));
            (event.node, event.is_final) = (names.next().map(str::to_owned), words[0].ends_with('!'));
            events.push(event.at(events.len() as u64 * 1_000_000));
        }
    }
    events
}

/// `valid`, `undecided`, `malformed`, or the name of the anomaly.
pub fn outcome(model: Model, events: &[Event], options: &Options) -> String {
    match check(model, events, options) {
        Ok(Verdict::Valid) => "valid".to_owned(),
        Ok(Verdict::Undecided(_) | Verdict::OverBudget(_)) => "undecided".to_owned(),
        Ok(Verdict::Invalid(anomaly)) => {
            assert!(!anomaly.events.is_empty() && anomaly.events.iter().all(|at| *at < events.len()));
            assert!(anomaly.explanation.contains("process "), "{}", anomaly.explanation);
            anomaly.name
        }
        Err(_) => "malformed".to_owned(),
    }
}

/// SplitMix64.
pub struct Random(pub u64);

impl Random {
    pub fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ mixed >> 31) % bound as u64) as usize
    }

    pub fn one_in(&mut self, times: usize) -> bool {
        self.below(times) == 0
    }
}
