//! The notes of the fake server, and what a defect makes of them.
//!
//! Invariant: the stored versions are always right. A defect changes only how a process sees them, so it can spare a view or a replica.

use std::cell::RefCell;
use std::rc::Rc;

use serde_json::{Map, Value, json};
use sim_runtime::Handle;
use sim_runtime::rng::mix;

use super::defect::{Damage, Defect, Field, Operation, When};
use super::style::{Delay, Ids, Limit, Style};
use crate::harness::Process;

pub(super) type Fields = Map<String, Value>;

const QUEUE_MS: u64 = 500;
const WORKER_PERIOD_MS: u64 = 3_000;
const LIFETIME_MS: u64 = 900_000;

pub(super) fn now_ms() -> u64 {
    Handle::current().now_ns() / 1_000_000
}

/// An id as a path has it.
pub(super) fn text_of(id: &Value) -> String {
    id.as_str().map_or_else(|| id.to_string(), str::to_owned)
}

#[derive(Default)]
struct Table {
    notes: Vec<Rc<Note>>,
    writes: u64,
    ids: u64,
    draws: u64,
}

pub(super) struct Note {
    pub(super) id: Value,
    /// The part of its path before `/notes`.
    pub(super) folder: String,
    pub(super) created_ms: u64,
    /// The number of earlier notes.
    rank: usize,
    versions: RefCell<Vec<Version>>,
}

struct Version {
    /// The number of the write among those of all notes.
    write: u64,
    time_ms: u64,
    /// A delete has none.
    fields: Option<Fields>,
}

impl Note {
    pub(super) fn tag(&self) -> String {
        format!("\"{}\"", self.last_write())
    }

    pub(super) fn is_deleted(&self) -> bool {
        self.versions.borrow().last().is_some_and(|version| version.fields.is_none())
    }

    /// Its fields before any delete.
    pub(super) fn last_fields(&self) -> Fields {
        self.versions.borrow().iter().rev().find_map(|version| version.fields.clone()).unwrap()
    }

    fn last_write(&self) -> u64 {
        self.versions.borrow().last().unwrap().write
    }
}

/// What a process has found at its start.
#[derive(Copy, Clone, Default)]
struct Inherited {
    writes: u64,
    notes: usize,
}

/// The notes as one process sees them.
pub(super) struct Store {
    style: Style,
    /// The defect, if it is active in this process.
    defect: Option<Defect>,
    replica: u16,
    /// A defect damages only these, unless it strikes always.
    inherited: Option<Inherited>,
    table: Rc<RefCell<Table>>,
}

impl Store {
    pub(super) fn boot(process: &Process) {
        let table = process.stored::<Table>();
        let table = table.borrow();
        process.in_memory().replace(Inherited { writes: table.writes, notes: table.notes.len() });
    }

    pub(super) fn new(process: &Process, style: Style, defect: Option<Defect>, when: When) -> Self {
        let is_active = match when {
            When::Always | When::Race => true,
            When::Restart => process.is_restarted,
            When::Upgrade => process.is_restarted && process.is_new_version,
            When::Rare => process.is_restarted && Handle::current().seed() % 5 == 3,
        };
        Self {
            style,
            defect: defect.filter(|_| is_active),
            replica: process.replica,
            inherited: (when != When::Always).then(|| *process.in_memory().borrow()),
            table: process.stored(),
        }
    }

    /// Whether `damage` strikes the current request.
    pub(super) fn strikes(&self, damage: Damage) -> bool {
        self.defect.is_some_and(|it| it.damage == damage && (!it.is_partial || self.draw().is_multiple_of(4)))
    }

    pub(super) fn strikes_note(&self, damage: Damage, note: &Note) -> bool {
        let is_chosen = |defect: Defect| !defect.is_partial || note.rank % 4 == 1;
        self.defect.is_some_and(|it| it.damage == damage && is_chosen(it)) && note.rank < self.old_notes()
    }

    pub(super) fn is_duplicated(&self, note: &Note) -> bool {
        let is_oldest = note.rank == 0 && self.strikes_note(Damage::DuplicatesOldest, note);
        is_oldest || self.strikes_note(Damage::Duplicates, note)
    }

    fn old_notes(&self) -> usize {
        self.inherited.map_or_else(|| self.table.borrow().notes.len(), |inherited| inherited.notes)
    }

    fn is_old(&self, write: u64) -> bool {
        self.inherited.is_none_or(|inherited| write <= inherited.writes)
    }

    fn draw(&self) -> u64 {
        let mut table = self.table.borrow_mut();
        table.draws += 1;
        mix(Handle::current().seed(), table.draws)
    }

    /// The id that the next note gets.
    pub(super) fn next_id(&self) -> Value {
        let number = self.table.borrow().ids + 1;
        match self.style.ids {
            Ids::Number => json!(number),
            Ids::Uuid => {
                json!(format!("{:08x}-7c1d-4e2a-9b3f-{:012x}", self.draw() >> 32, self.draw() >> 16))
            }
            Ids::WithSlash => json!(format!("a/{number}")),
            Ids::WithSpace => json!(format!("a {number}")),
            Ids::Reused => {
                let living = self.notes().into_iter().filter(|note| !note.is_deleted());
                json!(living.filter_map(|note| note.id.as_u64()).max().unwrap_or(0) + 1)
            }
        }
    }

    pub(super) fn public_id(&self, note: &Note) -> Value {
        match note.id.as_u64() {
            Some(number) if self.strikes_note(Damage::Renumbers, note) => json!(number + 1_000),
            _ => note.id.clone(),
        }
    }

    /// All notes, also the deleted ones. The oldest is first.
    pub(super) fn notes(&self) -> Vec<Rc<Note>> {
        self.table.borrow().notes.clone()
    }

    pub(super) fn find(&self, folder: &str, id: &str) -> Option<Rc<Note>> {
        let number = id.parse::<u64>().ok();
        let has_id = |own: Value| own == id || number.is_some_and(|number| own == number);
        let table = self.table.borrow();
        table.notes.iter().rfind(|note| note.folder == folder && has_id(self.public_id(note))).cloned()
    }

    /// Replaces any note with that id.
    pub(super) fn create(&self, folder: &str, id: Value, fields: Fields) {
        self.table.borrow_mut().ids += 1;
        if self.strikes(Damage::Ignored(Operation::Create)) {
            return;
        }
        if let Some(namesake) = self.find(folder, &text_of(&id)).filter(|note| !note.is_deleted()) {
            self.write(&namesake, None);
        }

        let rank = self.table.borrow().notes.len();
        let note =
            Note { id, folder: folder.to_owned(), created_ms: now_ms(), rank, versions: RefCell::default() };
        self.write(&note, Some(fields));
        self.table.borrow_mut().notes.push(note.into());
    }

    pub(super) fn write(&self, note: &Note, fields: Option<Fields>) {
        let mut table = self.table.borrow_mut();
        table.writes += 1;
        note.versions.borrow_mut().push(Version { write: table.writes, time_ms: now_ms(), fields });
    }

    /// The fields of `note` as `operation` finds them, if it finds the note.
    pub(super) fn current(&self, note: &Note, operation: Operation) -> Option<Fields> {
        let versions = note.versions.borrow();
        let latest = versions[1..].iter().rfind(|version| !self.skips(version, operation));
        let fields = latest.unwrap_or(&versions[0]).fields.as_ref()?;
        if self.is_lost(note, operation) || self.has_expired(note) || self.is_queued(note, operation) {
            return None;
        }

        let mut fields = fields.clone();
        if self.defect.is_some() && self.is_old(note.last_write()) {
            self.damage(&mut fields, note, operation);
        }
        Some(fields)
    }

    fn is_queued(&self, note: &Note, operation: Operation) -> bool {
        let shown_from_ms = match self.style.delay {
            Delay::Queue => note.created_ms + QUEUE_MS,
            Delay::Worker => note.created_ms.next_multiple_of(WORKER_PERIOD_MS),
            _ => return false,
        };
        matches!(operation, Operation::Read | Operation::List) && now_ms() < shown_from_ms
    }

    fn has_expired(&self, note: &Note) -> bool {
        match self.style.limit {
            Limit::Lifetime => now_ms() > note.created_ms + LIFETIME_MS,
            Limit::Cleanup => now_ms() > (note.created_ms + 60_000).next_multiple_of(LIFETIME_MS),
            _ => false,
        }
    }

    fn is_lost(&self, note: &Note, operation: Operation) -> bool {
        let losses = [
            (Damage::LosesAll, true),
            (Damage::Misses(operation), true),
            (Damage::ReplicaMisses(self.replica), true),
            (Damage::LosesOldest, note.rank == 0),
            (Damage::LosesNewest, note.rank + 1 == self.old_notes()),
        ];
        losses.into_iter().any(|(damage, applies)| applies && self.strikes_note(damage, note))
    }

    /// Whether `operation` overlooks an update or a delete.
    fn skips(&self, version: &Version, operation: Operation) -> bool {
        let is_old = self.is_old(version.write);
        let is_read = operation == Operation::Read;
        let is_list = operation == Operation::List;

        let causes = match version.fields {
            Some(_) => [
                is_old && self.strikes(Damage::UndoesUpdates),
                is_read && self.strikes(Damage::StaleRead),
                self.strikes(Damage::ReplicaUndoesUpdates(self.replica)),
            ],
            None => [
                is_old && self.strikes(Damage::RevivesDeleted),
                is_old && is_list && self.strikes(Damage::ListRevivesDeleted),
                self.style.delay == Delay::LateDelete
                    && (is_read || is_list)
                    && now_ms() < version.time_ms + QUEUE_MS,
            ],
        };
        causes.contains(&true)
    }

    fn damage(&self, fields: &mut Fields, note: &Note, operation: Operation) {
        let Some(defect) = self.defect.filter(|it| self.strikes_note(it.damage, note)) else { return };
        let text = |field: Field| fields.get(field.name()).and_then(Value::as_str).unwrap_or_default();

        let (field, value) = match (defect.damage, operation) {
            (Damage::Erases(field), _) => (field, Value::Null),
            (Damage::ListErasesPrice, Operation::List) => (Field::Price, Value::Null),
            (Damage::ReadErasesText, Operation::Read) => (Field::Text, Value::Null),
            (Damage::Garbles(Field::Price), _) => (Field::Price, json!(77)),
            (Damage::Garbles(field), _) => (field, json!(String::from_iter(text(field).chars().rev()))),
            (Damage::ResetsPrice, _) => (Field::Price, json!(0)),
            (Damage::TruncatesText, _) => {
                (Field::Text, json!(String::from_iter(text(Field::Text).chars().take(10))))
            }
            (Damage::ShiftsRows, _) => {
                (Field::Text, self.table.borrow().notes[0].last_fields()["text"].clone())
            }
            (Damage::SwapsColumns, _) => {
                let text = fields["text"].take();
                (Field::Text, std::mem::replace(&mut fields["title"], text))
            }
            _ => return,
        };
        fields.entry(field.name()).and_modify(|old| *old = value);
    }
}
