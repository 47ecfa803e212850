//! The values of cluster files as trees. Each value knows its file and line, also after files are merged.

use std::fmt::{self, Display};
use std::path::PathBuf;
use std::rc::Rc;

use super::reading::VALUE_BYTES;
use super::variables::Variables;

/// A file, with what its values need to be understood.
pub(super) struct Source {
    pub(super) name: PathBuf,
    /// Every note begins with the name of the first file.
    pub(super) is_first: bool,
    /// Where its relative paths start.
    pub(super) folder: PathBuf,
    pub(super) variables: Variables,
}

#[derive(Clone)]
pub(super) struct Line {
    pub(super) source: Rc<Source>,
    pub(super) number: usize,
}

#[derive(Clone)]
pub(super) struct Node {
    pub(super) line: Line,
    pub(super) content: Rc<Content>,
    pub(super) tag: Option<Tag>,
    /// Its size if aliases were copies.
    pub(super) expanded_bytes: usize,
    /// The levels of values in it.
    pub(super) height: usize,
}

pub(super) enum Content {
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
pub(super) struct Entry {
    pub(super) key: Rc<str>,
    pub(super) line: Line,
    pub(super) value: Node,
}

/// What a value does to that of an earlier file, in place of being merged with it.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Tag {
    Reset,
    Override,
}

impl Source {
    pub(super) fn line(self: &Rc<Self>, number: usize) -> Line {
        Line { source: self.clone(), number }
    }
}

impl Line {
    pub(super) fn in_note(&self) -> String {
        if self.source.is_first { format!("line {}", self.number) } else { self.to_string() }
    }
}

impl Display for Line {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}", self.source.name.display(), self.number)
    }
}

impl Node {
    pub(super) fn new(line: Line, content: Content) -> Self {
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

    pub(super) fn tagged(self, tag: Option<Tag>) -> Self {
        Self { tag, ..self }
    }

    /// Another content in its place.
    pub(super) fn with(&self, content: Content) -> Self {
        Self::new(self.line.clone(), content).tagged(self.tag)
    }

    pub(super) fn is_null(&self) -> bool {
        matches!(*self.content, Content::Null)
    }

    pub(super) fn text(&self) -> Option<&str> {
        match &*self.content {
            Content::Plain(text) | Content::Text(text) => Some(text),
            _ => None,
        }
    }

    /// None unless it is a mapping.
    pub(super) fn entries(&self) -> &[Entry] {
        match &*self.content {
            Content::Map(entries) => entries,
            _ => &[],
        }
    }

    /// A key without a value, or with `!reset`, counts as absent.
    pub(super) fn get(&self, key: &str) -> Option<&Entry> {
        let entry = self.entries().iter().find(|entry| &*entry.key == key);
        entry.filter(|entry| !entry.value.is_null() && entry.value.tag != Some(Tag::Reset))
    }

    /// A mapping with the entries whose keys are `kept`.
    pub(super) fn keeping(&self, kept: &dyn Fn(&str) -> bool) -> Self {
        self.with(Content::Map(self.entries().iter().filter(|entry| kept(&entry.key)).cloned().collect()))
    }
}

impl Entry {
    pub(super) fn with(&self, value: Node) -> Self {
        Self { value, ..self.clone() }
    }
}
