//! The rows that MySQL changes through foreign keys. They fire no trigger, so a trigger of the parent logs them beforehand.

use std::collections::{BTreeMap, VecDeque};

use super::log::Entry;
use super::schema::Layout;
use super::value::{Values, joined};

/// InnoDB refuses a deeper cascade.
const MAX_DEPTH: usize = 15;
/// Foreign keys that form circles give a vast number of paths. The shortest are kept.
const MAX_PATHS: usize = 200;

#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Rule {
    Refuse,
    Cascade,
    SetNull,
}

pub(super) struct ForeignKey {
    pub(super) child: usize,
    pub(super) parent: usize,
    /// The quoted columns of the child, each with that of the parent.
    pub(super) columns: Vec<(String, String)>,
    pub(super) on_delete: Rule,
    pub(super) on_update: Rule,
}

/// The rows that a change reaches along one path of foreign keys.
#[derive(Clone, Default)]
pub(super) struct Reached {
    pub(super) table: usize,
    /// The name of these rows in `tables`.
    pub(super) alias: String,
    pub(super) tables: Vec<String>,
    pub(super) conditions: Vec<String>,
    /// The expressions for the columns that may change. `None` if the rows are deleted.
    pub(super) assignments: Option<BTreeMap<String, String>>,
    /// Whether the first foreign key of the path acts. It is the same for all rows.
    pub(super) guard: Option<String>,
}

/// What a delete or an update of the row `old` of `table` reaches.
pub(super) fn reached(
    layouts: &[Layout],
    keys: &[ForeignKey],
    table: usize,
    is_update: bool,
) -> Vec<Reached> {
    let new_values = layouts[table].columns.iter().map(|it| (it.sql.clone(), format!("new.{}", it.sql)));
    let assignments = is_update.then(|| new_values.collect());
    let mut open =
        VecDeque::from([Reached { table, alias: "old".to_owned(), assignments, ..Reached::default() }]);

    let mut all = Vec::new();
    while let Some(parent) =
        open.pop_front().filter(|it| it.tables.len() < MAX_DEPTH && all.len() < MAX_PATHS)
    {
        for child in
            keys.iter().filter(|key| key.parent == parent.table).filter_map(|key| parent.follow(key, layouts))
        {
            open.push_back(child.clone());
            all.push(child);
        }
    }
    all
}

impl Reached {
    fn follow(&self, key: &ForeignKey, layouts: &[Layout]) -> Option<Self> {
        let mut child = Self { table: key.child, alias: format!("r{}", self.tables.len()), ..self.clone() };
        child.tables.push(format!("{} {}", layouts[key.child].sql, child.alias));
        for (own, other) in &key.columns {
            child.conditions.push(format!("{}.{own} = {}.{other}", child.alias, self.alias));
        }

        let mut rule = key.on_delete;
        if let Some(assignments) = &self.assignments {
            let passed = Vec::from_iter(
                key.columns.iter().filter_map(|(own, it)| Some((own, it, assignments.get(it)?))),
            );
            let stays = passed
                .iter()
                .map(|(_, it, new)| format!("cast({}.{it} as binary) <=> cast({new} as binary)", self.alias));
            let changes = format!("not ({})", joined(stays, " and "));

            rule = if passed.is_empty() { Rule::Refuse } else { key.on_update };
            child.assignments =
                Some(passed.into_iter().map(|(own, _, new)| (own.clone(), new.clone())).collect());
            if self.tables.is_empty() {
                child.guard = Some(changes);
            } else {
                child.conditions.push(changes);
            }
        }

        if rule == Rule::SetNull {
            child.assignments =
                Some(key.columns.iter().map(|(own, _)| (own.clone(), "null".to_owned())).collect());
        }
        (rule != Rule::Refuse).then_some(child)
    }
}

/// Several paths can reach one row, and each logs it as it was before the statement. This makes each of those entries begin
/// where the one before has ended. An entry that comes from a path has its number.
pub(super) fn merge(layouts: &[Layout], entries: Vec<(Entry, Option<usize>)>) -> Vec<Entry> {
    let mut latest = BTreeMap::<(usize, Values), Option<Values>>::new();
    let mut first_paths = BTreeMap::new();
    let mut merged = Vec::new();

    for (mut entry, path) in entries {
        let table = entry.table;
        let id = |row: &Values| (table, layouts[table].key(row));

        // Without a key, rows can be equal. A path that reaches one of those reaches all.
        if let Some((before, path)) = entry.before.as_ref().zip(path)
            && !layouts[table].has_key()
            && *first_paths.entry(id(before)).or_insert(path) != path
        {
            continue;
        }

        if let Some(before) = entry.before.as_mut().filter(|_| layouts[table].has_key()) {
            // A row that refers to itself is reached before its own delete is logged.
            match latest.get(&id(before)).filter(|_| path.is_some() || entry.after.is_none()) {
                Some(None) => continue,
                Some(Some(current)) => {
                    for ((new, old), current) in entry.after.iter_mut().flatten().zip(&*before).zip(current) {
                        if new == old {
                            new.clone_from(current);
                        }
                    }
                    before.clone_from(current);
                }
                None => {}
            }
            latest.insert(id(before), None);
        }

        if let Some(after) = &entry.after {
            first_paths.remove(&id(after));
            latest.insert(id(after), Some(after.clone()));
        }
        merged.push(entry);
    }
    merged
}
