//! The part of an image's configuration that says how to run it.
//!
//! Builders write an unset value as a missing key, as `null`, or as an empty or zero value. All mean the same.

use std::time::Duration;

use serde_json::Value;
use sim_ordered::CompactSort;

/// How an image is run. The fields are named after the instructions of a Dockerfile.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Config {
    /// `ENTRYPOINT`: the first words of the command.
    pub entrypoint: Vec<String>,
    /// `CMD`: the remaining words, unless the user gives others.
    pub cmd: Vec<String>,
    /// `ENV`: names and values.
    pub env: Vec<(String, String)>,
    /// `WORKDIR`.
    pub working_dir: Option<String>,
    /// `USER`: `user` or `user:group`, as names or numbers.
    pub user: Option<String>,
    /// `STOPSIGNAL`: a name or a number.
    pub stop_signal: Option<String>,
    /// `VOLUME`: paths, sorted.
    pub volumes: Vec<String>,
    /// `SHELL`: the words that precede a command in shell form. The default is `/bin/sh -c`.
    pub shell: Vec<String>,
    /// `HEALTHCHECK`.
    pub healthcheck: Option<Healthcheck>,
}

/// The health check of an image. `None` stands for the default of the container engine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Healthcheck {
    /// The program and its arguments. A command in shell form starts with the image's shell.
    pub command: Vec<String>,
    /// The time between two checks.
    pub interval: Option<Duration>,
    /// The time after which a check counts as failed.
    pub timeout: Option<Duration>,
    /// The time after the start in which failures do not count.
    pub start_period: Option<Duration>,
    /// The time between two checks within the start period.
    pub start_interval: Option<Duration>,
    /// The number of consecutive failures that make the container unhealthy.
    pub retries: Option<u32>,
}

impl Config {
    /// Reads the object `config` of an image's configuration.
    pub(crate) fn read(config: &Value) -> Result<Self, String> {
        if !config.is_object() && !config.is_null() {
            return Err("`config` must be an object".to_owned());
        }
        let mut shell = words(config, "Shell")?;
        if shell.is_empty() {
            shell = vec!["/bin/sh".to_owned(), "-c".to_owned()];
        }
        let variable = |text: &String| text.split_once('=').map(|(name, value)| (name.into(), value.into()));
        Ok(Self {
            entrypoint: words(config, "Entrypoint")?,
            cmd: words(config, "Cmd")?,
            env: words(config, "Env")?.iter().filter_map(variable).collect(),
            working_dir: text(config, "WorkingDir")?,
            user: text(config, "User")?,
            stop_signal: text(config, "StopSignal")?,
            volumes: keys(config, "Volumes")?,
            healthcheck: Healthcheck::read(&config["Healthcheck"], &shell)?,
            shell,
        })
    }
}

impl Healthcheck {
    fn read(check: &Value, shell: &[String]) -> Result<Option<Self>, String> {
        let test = words(check, "Test")?;
        let command = match test.split_first() {
            Some((form, words)) if form == "CMD" && !words.is_empty() => words.to_vec(),
            Some((form, words)) if form == "CMD-SHELL" && !words.is_empty() => [shell, words].concat(),
            // `NONE`. Docker runs no check for an unknown form either.
            _ => return Ok(None),
        };
        let duration = |key| number(check, key).map(|nanoseconds| nanoseconds.map(Duration::from_nanos));
        Ok(Some(Self {
            command,
            interval: duration("Interval")?,
            timeout: duration("Timeout")?,
            start_period: duration("StartPeriod")?,
            start_interval: duration("StartInterval")?,
            retries: number(check, "Retries")?.map(|retries| u32::try_from(retries).unwrap_or(u32::MAX)),
        }))
    }
}

fn text(object: &Value, key: &str) -> Result<Option<String>, String> {
    match &object[key] {
        Value::Null => Ok(None),
        Value::String(text) => Ok((!text.is_empty()).then(|| text.clone())),
        _ => Err(format!("`{key}` must be a string")),
    }
}

fn number(object: &Value, key: &str) -> Result<Option<u64>, String> {
    match &object[key] {
        Value::Null => Ok(None),
        value => match value.as_u64() {
            Some(number) => Ok((number > 0).then_some(number)),
            None => Err(format!("`{key}` must be a whole number")),
        },
    }
}

fn words(object: &Value, key: &str) -> Result<Vec<String>, String> {
    let words = match &object[key] {
        Value::Null => Some(Vec::new()),
        Value::String(word) => Some(vec![word.clone()]),
        Value::Array(words) => words.iter().map(|word| word.as_str().map(str::to_owned)).collect(),
        _ => None,
    };
    words.ok_or_else(|| format!("`{key}` must be a list of strings"))
}

fn keys(object: &Value, key: &str) -> Result<Vec<String>, String> {
    let mut keys: Vec<String> = match &object[key] {
        Value::Null => Vec::new(),
        Value::Object(set) => set.keys().cloned().collect(),
        _ => return Err(format!("`{key}` must be an object")),
    };
    // A user's crate may enable serde_json's `preserve_order`.
    keys.compact_sort();
    Ok(keys)
}
