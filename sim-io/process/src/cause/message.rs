//! One message of a program, from plain text, JSON or logfmt, and how much it says.

use serde_json::{Map, Value};
use sim_io::story::output::{Severity, severity, without_metadata};

use super::Line;
use super::words::{is_among, without_values};

const LEVEL_KEYS: &str = "level lvl levelname loglevel log.level severity s @l @level";
const MESSAGE_KEYS: &str = "msg message event @m @mt @message";
const ERROR_KEYS: &str = "err error errors exception cause reason code errno type kind";
const STACK_KEYS: &str = "stack stacktrace stack_trace errorverbose";
const INFO_LEVELS: &str = "trace debug dbg info inf notice";
const WARNING_LEVELS: &str = "warn warning wrn";

/// Programs announce their start and their end with these words.
const GREETINGS: &str = "starting started ready listening serving";
const FAREWELLS: &str = "shut shutting shutdown exit exiting exited stopping stopped closing terminating terminated \
    abort aborting aborted quitting giving cleanup cleaning draining flushing bye goodbye done finished";
/// These words name no cause.
const FILLERS: &str = "a an the is was to of on by due with and for now up down all will can could not t \
    server service application app process program system main worker port connections accept start startup continue \
    status code signal pid core dumped complete completed graceful gracefully see above log logs details \
    fatal critical error errors err failed failure cannot unable occurred unrecoverable assertion";

pub(super) struct Message<'a> {
    /// Its first line.
    pub(super) line: &'a Line,
    /// Without time, colours and the name of its thread.
    pub(super) text: String,
    pub(super) severity: Severity,
    /// Whether it is an exception or a panic.
    pub(super) is_trace: bool,
}

impl<'a> Message<'a> {
    pub(super) fn new(line: &'a Line, text: &str) -> Self {
        let text = without_colours(text);
        let text = of_record(&text).unwrap_or_else(|| without_metadata(&text));
        let text = without_thread(&text).split_whitespace().collect::<Vec<_>>().join(" ");
        let is_harmless = has_level(&text, INFO_LEVELS) || has_level(&text, WARNING_LEVELS);
        let severity = if is_harmless { Severity::Normal } else { severity(&text) };
        Self { line, is_trace: text.starts_with("panicked at "), text, severity }
    }

    pub(super) fn append(&mut self, text: &str) {
        self.text = format!("{} {text}", self.text);
    }

    pub(super) fn is_informational(&self) -> bool {
        has_level(&self.text, INFO_LEVELS)
    }

    /// Whether it only says that the program starts or ends.
    pub(super) fn is_routine(&self) -> bool {
        let words = without_values(&self.text);
        let has = |list| words.iter().any(|word| is_among(word, list));
        let is_announcement = self.severity < Severity::Error && (has(GREETINGS) || has(FAREWELLS));
        words.is_empty() || is_announcement && !has("not") && words.iter().all(|word| is_filler(word))
    }

    /// Whether another message probably has the reason for this one: "startup failed", "closing the pool".
    pub(super) fn is_vague(&self) -> bool {
        let is_cleanup =
            self.severity == Severity::Normal && self.text.trim_end_matches('.').ends_with(" closed");
        !self.is_trace && (is_cleanup || is_vague(&self.text))
    }
}

fn has_level(text: &str, levels: &str) -> bool {
    let is_file = |word| text.contains(&format!("{word}."));
    without_values(text).first().is_some_and(|word| is_among(word, levels) && !is_file(*word))
}

fn is_filler(word: &str) -> bool {
    [FILLERS, GREETINGS, FAREWELLS, INFO_LEVELS, WARNING_LEVELS].iter().any(|list| is_among(word, list))
}

fn is_vague(text: &str) -> bool {
    let says_nothing = |text: &str| without_values(text).iter().all(|word| is_filler(word));
    let is_farewell = |text: &str| without_values(text).iter().any(|word| is_among(word, FAREWELLS));
    text.split_inclusive([',', ';', ':', ']']).flat_map(|part| part.split(". ")).all(|clause| {
        // One word before a colon or in brackets is the name of a program or a logger.
        let names = usize::from(clause.ends_with([':', ']']));
        is_farewell(clause) || clause.split(' ').filter(|word| !says_nothing(word)).count() <= names
    })
}

/// `text` without the escape sequences of a terminal.
pub fn without_colours(text: &str) -> String {
    let mut parts = text.split("\x1b[");
    let first = parts.next();
    first
        .into_iter()
        .chain(parts.map(|part| part.split_once(char::is_alphabetic).unwrap_or_default().1))
        .collect()
}

fn without_thread(text: &str) -> &str {
    let of_java = || Some(text.strip_prefix("Exception in thread \"")?.split_once('"')?.1);
    let of_rust = || Some(&text[text.find("panicked at ").filter(|_| text.starts_with("thread '"))?..]);
    let with_id = || text.strip_prefix('[')?.trim_start_matches(char::is_numeric).strip_prefix(']');
    of_java().or_else(of_rust).or_else(with_id).unwrap_or(text)
}

/// "level: message: error" for a line of a structured log.
fn of_record(text: &str) -> Option<String> {
    let record = serde_json::from_str(text).ok().or_else(|| of_logfmt(text))?;
    let mut fields = Vec::new();
    flatten(record, &mut fields);
    let mut take = |keys| Some(fields.remove(fields.iter().position(|(key, _)| is_among(key, keys))?).1);
    let (level, message) = (take(LEVEL_KEYS), take(MESSAGE_KEYS));
    let level = level.as_deref().map(|level| match level {
        // Of pino and bunyan, and of MongoDB.
        "60" | "F" => "fatal",
        "50" | "E" => "error",
        "40" | "W" => "warn",
        "10" | "20" | "30" | "I" => "info",
        name => name,
    });
    // Other fields hold values, unless they are sentences.
    let is_telling = |(key, value): &&(String, String)| {
        let name = key.rsplit(['.', '_']).next().unwrap_or(key);
        let is_sentence = value.contains(' ') && without_values(value).len() > 1;
        is_among(name, ERROR_KEYS) || is_among(name, MESSAGE_KEYS) || is_sentence
    };
    let reasons = fields.iter().filter(is_telling).map(|(key, value)| match value.parse::<i32>() {
        Ok(code) => format!("{key} {code}"),
        Err(_) => value.clone(),
    });
    let mut parts: Vec<String> = message.into_iter().collect();
    for reason in reasons {
        parts.extend((!parts.contains(&reason)).then_some(reason));
    }
    (!parts.is_empty())
        .then(|| level.map(|level| format!("{level}: ")).unwrap_or_default() + &parts.join(": "))
}

/// The fields of a record, and then those of the records in it. Stacks lose their frames.
fn flatten(record: Map<String, Value>, fields: &mut Vec<(String, String)>) {
    let mut nested = Vec::new();
    for (key, value) in record {
        match value {
            Value::Object(record) => nested.push(record),
            Value::String(text) => {
                let is_kept = |line: &&str| !line.starts_with([' ', '\t']) && !line.starts_with("Traceback ");
                let is_stack = is_among(&key, STACK_KEYS);
                let lines =
                    text.trim().lines().filter(is_kept).filter(|line| !is_stack || line.contains(": "));
                fields.push((key, lines.collect::<Vec<_>>().join(" ")));
            }
            Value::Null => {}
            other => fields.push((key, other.to_string())),
        }
    }
    nested.into_iter().for_each(|record| flatten(record, fields));
}

/// `level=error msg="no space"`
fn of_logfmt(mut text: &str) -> Option<Map<String, Value>> {
    let mut record = Map::new();
    while !text.is_empty() {
        let (key, rest) = text.split_once('=').filter(|(key, _)| !key.contains(' '))?;
        let (value, len) = if rest.starts_with('"') {
            let mut strings = serde_json::Deserializer::from_str(rest).into_iter();
            (strings.next()?.ok()?, strings.byte_offset())
        } else {
            let len = rest.find(' ').unwrap_or(rest.len());
            (Value::from(&rest[..len]), len)
        };
        record.insert(key.to_owned(), value);
        text = rest[len..].trim_start();
    }
    Some(record)
}
