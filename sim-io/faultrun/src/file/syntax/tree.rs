//! The values of cluster files as trees. Each value knows its file and line, also after files are merged.

use std::fmt::{self, Display};
use std::path::PathBuf;
use std::rc::Rc;

use super::reading::VALUE_BYTES;
use super::variables::Variables;

/// A file, with what its values need to be understood.
pub(crate) struct Source {
    pub(crate) name: PathBuf,
    /// Every note begins with the name of the first file.
    pub(crate) is_first: bool,
    /// Where its relative paths start.
    pub(crate) folder: PathBuf,
    pub(crate) variables: Variables,
}

#[derive(Clone)]
pub(crate) struct Line {
    pub(crate) source: Rc<Source>,
    pub(crate) number: usize,
}

#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) line: Line,
    pub(crate) content: Rc<Content>,
    pub(crate) tag: Option<Tag>,
    /// Its size if aliases were copies.
    pub(crate) expanded_bytes: usize,
    /// The levels of values in it.
    pub(crate) height: usize,
}

pub(crate) enum Content {
    Null,
    /// A scalar without quotes, which may be a number, a boolean or a date.
    Plain(String),
    Text(String),
    List(Vec<Node>),
    Map(Vec<Entry>),
    /// An entry of a mapping of variables, as an item of the list that merging has made of it.
    Pair(Entry),
}

#[derive(Clone)]
pub(crate) struct Entry {
    pub(crate) key: Rc<str>,
    pub(crate) line: Line,
    pub(crate) value: Node,
}

/// What a value does to that of an earlier file, in place of being merged with it.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Tag {
    Reset,
    Override,
}

impl Source {
    pub(crate) fn line(self: &Rc<Self>, number: usize) -> Line {
        Line { source: self.clone(), number }
    }
}

impl Line {
    pub(crate) fn in_note(&self) -> String {
        if self.source.is_first { format!("line {}", self.number) } else { self.to_string() }
    }
}

impl Display for Line {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}", self.source.name.display(), self.number)
    }
}

impl Node {
    pub(crate) fn new(line: Line, content: Content) -> Self {
        let (mut expanded_bytes, mut height) = (VALUE_BYTES, 0);
        let mut add = |key: &str, child: &Self| {
            expanded_bytes = expanded_bytes.saturating_add(key.len()).saturating_add(child.expanded_bytes);
            height = height.max(child.height + 1);
        };
        match &content {
            Content::Null => {}
            Content::Plain(text) | Content::Text(text) => expanded_bytes += text.len(),
            Content::List(items) => items.iter().for_each(|item| add("", item)),
            Content::Map(entries) => entries.iter().for_each(|entry| add(&entry.key, &entry.value)),
            Content::Pair(entry) => add(&entry.key, &entry.value),
        }
        Self { line, content: content.into(), tag: None, expanded_bytes, height }
    }

    pub(crate) fn tagged(self, tag: Option<Tag>) -> Self {
        Self { tag, ..self }
    }

    /// Another content in its place.
    pub(crate) fn with(&self, content: Content) -> Self {
        Self::new(self.line.clone(), content).tagged(self.tag)
    }

    pub(crate) fn is_null(&self) -> bool {
        matches!(*self.content, Content::Null)
    }

    pub(crate) fn text(&self) -> Option<&str> {
        match &*self.content {
            Content::Plain(text) | Content::Text(text) => Some(text),
            _ => None,
        }
    }

    /// None unless it is a mapping.
    pub(crate) fn entries(&self) -> &[Entry] {
        match &*self.content {
            Content::Map(entries) => entries,
            _ => &[],
        }
    }

    /// A key without a value, or with `!reset`, counts as absent.
    pub(crate) fn get(&self, key: &str) -> Option<&Entry> {
        let entry = self.entries().iter().find(|entry| &*entry.key == key);
        entry.filter(|entry| !entry.value.is_null() && entry.value.tag != Some(Tag::Reset))
    }

    /// A mapping with the entries whose keys are `kept`.
    pub(crate) fn keeping(&self, kept: &dyn Fn(&str) -> bool) -> Self {
        self.with(Content::Map(self.entries().iter().filter(|entry| kept(&entry.key)).cloned().collect()))
    }
}

impl Entry {
    pub(crate) fn with(&self, value: Node) -> Self {
        Self { value, ..self.clone() }
    }
}
