//! Typed access to the values of a cluster file. Variables are expanded here.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::problem::{Problem, Result, suggestion};
use super::variables::{Environment, Variables};
use super::yaml::{Content, Node};

/// The key of the whole file in messages.
const ROOT: &str = "the file";

const LONGEST: Duration = Duration::from_secs(3_600);

/// A value with the key that it stands under.
#[derive(Copy, Clone)]
pub(super) struct Value<'a> {
    pub(super) key: &'a str,
    /// The line of the key.
    pub(super) line: usize,
    node: &'a Node,
    variables: &'a Variables,
}

/// The entries of a mapping whose keys were checked.
pub(super) struct Fields<'a>(pub(super) Vec<Value<'a>>);

impl<'a> Fields<'a> {
    /// A key without a value counts as absent.
    pub(super) fn get(&self, key: &str) -> Option<Value<'a>> {
        self.0.iter().copied().find(|value| value.key == key && !value.is_null())
    }

    pub(super) fn read<T>(&self, key: &str, read: impl FnOnce(Value<'a>) -> Result<T>) -> Result<Option<T>> {
        self.get(key).map(read).transpose()
    }
}

impl<'a> Value<'a> {
    pub(super) fn root(node: &'a Node, variables: &'a Variables) -> Self {
        Self { key: ROOT, line: node.line, node, variables }
    }

    pub(super) fn is_null(self) -> bool {
        matches!(*self.node.content, Content::Null)
    }

    pub(super) fn is_map(self) -> bool {
        matches!(*self.node.content, Content::Map(_))
    }

    pub(super) fn is_list(self) -> bool {
        matches!(*self.node.content, Content::List(_))
    }

    pub(super) fn invalid(self, help: impl std::fmt::Display) -> Problem {
        let found = match &*self.node.content {
            Content::Null => "nothing".to_owned(),
            Content::Text(text) => format!("`{text}`"),
            Content::List(_) => "a list".to_owned(),
            Content::Map(_) => "a mapping".to_owned(),
        };
        Problem::new(self.line, format!("invalid value of `{}`: {found}", self.key), help)
    }

    pub(super) fn text(self) -> Result<String> {
        match &*self.node.content {
            Content::Text(text) if text.contains('\0') => Err(self.invalid("remove the null character")),
            Content::Text(text) => self.variables.expand(text, self.line),
            _ => Err(self.invalid("expected text; quote it if it begins with `{` or `[` or contains `: `")),
        }
    }

    /// The items of a list, or else the value itself.
    pub(super) fn items(self) -> Vec<Self> {
        match &*self.node.content {
            Content::List(items) => items.iter().map(|node| Self { line: node.line, node, ..self }).collect(),
            _ => vec![self],
        }
    }

    pub(super) fn texts(self) -> Result<Vec<String>> {
        self.items().into_iter().map(Self::text).collect()
    }

    pub(super) fn entries(self) -> Result<Vec<Self>> {
        match &*self.node.content {
            Content::Null => Ok(Vec::new()),
            Content::Map(entries) => Ok(entries
                .iter()
                .map(|entry| Self { key: &entry.key, line: entry.line, node: &entry.value, ..self })
                .collect()),
            _ => Err(self.invalid("expected lines of `key: value`")),
        }
    }

    /// A mapping with no other keys than these and extensions, which begin with `x-`.
    pub(super) fn fields(self, known: &[&str]) -> Result<Fields<'a>> {
        let entries = self.entries()?;
        match entries.iter().find(|entry| !known.contains(&entry.key) && !entry.key.starts_with("x-")) {
            Some(unknown) => Err(self.unknown_key(*unknown, known)),
            None => Ok(Fields(entries)),
        }
    }

    pub(super) fn unknown_key(self, entry: Self, known: &[&str]) -> Problem {
        let parent = if self.key == ROOT { ROOT.to_owned() } else { format!("`{}`", self.key) };
        let cause = format!("unknown key `{}` in {parent}", entry.key);
        Problem::new(entry.line, cause, suggestion(entry.key, known.iter().copied()))
    }

    pub(super) fn choice<T: Copy>(self, choices: &[(&str, T)]) -> Result<T> {
        let text = self.text()?;
        let found = choices.iter().find(|(name, _)| *name == text).map(|(_, value)| *value);
        found.ok_or_else(|| self.invalid(suggestion(&text, choices.iter().map(|(name, _)| *name))))
    }

    pub(super) fn flag(self) -> Result<bool> {
        match self.text()?.to_lowercase().as_str() {
            "true" | "yes" | "on" => Ok(true),
            "false" | "no" | "off" => Ok(false),
            _ => Err(self.invalid("expected true or false")),
        }
    }

    pub(super) fn number(self, range: RangeInclusive<u16>) -> Result<u16> {
        let number = self.text()?.parse().ok().filter(|number| range.contains(number));
        number.ok_or_else(|| {
            self.invalid(format!("expected a number from {} to {}", range.start(), range.end()))
        })
    }

    /// At most an hour.
    pub(super) fn duration(self) -> Result<Duration> {
        let duration = parse_duration(&self.text()?).filter(|duration| *duration <= LONGEST);
        duration.ok_or_else(|| {
            self.invalid("expected a duration of at most an hour, such as 500ms, 2.5s or 1m30s")
        })
    }

    pub(super) fn positive_duration(self) -> Result<Duration> {
        let duration = Some(self.duration()?).filter(|duration| duration.as_millis() > 0);
        duration.ok_or_else(|| self.invalid("expected 1ms or more"))
    }

    /// A mapping, or a list of `NAME=value`. A name without a value takes that of the variable, if there is one.
    pub(super) fn environment(self) -> Result<Environment> {
        let mut environment = Environment::new();
        for entry in if self.is_list() { self.items() } else { self.entries()? } {
            let (name, value) = if self.is_list() {
                let text = entry.text()?;
                text.split_once('=')
                    .map_or((text.clone(), None), |(name, value)| (name.into(), Some(value.into())))
            } else {
                (entry.key.to_owned(), (!entry.is_null()).then(|| entry.text()).transpose()?)
            };
            if name.is_empty() || name.contains(['=', '\0']) {
                return Err(Problem::new(
                    entry.line,
                    format!("invalid variable name `{name}`"),
                    "write `NAME: value`",
                ));
            }
            let value = value.or_else(|| self.variables.get(&name).map(str::to_owned));
            environment.extend(value.map(|value| (name, value)));
        }
        Ok(environment)
    }

    /// A list of words, or a text that is split as by a shell.
    pub(super) fn words(self) -> Result<Vec<String>> {
        if self.is_list() {
            return self.texts();
        }
        let text = self.text()?;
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

/// In Go's notation, as Compose reads it.
fn parse_duration(text: &str) -> Option<Duration> {
    const UNITS: [(&str, u64); 6] = [
        ("ns", 1),
        ("us", 1_000),
        ("ms", 1_000_000),
        ("s", 1_000_000_000),
        ("m", 60_000_000_000),
        ("h", 3_600_000_000_000),
    ];
    let (mut total_ns, mut rest) = (0_u64, if text == "0" { "0s" } else { text });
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
            return Some(Duration::from_nanos(total_ns));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_those_of_compose() {
        for (text, ms) in
            [("0", 0), ("10ms", 10), ("2.5s", 2_500), ("1m30s", 90_000), ("1h", 3_600_000), (".5s", 500)]
        {
            assert_eq!(parse_duration(text), Some(Duration::from_millis(ms)), "{text}");
        }
        for text in ["", "5", "s", "1.2.3s", "-1s", "1 s", "1d", "99999999999999999999h", "1s5"] {
            assert_eq!(parse_duration(text), None, "{text}");
        }
    }
}
