//! Compose's variables: where their values come from, and `$NAME`, `${NAME:-default}` and their relatives.

use std::fmt::Display;
use std::rc::Rc;

use super::problem::{Problem, Result};
use super::reading::{MAX_FILE_BYTES, Reading};
use crate::model::names::ProjectName;

const MAX_DEPTH: usize = 32;

pub(crate) const PROJECT_NAME: &str = "COMPOSE_PROJECT_NAME";

pub(crate) use crate::model::cluster::Environment;

/// The variables of a project: `--set`, then the environment, then the env files of the project.
#[derive(Clone)]
pub(crate) struct Variables {
    pub(crate) reading: Rc<Reading>,
    /// The strongest first. The files of an included project follow those of the project that includes it.
    files: Vec<Rc<Environment>>,
}

impl Variables {
    pub(crate) fn new(reading: Rc<Reading>) -> Self {
        Self { reading, files: Vec::new() }
    }

    /// With further values, for the names that have none.
    pub(crate) fn with_defaults(&self, defaults: Environment) -> Self {
        let mut variables = self.clone();
        variables.files.push(defaults.into());
        variables
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        let reading = &*self.reading;
        if reading.asked.borrow_mut().insert(name.to_owned()) {
            reading.candidates.borrow_mut().add_variable(name, self.given(name).unwrap_or_default());
        }
        if name == PROJECT_NAME {
            return self.given(name).filter(|name| !name.is_empty()).or_else(|| reading.project_name());
        }
        self.given(name)
    }

    fn given(&self, name: &str) -> Option<&str> {
        let mut sources = [&self.reading.set, &self.reading.process]
            .into_iter()
            .chain(self.files.iter().map(|file| &**file));
        sources.find_map(|source| source.get(name)).map(String::as_str)
    }

    /// For the names of images, containers and networks. Few runs depend on these, so the name of a folder gets no note.
    pub(crate) fn project_name(&self) -> ProjectName {
        self.reading.asked.borrow_mut().insert(PROJECT_NAME.to_owned());
        let given = self.given(PROJECT_NAME).filter(|name| !name.is_empty());
        let given = given.map(|name| ProjectName { text: name.to_owned(), is_of_folder: false });
        given.or_else(|| self.reading.project_name.get().cloned()).unwrap_or_default()
    }

    /// The value of a variable that is passed on by its name alone.
    pub(crate) fn inherit(&self, name: &str, place: &dyn Display) -> Result<Option<String>> {
        let value = self.get(name);
        self.reading.spend(value.map_or(0, str::len), place)?;
        Ok(value.map(str::to_owned))
    }

    /// Replaces the variables in `text`. Those without a value are looked up in `others`.
    pub(crate) fn expand(&self, text: &str, others: &[&Environment], place: &dyn Display) -> Result<String> {
        self.expand_nested(text, others, place, 0)
    }

    fn expand_nested(
        &self,
        text: &str,
        others: &[&Environment],
        place: &dyn Display,
        depth: usize,
    ) -> Result<String> {
        let invalid = || {
            Problem::new(place, format!("invalid variable in `{text}`"), "write `${NAME}`, or `$$` for a `$`")
        };
        let (mut expanded, mut rest) = (String::new(), text);
        while let Some((before, after)) = rest.split_once('$') {
            expanded += before;
            let (name, modifier);
            if let Some(inside) = after.strip_prefix('{') {
                let end = closing_brace(inside).filter(|_| depth < MAX_DEPTH).ok_or_else(invalid)?;
                ((name, modifier), rest) = (split_name(&inside[..end]), &inside[end + 1..]);
                if name.is_empty() {
                    return Err(invalid());
                }
            } else {
                ((name, rest), modifier) = (split_name(after), "");
                if name.is_empty() {
                    expanded.push('$');
                    rest = after.trim_prefix('$');
                    continue;
                }
            }
            let value = self
                .get(name)
                .or_else(|| others.iter().find_map(|other| other.get(name)).map(String::as_str));
            let (value, operation) = match modifier.strip_prefix(':') {
                Some("") => return Err(invalid()),
                Some(operation) => (value.filter(|value| !value.is_empty()), operation),
                None => (value, modifier),
            };
            let argument = || self.expand_nested(&operation[1..], others, place, depth + 1);
            match (operation.chars().next(), value) {
                (None | Some('-' | '?'), Some(value)) => expanded += value,
                (Some('-'), None) | (Some('+'), Some(_)) => expanded += &argument()?,
                (Some('+'), None) => {}
                (None, None) => drop(self.reading.unset.borrow_mut().insert(name.to_owned())),
                (Some('?'), None) => {
                    let cause = format!("the variable `{name}` is required: {}", argument()?);
                    return Err(Problem::new(
                        place,
                        cause,
                        format!("set it in your environment or in `.env`, or add `--set {name}=VALUE`"),
                    ));
                }
                (Some(_), _) => return Err(invalid()),
            }
            if expanded.len() > MAX_FILE_BYTES {
                let cause = format!("`${name}` makes a value longer than {} KiB", MAX_FILE_BYTES >> 10);
                return Err(Problem::new(
                    place,
                    cause,
                    "put long texts into files, and name them in `volumes`",
                ));
            }
        }
        self.reading.spend(expanded.len() + rest.len(), place)?;
        Ok(expanded + rest)
    }
}

/// The name at the beginning of `text`, and the rest.
fn split_name(text: &str) -> (&str, &str) {
    if text.starts_with(|first: char| first.is_ascii_digit()) {
        return ("", text);
    }
    text.split_at(text.find(|next: char| !next.is_ascii_alphanumeric() && next != '_').unwrap_or(text.len()))
}

/// Without a matching brace, Compose takes the last one.
fn closing_brace(text: &str) -> Option<usize> {
    let mut open = 1;
    let matching = text.bytes().position(|byte| {
        open += i32::from(byte == b'{') - i32::from(byte == b'}');
        open == 0
    });
    matching.or_else(|| text.rfind('}'))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(in crate::file) fn variables() -> Variables {
        let of = |pairs: &[(&str, &str)]| {
            pairs.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect()
        };
        let reading = Reading::new(
            of(&[("A", "flag")]),
            of(&[("A", "process"), ("B", "process"), ("EMPTY", "")]),
            None,
        );
        Variables::new(reading.into()).with_defaults(of(&[("B", "file"), ("C", "file")]))
    }

    #[test]
    fn variables_expand_as_in_compose() {
        for (text, expanded) in [
            ("$A ${B} $C.", "flag process file."),
            ("$$A $$$A 5$ $1 $(x)", "$A $flag 5$ $1 $(x)"),
            ("${X:-d} ${EMPTY:-d} ${EMPTY-d} ${X-d}", "d d  d"),
            ("${A:+r} ${EMPTY:+r} ${EMPTY+r} ${X+r}", "r  r "),
            ("${X:-${Y:-${A}}} ${X:-{host}} ${X:-{a}", "flag {host} {a"),
            ("${A:?needed} ${EMPTY?needed}$X", "flag "),
        ] {
            assert_eq!(variables().expand(text, &[], &"f:1").as_deref(), Ok(expanded), "{text}");
        }
        for text in ["${A", "${}", "${A:}", "${A/b}", "${1}", "${EMPTY:?needed}", "${X?}", "${X:-${A}"] {
            assert!(variables().expand(text, &[], &"f:7").expect_err(text).to_string().starts_with("f:7: "));
        }
    }
}
