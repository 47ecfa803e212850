//! Typed access to the values of a cluster file. Variables are expanded here.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::Value as Json;

use super::problem::{Problem, Result, suggestion};
use super::tree::{Content, Entry, Line, Node, Source};
use super::variables::Variables;
use super::{scalar, words};

/// The key of the whole file in messages.
const ROOT: &str = "the file";

const LONGEST: Duration = Duration::from_secs(3_600);

/// Who defines a key. A key of `x-faultrun` takes its text as it is written, and splits commands as a shell does.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Dialect {
    Compose,
    Faultrun,
}

/// A value with the key that it stands under.
#[derive(Copy, Clone)]
pub(crate) struct Value<'a> {
    pub(crate) key: &'a str,
    /// The line of the key.
    pub(crate) line: &'a Line,
    node: &'a Node,
}

/// The entries of a mapping whose keys were checked.
pub(crate) struct Fields<'a>(pub(crate) Vec<Value<'a>>);

impl<'a> Fields<'a> {
    /// A key without a value counts as absent.
    pub(crate) fn get(&self, key: &str) -> Option<Value<'a>> {
        self.0.iter().copied().find(|value| value.key == key && !value.is_null())
    }

    pub(crate) fn read<T>(&self, key: &str, read: impl FnOnce(Value<'a>) -> Result<T>) -> Result<Option<T>> {
        self.get(key).map(read).transpose()
    }
}

impl<'a> Value<'a> {
    pub(crate) fn root(node: &'a Node) -> Self {
        Self { key: ROOT, line: &node.line, node }
    }

    pub(crate) fn of(entry: &'a Entry) -> Self {
        Self { key: &entry.key, line: &entry.line, node: &entry.value }
    }

    pub(crate) fn node(self) -> &'a Node {
        self.node
    }

    /// The file in which it is written.
    pub(crate) fn source(self) -> &'a Source {
        &self.node.line.source
    }

    pub(crate) fn note(self, text: impl std::fmt::Display) {
        self.source().variables.reading.note(format!("{}: {text}", self.line.in_note()));
    }

    /// The real path that `text` means in this value.
    pub(crate) fn real_path(self, text: &str) -> PathBuf {
        let source = self.source();
        match (Path::new(text).strip_prefix("~"), source.variables.reading.process.get("HOME")) {
            (Ok(rest), Some(home)) => Path::new(home).join(rest),
            _ => source.folder.join(text),
        }
    }

    pub(crate) fn is_null(self) -> bool {
        matches!(*self.node.content, Content::Null)
    }

    pub(crate) fn is_map(self) -> bool {
        matches!(*self.node.content, Content::Map(_))
    }

    pub(crate) fn is_list(self) -> bool {
        matches!(*self.node.content, Content::List(_))
    }

    pub(crate) fn invalid(self, help: impl std::fmt::Display) -> Problem {
        let found = match &*self.node.content {
            Content::Null => "nothing".to_owned(),
            Content::Text(text) | Content::Plain(text) => format!("`{text}`"),
            Content::List(_) => "a list".to_owned(),
            Content::Map(_) | Content::Pair(_) => "a mapping".to_owned(),
        };
        Problem::new(self.line, format!("invalid value of `{}`: {found}", self.key), help)
    }

    pub(crate) fn text(self) -> Result<String> {
        match self.node.text() {
            Some(text) if text.contains('\0') => Err(self.invalid("remove the null character")),
            Some(text) => self.source().variables.expand(text, &[], self.line),
            None => {
                Err(self.invalid("expected text; quote it if it begins with `{` or `[` or contains `: `"))
            }
        }
    }

    /// The text, after Compose has read an unquoted number, boolean or date and printed it again.
    fn scalar(self) -> Result<String> {
        if let Content::Plain(written) = &*self.node.content
            && let Some(read) = scalar::reprinted(written).filter(|read| read != written)
        {
            self.note(format!("`{written}` is read as `{read}`, as in Compose; quote it to keep it"));
            return Ok(read);
        }
        self.text()
    }

    /// As JSON. `see` gets each scalar with its key.
    pub(crate) fn json(self, see: &mut dyn FnMut(&str, &Json)) -> Result<Json> {
        let scalar = match &*self.node.content {
            Content::Null => Json::Null,
            Content::Plain(text) => serde_json::from_str(text).or_else(|_| self.text().map(Json::from))?,
            Content::Text(_) => self.text()?.into(),
            Content::List(_) => return self.items().into_iter().map(|item| item.json(see)).collect(),
            Content::Map(_) | Content::Pair(_) => {
                return self.entries()?.into_iter().map(|entry| Ok((entry.key, entry.json(see)?))).collect();
            }
        };
        see(self.key, &scalar);
        Ok(scalar)
    }

    /// The items of a list, or else the value itself.
    pub(crate) fn items(self) -> Vec<Self> {
        match &*self.node.content {
            Content::List(items) => {
                items.iter().map(|node| Self { line: &node.line, node, ..self }).collect()
            }
            _ => vec![self],
        }
    }

    pub(crate) fn texts(self) -> Result<Vec<String>> {
        self.items().into_iter().map(Self::text).collect()
    }

    pub(crate) fn entries(self) -> Result<Vec<Self>> {
        match &*self.node.content {
            Content::Null => Ok(Vec::new()),
            Content::Map(entries) => Ok(entries.iter().map(Self::of).collect()),
            _ => Err(self.invalid("expected lines of `key: value`")),
        }
    }

    /// An item of a list that was an entry of a mapping before files were merged.
    pub(crate) fn as_entry(self) -> Option<Self> {
        match &*self.node.content {
            Content::Pair(entry) => Some(Self::of(entry)),
            _ => None,
        }
    }

    /// An entry of a mapping, whose other keys are not checked.
    pub(crate) fn get(self, key: &str) -> Option<Self> {
        self.node.get(key).map(Self::of)
    }

    /// A mapping with no other keys than these and extensions, which begin with `x-`.
    pub(crate) fn fields(self, known: &[&str]) -> Result<Fields<'a>> {
        let entries = self.entries()?;
        match entries.iter().find(|entry| !known.contains(&entry.key) && !entry.key.starts_with("x-")) {
            Some(unknown) => Err(self.unknown_key(*unknown, known)),
            None => Ok(Fields(entries)),
        }
    }

    pub(crate) fn unknown_key(self, entry: Self, known: &[&str]) -> Problem {
        let parent = if self.key == ROOT { ROOT.to_owned() } else { format!("`{}`", self.key) };
        let cause = format!("unknown key `{}` in {parent}", entry.key);
        Problem::new(entry.line, cause, suggestion(entry.key, known.iter().copied()))
    }

    pub(crate) fn choice<T: Copy>(self, choices: &[(&str, T)]) -> Result<T> {
        let text = self.text()?;
        let found = choices.iter().find(|(name, _)| *name == text).map(|(_, value)| *value);
        found.ok_or_else(|| self.invalid(suggestion(&text, choices.iter().map(|(name, _)| *name))))
    }

    pub(crate) fn flag(self) -> Result<bool> {
        match self.text()?.to_lowercase().as_str() {
            "true" | "yes" | "y" | "on" => Ok(true),
            "false" | "no" | "n" | "off" => Ok(false),
            _ => Err(self.invalid("expected true or false")),
        }
    }

    pub(crate) fn number(self, range: RangeInclusive<u16>) -> Result<u16> {
        let number = self.text()?.parse().ok().filter(|number| range.contains(number));
        number.ok_or_else(|| {
            self.invalid(format!("expected a number from {} to {}", range.start(), range.end()))
        })
    }

    /// A number of one of Compose's keys.
    pub(crate) fn count(self, most: u32) -> Result<u32> {
        let count = self.scalar()?.parse().ok().filter(|count| *count <= most);
        count.ok_or_else(|| self.invalid(format!("expected a number from 0 to {most}")))
    }

    /// A duration of one of Compose's keys.
    pub(crate) fn any_duration(self) -> Result<Duration> {
        parse_duration(&self.text()?)
            .ok_or_else(|| self.invalid("expected a duration such as 500ms, 2.5s or 1m30s"))
    }

    /// At most an hour.
    pub(crate) fn duration(self) -> Result<Duration> {
        let duration = parse_duration(&self.text()?).filter(|duration| *duration <= LONGEST);
        duration.ok_or_else(|| {
            self.invalid("expected a duration of at most an hour, such as 500ms, 2.5s or 1m30s")
        })
    }

    pub(crate) fn positive_duration(self) -> Result<Duration> {
        let duration = Some(self.duration()?).filter(|duration| duration.as_millis() > 0);
        duration.ok_or_else(|| self.invalid("expected 1ms or more"))
    }

    /// A mapping, or a list of `NAME=value`. A name alone takes the value of the variable, and is `None` if there is none.
    pub(crate) fn environment(
        self,
        dialect: Dialect,
        project: &Variables,
    ) -> Result<BTreeMap<String, Option<String>>> {
        let pair = |entry: Self| {
            let value = (!entry.is_null()).then(|| match dialect {
                Dialect::Compose => entry.scalar(),
                Dialect::Faultrun => entry.text(),
            });
            Ok((entry.key.to_owned(), value.transpose()?))
        };
        let mut environment = BTreeMap::new();
        for entry in if self.is_list() { self.items() } else { self.entries()? } {
            let (name, value) = match &*entry.node.content {
                Content::Pair(entry) => pair(Self::of(entry))?,
                _ if self.is_list() => {
                    let text = entry.text()?;
                    text.split_once('=')
                        .map_or((text.clone(), None), |(name, value)| (name.into(), Some(value.into())))
                }
                _ => pair(entry)?,
            };
            if name.is_empty() || name.contains(['=', '\0']) {
                return Err(Problem::new(
                    entry.line,
                    format!("invalid variable name `{name}`"),
                    "write `NAME: value`",
                ));
            }
            let value = match value {
                // Only in a list does Compose give a name the variables of an included project.
                None if self.is_list() => entry.source().variables.inherit(&name, entry.line)?,
                None => project.inherit(&name, entry.line)?,
                given => given,
            };
            environment.insert(name, value);
        }
        Ok(environment)
    }

    /// A list of words, or a text that is split into words.
    pub(crate) fn words(self, dialect: Dialect) -> Result<Vec<String>> {
        if self.is_list() {
            return self.texts();
        }
        let text = self.text()?;
        // A text that Compose refuses, such as `print(1)` without quotes, is left to the rules of a shell.
        if dialect == Dialect::Compose
            && let Some((words, operator)) = words::split(&text)
        {
            if let Some(operator) = operator {
                let key = self.key;
                self.note(format!(
                    "`{key}` ends at `{operator}`, as in Compose; quote it, or write `sh -c '...'`"
                ));
            }
            return Ok(words);
        }
        let words = shlex::split(&text).ok_or_else(|| self.invalid("close the quote"))?;
        let is_operator = |word: &&str| {
            ["&&", "||", "|", ";", "&", ">", ">>", "<", "2>&1"].contains(word)
                && words.iter().any(|known| known == word)
        };
        match text.split_whitespace().find(is_operator) {
            Some(operator) => Err(Problem::new(
                self.line,
                format!("`{}` has `{operator}`, but no shell runs it", self.key),
                "write it as `sh -c '...'`",
            )),
            None => Ok(words),
        }
    }
}

/// In Go's notation, as Compose reads it. `humantime` refuses some of that, such as `.5s` and `0.001h`.
fn parse_duration(text: &str) -> Option<Duration> {
    const UNITS: [(&str, u64); 10] = [
        ("ns", 1),
        ("us", 1_000),
        ("\u{b5}s", 1_000),
        ("\u{3bc}s", 1_000),
        ("ms", 1_000_000),
        ("s", 1_000_000_000),
        ("m", 60_000_000_000),
        ("h", 3_600_000_000_000),
        ("d", 86_400_000_000_000),
        ("w", 604_800_000_000_000),
    ];
    let (mut total_ns, mut rest) = (0_i64, if text == "0" { "0s" } else { text });
    loop {
        let (number, after) = rest.split_at(rest.find(|next: char| !next.is_ascii_digit() && next != '.')?);
        let (unit, unit_ns) = UNITS.into_iter().find(|(unit, _)| after.starts_with(unit))?;
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let digits: u64 = format!("{whole}{fraction}").parse().ok()?;
        let ns = u128::from(digits) * u128::from(unit_ns)
            / 10_u128.checked_pow(fraction.len().try_into().ok()?)?;
        total_ns = total_ns.checked_add(ns.try_into().ok()?)?;
        rest = &after[unit.len()..];
        if rest.is_empty() {
            return Some(Duration::from_nanos(total_ns.unsigned_abs()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_those_of_compose() {
        for (text, ms) in [
            ("0", 0),
            ("10ms", 10),
            ("2.5s", 2_500),
            ("1m30s", 90_000),
            ("1w1d1h", 694_800_000),
            (".5s", 500),
        ] {
            assert_eq!(parse_duration(text), Some(Duration::from_millis(ms)), "{text}");
        }
        for text in ["", "5", "s", "1.2.3s", "-1s", "1 s", "1y", "99999999999999999999h", "1s5"] {
            assert_eq!(parse_duration(text), None, "{text}");
        }
    }
}
