//! JSON or YAML as one value. The reader of cluster files does not fit: it expands variables, and is made for small, valid files.

use std::collections::BTreeMap;

use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};
use serde_json::{Map, Value};

use super::MAX_BYTES;
use crate::model::http::request::text_of;

/// About that of `serde_json`.
const MAX_DEPTH: usize = 128;
/// What a value costs besides its text.
const VALUE_BYTES: usize = 16;
/// Anchors and aliases may copy so much.
const MAX_COPIED_BYTES: usize = 8 << 20;

pub(super) fn parse(text: &str) -> Result<Value, String> {
    if text.len() > MAX_BYTES {
        return Err(format!("it is larger than {} MiB", MAX_BYTES >> 20));
    }
    let text = text.trim_start_matches('\u{feff}');
    match text.trim_start().chars().next() {
        None => Err("it is empty".to_owned()),
        Some('<') => Err("it is HTML or XML, not JSON or YAML".to_owned()),
        Some('{' | '[') => serde_json::from_str(text).map_err(|error| format!("it is invalid JSON: {error}")),
        Some(_) => {
            let mut reader =
                Reader { parser: Parser::new_from_str(text), anchors: BTreeMap::new(), copied: 0 };
            Ok(reader.value(0).map_err(|error| format!("it is invalid YAML: {error}"))?.unwrap_or_default())
        }
    }
}

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    anchors: BTreeMap<usize, Value>,
    copied: usize,
}

impl Reader<'_> {
    /// `None` at the end of a list, a mapping or the text.
    fn value(&mut self, depth: usize) -> Result<Option<Value>, String> {
        check_depth(depth)?;
        let Some(event) = self.parser.next_event() else { return Ok(None) };
        let (value, anchor) = match event.map_err(|error| error.to_string())?.0 {
            Event::StreamStart | Event::DocumentStart(_) => return self.value(depth),
            Event::Alias(anchor) => {
                let value = self.anchors.get(&anchor).ok_or("an alias refers to a value that contains it")?;
                charge(value, depth, &mut self.copied)?;
                return Ok(Some(value.clone()));
            }
            Event::Scalar(text, ScalarStyle::Plain, anchor, _) if text == "~" || text.is_empty() => {
                (Value::Null, anchor)
            }
            Event::Scalar(text, ScalarStyle::Plain, anchor, _) => {
                (serde_json::from_str(&text).unwrap_or_else(|_| text.into()), anchor)
            }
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
                    merged.into_iter().for_each(|(key, value)| _ = members.entry(key).or_insert(value));
                }
                _ if key.is_object() || key.is_array() => {}
                value => _ = members.insert(text_of(&key), value),
            }
        }
        Ok(members)
    }
}

fn check_depth(depth: usize) -> Result<(), &'static str> {
    if depth > MAX_DEPTH { Err("values are nested too deeply") } else { Ok(()) }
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
