//! Leads a request to its page or its write, and words the answer.

use std::time::Duration;

use futures::future::OptionFuture;
use sim_io::time::sleep;
use sim_runtime::Handle;
use sim_runtime::counter::Counter;

use super::accounts::{ADMIN, ADMIN_PASSWORD, add_user};
use super::extras;
use super::pages::error;
use super::site::{Form, Site};
use super::style::{Entry, Jobs, Refusal, Replicas, Sessions, Success};
use super::visit::{SESSION_COOKIE, Visit, lock_named};
use super::writes::Denial;
use crate::harness::{Campaign, Process, Record, Request, Response};

/// The note of a seed in which `form` has worked.
pub(super) fn note_of(form: Form) -> String {
    format!("the site has accepted `{}`", form.word())
}

impl Site {
    /// It has no seeds yet.
    pub(super) fn campaign(self) -> Campaign {
        let campaign = Campaign::of_async(async move |process, request| self.serve(process, request).await)
            .at_boot(move |process| self.boot(process))
            .database()
            .replicas(if self.style.replicas == Replicas::Two { 2 } else { 1 })
            .seeds(0);
        match self.style.entry {
            Entry::Environment => {
                campaign.environment("ADMIN_USER", ADMIN).environment("ADMIN_PASSWORD", ADMIN_PASSWORD)
            }
            _ => campaign,
        }
    }

    fn boot(self, process: &Process) {
        let db = process.database();
        if matches!(self.style.entry, Entry::Environment | Entry::Open) && db.find("users", &[]).is_none() {
            add_user(&db, ADMIN, "ann@example.com", ADMIN_PASSWORD);
        }
        if matches!(self.style.jobs, Jobs::Polled | Jobs::Periodic) {
            drop(sim_io::spawn(extras::work(db, self.style.jobs)));
        }
    }

    async fn serve(self, process: &Process, request: &Request) -> Response {
        let session = request.cookie(SESSION_COOKIE).filter(|_| self.style.sessions == Sessions::LockedFile);
        let lock = self.has_one_worker.then_some("worker").or(session).map(|name| lock_named(process, name));
        let _held = OptionFuture::from(lock.as_ref().map(|lock| lock.lock())).await;

        let visit = Visit::begin(self, process, request);
        let response = visit.answer().await;
        visit.end(response)
    }
}

impl Visit<'_> {
    async fn answer(&self) -> Response {
        let path = self.path();
        let mut route = vec![self.request.method.as_str()];
        route.extend(path.split('/').filter(|segment| !segment.is_empty()));

        if route[0] == "POST" {
            if let Some(response) = self.throttle() {
                return response;
            }
            if !self.spend_token(&path) {
                return Response::html(403, "<title>Forbidden</title>The page has expired.");
            }
        }
        let Some(user) = self.user() else { return self.answer_visitor(&route) };
        self.note_presence(&user);

        let team = route
            .get(2)
            .and_then(|key| self.teams(&[(self.path_column(), key), ("user_id", &user["id"])]).pop());
        let (forms, row) = match (&route[..], &team) {
            (["GET"] | [_, "login" | "register"], _) => return self.redirect("/teams"),
            (["POST", "logout"], _) => {
                self.forget("user");
                return self.redirect("/");
            }
            (["GET", "teams"], _) => return self.overview(&user),
            (["GET", "settings"], _) => return self.page(200, &self.offers(&Form::OF_USER, &user)),
            (["GET", "teams", _], Some(team)) => return self.team_page(team),
            ([_, "teams", _], _) => (&[Form::Create][..], &user),
            ([_, "teams", _, _], Some(team)) => (&Form::OF_TEAM[..], team),
            ([_, "settings", _], _) => (&Form::OF_USER[..], &user),
            _ => return self.page(404, "Not found"),
        };

        let form = forms.iter().copied().find(|form| route.last() == Some(&form.word()));
        match (route[0], form.filter(|form| self.site.has(*form))) {
            ("GET", Some(form)) => self.page(200, &self.form_for(form, row)),
            ("POST", Some(form)) => self.submit(form, &user, row).await,
            _ => self.page(404, "Not found"),
        }
    }

    fn overview(&self, user: &Record) -> Response {
        self.page(200, &(self.list(&user["id"]) + &self.offers(&[Form::Create], user)))
    }

    fn team_page(&self, team: &Record) -> Response {
        self.note_view(team);
        let mut main = format!("<h1>{}</h1><p>Balance: {}</p>", team["name"], team["balance"]);
        for (table, column) in [("members", "email"), ("comments", "body"), ("orders", "product")] {
            let rows = self.db.select(table, &[("team_id", &team["id"])]);
            main.extend(rows.iter().map(|row| format!("<li>{}</li>", row[column])));
        }
        self.page(200, &(main + &self.offers(&Form::OF_TEAM, team)))
    }

    async fn submit(&self, form: Form, user: &Record, row: &Record) -> Response {
        sleep(Duration::from_millis(1)).await;
        let result = self.write(form, &row["id"]).await;
        if let Ok(id) = &result {
            Handle::current().count(Counter::Note(&note_of(form)).interned(), 1);
            self.after_write(form, id, user, row).await;
        }

        let team = self.teams(&[("id", &row["id"])]).pop().filter(|_| Form::OF_TEAM.contains(&form));
        let next = match &team {
            Some(team) => self.path_of(team),
            None if Form::OF_USER.contains(&form) => "/settings".to_owned(),
            None => "/teams".to_owned(),
        };
        match result {
            Ok(_) => {}
            Err(Denial::Repeated(_)) if self.style.refusal == Refusal::Silent => {}
            Err(Denial::Repeated(message) | Denial::Refused(message)) => {
                let back = self.path_of_form(form, team.as_ref().unwrap_or(row));
                return self.refuse(&error(message), [&next, &back], || self.form_for(form, row));
            }
            Err(Denial::Missing) => return self.page(404, "Not found"),
            Err(Denial::Crashed) => return Response::html(500, "<h1>Server Error (500)</h1>"),
        }

        if self.style.success != Success::Redirect {
            self.remember("flash", r#"<p class="alert alert-success">Done.</p>"#);
        }
        match (self.style.success, team) {
            (Success::Page, Some(team)) => self.team_page(&team),
            (Success::Page, None) => self.overview(user),
            _ => self.redirect(&next),
        }
    }

    /// A success leads to the path `next`, and the form is at `back`.
    pub(super) fn refuse(
        &self,
        message: &str,
        [next, back]: [&str; 2],
        form: impl Fn() -> String,
    ) -> Response {
        self.remember("flash", message);
        match self.style.refusal {
            Refusal::Status422 | Refusal::Silent => self.page(422, &form()),
            Refusal::Page => self.page(200, &form()),
            Refusal::Flash => self.redirect(next),
            Refusal::Back => self.redirect(back),
        }
    }
}
