//! Proposes texts and numbers, and takes the first that the schema accepts.

use std::cell::LazyCell;
use std::iter::once_with;

use serde_json::Value;

use super::document::{Document, Schema};
use super::formats;
use super::patterns::{self, MOST_CHARS, VARIANTS, Word};
use super::regex::Regex;
use super::validity::{Strictness, accepts, accepts_as, sample_of};
use crate::plan::members::SHORTEST_KEY;
use crate::plan::request::{LONGEST_CODE, MARKER, MARKER_BYTES, UUID, VALUE, VALUE_BYTES, code_placeholder};
use crate::plan::{has_word, words_of};

/// Last words of the properties that may identify an item. An update keeps them, if it has another to change.
const NAMES: &str = "name title slug key username login id uid code label path sku";
/// Optional properties that are worth a marker.
pub(super) const TEXTS: &str = "name title label description text body content message comment note notes value summary \
    subject username email";

/// So many values of a property with choices are tried.
pub(super) const MOST_CHOICES: usize = 5;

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

/// A property that takes a text.
pub(super) struct TextProperty<'a, 'b> {
    pub(super) document: &'b Document<'a>,
    pub(super) name: &'b str,
    pub(super) schema: &'b Schema<'a>,
    /// Whether the text should identify its item. Otherwise an example stays, unless the name suggests free text.
    pub(super) is_key: bool,
}

impl TextProperty<'_, '_> {
    /// The text for the `element` of an array with this index. Those of other elements differ, if the schema allows that.
    pub(super) fn text(&self, element: usize) -> String {
        if is_file(self.schema) {
            return VALUE.to_owned();
        }

        let of_patterns = LazyCell::new(|| self.of_patterns());
        let of_patterns = || of_patterns.clone();
        let best = |strictness| {
            let is_valid =
                |text: &String| accepts_as(strictness, self.document, self.schema, &text.as_str().into());
            let mut valid = self.proposals(&of_patterns).filter(is_valid);
            let first = valid.next()?;
            if element == 0 {
                return Some(first);
            }

            let numbered = Some(numbered(&first, element)).filter(|it| *it != first && is_valid(it));
            numbered.or_else(|| nth_distinct([first].into_iter().chain(valid), element))
        };

        let text = [Strictness::WholePatterns, Strictness::Standard, Strictness::NoFormats]
            .into_iter()
            .find_map(best);
        let text = text.or_else(|| self.proposals(&of_patterns).next()).unwrap_or_default();
        self.document.spend(text.len());
        text
    }

    /// All proposals, the best first. Those `of_patterns` are dear, and seldom needed.
    fn proposals(&self, of_patterns: &impl Fn() -> Vec<String>) -> impl Iterator<Item = String> {
        let Self { name, schema, .. } = *self;
        let given =
            schema.all_given().filter_map(Value::as_str).filter(|it| (1..=MOST_CHARS).contains(&it.len()));
        let given = Vec::from_iter(given.map(str::to_owned));
        let pattern = schema.get("pattern").as_str();
        let format = schema.get("format").as_str().unwrap_or_default();

        let is_unreadable = pattern.is_some_and(|it| self.document.regex(it).is_none());
        let mut implied =
            if is_unreadable || formats::prefers_example(format) { given.clone() } else { Vec::new() };
        let of_formats =
            [format, formats::of_name(name, pattern.is_some())].map(|it| formats::proposals(it, name));
        implied.extend(of_formats.concat().iter().map(|it| self.padded(it)));
        implied.extend(host_like_example(name, schema, given.first().map(String::as_str)));

        let is_free = is_in(TEXTS, name) || has_word(name, NAMES);
        if !is_free && !self.is_key {
            implied.extend(given.clone());
        }
        if has_word(name, "color colour") {
            implied.extend(["#336699", "336699"].map(str::to_owned));
        }

        let words = self.words().iter().map(|word| self.padded(word.placeholder));
        let is_marked = |text: &String| [MARKER, VALUE, UUID].iter().any(|word| text.contains(word));
        let marked = words.chain(once_with(of_patterns).flatten().filter(is_marked));

        let code = pattern
            .is_none()
            .then(|| self.padded(&code_placeholder(b'a', self.lengths()[1].clamp(1, LONGEST_CODE))));
        let unmarked = code.into_iter().chain(once_with(of_patterns).flatten());
        let examples = if self.is_key { Vec::new() } else { given.clone() };
        implied.into_iter().chain(marked).chain(examples).chain(unmarked).chain(given)
    }

    fn of_patterns(&self) -> Vec<String> {
        let mut patterns = Vec::from_iter(self.schema.all("pattern").filter_map(Value::as_str));
        patterns.extend(patterns.is_empty().then_some("[a-zA-Z0-9]*"));
        let word = self.words()[0].placeholder;

        let mut texts = Vec::new();
        for regex in patterns.into_iter().filter_map(|it| self.document.regex(it)) {
            let example = |variant| {
                let (text, steps) = patterns::example(&regex, self.words(), self.lengths(), variant);
                self.document.spend_on_checks(steps);
                text
            };
            texts.extend((0..VARIANTS).filter_map(example));
        }

        let part = texts.first().cloned().unwrap_or_default();
        // The pattern of a date seldom knows the calendar.
        let without_digits = |text: &str| sample_of(text).replace(|it: char| it.is_ascii_digit(), "0");
        let form = without_digits(&part);
        let dates = ["date", "date-time"].into_iter().flat_map(|it| formats::proposals(it, self.name));
        texts.splice(..0, dates.filter(|it| it.contains(['-', '/']) && without_digits(it) == form));

        // A pattern may describe only the beginning or the end of a text, or only look ahead.
        let extended = [
            format!("{part}{word}"),
            format!("{word}{part}"),
            format!("{part}{MARKER}@example.com"),
            format!("{part}://example.com/{MARKER}"),
            format!("https://example.com/{MARKER}{part}"),
            format!("{word}Aa1!"),
            part,
        ];
        texts.extend(extended.iter().map(|it| self.padded(it)));
        texts.dedup();
        // Random variants have odd signs, which a server may refuse although its pattern does not.
        texts.sort_by_key(|text| text.contains(['!', '$', '%', '&', '*', '?']));
        texts.push(UUID.to_owned());
        texts
    }

    fn words(&self) -> &'static [Word] {
        let is_identifying = words_of(self.name).last().is_some_and(|last| is_in(NAMES, last));
        if is_identifying { &[MARKER_WORD] } else { &[VALUE_WORD, MARKER_WORD] }
    }

    /// The least and the most characters.
    fn lengths(&self) -> [usize; 2] {
        let [least, most] =
            self.schema.limits("minLength", "maxLength").map(|it| MOST_CHARS.min(it as usize));
        [if self.is_key { least.max(SHORTEST_KEY.min(most)) } else { least }, most]
    }

    fn padded(&self, text: &str) -> String {
        let least = self.schema.limits("minLength", "maxLength")[0] as usize;
        let unit = if self.schema.get("format") == "byte" { 4 } else { 1 };
        let padding = "x".repeat(
            least.min(MOST_CHARS).next_multiple_of(unit).saturating_sub(sample_of(text).chars().count()),
        );
        match text.split_once(MARKER) {
            Some((before, after)) => format!("{before}{MARKER}{padding}{after}"),
            None => format!("{text}{padding}"),
        }
    }
}

/// A text of the same format for a further `element` of an array.
fn numbered(text: &str, element: usize) -> String {
    text.replace(MARKER, &format!("{MARKER}x{element}"))
        .replace(VALUE, &format!("{VALUE}x{element}"))
        .replace(UUID, &format!("{element:08}-0000-4000-8000-0000000{{number}}"))
        .replace("-01-01", &format!("-01-{:02}", element + 1))
        .replace("1{~02}", &element.to_string())
}

/// The value at `index` when repeats are left out, or else the last.
pub(super) fn nth_distinct<T: PartialEq>(values: impl Iterator<Item = T>, index: usize) -> Option<T> {
    let mut distinct = Vec::new();
    for value in values {
        if !distinct.contains(&value) {
            distinct.push(value);
        }
        if distinct.len() > index {
            break;
        }
    }
    distinct.pop()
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
    let regex = Regex::parse(pattern)?;
    let example = |variant| patterns::example(&regex, &[VALUE_WORD, MARKER_WORD], [0, MOST_CHARS], variant).0;

    (0..VARIANTS).filter_map(example).find(|text| regex.matches(&sample_of(text), false).0)
}

/// A name in the form of the host that the example or the description of its property shows, such as `example.com.` with its last dot.
fn host_like_example(name: &str, schema: &Schema<'_>, given: Option<&str>) -> Option<String> {
    if !has_word(name, "name domain host hostname fqdn zone") {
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

/// An example, or else a valid number near `usual`, which is whole if that is possible. Each `element` of an array gets another.
pub(super) fn number<'a>(document: &Document<'a>, schema: &Schema<'a>, usual: f64, element: usize) -> Value {
    /// Products such as 3 × 0.1 are rounded to so many parts of one.
    const PARTS: f64 = 1e9;
    const MOST_STEPS: i32 = 32;

    let inclusive = schema.limits("minimum", "maximum");
    let exclusive = schema.limits("exclusiveMinimum", "exclusiveMaximum");
    let lower = inclusive[0].max(exclusive[0]);
    let upper = inclusive[1].min(exclusive[1]);
    let start = usual.max(lower).min(upper);

    let multiples = |step: f64| {
        let offsets = (0..MOST_STEPS).chain((-MOST_STEPS..0).rev());
        offsets.map(move |offset| ((start / step).ceil() + f64::from(offset)) * step)
    };
    let step = schema.get("multipleOf").as_f64().filter(|step| *step > 0.0).unwrap_or(1.0);
    let between = (2..MOST_STEPS).map(|part| lower + (upper - lower) / f64::from(part));
    let as_json =
        |number: f64| match if number.fract() == 0.0 { number } else { (number * PARTS).round() / PARTS } {
            whole if whole.fract() == 0.0 => Value::from(whole as i64),
            other => other.into(),
        };

    let own = multiples(step).chain(between).filter(|it| it.is_finite()).map(as_json);
    let proposals = schema.all_given().filter(|it| it.is_number()).cloned().chain(own);
    nth_distinct(proposals.filter(|it| accepts(document, schema, it)), element)
        .unwrap_or_else(|| as_json(start))
}
