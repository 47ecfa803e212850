//! The pages that the search for forms has yet to load, and their order.
//!
//! Invariant: the order depends on the kinds of the pages and on the variant, but not on ids or on the seed.

use std::collections::BTreeMap;

use sim_runtime::rng::Stream;

use super::paths::{Ids, Owner, is_of_admin, names_table};
use crate::client::html::without_query;
use crate::plan::has_word;

/// Words of a path or of the text of a link, and what they add to the rank of its page. The least rank comes first.
const WORDS: [(&str, i64); 5] = [
    ("new add create compose submit write", -4),
    ("edit setting delete remove close invite member account profile cart checkout", -4),
    ("admin import copy", 3),
    ("search activity history diff log report calendar stat analytic print preview", 8),
    (
        "doc documentation help guide faq about term privacy legal license changelog api export download feed rss",
        16,
    ),
];
const PAGE_ENDINGS: [&str; 10] = ["html", "htm", "php", "asp", "aspx", "jsp", "cgi", "pl", "do", "xhtml"];
/// A page is loaded again for a better example of its kind, or since new rows may show on it.
const MOST_VISITS: usize = 4;
/// The rank of a page that is loaded again without a sign that it has changed.
const UNLIKELY: i64 = 15;
/// After so many pages, those from that rank on are left out.
const SMALL_SITE_PAGES: usize = 50;
/// One of so many variants mixes the pages for administrators with the others, which may use up the budget of a large site.
const VARIANTS_PER_MIX: u64 = 3;

#[derive(Clone)]
pub(super) struct Link {
    pub(super) path: String,
    /// The page that has it.
    pub(super) from: String,
    pub(super) depth: i64,
    /// Whether a browser loads it in the same way, after a click or a redirect.
    pub(super) is_plain: bool,
}

struct Entry {
    kind: String,
    link: Link,
    owner: Owner,
    /// `None` unless it waits for a visit.
    rank: Option<i64>,
    visits: usize,
}

#[derive(Default)]
pub(super) struct Frontier {
    variant: u64,
    entries: Vec<Entry>,
    /// For each folder, the number of its pages that have shown nothing new. They may differ only in a slug.
    repetitions: BTreeMap<String, i64>,
    pub(super) visits: usize,
}

fn folder(kind: &str) -> &str {
    kind.split_once('?').or(kind.trim_end_matches('/').rsplit_once('/')).unwrap_or_default().0
}

fn is_file(path: &str) -> bool {
    let ending = without_query(path).rsplit_once('.').map_or("/", |(_, ending)| ending);
    ending.len() <= 5 && !ending.contains('/') && !PAGE_ENDINGS.contains(&ending) && !path.contains('@')
}

impl Frontier {
    pub(super) fn new(variant: u64) -> Self {
        Self { variant, ..Self::default() }
    }

    pub(super) fn add(&mut self, link: Link, text: &str, ids: &Ids) {
        if is_file(&link.path) {
            return;
        }
        let kind = ids.kind(&link.path);
        let owner = ids.owner(&link.path);
        let known = self.entries.iter().position(|it| it.kind == kind);
        if known.is_some_and(|at| self.entries[at].owner <= owner) {
            return;
        }

        // The end of a path says what its page does. The beginning can only say that it is in a dull part of the site.
        let end = format!("{} {text}", &kind[folder(without_query(&kind)).len()..]);
        let weights =
            WORDS.iter().filter(|(words, weight)| has_word(if *weight < 0 { &end } else { &kind }, words));
        let shuffle =
            if self.variant == 0 { 0 } else { Stream::derive(self.variant, &kind).below(8) as i64 - 4 };
        let rank = link.depth + weights.map(|(_, weight)| weight).sum::<i64>() + shuffle
            - 2 * i64::from(matches!(owner, Owner::Us(_)))
            + 2 * kind.matches(['?', '&']).count() as i64;

        let entry = Entry { kind, link, owner, rank: Some(rank), visits: 0 };
        match known {
            Some(at) => self.entries[at] = Entry { visits: self.entries[at].visits, ..entry },
            None => self.entries.push(entry),
        }
    }

    /// Puts `link` before all others. Only if its page `has_changed`, it is loaded a further time.
    pub(super) fn add_first(&mut self, link: Link, has_changed: bool, ids: &Ids) {
        let kind = ids.kind(&link.path);
        self.add(link.clone(), "", ids);

        if let Some(entry) = self.entries.iter_mut().find(|it| it.kind == kind)
            && (has_changed || entry.rank.is_some())
        {
            entry.link.path = link.path;
            entry.rank = Some(i64::MIN);
            entry.visits = entry.visits.min(MOST_VISITS - 1);
        }
    }

    /// The form on `source` has added rows to these `tables`, which any page may show.
    pub(super) fn note_new_rows(&mut self, source: &Link, tables: &[&str]) {
        for entry in self.entries.iter_mut().filter(|it| it.visits > 0) {
            let end = &entry.kind[folder(&entry.kind).len()..];
            let is_near = [&source.path, &source.from].contains(&&entry.link.path)
                || tables.iter().any(|table| names_table(end, table));
            let is_likely = is_near && !has_word(end, WORDS[0].0);

            let rank = if is_likely { entry.link.depth + 2 * entry.visits as i64 } else { UNLIKELY };
            entry.rank = Some(entry.rank.map_or(rank, |old| old.min(rank)));
        }
    }

    pub(super) fn note_repetition(&mut self, kind: &str) {
        if !folder(kind).is_empty() {
            *self.repetitions.entry(folder(kind).to_owned()).or_default() += 1;
        }
    }

    pub(super) fn pop(&mut self) -> Option<Link> {
        let ranked = self.entries.iter_mut().filter(|it| it.visits < MOST_VISITS).filter_map(|entry| {
            Some((entry.rank? + self.repetitions.get(folder(&entry.kind)).unwrap_or(&0), entry))
        });
        let is_mixed = self.variant % VARIANTS_PER_MIX == VARIANTS_PER_MIX - 1;
        let (rank, entry) = ranked.min_by_key(|(rank, entry)| {
            let is_postponed = *rank >= UNLIKELY || !is_mixed && is_of_admin(&entry.kind);
            (is_postponed, *rank)
        })?;
        if rank >= UNLIKELY && self.visits >= SMALL_SITE_PAGES {
            return None;
        }

        entry.rank = None;
        entry.visits += 1;
        self.visits += 1;
        Some(entry.link.clone())
    }

    /// The kinds that were never loaded, the most promising first.
    pub(super) fn unvisited(&self) -> impl Iterator<Item = &str> {
        let mut entries = Vec::from_iter(self.entries.iter().filter(|it| it.visits == 0));
        entries.sort_by_key(|it| it.rank);
        entries.into_iter().map(|it| it.kind.as_str())
    }
}
