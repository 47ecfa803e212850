//! One request with its session and its tokens, as a framework gives it to an application.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sim_io::sync::Mutex;
use sim_io::time::wall_now;
use sim_runtime::rng::mix;

use super::site::Site;
use super::style::{Csrf, Ids, Paths, Sessions, Style, Times};
use crate::harness::{Columns, FakeDatabase, Process, Request, Response};

pub(super) const SESSION_COOKIE: &str = "sid";

/// What lies outside the database, and is never restored.
#[derive(Default)]
struct Outside {
    draws: u64,
    sessions: BTreeMap<String, String>,
    tokens: BTreeSet<String>,
    locks: BTreeMap<String, Rc<Mutex<()>>>,
}

pub(super) struct Visit<'a> {
    pub(super) site: Site,
    pub(super) style: Style,
    pub(super) process: &'a Process,
    pub(super) request: &'a Request,
    pub(super) db: FakeDatabase,
    session: RefCell<BTreeMap<String, String>>,
    /// The session as it was read.
    stored: Option<String>,
    /// The value of the cookie for masked tokens.
    secret: u64,
}

pub(super) fn lock_named(process: &Process, name: &str) -> Rc<Mutex<()>> {
    let outside = process.stored::<Outside>();
    outside.borrow_mut().locks.entry(name.to_owned()).or_insert_with(|| Mutex::new(()).into()).clone()
}

fn draw(process: &Process) -> u64 {
    let outside = process.stored::<Outside>();
    outside.borrow_mut().draws += 1;
    mix(outside.borrow().draws, wall_now().as_nanos() as u64)
}

fn from_hex(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok()
}

impl<'a> Visit<'a> {
    pub(super) fn begin(site: Site, process: &'a Process, request: &'a Request) -> Self {
        let db = process.database();
        let stored = request.cookie(SESSION_COOKIE).and_then(|key| match site.style.sessions {
            Sessions::Rows => db.find("sessions", &[("id", key)])?.remove("data"),
            Sessions::Cookie => String::from_utf8(URL_SAFE_NO_PAD.decode(key).ok()?).ok(),
            Sessions::Memory => process.in_memory::<Outside>().borrow().sessions.get(key).cloned(),
            Sessions::LockedFile => process.stored::<Outside>().borrow().sessions.get(key).cloned(),
        });

        let session = stored.as_ref().and_then(|data| serde_json::from_str(data).ok()).unwrap_or_default();
        let secret = request.cookie("csrftoken").and_then(from_hex).unwrap_or_else(|| draw(process));
        Self { site, style: site.style, process, request, db, session, stored, secret }
    }

    /// Stores the session, if it has changed.
    pub(super) fn end(self, mut response: Response) -> Response {
        if self.style.csrf == Csrf::Masked {
            response = response.cookie("csrftoken", &format!("{:016x}", self.secret));
        }
        let data = serde_json::to_string(&self.session).unwrap();
        if data == self.stored.as_deref().unwrap_or("{}") {
            return response;
        }

        let known = self.request.cookie(SESSION_COOKIE).filter(|_| self.stored.is_some());
        let mut key = known.map_or_else(|| self.random(), str::to_owned);
        match self.style.sessions {
            Sessions::Rows if known.is_some() => {
                _ = self.db.update("sessions", &[("id", &key)], &[("data", &data)])
            }
            Sessions::Rows => _ = self.db.insert("sessions", &[("id", &key), ("data", &data)]),
            Sessions::Cookie => key = URL_SAFE_NO_PAD.encode(data),
            Sessions::Memory => {
                _ = self.process.in_memory::<Outside>().borrow_mut().sessions.insert(key.clone(), data)
            }
            Sessions::LockedFile => {
                _ = self.process.stored::<Outside>().borrow_mut().sessions.insert(key.clone(), data)
            }
        }
        response.cookie(SESSION_COOKIE, &key)
    }

    pub(super) fn recall(&self, name: &str) -> Option<String> {
        self.session.borrow().get(name).cloned()
    }

    pub(super) fn remember(&self, name: &str, value: &str) {
        self.session.borrow_mut().insert(name.to_owned(), value.to_owned());
    }

    pub(super) fn forget(&self, name: &str) -> Option<String> {
        self.session.borrow_mut().remove(name)
    }

    pub(super) fn token_name(&self) -> &'static str {
        match self.style.csrf {
            Csrf::Masked => "csrfmiddlewaretoken",
            Csrf::OfForm => "authenticity_token",
            Csrf::OnceOutside => "form_key",
            _ => "_token",
        }
    }

    /// The token for a form that is sent to `path`.
    pub(super) fn token(&self, path: &str) -> Option<String> {
        let of_session =
            || self.session.borrow_mut().entry("csrf".to_owned()).or_insert_with(|| self.random()).clone();
        Some(match self.style.csrf {
            Csrf::None => return None,
            Csrf::OfSession | Csrf::Rotating => of_session(),
            Csrf::OfForm => {
                format!("{:016x}", of_session().bytes().chain(path.bytes()).map(u64::from).fold(0, mix))
            }
            Csrf::Masked => {
                let mask = draw(self.process);
                format!("{mask:016x}{:016x}", mask ^ self.secret)
            }
            Csrf::OnceInRows => self.db.insert("form_keys", &[("id", &self.random())]),
            Csrf::OnceOutside => {
                let token = self.random();
                self.process.stored::<Outside>().borrow_mut().tokens.insert(token.clone());
                token
            }
        })
    }

    /// Whether the request to `path` has a valid token.
    pub(super) fn spend_token(&self, path: &str) -> bool {
        let sent = self.request.field(self.token_name());
        match self.style.csrf {
            Csrf::None => true,
            Csrf::OfSession | Csrf::OfForm => self.token(path) == Some(sent),
            Csrf::Rotating => self.token(path) == Some(sent) && self.forget("csrf").is_some(),
            Csrf::Masked => {
                let halves =
                    sent.split_at_checked(16).and_then(|(mask, rest)| from_hex(mask).zip(from_hex(rest)));
                halves.is_some_and(|(mask, rest)| mask ^ rest == self.secret)
            }
            Csrf::OnceInRows => self.db.delete("form_keys", &[("id", &sent)]) == 1,
            Csrf::OnceOutside => self.process.stored::<Outside>().borrow_mut().tokens.remove(&sent),
        }
    }

    pub(super) fn field_name(&self, name: &str) -> String {
        if self.style.paths == Paths::Resources { format!("record[{name}]") } else { name.to_owned() }
    }

    pub(super) fn sent(&self, name: &str) -> String {
        self.request.field(&self.field_name(name)).trim().to_owned()
    }

    pub(super) fn random(&self) -> String {
        format!("{:016x}{:016x}", draw(self.process), draw(self.process))
    }

    pub(super) fn now(&self) -> String {
        let now = wall_now();
        let seconds = now.as_secs();
        let time =
            format!("2030-01-01 {:02}:{:02}:{:02}", seconds / 3_600 % 24, seconds / 60 % 60, seconds % 60);
        if self.style.times == Times::Seconds { time } else { format!("{time}.{:06}", now.subsec_micros()) }
    }

    /// Adds an id and the time to `values`, and returns the id.
    pub(super) fn insert(&self, table: &str, values: Columns<'_>) -> String {
        let id = match self.style.ids {
            Ids::Number | Ids::Slug => None,
            Ids::Reused => {
                let ids =
                    self.db.select(table, &[]).into_iter().filter_map(|row| row["id"].parse::<u64>().ok());
                Some((ids.max().unwrap_or(0) + 1).to_string())
            }
            Ids::Uuid => {
                let hex = self.random();
                Some([0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &hex[part]).join("-"))
            }
        };

        let now = self.now();
        let mut row = vec![("created_at", now.as_str())];
        row.extend(id.as_deref().map(|id| ("id", id)));
        row.extend(values);
        self.db.insert(table, &row)
    }
}
