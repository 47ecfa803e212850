//! Columns: a run as a space-time account for a terminal.
//!
//! ```text
//!   record   time ms  n1 n2 n3
//!     #812    31.204   ┃──>│     n1→n2 AppendEntries t3 prev 5/2 +1
//! ```
//!
//! Invariants: no line is wider than [`Style::width`], counted in characters; without colour there is no escape code.

use std::collections::{BTreeMap, BTreeSet};

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::NodeId;
use sim_runtime::words::{counted, escaped, printable};

use super::causal_slice::{FEW_FAULTS, Limit, select_with};
use super::description::{Program, Span};
use super::diagnosis::Diagnosis;
use super::entries::TimelineEntries;
use super::opening::titled;
use super::page::is_steering;
use super::proof::Proof;
use super::rows::{Row, arrange};

/// How an account looks.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Style {
    /// Characters a line.
    pub width: usize,
    /// Whether the terminal shows colours.
    pub colour: bool,
}

impl Default for Style {
    fn default() -> Self {
        Self { width: 100, colour: false }
    }
}

impl Style {
    pub(super) fn paint(self, colour: &str, text: &str) -> String {
        if self.colour && !text.is_empty() { format!("{colour}{text}{PLAIN}") } else { text.to_owned() }
    }
}

/// Beyond so many nodes there is no room for columns.
const MOST_COLUMNS: usize = 16;
/// A longer name does not head a column: the node's number does, and a line says which node that is.
const LONGEST_HEAD: usize = 4;
/// The least room for text.
const LEAST_TEXT: usize = 30;
/// Record and time.
const LEFT: usize = 19;
/// So much is left out between two lines at least where a line says what it was.
const GAP_NS: u64 = 20_000_000;
const MOST_GAPS: usize = 6;

const DIM: &str = "\x1b[2m";
pub(super) const BOLD: &str = "\x1b[1m";
pub(super) const RED: &str = "\x1b[31m";
const PLAIN: &str = "\x1b[0m";

/// The legend and the columns. `limit` has to leave room for so many `other_lines`.
pub(super) fn draw(
    entries: &TimelineEntries,
    proof: &Proof,
    diagnosis: &Diagnosis,
    program: &dyn Program,
    (limit, other_lines): (Limit, usize),
    style: Style,
) -> Vec<String> {
    let page = |shown: &BTreeSet<u64>| {
        Page::new(entries, arrange(entries, shown, &diagnosis.captions, limit.all), proof, style)
    };
    let calls = if diagnosis.follows_calls && !limit.all { "  c7: connection 7  ⇒ its answer" } else { "" };
    let legend = wrap(&(program.legend() + calls), style.width);
    // Counts of messages that mean nothing to a reader are not worth their lines.
    let (most_gaps, lines) = if diagnosis.is_opaque || diagnosis.follows_calls {
        (0, limit.lines - limit.lines / 6)
    } else {
        (MOST_GAPS, limit.lines)
    };
    let head = legend.len() + key(entries, entries.names().keys().copied(), style).len() + 2;
    let around = head + most_gaps + other_lines;
    // Long evidence must not displace the calls that explain it.
    let least = match (diagnosis.follows_calls, diagnosis.is_opaque) {
        (true, _) => limit.lines,
        (false, true) => limit.lines / 3,
        (false, false) => 0,
    };
    let room = Limit { lines: lines.saturating_sub(around).max(least), ..limit };
    let shown = select_with(entries, proof, diagnosis, room, |shown| page(shown).height());
    let page = page(&shown);
    let gaps = if limit.all || most_gaps == 0 {
        BTreeMap::new()
    } else {
        gaps(entries, &shown, &page.rows, program, page.text_width())
    };
    let key = key(entries, page.columns.iter().map(|(node, _)| *node), style);
    let mut lines: Vec<String> = legend.iter().chain(&key).map(|line| style.paint(DIM, line)).collect();
    lines.push(page.head());
    lines.extend(page.body(&gaps));
    lines
}

/// What is different without each fault, or why that is not known.
pub(super) fn faults(
    entries: &TimelineEntries,
    proof: &Proof,
    diagnosis: &Diagnosis,
    style: Style,
) -> Vec<String> {
    let needs = proof.needs.iter().flat_map(|need| [need.fault.clone(), format!("    {}", need.without)]);
    let mut lines = titled("Each fault, and what is different without it:", &Vec::from_iter(needs), style);

    let faults = entries.faults().take_while(|fault| proof.noticed.is_some_and(|noticed| *fault < noticed));
    let faults: Vec<_> = faults.map(|fault| &entries[fault].description.span).collect();
    if !diagnosis.is_shrunk && (faults.len() > FEW_FAULTS || diagnosis.has_untried_faults) {
        let is_counted = |span: &&Span| !matches!(span, Span::Begins(_, name) if is_steering(name));
        let faults = counted(faults.into_iter().filter(is_counted).count() as u64, "fault");
        let line = format!(
            "{faults} took effect before the failure, which is too many to test each. Shrinking removes those that it can."
        );
        lines.extend(wrap(&line, style.width));
    }
    lines
}

/// The head of a node's column.
fn head(entries: &TimelineEntries, node: NodeId) -> String {
    let is_long =
        |(node, name): (&NodeId, &String)| *node != NodeId::HOST && name.chars().count() > LONGEST_HEAD;
    if entries.names().iter().any(is_long) { node.to_string() } else { escaped(&entries.name(node)) }
}

/// The names of those of these nodes whose columns have another head.
fn key(entries: &TimelineEntries, nodes: impl Iterator<Item = NodeId>, style: Style) -> Vec<String> {
    let both = nodes.map(|node| (head(entries, node), entries.name(node)));
    let key: Vec<String> =
        both.filter(|(head, name)| head != name).map(|(head, name)| format!("{head}={name}")).collect();
    if key.is_empty() { Vec::new() } else { wrap(&key.join(" "), style.width) }
}

/// What is passed over before a row, by its record: how long that took, and what there was most of.
fn gaps(
    entries: &TimelineEntries,
    shown: &BTreeSet<u64>,
    rows: &[Row],
    program: &dyn Program,
    width: usize,
) -> BTreeMap<u64, String> {
    let mut found: Vec<(u64, u64, String)> = Vec::new();
    for pair in rows.windows(2) {
        let (from, to) = (&pair[0], &pair[1]);
        let between = (from.ordinal + 1..to.ordinal).filter(|entry| !shown.contains(entry));
        let mut counts = BTreeMap::new();
        for label in between.map(|entry| entries[entry].description.label).filter(|label| !label.is_empty()) {
            *counts.entry(label).or_insert(0) += 1;
        }
        let lasts_ns = to.time_ns.saturating_sub(from.time_ns);
        if lasts_ns >= GAP_NS && !counts.is_empty() {
            let mut text = format!("⋮ {} ms:", lasts_ns / 1_000_000);
            for (at, part) in program.summary(&counts).into_iter().enumerate() {
                let joint = if at == 0 { " " } else { ", " };
                if text.chars().count() + joint.len() + part.chars().count() > width {
                    break;
                }
                text = text + joint + &part;
            }
            found.push((lasts_ns, to.ordinal, text));
        }
    }
    found.compact_sort_by(|a, b| b.cmp(a));
    found.into_iter().take(MOST_GAPS).map(|(_, before, text)| (before, text)).collect()
}

struct Page {
    rows: Vec<Row>,
    columns: Vec<(NodeId, String)>,
    /// Characters a column.
    pitch: usize,
    roots: BTreeSet<u64>,
    /// The records from which on a node's line is drawn otherwise, also those that get no row.
    changes: Vec<(u64, NodeId, char)>,
    style: Style,
}

impl Page {
    fn new(entries: &TimelineEntries, rows: Vec<Row>, proof: &Proof, style: Style) -> Self {
        let is_in = |row: &Row, node: NodeId| {
            row.node == node || row.also.contains(&node) || row.arrows.iter().any(|(other, _)| *other == node)
        };
        let known = || entries.names().iter().filter(|(node, _)| **node != NodeId::HOST);
        let used = known().filter(|(node, _)| rows.iter().any(|row| is_in(row, **node)));
        let mut columns: Vec<_> = used.map(|(node, _)| (*node, head(entries, *node))).collect();
        let pitch = columns.iter().map(|(_, name)| name.chars().count()).max().unwrap_or(2) + 1;
        let room = style.width.saturating_sub(LEFT + LEAST_TEXT);
        if columns.len() > MOST_COLUMNS || columns.len() * pitch > room {
            columns.clear();
        }
        let changes = entries
            .iter()
            .filter_map(|(at, entry)| Some((at, entry.node, entry.description.line?)))
            .collect();
        Self { rows, columns, pitch, roots: proof.roots.iter().copied().collect(), changes, style }
    }

    fn text_width(&self) -> usize {
        self.style.width.saturating_sub(LEFT + self.columns.len() * self.pitch + 1).max(LEAST_TEXT)
    }

    /// How many lines the rows take.
    fn height(&self) -> usize {
        self.rows.iter().map(|row| wrap(&row.text, self.text_width()).len()).sum()
    }

    fn head(&self) -> String {
        let names: String =
            self.columns.iter().map(|(_, name)| format!("{name:<width$}", width = self.pitch)).collect();
        self.style.paint(BOLD, format!("  record   time ms  {names}").trim_end())
    }

    fn body(&self, gaps: &BTreeMap<u64, String>) -> Vec<String> {
        let mut lines = Vec::new();
        let (mut drawn, mut changes) = (OrderedMap::new(), self.changes.iter().peekable());
        for row in &self.rows {
            while let Some((_, node, line)) = changes.next_if(|(at, ..)| *at < row.ordinal) {
                drawn.insert(*node, *line);
            }
            if let Some(gap) = gaps.get(&row.ordinal) {
                let line = format!("{:LEFT$}{} {gap}", "", self.still(&drawn));
                lines.push(self.style.paint(DIM, &line));
            }
            let (us, is_root) = (row.time_ns / 1_000, self.roots.contains(&row.ordinal));
            let left = format!("{:>8} {:>5}.{:03} ", format!("#{}", row.ordinal), us / 1_000, us % 1_000);
            let cells = self.cells(row, &drawn);
            let nodes = [row.node].into_iter().chain(row.also.iter().copied());
            drawn.extend(nodes.filter_map(|node| Some((node, row.line?))));
            for (at, text) in wrap(&row.text, self.text_width()).into_iter().enumerate() {
                let text = if is_root { self.style.paint(BOLD, &text) } else { text };
                lines.push(if at == 0 {
                    format!("{}{cells} {text}", self.style.paint(DIM, &format!("{left:<LEFT$}")))
                } else {
                    format!("{:LEFT$}{} {text}", "", self.still(&drawn))
                });
            }
        }
        lines
    }

    /// The nodes' lines where nothing happens.
    fn still(&self, drawn: &OrderedMap<NodeId, char>) -> String {
        let cell = |(node, _): &(NodeId, String)| {
            format!("{:<width$}", drawn.get(node).copied().unwrap_or('│'), width = self.pitch)
        };
        self.columns.iter().map(cell).collect()
    }

    /// The nodes' lines where something happens.
    fn cells(&self, row: &Row, drawn: &OrderedMap<NodeId, char>) -> String {
        let mut cells: Vec<char> = self.still(drawn).chars().collect();
        let place = |node: NodeId| {
            self.columns.iter().position(|(known, _)| *known == node).map(|at| at * self.pitch)
        };
        let Some(here) = place(row.node) else {
            row.struck.iter().filter_map(|node| place(*node)).for_each(|at| cells[at] = row.mark);
            return cells.into_iter().collect();
        };
        row.also
            .iter()
            .chain(&row.struck)
            .filter_map(|node| place(*node))
            .for_each(|at| cells[at] = row.mark);
        // What a node sends to itself has no way that could be drawn.
        let arrows = || row.arrows.iter().filter(|(node, _)| *node != row.node);
        for there in arrows().filter_map(|(node, _)| place(*node)) {
            for cell in &mut cells[here.min(there) + 1..here.max(there)] {
                *cell = if matches!(*cell, ' ' | '─') { '─' } else { '┼' };
            }
        }
        for (node, points_there) in arrows() {
            let Some(there) = place(*node) else { continue };
            match (points_there, there > here) {
                (true, true) => cells[there] = '>',
                (true, false) => cells[there] = '<',
                (false, _) => cells[there] = '·',
            }
        }
        cells[here] = match arrows().next() {
            Some((node, false)) if *node < row.node => '>',
            Some((_, false)) => '<',
            _ => row.mark,
        };
        let mut cells: String = cells.into_iter().collect();
        if self.style.colour && row.mark != 'o' {
            cells = cells.replacen(row.mark, &self.style.paint(BOLD, &row.mark.to_string()), 1);
        }
        cells
    }
}

/// A path that is broken cannot be opened, so a long one widens the lines.
pub(super) fn wrap_between_words(sentence: &str, width: usize) -> Vec<String> {
    let longest_word = sentence.split(' ').map(str::len).max().unwrap_or(0);
    let indent = sentence.len() - sentence.trim_start().len();
    wrap(sentence, width.max(longest_word + indent + 2))
}

/// Breaks a text into lines at spaces; words that are too long are broken anywhere. Spaces at the beginning stay.
pub(super) fn wrap(text: &str, width: usize) -> Vec<String> {
    // Before anything is painted: later, the escape sequences of a node would look like ours.
    let text = printable(text);
    let indent = text.len() - text.trim_start_matches(' ').len();
    let begin = " ".repeat(indent + 2);
    let mut lines = vec![" ".repeat(indent)];
    let mut used = indent;
    for (at, word) in text.trim_start_matches(' ').split([' ', '\n']).enumerate() {
        let mut word: Vec<char> = word.chars().collect();
        if at > 0 && used + 1 + word.len() > width {
            lines.push(begin.clone());
            used = begin.len();
        } else if at > 0 {
            lines.last_mut().expect("there is a line").push(' ');
            used += 1;
        }
        while used + word.len() > width {
            let rest = word.split_off(width.saturating_sub(used).max(1));
            lines.last_mut().expect("there is a line").extend(word);
            lines.push(begin.clone());
            (word, used) = (rest, begin.len());
        }
        used += word.len();
        lines.last_mut().expect("there is a line").extend(word);
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_break_at_spaces_and_long_words_anywhere() {
        assert_eq!(wrap("one two three", 100), ["one two three"]);
        assert_eq!(wrap("one two three", 9), ["one two", "  three"]);
        assert_eq!(wrap("  one two three", 9), ["  one two", "    three"]);
        assert!(wrap(&"x".repeat(50), 12).iter().all(|line| line.chars().count() <= 12));
        assert_eq!(wrap("", 9), [""]);
    }
}
