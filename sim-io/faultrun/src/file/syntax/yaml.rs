//! The text of a file as trees, one for each YAML document. Aliases and merge keys (`<<`) are resolved.
//!
//! Invariant: an alias shares its target, so only merge keys make a tree larger than its text.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use saphyr_parser::{Event, Parser, ScalarStyle, ScanError, StrInput};

use super::indentation;
use super::problem::{Problem, Result};
use super::reading::VALUE_BYTES;
use super::stored::Rewrites;
use super::tree::{Content, Entry, Line, Node, Source, Tag};

/// Of the text. Reading it takes several frames of the stack for each level.
const MAX_DEPTH: usize = 32;
/// With the levels that aliases add. Merging and dropping a tree are recursive, too.
const MAX_HEIGHT: usize = 256;

/// The documents that are not empty.
pub(crate) fn parse(text: &str, source: &Rc<Source>) -> Result<Vec<Node>> {
    let (text, rewrites) = standard(&text.replace("\r\n", "\n").replace('\r', "\n"), source)?;
    let parser = Parser::new_from_str(&text);
    let mut reader = Reader { text: &text, source, rewrites: &rewrites, parser, anchors: BTreeMap::new() };
    let mut documents = Vec::new();
    loop {
        match reader.next()? {
            (Event::StreamEnd, _) => break,
            (Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd, _) => {}
            (Event::SequenceStart(..), _) if rewrites.is_list => documents = reader.list(0)?,
            (event, line) => documents.push(reader.node(event, line, 0)?),
        }
    }
    documents.retain(|node| !node.is_null());
    Ok(documents)
}

/// Returns the text as the YAML standard wants it.
fn standard(text: &str, source: &Rc<Source>) -> Result<(String, Rewrites)> {
    let mut rewrites = Rewrites::default();
    let mut text = rewrites.without_controls(text);
    let mut repairs = indentation::Repairs::new(&text);
    while let Some(error) = Parser::new_from_str(&text).find_map(|event| event.err())
        && let Some(repaired) = repairs.repair(&text, &error).or_else(|| rewrites.repair(&text, &error))
    {
        // Each repair parses the text again.
        source.variables.reading.spend(repaired.len(), &source.line(error.marker().line()))?;
        text = repaired;
    }
    Ok((text, rewrites))
}

struct Reader<'a> {
    text: &'a str,
    source: &'a Rc<Source>,
    rewrites: &'a Rewrites,
    parser: Parser<'a, StrInput<'a>>,
    anchors: BTreeMap<usize, Node>,
}

impl<'a> Reader<'a> {
    fn next(&mut self) -> Result<(Event<'a>, Line)> {
        match self.parser.next_event() {
            Some(Ok((event, span))) => Ok((event, self.source.line(span.start.line()))),
            Some(Err(error)) => Err(self.invalid(&error)),
            None => Ok((Event::StreamEnd, self.source.line(1))),
        }
    }

    fn invalid(&self, error: &ScanError) -> Problem {
        let from = error.marker().line();
        if error.info().contains("tab") {
            // The parser names the line of the value before it.
            let mut lines = (1..).zip(self.text.lines()).skip(from.saturating_sub(1));
            let line = lines
                .find(|(_, text)| text.trim_start_matches(' ').starts_with('\t'))
                .map_or(from, |(line, _)| line);
            return Problem::new(&self.source.line(line), "invalid YAML: a tab", "indent with spaces");
        }
        Problem::new(
            &self.source.line(from),
            format!("invalid YAML: {}", error.info()),
            "close all brackets and quotes, indent with spaces, and quote values that begin with `{` or `*` or contain `: `",
        )
    }

    fn node(&mut self, event: Event<'a>, line: Line, depth: usize) -> Result<Node> {
        let too_deep = |line: &Line, most| {
            Problem::new(line, "values are nested too deeply", format!("use at most {most} levels"))
        };
        if depth > MAX_DEPTH {
            return Err(too_deep(&line, MAX_DEPTH));
        }
        let (content, anchor, tag) = match event {
            Event::Alias(anchor) => {
                let error = || {
                    Problem::new(&line, "an alias refers to a value that contains it", "move the alias out")
                };
                return self.anchors.get(&anchor).cloned().ok_or_else(error);
            }
            Event::Scalar(text, ScalarStyle::Plain, anchor, None)
                if ["", "~", "null", "Null", "NULL"].contains(&&*text) =>
            {
                (Content::Null, anchor, None)
            }
            Event::Scalar(text, style, anchor, tag) => {
                let text = self.rewrites.original(&text);
                let content = match tag.as_ref().map(|tag| tag.suffix.as_str()) {
                    None if style == ScalarStyle::Plain => Content::Plain(text),
                    Some("int" | "float" | "bool" | "timestamp") => Content::Plain(text),
                    Some("null") => Content::Null,
                    _ => Content::Text(text),
                };
                (content, anchor, tag)
            }
            Event::SequenceStart(anchor, tag) => (Content::List(self.list(depth)?), anchor, tag),
            Event::MappingStart(anchor, tag) => (Content::Map(self.map(depth)?), anchor, tag),
            _ => return Err(Problem::new(&line, "invalid YAML: a value is missing", "close all brackets")),
        };
        let tag = tag.filter(|tag| !tag.is_yaml_core_schema() || tag.suffix == "binary");
        let tag = match tag.as_ref().map(|tag| tag.suffix.as_str()) {
            None => None,
            Some("reset") => Some(Tag::Reset),
            Some("override") => Some(Tag::Override),
            Some(other) => {
                return Err(Problem::new(&line, format!("the tag `!{other}` is not supported"), "remove it"));
            }
        };
        let node = Node::new(line, content).tagged(tag);
        if node.height > MAX_HEIGHT {
            return Err(too_deep(&node.line, MAX_HEIGHT));
        }
        self.anchors.insert(anchor, node.clone());
        Ok(node)
    }

    fn list(&mut self, depth: usize) -> Result<Vec<Node>> {
        let mut items = Vec::new();
        loop {
            match self.next()? {
                (Event::SequenceEnd, _) => return Ok(items),
                (event, line) => items.push(self.node(event, line, depth + 1)?),
            }
        }
    }

    fn map(&mut self, depth: usize) -> Result<Vec<Entry>> {
        let (mut entries, mut merged) = (Vec::<Entry>::new(), Vec::new());
        let mut positions = BTreeMap::<Rc<str>, usize>::new();
        loop {
            let (key, line) = match self.next()? {
                (Event::MappingEnd, _) => break,
                (event, line) => (self.node(event, line.clone(), depth + 1)?, line),
            };
            let Some(key) = key.text() else {
                return Err(Problem::new(
                    &line,
                    "a key must be text",
                    "quote values that contain `{` or `[`",
                ));
            };
            self.source.variables.reading.spend(key.len(), &line)?;
            let (event, _) = self.next()?;
            let value = self.node(event, line.clone(), depth + 1)?;
            if key == "<<" {
                merged.push((line, value));
            } else if let Some(first) = positions.insert(key.into(), entries.len()) {
                let help = format!("it is on line {} already; remove one", entries[first].line.number);
                return Err(Problem::new(&line, format!("duplicate key `{key}`"), help));
            } else {
                entries.push(Entry { key: key.into(), line, value });
            }
        }
        let mut seen = BTreeSet::new();
        for (line, source) in &merged {
            for entry in
                self.merged_entries(source, line)?.into_iter().filter(|entry| seen.insert(&entry.key))
            {
                match positions.get(&entry.key).map(|own| &mut entries[*own].value) {
                    None => entries.push(entry.clone()),
                    // Compose removes the key before it resolves `<<`, which brings the key back.
                    Some(own) if own.tag == Some(Tag::Reset) && entry.value.tag != own.tag => {
                        *own = entry.value.clone().tagged(Some(Tag::Override));
                    }
                    Some(_) => {}
                }
            }
        }
        Ok(entries)
    }

    /// The entries of the value of a `<<` on `line`, the strongest first.
    fn merged_entries<'n>(&self, source: &'n Node, line: &Line) -> Result<Vec<&'n Entry>> {
        let maps = match &*source.content {
            Content::List(maps) => maps,
            _ => std::slice::from_ref(source),
        };
        let mut all = Vec::new();
        for map in maps {
            let Content::Map(entries) = &*map.content else {
                return Err(Problem::new(
                    &map.line,
                    "only mappings can be merged with `<<`",
                    "write `<<: *anchor`",
                ));
            };
            let bytes: usize = entries.iter().map(|entry| VALUE_BYTES + entry.key.len()).sum();
            self.source.variables.reading.spend(VALUE_BYTES + bytes, line)?;
            all.extend(entries);
        }
        Ok(all)
    }
}
