//! The five operations on notes. Each is atomic, unless the defect is a race.

use std::rc::Rc;
use std::time::Duration;

use serde_json::{Value, json};
use sim_io::time::sleep;

use super::answers::{self, Row, wrapped};
use super::bodies::{self, AUTHOR, LAYOUT};
use super::defect::{Damage, Operation};
use super::store::{Fields, Note, Store, now_ms, text_of};
use super::style::{Absence, Create, Created, Delete, Envelope, Guard, Limit, Parent, Rule, Style, Updated};
use crate::harness::{Request, Response};

const QUOTA: usize = 12;
/// The time between the two steps of a write that can race.
const WINDOW: Duration = Duration::from_millis(20);
/// The id of the note that exists under [`Rule::Listed`].
const EXAMPLE: u64 = 7_000;

pub(super) fn error(status: u16, detail: &str) -> Response {
    Response::json(status, json!({"detail": detail}))
}

/// A request for the notes of one folder, or for one of them.
pub(super) struct Notes<'a> {
    pub(super) style: Style,
    pub(super) store: &'a Store,
    pub(super) request: &'a Request,
    pub(super) folder: &'a str,
    pub(super) id: Option<&'a str>,
}

impl Notes<'_> {
    pub(super) fn exists(&self) -> bool {
        self.note().is_some_and(|note| self.store.current(&note, Operation::Update).is_some())
    }

    fn note(&self) -> Option<Rc<Note>> {
        self.store.find(self.folder, self.id?)
    }

    fn row(&self, note: &Note, fields: Fields) -> Row<'_> {
        Row {
            folder: self.folder,
            id: self.store.public_id(note),
            fields,
            age_ms: now_ms() - note.created_ms,
        }
    }

    fn example(&self) -> Option<Row<'_>> {
        (self.style.rule == Rule::Listed).then(|| {
            let note =
                json!({"title": "Welcome", "text": "Hello", "price": 5, "city": "Oslo", "layout": LAYOUT});
            let mut fields: Fields = serde_json::from_value(note).unwrap();
            fields.extend(self.style.has_author().then(|| ("author_id".to_owned(), json!(AUTHOR))));
            Row { folder: self.folder, id: json!(EXAMPLE), fields, age_ms: 0 }
        })
    }

    fn single(&self, row: &Row<'_>) -> Response {
        let note = row.shown(self.style);
        let is_array = self.style.envelope == Envelope::Array;
        Response::json(200, if is_array { json!([note]) } else { wrapped(self.style, note) })
    }

    pub(super) fn read(&self) -> Response {
        if let Some(example) = self.example().filter(|_| self.id == Some(&EXAMPLE.to_string())) {
            return self.single(&example);
        }

        let note = self.note();
        if let Some(note) = &note
            && let Some(fields) = self.store.current(note, Operation::Read)
        {
            return self.single(&self.row(note, fields)).header("ETag", note.tag());
        }

        match (self.style.absence, note.filter(|note| note.is_deleted())) {
            (Absence::Flag, Some(note)) => {
                let mut fields = note.last_fields();
                fields.insert("deleted".to_owned(), json!(true));
                self.single(&self.row(&note, fields))
            }
            (Absence::Gone, Some(note)) => Response::json(410, json!({"id": note.id})),
            (Absence::Null, _) => Response::json(200, wrapped(self.style, Value::Null)),
            _ if self.style.envelope == Envelope::Array => Response::json(200, json!([])),
            _ => error(404, "no such note"),
        }
    }

    pub(super) fn list(&self) -> Response {
        let mut rows = Vec::from_iter(self.example());
        let has_filter = self.request.query.get("user_id") == Some(&AUTHOR.to_string());
        let shows_notes = has_filter || self.style.parent != Parent::Filter;

        for note in self.store.notes().iter().filter(|note| shows_notes && note.folder == self.folder) {
            let Some(fields) = self.store.current(note, Operation::List) else { continue };
            let row = self.row(note, fields);
            let copy =
                self.store.is_duplicated(note).then(|| Row { id: id_of_copy(&note.id), ..row.clone() });
            rows.extend([row].into_iter().chain(copy));
        }
        answers::list(self.style, rows, self.request)
    }

    pub(super) async fn create(&self) -> Result<Response, Response> {
        let Self { style, store, folder, .. } = *self;
        let fields = bodies::read(style, self.request)?;
        if self.exists() {
            return Err(error(409, "the name is taken"));
        }
        if style.limit == Limit::Quota
            && store.notes().iter().filter(|note| !note.is_deleted()).count() >= QUOTA
        {
            return Err(error(403, "your plan has no room"));
        }

        let id = self.id.map_or_else(|| store.next_id(), Value::from);
        if store.strikes(Damage::CreatesRace) {
            sleep(WINDOW).await;
        }
        store.create(folder, id.clone(), fields.clone());

        let row = Row { folder, id, fields, age_ms: 0 };
        let with_note = |status, row: Row<'_>| {
            let note = row.shown(style);
            Response::json(
                status,
                wrapped(style, if style.create == Create::Batch { json!([note]) } else { note }),
            )
        };
        Ok(match style.created {
            Created::Note201 => with_note(201, row),
            Created::Note200 => with_note(200, row),
            Created::Note202 => with_note(202, row),
            Created::Id => with_note(201, Row { fields: Fields::new(), ..row }),
            Created::Location => Response::empty(201).header("Location", row.path(style)),
            Created::Redirect => Response::empty(303).header("Location", row.path(style)),
            Created::Job => Response::json(202, json!({"status": "queued"})),
        })
    }

    pub(super) async fn update(&self) -> Result<Response, Response> {
        let store = self.store;
        let sent = bodies::read(self.style, self.request)?;
        let (note, mut fields) = self.changeable()?;

        if [Damage::UpdatesRace, Damage::UpdateRacesDelete, Damage::RaceFails]
            .iter()
            .any(|it| store.strikes(*it))
        {
            sleep(WINDOW).await;
            // Each of these defects has only its own race.
            match note.is_deleted() {
                true if store.strikes(Damage::RaceFails) => return Err(error(500, "the row is gone")),
                true if store.strikes(Damage::UpdatesRace) => return Err(error(404, "no such note")),
                false if !store.strikes(Damage::UpdatesRace) => fields = self.changeable()?.1,
                _ => {}
            }
        }

        if self.request.method == "PUT" {
            fields.clear();
        }
        fields.extend(sent);
        if !store.strikes(Damage::Ignored(Operation::Update)) {
            store.write(&note, Some(fields.clone()));
        }

        Ok(match self.style.updated {
            Updated::Note => self.single(&self.row(&note, fields)),
            Updated::Empty => Response::empty(204),
            Updated::Accepted => Response::json(202, json!({})),
            Updated::Count => Response::json(200, json!({"updated": 1})),
        })
    }

    pub(super) fn delete(&self) -> Result<Response, Response> {
        let (note, fields) = self.changeable()?;
        if !self.store.strikes(Damage::Ignored(Operation::Delete)) {
            self.store.write(&note, None);
        }

        Ok(match self.style.delete {
            Delete::Note => self.single(&self.row(&note, fields)),
            Delete::Accepted => Response::json(202, json!({"job": 7})),
            Delete::Empty | Delete::None => Response::empty(204),
        })
    }

    /// The note with its fields, if the request may change it.
    fn changeable(&self) -> Result<(Rc<Note>, Fields), Response> {
        let missing = || error(404, "no such note");
        let note = self.note().ok_or_else(missing)?;
        let fields = self.store.current(&note, Operation::Update).ok_or_else(missing)?;

        match self.request.header("if-match") {
            None if self.style.guard == Guard::IfMatch => Err(error(428, "send If-Match")),
            Some(tag) if tag != "*" && tag != note.tag() => Err(error(412, "the note has changed")),
            _ if self.store.strikes_note(Damage::LocksOld, &note) => Err(error(409, "the note is locked")),
            _ => Ok((note, fields)),
        }
    }
}

fn id_of_copy(id: &Value) -> Value {
    id.as_u64().map_or_else(|| json!(format!("9{}", text_of(id))), |number| json!(number + 9_000))
}
