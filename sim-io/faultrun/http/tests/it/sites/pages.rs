//! The addresses and the HTML of the site. All other modules use paths such as `/teams/1/edit`, whatever the style.

use serde_json::Value;

use super::site::Form;
use super::style::{Control, Entry, Guard, Ids, Labels, Layout, Paths};
use super::visit::Visit;
use crate::harness::{Record, Response};

/// The parameters that stand for the segments of a path.
const PARAMETERS: [&str; 3] = ["page", "id", "do"];

impl Visit<'_> {
    fn url(&self, path: &str) -> String {
        if self.style.paths != Paths::Query {
            return path.to_owned();
        }
        let named = path.split('/').skip(1).enumerate().map(|(place, segment)| {
            let is_verb = Form::all().any(|form| form.word() == segment);
            format!("{}={segment}", PARAMETERS[if is_verb { 2 } else { place }])
        });
        format!("/index.php?{}", Vec::from_iter(named).join("&"))
    }

    /// The path that the request means.
    pub(super) fn path(&self) -> String {
        let path = &self.request.path;
        match (self.style.paths, self.request.field("_method").as_str()) {
            (Paths::Query, _) if path == "/index.php" || path == "/" => {
                let segments = PARAMETERS.iter().filter_map(|name| self.request.query.get(*name).cloned());
                format!("/{}", Vec::from_iter(segments).join("/"))
            }
            (Paths::Query, _) => "/missing".to_owned(),
            (Paths::Resources, "patch") => format!("{path}/edit"),
            (Paths::Resources, "delete") => format!("{path}/delete"),
            (Paths::Resources, _) if self.request.method == "POST" && path == "/teams" => {
                "/teams/new".to_owned()
            }
            _ => path.clone(),
        }
    }

    /// The column by which a path names a team.
    pub(super) fn path_column(&self) -> &'static str {
        if self.style.ids == Ids::Slug { "slug" } else { "id" }
    }

    pub(super) fn path_of(&self, team: &Record) -> String {
        format!("/teams/{}", team[self.path_column()])
    }

    pub(super) fn redirect(&self, path: &str) -> Response {
        Response::redirect(&self.url(path))
    }

    pub(super) fn link(&self, path: &str, text: &str) -> String {
        format!(r#"<a href="{}">{text}</a> "#, self.url(path).replace('&', "&amp;"))
    }

    pub(super) fn page(&self, status: u16, main: &str) -> Response {
        let inner = || self.link("/teams", "Teams") + &self.link("/settings", "Settings");
        let menu = match self.style.entry {
            Entry::Open => inner(),
            _ if self.recall("user").is_some() => inner() + &self.form("/logout", "", "Log out"),
            Entry::Wizard | Entry::Environment => self.link("/login", "Log in"),
            _ => self.link("/login", "Log in") + &self.link("/register", "Sign up"),
        };
        let flash = self.forget("flash").unwrap_or_default();
        Response::html(status, &format!("<!DOCTYPE html><title>Teams</title><nav>{menu}</nav>{flash}{main}"))
    }

    pub(super) fn input(&self, kind: &str, name: &str, value: &str) -> String {
        format!(r#"<input type="{kind}" name="{}" value="{value}">"#, self.field_name(name))
    }

    pub(super) fn form(&self, path: &str, fields: &str, button: &str) -> String {
        let hidden =
            |name: &str, value: &str| format!(r#"<input type="hidden" name="{name}" value="{value}">"#);
        let (target, method) = match path.rsplit_once('/').filter(|_| self.style.paths == Paths::Resources) {
            Some((teams, "new")) => (teams, String::new()),
            Some((team, "edit")) => (team, hidden("_method", "patch")),
            Some((team, "delete")) => (team, hidden("_method", "delete")),
            _ => (path, String::new()),
        };

        let is_implied = self.style.layout == Layout::OwnPages && target == self.path();
        let action = if is_implied { String::new() } else { format!(r#" action="{}""#, self.url(target)) };
        let token = self.token(path).map(|token| hidden(self.token_name(), &token)).unwrap_or_default();
        format!(r#"<form method="post"{action}>{method}{token}{fields}<button>{button}</button></form>"#)
    }

    /// `row` is the team, or else the user.
    pub(super) fn form_for(&self, form: Form, row: &Record) -> String {
        let area =
            |name, text: &str| format!(r#"<textarea name="{}">{text}</textarea>"#, self.field_name(name));
        let mut fields = match form {
            Form::Create => self.input("text", "name", "") + &area("description", ""),
            Form::Edit => {
                self.input("text", "name", &row["name"]) + &area("description", &row["description"])
            }
            Form::Listing => self.control(&row["listing"]),
            Form::Invite => self.input("email", "email", ""),
            Form::Comment => area("body", ""),
            Form::Order | Form::Redeem | Form::Delete => String::new(),
            Form::Signature | Form::Greeting => {
                let settings: Value = serde_json::from_str(&row["settings"]).unwrap();
                self.input("text", form.word(), settings[form.word()].as_str().unwrap_or_default())
            }
        };

        if self.style.labels != Labels::None && form == Form::Edit {
            let labels = self.db.select("labels", &[("team_id", &row["id"])]);
            fields += &self.input(
                "text",
                "labels",
                &Vec::from_iter(labels.iter().map(|it| &*it["name"])).join(","),
            );
        }
        if self.has_version_field(form) {
            fields += &self.input("hidden", "lock_version", &row["lock_version"]);
        }
        let button = if fields.is_empty() { form.word() } else { "Save" };
        self.form(&self.path_of_form(form, row), &fields, button)
    }

    pub(super) fn has_version_field(&self, form: Form) -> bool {
        let is_update = matches!(form, Form::Edit | Form::Listing | Form::Signature | Form::Greeting);
        is_update && self.style.guard == Guard::VersionInForm && self.site.defect_of(form).is_none()
    }

    pub(super) fn path_of_form(&self, form: Form, row: &Record) -> String {
        match form {
            Form::Create => "/teams/new".to_owned(),
            Form::Signature | Form::Greeting => format!("/settings/{}", form.word()),
            _ => format!("{}/{}", self.path_of(row), form.word()),
        }
    }

    fn control(&self, value: &str) -> String {
        let name = self.field_name("listing");
        match self.style.control {
            Control::Text => self.input("text", "listing", value),
            Control::Number => self.input("number", "listing", value),
            Control::Checkbox => {
                format!(
                    r#"<input type="checkbox" name="{name}"{}>"#,
                    if value == "true" { " checked" } else { "" }
                )
            }
            Control::Select => {
                let option =
                    |it| format!("<option{}>{it}</option>", if it == value { " selected" } else { "" });
                format!(
                    r#"<select name="{name}">{}</select>"#,
                    ["private", "internal", "public"].map(option).concat()
                )
            }
        }
    }

    /// The `forms` about `row`, or the links to them. An action that is used up is not offered.
    pub(super) fn offers(&self, forms: &[Form], row: &Record) -> String {
        let offer = |form: &Form| match self.style.layout {
            Layout::TeamPage => self.form_for(*form, row),
            Layout::OwnPages => self.link(&self.path_of_form(*form, row), form.word()),
        };
        forms
            .iter()
            .filter(|form| self.site.has(**form) && !self.is_used_up(**form, row))
            .map(offer)
            .collect()
    }
}

pub(super) fn error(message: &str) -> String {
    format!(r#"<p class="alert alert-danger">{message}</p>"#)
}
