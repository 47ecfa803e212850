//! The sign-up, the wizard and the login.

use super::pages::error;
use super::style::Entry;
use super::visit::Visit;
use crate::harness::{FakeDatabase, NULL, Record, Response};

pub(super) const ADMIN: &str = "ann";
pub(super) const ADMIN_PASSWORD: &str = "Zq7pw4Kx9v";

pub(super) fn add_user(db: &FakeDatabase, name: &str, email: &str, password: &str) -> String {
    let given = [("username", name), ("email", email), ("password", &hashed(password)), ("settings", "{}")];
    let numbers = ["lock_version", "karma", "online"].map(|column| (column, "0"));
    let unset = ["updated_at", "last_seen_at", "whereabouts"].map(|column| (column, NULL));
    db.insert("users", &[&given[..], &numbers, &unset].concat())
}

fn hashed(password: &str) -> String {
    password.bytes().map(u64::from).fold(0, sim_runtime::rng::mix).to_string()
}

impl Visit<'_> {
    pub(super) fn user(&self) -> Option<Record> {
        match self.style.entry {
            Entry::Open => self.db.find("users", &[]),
            _ => self.db.find("users", &[("id", &self.recall("user")?)]),
        }
    }

    /// Answers a visitor who is not logged in.
    pub(super) fn answer_visitor(&self, route: &[&str]) -> Response {
        let entry = self.style.entry;
        let is_new = entry == Entry::Wizard && self.db.find("users", &[]).is_none();
        let is_open = matches!(entry, Entry::SignUp | Entry::SignUpThenLogin | Entry::Steps);

        match route {
            [_, "install"] if is_new => self.sign_up("Install"),
            _ if is_new => self.redirect("/install"),
            ["GET"] => self.page(200, "<h1>Welcome</h1>"),
            [_, "register"] if entry == Entry::Steps => self.begin_sign_up(),
            [_, "register"] if is_open => self.sign_up("Sign up"),
            [_, "finish"] if self.recall("email").is_some() => self.sign_up("Finish"),
            [_, "login"] => self.log_in(),
            [_, "teams" | "settings", ..] => self.redirect("/login"),
            _ => self.page(404, "Not found"),
        }
    }

    /// Shows a form, with the `message` if it was just sent.
    fn ask(&self, fields: &str, button: &str, message: &str) -> Response {
        let form = || self.form(&self.path(), fields, button);
        match self.request.method.as_str() {
            "POST" => self.refuse(&error(message), [&self.path(), &self.path()], form),
            _ => self.page(200, &form()),
        }
    }

    fn begin_sign_up(&self) -> Response {
        if !self.sent("email").contains('@') {
            return self.ask(&self.input("email", "email", ""), "Continue", "Enter a valid address.");
        }
        self.remember("email", &self.sent("email"));
        self.redirect("/finish")
    }

    fn sign_up(&self, button: &str) -> Response {
        let [name, password, again] =
            ["username", "password", "password_confirmation"].map(|it| self.sent(it));
        let email = self.recall("email").unwrap_or_else(|| self.sent("email"));
        let is_valid = !name.is_empty() && email.contains('@') && password.len() >= 8 && password == again;
        let is_taken = self.db.find("users", &[("username", &name)]).is_some();

        if !is_valid || is_taken {
            let mut fields = self.input("text", "username", "");
            fields.extend(self.recall("email").is_none().then(|| self.input("email", "email", "")));
            fields.extend(["password", "password_confirmation"].map(|it| self.input("password", it, "")));
            return self.ask(
                &fields,
                button,
                if is_taken { "That name is taken." } else { "Fill in all fields." },
            );
        }

        let id = add_user(&self.db, &name, &email, &password);
        match self.style.entry {
            Entry::SignUpThenLogin | Entry::Wizard => self.redirect("/login"),
            _ => self.admit(&id),
        }
    }

    fn log_in(&self) -> Response {
        let (kind, name) = if self.style.entry == Entry::SignUpThenLogin {
            ("email", "email")
        } else {
            ("text", "username")
        };
        match self
            .db
            .find("users", &[(name, &self.sent(name)), ("password", &hashed(&self.sent("password")))])
        {
            Some(user) => self.admit(&user["id"]),
            None => {
                let fields = self.input(kind, name, "") + &self.input("password", "password", "");
                self.ask(&fields, "Log in", "Wrong name or password.")
            }
        }
    }

    fn admit(&self, id: &str) -> Response {
        self.forget("csrf");
        self.remember("user", id);
        self.redirect("/teams")
    }
}
