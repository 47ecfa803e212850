//! Texts and numbers that satisfy their schemas.

use serde_json::Value;

use super::document::{Document, Schema};
use super::patterns::{self, MOST_CHARS, MOST_STEPS, Word};
use crate::plan::request::{LONGEST_CODE, MARKER, MARKER_BYTES, UUID, VALUE, VALUE_BYTES, code_placeholder};
use crate::plan::{has_word, words_of};

/// Last words of the properties that may identify an item. An update keeps them, if it has another to change.
const NAMES: &str = "name title slug key username login id uid code label path sku";
/// Optional properties that are worth a marker.
pub(super) const TEXTS: &str = "name title label description text body content message comment note notes value summary \
    subject username email";

/// So many values of a property with choices are tried.
pub(super) const MOST_CHOICES: usize = 5;

/// `{number}` is below this in any run.
const MAX_NUMBER: f64 = 99_999.0;
const MIN_NUMBER: f64 = 10_000.0;

const MARKER_WORD: Word = Word { placeholder: MARKER, chars: MARKER_BYTES as usize };
const VALUE_WORD: Word = Word { placeholder: VALUE, chars: VALUE_BYTES as usize };

pub(super) fn is_in(list: &str, name: &str) -> bool {
    list.split(' ').any(|known| known.eq_ignore_ascii_case(name))
}

pub(super) fn is_file(schema: &Schema<'_>) -> bool {
    schema.type_name() == "file"
        || schema.get("format") == "binary"
        || schema.get("contentMediaType").is_string()
}

pub(super) fn is_password(name: &str) -> bool {
    name.to_lowercase().contains("passw")
}

/// The text for the property `name`. An example of the document stays, unless the name suggests free text or `replaces_examples`.
pub(super) fn text(
    document: &Document<'_>,
    name: &str,
    schema: &Schema<'_>,
    replaces_examples: bool,
) -> String {
    let given = schema.given().and_then(Value::as_str).filter(|given| !given.is_empty());
    let length = |key| schema.get(key).as_u64().map(|length| length.min(MOST_CHARS as u64) as usize);
    let least = length("minLength").unwrap_or(0);
    let most = length("maxLength").unwrap_or(MOST_CHARS);
    document.spend(least + given.map_or(0, str::len));

    if let Some(text) = of_format(name, schema, given) {
        return text;
    }

    if let Some(host) = host_like_example(name, schema, given) {
        return host;
    }

    let is_identifying = words_of(name).last().is_some_and(|last| is_in(NAMES, last));
    let words = if is_identifying { &[MARKER_WORD][..] } else { &[VALUE_WORD, MARKER_WORD] };
    let pattern = schema.get("pattern").as_str();
    let own = match pattern {
        Some(pattern) if document.spend(MOST_STEPS / 10 + pattern.len()) => {
            patterns::example(pattern, words, least, most)
        }
        _ => None,
    };
    let is_unreadable = pattern.is_some() && own.is_none();
    let own = own.unwrap_or_else(|| free_text(words, least, most));

    let is_marked = own.contains(MARKER) || own.contains(VALUE);
    let is_free = is_in(TEXTS, name) || has_word(name, NAMES) && !is_unreadable;
    let prefers_own = is_marked && is_free;
    match given {
        Some(given) if !prefers_own && !replaces_examples => given.to_owned(),
        _ if pattern.is_none() && has_word(name, "color colour") => "#336699".to_owned(),
        _ => own,
    }
}

/// The first values of an `enum`, or else the quoted words that a description lists, as in "one of 'file', 'folder'".
pub(super) fn choices_of(schema: &Schema<'_>) -> Vec<Value> {
    if let Some(values) = schema.get("enum").as_array() {
        return values
            .iter()
            .take(MOST_CHOICES)
            .filter(|it| !it.is_object() && !it.is_array())
            .cloned()
            .collect();
    }

    let description = schema.get("description").as_str().filter(|_| schema.type_name() == "string");
    let quoted = description.unwrap_or_default().split(['\'', '"', '`']).skip(1).step_by(2);
    let is_word =
        |text: &&str| !text.is_empty() && text.chars().all(|it| it.is_ascii_alphanumeric() || it == '_');

    let words = Vec::from_iter(quoted.take_while(is_word).take(MOST_CHOICES).map(Value::from));
    if words.len() > 1 { words } else { Vec::new() }
}

/// A text that matches `pattern`, and differs from item to item as far as that allows.
pub(crate) fn text_for_pattern(pattern: &str) -> Option<String> {
    patterns::example(pattern, &[VALUE_WORD, MARKER_WORD], 0, MOST_CHARS)
}

/// A name in the form of the host that the example or the description of its property shows, such as `example.com.` with its last dot.
fn host_like_example(name: &str, schema: &Schema<'_>, given: Option<&str>) -> Option<String> {
    if !has_word(name, "name domain host hostname fqdn zone") || schema.get("pattern").is_string() {
        return None;
    }
    let text = given.or(schema.get("description").as_str())?;
    let is_quote = |letter: char| letter.is_whitespace() || "\"'`“”‘’(),".contains(letter);
    let is_host = |word: &&str| {
        let is_plain = word.chars().all(|letter| letter.is_ascii_alphanumeric() || ".-".contains(letter));
        is_plain && word.contains("example.")
    };

    let host = text.split(is_quote).find(is_host)?;
    // A description that ends with an unquoted host has the dot of its sentence there.
    let host = if given.is_none() && text.ends_with(host) { host.trim_end_matches('.') } else { host };
    host.contains('.').then(|| format!("{MARKER}.{host}"))
}

/// The text for a `format`, or for a name that implies one.
fn of_format(name: &str, schema: &Schema<'_>, given: Option<&str>) -> Option<String> {
    let format = schema.get("format").as_str().unwrap_or_default();
    let has_pattern = schema.get("pattern").is_string();
    // An item must not expire in a run.
    let year =
        if has_word(name, "birth birthday dob") { 1990 } else { 2036 + u32::from(has_word(name, "end")) };
    let digits = code_placeholder(b'0', 2);

    Some(match format {
        _ if is_file(schema) => VALUE.to_owned(),
        "uuid" | "uuid4" => UUID.to_owned(),
        "date" => format!("{year}-01-01"),
        _ if format == "date-time" || format.starts_with("timestamp") => format!("{year}-01-01T00:00:00Z"),
        "time" => given.unwrap_or("12:00:00Z").to_owned(),
        "duration" => given.unwrap_or("P1D").to_owned(),
        "decimal" | "int64" => given.unwrap_or("1").to_owned(),
        // These addresses are reserved for examples.
        "ipv4" | "ip" | "ipvanyaddress" => format!("192.0.2.1{digits}"),
        "ipv6" => format!("2001:db8::1{digits}"),
        "hostname" | "idn-hostname" => format!("{MARKER}.example.com"),
        "json-pointer" => format!("/{MARKER}"),
        "email" | "idn-email" => format!("{MARKER}@example.com"),
        "uri" | "url" | "iri" => format!("http://example.com/{MARKER}"),
        _ if has_word(name, "email mail") => format!("{MARKER}@example.com"),
        _ if has_word(name, "uri url website homepage") && !has_pattern => {
            format!("http://example.com/{MARKER}")
        }
        _ if is_password(name) => "Only-for-7-tests".to_owned(),
        _ => return None,
    })
}

/// The first of the `words` that fits, or else a code.
fn free_text(words: &[Word], least: usize, most: usize) -> String {
    let (unique, chars) = match words.iter().find(|word| word.chars <= most) {
        Some(word) => (word.placeholder.to_owned(), word.chars),
        None if most == 0 => return String::new(),
        None => (code_placeholder(b'a', most.min(LONGEST_CODE)), most.min(LONGEST_CODE)),
    };
    unique + &"x".repeat(least.saturating_sub(chars))
}

/// One end of the range of a number.
#[derive(Copy, Clone)]
struct Bound {
    value: f64,
    is_exclusive: bool,
}

/// Before OpenAPI 3.1, the exclusive key is a flag for the other.
fn bound(schema: &Schema<'_>, inclusive: &str, exclusive: &str, otherwise: f64) -> Bound {
    match schema.get(exclusive).as_f64() {
        Some(value) => Bound { value, is_exclusive: true },
        None => Bound {
            value: schema.get(inclusive).as_f64().unwrap_or(otherwise),
            is_exclusive: schema.get(exclusive) == true,
        },
    }
}

fn bounds(schema: &Schema<'_>) -> [Bound; 2] {
    [
        bound(schema, "minimum", "exclusiveMinimum", f64::NEG_INFINITY),
        bound(schema, "maximum", "exclusiveMaximum", f64::INFINITY),
    ]
}

/// Whether any `{number}` satisfies `schema`.
pub(super) fn takes_unique_number(schema: &Schema<'_>) -> bool {
    let [lower, upper] = bounds(schema);
    lower.value <= MIN_NUMBER && upper.value >= MAX_NUMBER && schema.get("multipleOf").is_null()
}

/// The number nearest to `usual` that `schema` allows. It is whole if that is possible.
pub(super) fn number(schema: &Schema<'_>, usual: f64) -> Value {
    /// Products such as 3 × 0.1 are rounded to so many parts of one.
    const PARTS: f64 = 1e9;

    let [lower, upper] = bounds(schema);
    let step = schema.get("multipleOf").as_f64().filter(|step| *step > 0.0).unwrap_or(1.0);
    let first =
        if lower.is_exclusive { (lower.value / step).floor() + 1.0 } else { (lower.value / step).ceil() };
    let last =
        if upper.is_exclusive { (upper.value / step).ceil() - 1.0 } else { (upper.value / step).floor() };

    let number = if first <= last {
        (usual / step).ceil().clamp(first, last) * step
    } else {
        f64::midpoint(lower.value, upper.value)
    };
    if number.fract() == 0.0 { (number as i64).into() } else { ((number * PARTS).round() / PARTS).into() }
}
