//! What each form does to the rows, with its guard or its defect.
//!
//! ```text
//!   take the lock ──► read and validate ──► some milliseconds ──► the checks of the database, and the write
//! ```

use std::time::Duration;

use futures::FutureExt;
use serde_json::Value;
use sim_io::time::sleep;

use super::site::{Defect, Evasion, Form};
use super::style::{Control, Delete, Guard, Labels, Limit};
use super::visit::{Visit, lock_named};
use crate::harness::{Columns, FakeDatabase, NULL, Record};

const QUOTA: usize = 3;
/// The values of a team that no kind of delete has marked.
pub(super) const PRESENT: [(&str, &str); 3] = [("deleted_at", NULL), ("is_active", "true"), ("status", "1")];

#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Denial {
    Missing,
    /// The write has been done before.
    Repeated(&'static str),
    Refused(&'static str),
    Crashed,
}

const STALE: Denial = Denial::Refused("Somebody else has changed this in the meantime.");

pub(super) fn table_of(form: Form) -> &'static str {
    if Form::OF_TEAM.contains(&form) { "teams" } else { "users" }
}

pub(super) fn plus(number: &str, more: u64) -> String {
    (number.parse::<u64>().unwrap() + more).to_string()
}

fn remove_team(db: &FakeDatabase, id: &str) {
    for table in ["members", "comments", "orders", "labels"] {
        db.delete(table, &[("team_id", id)]);
    }
    db.delete("teams", &[("id", id)]);
}

impl Visit<'_> {
    pub(super) fn teams(&self, filter: Columns<'_>) -> Vec<Record> {
        self.db.select("teams", &[filter, &PRESENT].concat())
    }

    /// `id` is that of the team, or else of the user. Returns that id, or the one of a new team.
    pub(super) async fn write(&self, form: Form, id: &str) -> Result<String, Denial> {
        if self.site.evades(form, Evasion::Ineffective) {
            return Ok(id.to_owned());
        }

        let defect = self.site.defect_of(form);
        let guard = defect.is_none().then_some(self.style.guard);
        let lock = lock_named(self.process, &format!("{} {id}", table_of(form)));
        let _held = match guard {
            Some(Guard::Lock) => Some(lock.lock().await),
            Some(Guard::TryLock) => {
                Some(lock.lock().now_or_never().ok_or(Denial::Refused("Busy. Please try later."))?)
            }
            _ => None,
        };

        let read = self.load(form, id)?;
        if guard != Some(Guard::Atomic) {
            self.validate(form, &read)?;
        }
        sleep(Duration::from_millis(if form == Form::Delete { 5 } else { 8 })).await;

        let row = match (self.load(form, id), defect) {
            (Err(_), Some(Defect::RevivesDeleted)) => self.revive(&read),
            (Err(_), Some(Defect::CommentFails)) => return Err(Denial::Crashed),
            (row, _) => row?,
        };
        if guard == Some(Guard::Version) && row["lock_version"] != read["lock_version"] {
            return Err(STALE);
        }
        match (self.validate(form, &row), defect) {
            (
                Err(_),
                Some(
                    Defect::CreatesTwice | Defect::InvitesTwice | Defect::OrdersTwice | Defect::RedeemsTwice,
                ),
            ) => {}
            (Err(_), Some(Defect::CreateFails)) => return Err(Denial::Crashed),
            (Err(_), None) if guard == Some(Guard::Constraints) => {
                return Err(Denial::Refused("That could not be saved."));
            }
            (result, _) => result?,
        }

        let has_old_values = matches!(defect, Some(Defect::LosesColumn | Defect::LosesSetting));
        Ok(self.apply(form, if has_old_values { &read } else { &row }))
    }

    fn load(&self, form: Form, id: &str) -> Result<Record, Denial> {
        let row = if table_of(form) == "teams" { self.teams(&[("id", id)]).pop() } else { self.user() };
        row.ok_or(Denial::Missing)
    }

    pub(super) fn is_used_up(&self, form: Form, team: &Record) -> bool {
        match form {
            _ if self.site.evades(form, Evasion::Unchecked) => false,
            Form::Order => team["ordered_at"] != NULL,
            Form::Redeem => team["has_bonus"] == "false",
            _ => false,
        }
    }

    fn validate(&self, form: Form, row: &Record) -> Result<(), Denial> {
        let namesakes = || self.teams(&[("slug", &self.slug())]);
        let is_member =
            || self.db.find("members", &[("team_id", &row["id"]), ("email", &self.sent("email"))]).is_some();
        let is_full =
            || self.style.limit == Limit::Quota && self.teams(&[("user_id", &row["id"])]).len() >= QUOTA;

        Err(match form {
            Form::Create | Form::Edit if self.slug().is_empty() => Denial::Refused("Name is required."),
            Form::Invite if !self.sent("email").contains('@') => Denial::Refused("Enter a valid address."),
            Form::Comment if self.sent("body").is_empty() => Denial::Refused("Body is required."),
            _ if self.site.evades(form, Evasion::Unchecked) => return Ok(()),
            _ if self.has_version_field(form) && self.sent("lock_version") != row["lock_version"] => STALE,
            _ if self.is_used_up(form, row) => Denial::Repeated("This offer is for new teams only."),
            Form::Create if !namesakes().is_empty() => Denial::Repeated("Name has already been taken."),
            Form::Create if is_full() => Denial::Refused("Your plan has no room for more teams."),
            Form::Edit if namesakes().iter().any(|it| it["id"] != row["id"]) => {
                Denial::Refused("Name has already been taken.")
            }
            Form::Invite if is_member() => Denial::Repeated("That person is in the team."),
            Form::Comment if self.is_flooded() => Denial::Refused("You are posting too quickly."),
            _ => return Ok(()),
        })
    }

    fn slug(&self) -> String {
        self.sent("name").to_lowercase().replace(|it: char| !it.is_ascii_alphanumeric(), "-")
    }

    /// The value of the column `listing` for a field with this text.
    fn listing(&self, sent: &str) -> String {
        match self.style.control {
            Control::Checkbox => (!sent.is_empty()).to_string(),
            Control::Number => sent.parse::<i64>().unwrap_or(0).to_string(),
            Control::Select if sent.is_empty() => "private".to_owned(),
            Control::Select | Control::Text => sent.to_owned(),
        }
    }

    fn apply(&self, form: Form, row: &Record) -> String {
        let id = row["id"].as_str();
        let save = |values: Columns<'_>| {
            let has_versions = matches!(self.style.guard, Guard::Version | Guard::VersionInForm);
            let version = plus(&row["lock_version"], has_versions.into());
            let now = self.now();
            self.db.update(
                table_of(form),
                &[("id", id)],
                &[values, &[("updated_at", &now), ("lock_version", &version)]].concat(),
            );
        };
        let texts = [
            ("name", &*self.sent("name")),
            ("slug", &*self.slug()),
            ("description", &*self.sent("description")),
        ];

        match form {
            Form::Create => return self.create(id, &texts),
            Form::Edit => {
                save(&[&texts[..], &[("listing", &row["listing"])]].concat());
                self.replace_labels(id, &self.sent("labels"));
            }
            Form::Listing => save(&[("listing", &self.listing(&self.sent("listing")))]),
            Form::Invite => {
                self.insert(
                    "members",
                    &[("team_id", id), ("email", &self.sent("email")), ("code", &self.random())],
                );
            }
            Form::Comment => {
                self.insert("comments", &[("team_id", id), ("body", &self.sent("body"))]);
                self.note_comment();
            }
            Form::Order => {
                save(&[("ordered_at", &self.now())]);
                self.insert("orders", &[("team_id", id), ("product", "welcome pack")]);
            }
            Form::Redeem => save(&[("has_bonus", "false"), ("balance", &plus(&row["balance"], 50))]),
            Form::Delete => match self.style.delete {
                Delete::Row => remove_team(&self.db, id),
                Delete::Time => save(&[("deleted_at", &self.now())]),
                Delete::Flag => save(&[("is_active", "false")]),
                Delete::Job => {
                    save(&[("status", "9")]);
                    self.later(Duration::from_millis(200), |db| {
                        db.select("teams", &[("status", "9")])
                            .iter()
                            .for_each(|it| remove_team(db, &it["id"]));
                    });
                }
            },
            Form::Signature | Form::Greeting => {
                let mut settings: Value = serde_json::from_str(&row["settings"]).unwrap();
                settings[form.word()] = self.sent(form.word()).into();
                save(&[("settings", &settings.to_string())]);
            }
        }
        id.to_owned()
    }

    fn create(&self, user: &str, texts: Columns<'_>) -> String {
        let own = [
            ("user_id", user),
            ("listing", &*self.listing("")),
            ("updated_at", &*self.now()),
            ("has_bonus", "true"),
        ];
        let numbers = ["lock_version", "balance", "hits"].map(|column| (column, "0"));
        let unset = ["ordered_at", "teaser", "keywords"].map(|column| (column, NULL));

        let id = self.insert("teams", &[texts, &own, &numbers, &unset, &PRESENT].concat());
        self.replace_labels(&id, "");
        id
    }

    /// Updates all columns, and inserts the row if that finds none, as the `save` of many frameworks does.
    fn revive(&self, team: &Record) -> Record {
        let values = Vec::from_iter(team.iter().map(|(column, value)| (column.as_str(), value.as_str())));
        if self.db.update("teams", &[("id", &team["id"])], &values) == 0 {
            self.db.insert("teams", &values);
        }
        team.clone()
    }

    fn replace_labels(&self, team: &str, sent: &str) {
        self.db.delete("labels", &[("team_id", team)]);
        for name in sent.split(',').filter(|name| !["", "all"].contains(name)).chain(["all"]) {
            let values = [("id", &*format!("{team}:{name}")), ("team_id", team), ("name", name)];
            match self.style.labels {
                Labels::None => {}
                Labels::NewIds => _ = self.insert("labels", &values[1..]),
                Labels::SameKeys => _ = self.db.insert("labels", &values),
            }
        }
    }
}
