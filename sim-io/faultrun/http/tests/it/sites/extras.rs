//! What a site does beside its data: history, counters, caches, jobs and limits. Most of it races, and no team would fix that.

use std::collections::BTreeMap;
use std::time::Duration;

use sim_io::time::{sleep, wall_now};

use super::site::Form;
use super::style::{Cache, Counter, History, Jobs, Limit, Presence};
use super::visit::Visit;
use super::writes::{plus, table_of};
use crate::harness::{FakeDatabase, Record, Response};

const WRITES_PER_MINUTE: usize = 30;
const BETWEEN_COMMENTS: Duration = Duration::from_secs(2);
/// The time between a read and the write that depends on it.
const ROUND_TRIP: Duration = Duration::from_millis(2);

#[derive(Default)]
struct Limiter {
    writes_by_minute: BTreeMap<u64, usize>,
    last_comment: Duration,
}

#[derive(Default)]
struct CachedLists(BTreeMap<String, String>);

/// The loop of the background worker.
pub(super) async fn work(db: FakeDatabase, jobs: Jobs) {
    loop {
        sleep(Duration::from_secs(1)).await;
        for task in db.select("backlog", &[]) {
            db.delete("backlog", &[("id", &task["id"])]);
            run_job(&db, &task["argument"]);
        }

        if jobs == Jobs::Periodic {
            let now = wall_now().as_secs().to_string();
            db.delete("readings", &[]);
            db.insert("readings", &[("taken", &now), ("teams", &db.select("teams", &[]).len().to_string())]);
        }
    }
}

fn run_job(db: &FakeDatabase, id: &str) {
    let Some(team) = db.find("teams", &[("id", id)]) else { return };
    db.update("teams", &[("id", id)], &[("teaser", &format!("{}: {}", team["name"], team["description"]))]);
    db.insert("mails", &[("user_id", &team["user_id"]), ("subject", &format!("News of {}", team["name"]))]);
}

impl Visit<'_> {
    pub(super) fn later(&self, delay: Duration, job: impl FnOnce(&FakeDatabase) + 'static) {
        let db = self.db.clone();
        drop(sim_io::spawn(async move {
            sleep(delay).await;
            job(&db);
        }));
    }

    /// Counts a write, and returns its answer if it is one too many.
    pub(super) fn throttle(&self) -> Option<Response> {
        let seconds = wall_now().as_secs();
        let limiter = self.process.stored::<Limiter>();
        let count =
            *limiter.borrow_mut().writes_by_minute.entry(seconds / 60).and_modify(|it| *it += 1).or_insert(1);

        let is_over = self.style.limit == Limit::Rate && count > WRITES_PER_MINUTE;
        is_over.then(|| {
            Response::html(429, "Too many requests").header("Retry-After", (60 - seconds % 60).to_string())
        })
    }

    pub(super) fn is_flooded(&self) -> bool {
        let last = self.process.stored::<Limiter>().borrow().last_comment;
        self.style.limit == Limit::Flood && wall_now() < last + BETWEEN_COMMENTS
    }

    pub(super) fn note_comment(&self) {
        self.process.stored::<Limiter>().borrow_mut().last_comment = wall_now();
    }

    pub(super) fn note_presence(&self, user: &Record) {
        let set =
            |column, value: String| _ = self.db.update("users", &[("id", &user["id"])], &[(column, &value)]);
        match self.style.presence {
            Presence::None => {}
            Presence::Time => set("last_seen_at", self.now()),
            Presence::Untelling => {
                set("online", wall_now().as_secs().to_string());
                set("whereabouts", self.path());
            }
        }
    }

    pub(super) fn note_view(&self, team: &Record) {
        if self.style.counter == Counter::Views {
            self.db.update("teams", &[("id", &team["id"])], &[("hits", &plus(&team["hits"], 1))]);
        }
    }

    fn cache_table(&self) -> &'static str {
        if self.style.cache == Cache::Table { "cache_entries" } else { "fragments" }
    }

    /// The links to the teams of the `user` with this id.
    pub(super) fn list(&self, user: &str) -> String {
        let link = |team: &Record| self.link(&self.path_of(team), &team["name"]);
        let render = || String::from_iter(self.teams(&[("user_id", user)]).iter().map(link));
        let key = format!("teams:{user}");

        match self.style.cache {
            Cache::None | Cache::Column => render(),
            Cache::Memory => self
                .process
                .in_memory::<CachedLists>()
                .borrow_mut()
                .0
                .entry(key)
                .or_insert_with(render)
                .clone(),
            Cache::Table | Cache::Untelling => match self.db.find(self.cache_table(), &[("id", &key)]) {
                Some(entry) => entry["html"].clone(),
                None => {
                    self.db.insert(self.cache_table(), &[("id", &key), ("html", &render())]);
                    render()
                }
            },
        }
    }

    /// Follows a write of the row `id`, outside its guard. The request has read `user` and `old` at its start.
    pub(super) async fn after_write(&self, form: Form, id: &str, user: &Record, old: &Record) {
        self.add_history(form, user, old);
        if !Form::OF_USER.contains(&form) {
            self.process.in_memory::<CachedLists>().borrow_mut().0.clear();
            self.db.delete(self.cache_table(), &[]);
            self.enqueue(id.to_owned());
        }

        let usage = self.db.find("usages", &[("feature", form.word())]);
        sleep(ROUND_TRIP).await;
        match (self.style.counter, usage) {
            (Counter::Writes, _) => {
                _ = self.db.update("users", &[("id", &user["id"])], &[("karma", &plus(&user["karma"], 1))])
            }
            (Counter::Rows, Some(row)) => {
                _ = self.db.update("usages", &[("id", &row["id"])], &[("total", &plus(&row["total"], 1))])
            }
            (Counter::Rows, None) => _ = self.insert("usages", &[("feature", form.word()), ("total", "1")]),
            _ => {}
        }
        if self.style.cache == Cache::Untelling && form == Form::Edit {
            self.list(&user["id"]);
        }
        if self.style.cache == Cache::Column && matches!(form, Form::Edit | Form::Listing) {
            self.rebuild_keywords(id, if form == Form::Edit { 10 * ROUND_TRIP } else { ROUND_TRIP }).await;
        }
    }

    async fn rebuild_keywords(&self, id: &str, duration: Duration) {
        let Some(team) = self.db.find("teams", &[("id", id)]) else { return };
        sleep(duration).await;
        self.db.update(
            "teams",
            &[("id", id)],
            &[("keywords", &format!("{} {}", team["name"], team["listing"]))],
        );
    }

    fn add_history(&self, form: Form, user: &Record, old: &Record) {
        let table = match self.style.history {
            History::None => return,
            History::Telling => "audit_logs",
            History::Untelling => "stories",
        };
        let add = |what, from: &str, to: &str| {
            self.insert(
                table,
                &[
                    ("user_id", &user["id"]),
                    ("subject", &old["id"]),
                    ("what", what),
                    ("was", from),
                    ("became", to),
                ],
            );
        };

        if !matches!(form, Form::Edit | Form::Listing | Form::Signature | Form::Greeting) {
            return add(form.word(), "", &self.sent("name"));
        }
        let Some(new) = self.db.find(table_of(form), &[("id", &old["id"])]) else { return };
        for column in ["name", "description", "listing", "settings"] {
            if old.get(column) != new.get(column) {
                add(column, &old[column], &new[column]);
            }
        }
    }

    fn enqueue(&self, team: String) {
        match self.style.jobs {
            Jobs::None | Jobs::Periodic => {}
            Jobs::Short => self.later(Duration::from_millis(40), move |db| run_job(db, &team)),
            Jobs::Long => self.later(Duration::from_secs(15), move |db| run_job(db, &team)),
            Jobs::Polled => _ = self.insert("backlog", &[("argument", &team)]),
        }
    }
}
