//! Rows: entries that are told in one line.
//!
//! ```text
//!   sending, and its receipt where nothing comes between them at the receiver ──► one row with an arrow
//!   the same message to several, one after the other                          ──► one row with several arrows
//! ```
//!
//! Invariant: at each node, rows are in the order in which things happened there.

use std::collections::BTreeSet;

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::NodeId;

use super::cited::{Cited, cited};
use super::diagnosis::Caption;
use super::entries::{Passage, TimelineEntries, TimelineEntry};

/// One line of an account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Row {
    /// The first record of it.
    pub ordinal: u64,
    pub time_ns: u64,
    /// Who acts.
    pub node: NodeId,
    pub mark: char,
    /// Arrows: the other end, and whether it is where the arrow points.
    pub arrows: Vec<(NodeId, bool)>,
    pub struck: Vec<NodeId>,
    /// Other nodes that do the same at the same instant.
    pub also: Vec<NodeId>,
    pub text: String,
    /// How lines of nodes are drawn from this row on.
    pub line: Option<char>,
    /// The text of a message, when it may be joined by the same to somebody else.
    body: Option<String>,
    /// Notes of receipts.
    notes: Vec<String>,
}

/// A message that takes longer than this has its time told.
const SLOW_NS: u64 = 10_000_000;
/// The same message to several nodes is one row when it is sent within this time.
const AT_ONCE_NS: u64 = 1_000_000;

/// Puts the entries that are shown into rows.
pub(super) fn arrange(
    entries: &TimelineEntries,
    shown: &BTreeSet<u64>,
    captions: &OrderedMap<u64, Caption>,
    each_record: bool,
) -> Vec<Row> {
    arrange_in(|text| text.full, entries, shown, captions, each_record)
}

/// The same for an outline, which has no numbers of records.
pub(super) fn arrange_briefly(entries: &TimelineEntries, shown: &BTreeSet<u64>) -> Vec<Row> {
    arrange_in(|text| text.brief, entries, shown, &OrderedMap::new(), false)
}

/// Chooses one form of a sentence.
type Form = fn(Cited) -> String;

fn arrange_in(
    form: Form,
    entries: &TimelineEntries,
    shown: &BTreeSet<u64>,
    captions: &OrderedMap<u64, Caption>,
    each_record: bool,
) -> Vec<Row> {
    let caption = |ordinal: &u64| captions.get(ordinal).filter(|_| !each_record);
    let covered: BTreeSet<u64> =
        shown.iter().filter_map(caption).flat_map(|caption| caption.covers.iter().copied()).collect();
    let shown: &BTreeSet<u64> = &shown.iter().copied().filter(|ordinal| !covered.contains(ordinal)).collect();
    let at_node = by_node(entries, shown);
    let mut rows: Vec<Row> = Vec::new();
    // Receipts that were told with their sending.
    let mut description = BTreeSet::new();
    for &ordinal in shown {
        if description.contains(&ordinal) {
            continue;
        }
        let entry = &entries[ordinal];
        let row = match (&entry.passage, caption(&ordinal)) {
            (Passage::Sent { to, .. }, Some(Caption { text, .. })) => Row {
                body: Some(text.clone()),
                ..sent(form, entries, ordinal, entry, *to, (None, false), None)
            },
            (Passage::None, Some(Caption { text, .. })) => {
                Row { text: text.clone(), ..plain(ordinal, entry) }
            }
            (Passage::None, None) => {
                let text =
                    form(Cited { brief: entries.brief(ordinal), ..Cited::from(&entry.description.text) });
                Row { text: text + &note_of(entry), ..plain(ordinal, entry) }
            }
            (Passage::Received { from, sent, alone }, _) => {
                received(form, entries, ordinal, entry, *from, sent.filter(|_| *alone))
            }
            (Passage::Sent { to, arrivals, lost }, None) => {
                let arrival = arrivals.iter().find(|arrival| shown.contains(arrival)).copied();
                let together = arrival.filter(|arrival| {
                    !each_record
                        && at_once(&at_node[&entries[*arrival].node], ordinal, *arrival, &description)
                });
                description.extend(together);
                sent(form, entries, ordinal, entry, *to, (together, arrival.is_some()), *lost)
            }
        };
        match rows.last_mut() {
            Some(last) if !each_record && last.takes(&row) => last.join(row),
            _ => rows.push(row),
        }
    }
    rows.iter_mut().for_each(|row| row.finish(entries));
    rows
}

/// The entries shown of each node, in order.
fn by_node(entries: &TimelineEntries, shown: &BTreeSet<u64>) -> OrderedMap<NodeId, Vec<u64>> {
    let mut at_node: OrderedMap<NodeId, Vec<u64>> = OrderedMap::new();
    for ordinal in shown {
        at_node.entry(entries[*ordinal].node).or_default().push(*ordinal);
    }
    at_node
}

/// Whether nothing comes between a sending and its receipt at the receiver.
fn at_once(receivers: &[u64], sent: u64, arrival: u64, description: &BTreeSet<u64>) -> bool {
    !receivers.iter().any(|entry| (sent + 1..arrival).contains(entry) && !description.contains(entry))
}

fn note_of(entry: &TimelineEntry) -> String {
    let note = &entry.description.note;
    if note.is_empty() { String::new() } else { format!(" [{note}]") }
}

/// A row without text.
fn plain(ordinal: u64, entry: &TimelineEntry) -> Row {
    Row {
        ordinal,
        time_ns: entry.time_ns,
        node: entry.node,
        mark: entry.description.mark,
        arrows: Vec::new(),
        struck: entry.description.struck.clone(),
        also: Vec::new(),
        text: String::new(),
        line: entry.description.line,
        body: None,
        notes: Vec::new(),
    }
}

fn sent(
    form: Form,
    entries: &TimelineEntries,
    ordinal: u64,
    entry: &TimelineEntry,
    to: NodeId,
    (together, arrives): (Option<u64>, bool),
    lost: Option<&str>,
) -> Row {
    let mut notes = Vec::new();
    match together.map(|arrival| &entries[arrival]) {
        Some(arrival) => {
            let took_ns = arrival.time_ns - entry.time_ns;
            if took_ns > SLOW_NS {
                notes.push(form(cited!("arrives at {}", Cited::moment(arrival.time_ns))));
            }
            notes.extend(Some(arrival.description.note.clone()).filter(|note| !note.is_empty()));
        }
        None if arrives => notes.push("on its way".to_owned()),
        None => notes.extend(lost.map(str::to_owned)),
    }
    Row {
        mark: 'o',
        arrows: vec![(to, true)],
        body: Some(entry.description.text.clone()),
        notes,
        ..plain(ordinal, entry)
    }
}

fn received(
    form: Form,
    entries: &TimelineEntries,
    ordinal: u64,
    entry: &TimelineEntry,
    from: NodeId,
    sent: Option<u64>,
) -> Row {
    let (from_name, name) = (entries.name(from), entries.name(entry.node));
    let when = sent.map_or_else(String::new, |sent| {
        form(cited!(", sent at {}{}", Cited::moment(entries[sent].time_ns), Cited::record(sent)))
    });
    let note = note_of(entry);
    let text = format!("{name} receives from {from_name}: {}{note}{when}", entry.description.text);
    Row { text, arrows: vec![(from, false)], ..plain(ordinal, entry) }
}

impl Row {
    /// Whether `next` says the same to somebody else, or the same happens to another node at that instant.
    fn takes(&self, next: &Self) -> bool {
        if self.body.is_none() {
            let is_alike = (self.time_ns, self.mark, self.line) == (next.time_ns, next.mark, next.line);
            return is_alike && self.line.is_some() && next.body.is_none() && self.text == next.text;
        }
        let is_at_once = next.time_ns - self.time_ns <= AT_ONCE_NS;
        is_at_once && self.node == next.node && self.body == next.body && self.notes == next.notes
    }

    fn join(&mut self, next: Self) {
        if self.body.is_none() {
            self.also.push(next.node);
        }
        self.arrows.extend(next.arrows);
        self.arrows.compact_sort();
        self.arrows.dedup();
    }

    /// Puts the text of a message together.
    fn finish(&mut self, entries: &TimelineEntries) {
        let Some(body) = self.body.take() else {
            if self.arrows.is_empty() {
                let nodes = [self.node].into_iter().chain(self.also.iter().copied());
                let who: String =
                    nodes.filter(|node| *node != NodeId::HOST).map(|node| entries.name(node) + " ").collect();
                self.text = who + &self.text;
            }
            return;
        };
        let to: Vec<String> = self.arrows.iter().map(|(to, _)| entries.name(*to)).collect();
        let notes: String = self.notes.iter().map(|note| format!(" [{note}]")).collect();
        self.text = format!("{}→{} {body}{notes}", entries.name(self.node), to.join(","));
    }
}
