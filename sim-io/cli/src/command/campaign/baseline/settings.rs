//! The settings of calm runs as names and values, and conditions on them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde_json::Value;
use sim_io::simulation::Core;
use sim_runner::scenario::Scenario;

/// The value of a setting that a configuration does not have.
const NONE: &str = "none";

/// These parts of a configuration have no effect without faults.
const OF_FAULTS: [&str; 4] = ["faults", "grace_ms", "restart_after_ms", "omitted"];

/// A longer text is no name of a choice. It may be a path or a secret, and is left out.
const LONGEST_WORD: usize = 24;

/// A condition is named if it explains so much, as the G statistic. Among a few hundred conditions, chance reaches about 11.
const LEAST_EVIDENCE: f64 = 12.0;

/// A second condition is searched among fewer runs, and more would only fit the noise.
const MOST_CONDITIONS: usize = 2;

/// The configurations of some seeds.
pub(super) struct Settings {
    by_seed: BTreeMap<u64, BTreeMap<String, String>>,
    /// Those whose values differ between the seeds.
    drawn: Vec<String>,
}

impl Settings {
    pub(super) fn draw(calm: &Core, seeds: &[u64]) -> Self {
        let of_seed = |seed: &u64| {
            let mut config = serde_json::to_value(calm.timeline(*seed).config).expect("it is plain data");
            if let Value::Object(fields) = &mut config {
                fields.retain(|name, _| !OF_FAULTS.contains(&name.as_str()));
            }
            let mut values = BTreeMap::new();
            flatten("", &config, &mut values);
            (*seed, values)
        };
        Self::of(seeds.iter().map(of_seed).collect())
    }

    fn of(by_seed: BTreeMap<u64, BTreeMap<String, String>>) -> Self {
        let mut settings = Self { by_seed, drawn: Vec::new() };
        let names = BTreeSet::from_iter(settings.by_seed.values().flat_map(BTreeMap::keys));
        let drawn = names.into_iter().filter(|name| settings.distinct(name).len() > 1).cloned().collect();
        settings.drawn = drawn;
        settings
    }

    fn value(&self, seed: u64, name: &str) -> &str {
        self.by_seed[&seed].get(name).map_or(NONE, String::as_str)
    }

    fn distinct(&self, name: &str) -> BTreeSet<&str> {
        self.by_seed.keys().map(|seed| self.value(*seed, name)).collect()
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.drawn.clone()
    }

    /// The values of [`Settings::names`], between spaces.
    pub(super) fn values_of(&self, seed: u64) -> String {
        Vec::from_iter(self.drawn.iter().map(|name| self.value(seed, name))).join(" ")
    }

    /// One of the stored `names` whose value in `seed` is no longer that among the stored `values`.
    ///
    /// A setting that is new, has been removed or was equal in all seeds is a part of the program, whose changes are what is compared.
    pub(super) fn changed<'a>(&self, seed: u64, names: &'a [String], values: &str) -> Option<&'a str> {
        let exists = |name: &str| self.by_seed.values().any(|values| values.contains_key(name));
        let mut stored = names.iter().map(String::as_str).zip(values.split(' '));
        stored.find(|(name, value)| self.value(seed, name) != *value && exists(name)).map(|(name, _)| name)
    }

    /// Every condition on one setting, with those of `seeds` that meet it.
    pub(super) fn conditions(&self, seeds: &[u64]) -> Vec<(Condition, Vec<u64>)> {
        let mut all = Vec::new();
        for name in &self.drawn {
            let values = Vec::from_iter(seeds.iter().map(|seed| self.value(*seed, name)));
            let numbers = Vec::from_iter(values.iter().map(|value| value.parse::<i64>().ok()));
            let mut add = |test: Test, is_met: &dyn Fn(usize) -> bool| {
                let meeting = (0..seeds.len()).filter(|index| is_met(*index)).map(|index| seeds[index]);
                all.push((Condition { name: name.clone(), test }, meeting.collect()));
            };

            for word in BTreeSet::from_iter(values.iter().filter(|value| value.parse::<i64>().is_err())) {
                add(Test::Is((*word).to_owned()), &|index| values[index] == *word);
                add(Test::IsNot((*word).to_owned()), &|index| values[index] != *word);
            }
            for bound in bounds(&numbers) {
                add(Test::AtMost(bound), &|index| numbers[index].is_some_and(|number| number <= bound));
                add(Test::AtLeast(bound), &|index| numbers[index].is_some_and(|number| number >= bound));
            }
        }
        all
    }

    /// The conditions that together best separate the `lost` ones among `seeds` from the others, and the seeds that meet them.
    pub(super) fn separating(&self, seeds: &[u64], lost: &BTreeSet<u64>) -> (Vec<Condition>, Vec<u64>) {
        let mut conditions = Vec::new();
        let mut left = seeds.to_vec();
        for _ in 0..MOST_CONDITIONS {
            let count =
                |seeds: &[u64]| (seeds.iter().filter(|seed| lost.contains(seed)).count(), seeds.len());
            let all = count(&left);
            let scored = self.conditions(&left).into_iter().map(|it| (evidence(count(&it.1), all), it));
            // Of equal ones, the first has the simplest words.
            let best = scored.rev().max_by(|one, other| one.0.total_cmp(&other.0));
            let Some((_, (condition, meeting))) = best.filter(|(evidence, _)| *evidence >= LEAST_EVIDENCE)
            else {
                break;
            };
            conditions.retain(|earlier| !condition.narrows(earlier));
            conditions.push(condition);
            left = meeting;
        }
        (conditions, left)
    }
}

/// The values at which a numeric setting is divided. Each costs a pass over the runs, so a setting with many has only some.
fn bounds(numbers: &[Option<i64>]) -> Vec<i64> {
    const MOST: usize = 16;
    let distinct = BTreeSet::from_iter(numbers.iter().flatten().copied());
    let step = distinct.len().div_ceil(MOST).max(1);
    distinct.into_iter().step_by(step).collect()
}

/// The G statistic of a part of the runs with a larger share of losses than `all`. Each is the runs that have lost, and all its runs.
fn evidence(part: (usize, usize), all: (usize, usize)) -> f64 {
    if part.0 * all.1 <= all.0 * part.1 {
        return 0.0;
    }
    let likelihood = |(lost, runs): (usize, usize)| {
        let term =
            |count: usize| if count == 0 { 0.0 } else { count as f64 * (count as f64 / runs as f64).ln() };
        term(lost) + term(runs - lost)
    };
    2.0 * (likelihood(part) + likelihood((all.0 - part.0, all.1 - part.1)) - likelihood(all))
}

fn flatten(path: &str, value: &Value, into: &mut BTreeMap<String, String>) {
    let is_word = |text: &str| {
        (1..=LONGEST_WORD).contains(&text.len())
            && text.chars().all(|it| it.is_alphanumeric() || "_-".contains(it))
    };
    let text = match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                flatten(&if path.is_empty() { name.clone() } else { format!("{path}.{name}") }, value, into);
            }
            return;
        }
        Value::Null => NONE.to_owned(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::String(text) if is_word(text) => text.clone(),
        Value::String(_) | Value::Array(_) => return,
    };
    into.insert(path.to_owned(), text);
}

/// It is displayed as `` `processes` is at least 5 ``.
pub(super) struct Condition {
    name: String,
    test: Test,
}

enum Test {
    Is(String),
    IsNot(String),
    AtMost(i64),
    AtLeast(i64),
}

impl Condition {
    /// Whether it is a tighter bound of the same setting, given that it is met by a part of the runs of `earlier`.
    fn narrows(&self, earlier: &Self) -> bool {
        let tests = (&self.test, &earlier.test);
        self.name == earlier.name
            && matches!(
                tests,
                (Test::AtMost(_), Test::AtMost(_))
                    | (Test::AtLeast(_), Test::AtLeast(_))
                    | (_, Test::IsNot(_))
            )
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` is ", self.name)?;
        match &self.test {
            Test::Is(word) => f.write_str(word),
            Test::IsNot(word) if word == NONE => f.write_str("set"),
            Test::IsNot(word) => write!(f, "not {word}"),
            Test::AtMost(bound) => write!(f, "at most {bound}"),
            Test::AtLeast(bound) => write!(f, "at least {bound}"),
        }
    }
}
