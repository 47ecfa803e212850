//! Takes the secrets out of a command before it is stored, and puts them back before it runs.
//!
//! | secret | in the stored command | at a replay |
//! |---|---|---|
//! | the value of the variable `NAME` | `${NAME}` | that variable |
//! | any other | `${FAULTRUN_SECRET_1}` and so on | that variable, which the command does not get |
//!
//! Invariant: only the memory of this process has the values.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use sim_runtime::marks::HELP;
use sim_runtime::secrets::Secrets;
use sim_runtime::shell;

use super::variables;
use faultrun_common::{
    Environment, SEPARATOR, Words, secret_places, secrets_of, secrets_of_command, secrets_of_output,
};

const PREFIX: &str = "FAULTRUN_SECRET_";

/// The values that this process has taken out or put back, by the names of their placeholders.
static TAKEN: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());

fn taken() -> MutexGuard<'static, BTreeMap<String, String>> {
    TAKEN.lock().unwrap_or_else(PoisonError::into_inner)
}

fn placeholder(name: &str) -> String {
    format!("${{{name}}}")
}

/// Puts the names of secret variables in place of their values, and returns those names.
pub(super) fn take_variables(words: &mut Words, shell: &Environment) -> Vec<String> {
    let secrets = secrets_of(shell);
    let mut names = Vec::new();
    for (name, value) in shell {
        if secrets.masked(value) != **value && words.iter().any(|word| word.contains(value)) {
            words.iter_mut().for_each(|word| *word = word.replace(value, &placeholder(name)));
            names.push(name.clone());
        }
    }
    names
}

/// Puts numbered placeholders in place of all other secrets.
pub(super) fn take_others(words: &mut Words, shell: &Environment) {
    let secrets = secrets_of_command(words, shell);
    let command = words.join(&SEPARATOR.to_string());
    let take = |value: &str| {
        let mut taken = taken();
        let is_free = |name: &String| match taken.get(name) {
            Some(other) => other == value,
            None => !command.contains(&placeholder(name)),
        };
        let name = (1_u64..).map(|number| format!("{PREFIX}{number}")).find(is_free).expect("numbers abound");
        taken.insert(name.clone(), value.to_owned());
        placeholder(&name)
    };

    let mut stored = String::new();
    let mut done = 0;
    for place in secret_places(&command) {
        stored += &command[done..place.start];
        stored += &take(&command[place.clone()]);
        done = place.end;
    }
    stored += &command[done..];

    // A word can repeat a secret where nothing marks it as one, or have it in an encoded form.
    let originals = std::mem::take(words);
    for (word, original) in stored.split(SEPARATOR).zip(&originals) {
        words.push(if secrets.masked(word) == word { word.to_owned() } else { take(original) });
    }
    assert_eq!(words.len(), originals.len(), "no secret spans two words");
}

/// The names of the numbered placeholders in `words`.
pub(super) fn numbered(words: &[String]) -> Vec<String> {
    let start = format!("${{{PREFIX}");
    let numbers = words.iter().flat_map(|word| word.split(&start).skip(1));
    let numbers = numbers.filter_map(|rest| rest.split_once('}')?.0.parse::<u64>().ok());
    numbers.map(|number| format!("{PREFIX}{number}")).collect()
}

/// Gives `words` their secrets back. `variables` are from [`take_variables`], and have their values in `shell`.
pub(super) fn put_back(words: &mut Words, variables: &[String], shell: &Environment) -> Result<(), String> {
    let stored = shell::line(words.iter().map(String::as_str));
    let mut missing = Vec::new();

    for name in numbered(words).iter().chain(variables) {
        let known = shell.get(name).cloned().or_else(|| taken().get(name).cloned());
        match known.or_else(|| std::env::var(name).ok()) {
            Some(value) => {
                words.iter_mut().for_each(|word| *word = word.replace(&placeholder(name), &value));
                taken().insert(name.clone(), value);
            }
            None => missing.push(name.clone()),
        }
    }
    if missing.is_empty() {
        return Ok(());
    }

    missing.sort();
    missing.dedup();
    let exports = Vec::from_iter(missing.iter().map(|name| format!("{name}=VALUE"))).join(" ");
    Err(format!(
        "the command needs a secret, which timelines do not store: {stored}{HELP}give it with `export {exports}`"
    ))
}

/// All that the runs of a command mask. Its `words` have their secrets back.
pub(super) fn secrets_of_step(words: &[String], environment: &Environment) -> Secrets {
    let is_used = |value: &&String| words.iter().any(|word| word.contains(*value));
    let mut values = Vec::from_iter(taken().values().filter(is_used).cloned());
    values.extend(variables::possible_passwords(environment).cloned());
    secrets_of_output(words, environment, &values)
}
