//! JSON or YAML as one value. The reader of cluster files does not fit: it expands variables, and is made for small, valid files.

use std::collections::BTreeMap;

use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};
use serde_json::{Map, Value};

use crate::plan::request::text_of;

/// The largest public documents have about 12 MiB.
pub const MAX_BYTES: usize = 16 << 20;
/// About that of `serde_json`.
const MAX_DEPTH: usize = 128;
/// What a value costs besides its text.
const VALUE_BYTES: usize = 16;
/// Anchors and aliases may copy so much.
const MAX_COPIED_BYTES: usize = 8 << 20;
/// YAML takes about a second per MiB, ten times as long as JSON.
const MAX_YAML_BYTES: usize = 4 << 20;
/// Commas and opening brackets are counted before parsing, since 16 MiB of small values would take over 1 GiB of memory.
const MOST_JSON_VALUES: usize = 750_000;
const MOST_YAML_EVENTS: usize = 250_000;
const TOO_MANY_VALUES: &str = "it has too many values";
/// Longer strings and keys are of no use in a request, and each reference would copy them.
const MAX_STRING_BYTES: usize = 512;

pub(super) fn parse(text: &str) -> Result<Value, String> {
    if text.len() > MAX_BYTES {
        return Err(format!("it is larger than {} MiB", MAX_BYTES >> 20));
    }
    let text = text.trim_start_matches('\u{feff}');
    let most =
        if text.trim_ascii_start().starts_with(['{', '[']) { MOST_JSON_VALUES } else { MOST_YAML_EVENTS };
    let marks = [',', '{', '['].into_iter().flat_map(|mark| text.matches(mark));
    let mut root = match text.trim_ascii_start().chars().next() {
        None => Err("it is empty".to_owned()),
        Some('<') => Err("it is HTML or XML, not JSON or YAML".to_owned()),
        _ if marks.take(most).count() == most => Err(TOO_MANY_VALUES.to_owned()),
        Some('{' | '[') => serde_json::from_str(text).map_err(|error| format!("it is invalid JSON: {error}")),
        _ if text.len() > MAX_YAML_BYTES => {
            Err(format!("it is YAML of more than {} MiB; convert it to JSON", MAX_YAML_BYTES >> 20))
        }
        _ => {
            // Generators copy such characters from comments into descriptions, and the parser refuses them.
            let text = text.replace(|it: char| it.is_control() && !it.is_whitespace(), "\u{fffd}");
            let parser = Parser::new_from_str(&text);
            Reader { parser, anchors: BTreeMap::new(), copied: 0, events: 0 }
                .value(0)
                .map(Option::unwrap_or_default)
        }
    }?;
    remove_long_strings(&mut root);
    Ok(root)
}

fn remove_long_strings(value: &mut Value) {
    match value {
        Value::String(text) if text.len() > MAX_STRING_BYTES => text.clear(),
        Value::Array(items) => items.iter_mut().for_each(remove_long_strings),
        Value::Object(members) => members.retain(|key, member| {
            remove_long_strings(member);
            key.len() <= MAX_STRING_BYTES
        }),
        _ => {}
    }
}

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    anchors: BTreeMap<usize, Value>,
    copied: usize,
    events: usize,
}

impl Reader<'_> {
    /// `None` at the end of a list, a mapping or the text.
    fn value(&mut self, depth: usize) -> Result<Option<Value>, String> {
        check_depth(depth)?;
        let Some(event) = self.parser.next_event() else { return Ok(None) };
        self.events += 1;
        let (value, anchor) = match event.map_err(|error| format!("it is invalid YAML: {error}"))?.0 {
            _ if self.events > MOST_YAML_EVENTS => return Err(TOO_MANY_VALUES.to_owned()),
            Event::StreamStart | Event::DocumentStart(_) => return self.value(depth),
            Event::Alias(anchor) => {
                let value = self.anchors.get(&anchor).ok_or("an alias refers to a value that contains it")?;
                charge(value, depth, &mut self.copied)?;
                return Ok(Some(value.clone()));
            }
            Event::Scalar(text, ScalarStyle::Plain, anchor, _) if text == "~" || text.is_empty() => {
                (Value::Null, anchor)
            }
            Event::Scalar(text, ScalarStyle::Plain, anchor, _) => (plain_scalar(&text), anchor),
            Event::Scalar(text, _, anchor, _) => (text.into(), anchor),
            Event::SequenceStart(anchor, _) => {
                (std::iter::from_fn(|| self.value(depth + 1).transpose()).collect::<Result<_, _>>()?, anchor)
            }
            Event::MappingStart(anchor, _) => (self.mapping(depth + 1)?.into(), anchor),
            _ => return Ok(None),
        };
        if anchor != 0 {
            charge(&value, depth, &mut self.copied)?;
            self.anchors.insert(anchor, value.clone());
        }
        Ok(Some(value))
    }

    fn mapping(&mut self, depth: usize) -> Result<Map<String, Value>, String> {
        let mut members = Map::new();
        while let Some(key) = self.value(depth)? {
            match self.value(depth)?.unwrap_or_default() {
                Value::Object(merged) if key == "<<" => {
                    // Nested merges move the same members again.
                    self.events += merged.len();
                    merged.into_iter().for_each(|(key, value)| _ = members.entry(key).or_insert(value));
                }
                _ if key.is_object() || key.is_array() => {}
                value => _ = members.insert(text_of(&key), value),
            }
        }
        Ok(members)
    }
}

/// YAML also writes its three words with capitals.
fn plain_scalar(text: &str) -> Value {
    match text {
        "True" | "TRUE" => true.into(),
        "False" | "FALSE" => false.into(),
        "Null" | "NULL" => Value::Null,
        _ => serde_json::from_str(text).unwrap_or_else(|_| text.into()),
    }
}

fn check_depth(depth: usize) -> Result<(), &'static str> {
    if depth > MAX_DEPTH { Err("its values are nested too deeply") } else { Ok(()) }
}

/// Adds the size of `value` to `copied`.
fn charge(value: &Value, depth: usize, copied: &mut usize) -> Result<(), &'static str> {
    check_depth(depth)?;
    *copied += VALUE_BYTES + value.as_str().map_or(0, str::len);
    match value {
        _ if *copied > MAX_COPIED_BYTES => Err("its aliases expand to too many values"),
        Value::Array(items) => items.iter().try_for_each(|item| charge(item, depth + 1, copied)),
        Value::Object(members) => members.iter().try_for_each(|(key, member)| {
            *copied += key.len();
            charge(member, depth + 1, copied)
        }),
        _ => Ok(()),
    }
}

/// Whether `text` is meant to be a document, though it may be broken.
pub fn resembles_document(text: &str) -> bool {
    let has_version = |key: &str| {
        let is_version = |rest: &str| rest.trim_start_matches([' ', ':', '"', '\'']).starts_with(['2', '3']);
        text.match_indices(key).any(|(at, _)| is_version(&text[at + key.len()..]))
    };
    !text.trim_start().starts_with('<')
        && ["openapi\"", "swagger\"", "openapi:", "swagger:"].into_iter().any(has_version)
}
