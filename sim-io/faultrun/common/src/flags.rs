//! Parses `NAME=VALUE`, and combines flags with those of a timeline file.

use sim_runtime::marks::HELP;

use crate::command::{Environment, Words};
use crate::secrets::has_secret;

/// The flags for a timeline file that has `recorded` ones: a `given` `--path` replaces all of them, and `--set` or `--upgrade` that of its name.
/// Other flags may only be repeated.
pub fn combine(recorded: &[String], given: &[String]) -> Result<Vec<String>, String> {
    const CHANGEABLE: [&str; 3] = ["--path", "--set", "--upgrade"];
    let mut flags = pairs(recorded);
    let given = pairs(given);
    for (flag, value) in &given {
        if !CHANGEABLE.contains(flag) && values(&flags, flag) != values(&given, flag) {
            return Err(format!(
                "`{flag} {value}` cannot be combined with a timeline file\
                 {HELP}only `--path`, `--set` and `--upgrade` can change its flags; to change the cluster, edit its file"
            ));
        }
    }
    flags.retain(|(flag, _)| *flag != "--path" || values(&given, flag).is_empty());
    for (flag, value) in given {
        let has_variable = |old: &str| old.split('=').next() == value.split('=').next();
        let is_named = CHANGEABLE[1..].contains(&flag);
        match flags.iter_mut().rfind(|(other, old)| is_named && *other == flag && has_variable(old)) {
            Some((_, old)) => *old = value,
            None if CHANGEABLE.contains(&flag) => flags.push((flag, value)),
            None => {}
        }
    }
    Ok(flags.iter().map(|(flag, value)| format!("{flag}={value}")).collect())
}

/// Each flag has a value, in the next word or behind `=`.
fn pairs(words: &[String]) -> Vec<(&str, &str)> {
    let mut words = words.iter().map(String::as_str);
    std::iter::from_fn(|| {
        words.next().and_then(|word| word.split_once('=').or_else(|| Some((word, words.next()?))))
    })
    .collect()
}

fn values<'a>(pairs: &[(&str, &'a str)], flag: &str) -> Vec<&'a str> {
    pairs.iter().filter(|(name, _)| *name == flag).map(|(_, value)| *value).collect()
}

/// Parses `NAME=VALUE`.
pub fn assignment(text: &str) -> Result<(String, String), &'static str> {
    let pair = text.split_once('=').filter(|(name, _)| !name.is_empty());
    pair.map(|(name, value)| (name.to_owned(), value.to_owned())).ok_or("expected NAME=VALUE")
}

/// Applies `change` to each value of `flag` in `words`.
pub fn change_values(words: &mut Words, flag: &str, change: impl Fn(&str) -> String) {
    let mut is_value = false;
    for word in words {
        if is_value {
            *word = change(word);
        } else if let Some(value) = word.strip_prefix(flag).and_then(|rest| rest.strip_prefix('=')) {
            *word = format!("{flag}={}", change(value));
        }
        is_value = word == flag;
    }
}

/// Puts `--set NAME=${NAME}` in place of each `--set` with a secret.
pub fn without_secret_values(words: &mut Words) {
    change_values(words, "--set", |text| match text.split_once('=') {
        Some((name, value)) if has_secret(name, value) => format!("{name}=${{{name}}}"),
        _ => text.to_owned(),
    });
}

/// A value that [`without_secret_values`] has left out, and that the environment lacks.
#[derive(Debug)]
pub struct MissingSecret {
    name: String,
}

impl MissingSecret {
    /// What is wrong.
    pub fn cause(&self) -> String {
        format!("`--set {}` needs a secret, which timelines do not store", self.name)
    }

    /// What the user can do.
    pub fn help(&self) -> String {
        format!("give it with `export {}=VALUE`", self.name)
    }
}

impl From<MissingSecret> for String {
    fn from(missing: MissingSecret) -> Self {
        format!("{}{HELP}{}", missing.cause(), missing.help())
    }
}

/// The variables of `--set`. The values that [`without_secret_values`] has left out come from the environment.
#[expect(clippy::disallowed_methods, reason = "the environment is the real one")]
pub fn resolve_set(set: &[(String, String)]) -> Result<Environment, MissingSecret> {
    let resolve = |(name, value): &(String, String)| {
        if *value != format!("${{{name}}}") {
            return Ok((name.clone(), value.clone()));
        }
        std::env::var(name)
            .map(|value| (name.clone(), value))
            .map_err(|_| MissingSecret { name: name.clone() })
    };
    set.iter().map(resolve).collect()
}
