//! What the client enters in a login, a sign-up or an installer. Credentials and the settings of a database are placeholders.

use std::collections::BTreeMap;

use super::roles::{self, Role};
use crate::client::filling::Filling;
use crate::client::form::{Control, Form, Kind};
use crate::discover::variables::{ADMINISTRATORS, OTHER_SYSTEMS};
use crate::plan::access::{EMAIL, OWN_USER, PASSWORD, USER};
use crate::plan::connection::{self, HOST, PORT, SYSTEM, is_about_database};
use crate::plan::markers::marker;
use crate::plan::request::{Field, Values, text_of};
use crate::plan::{has_word, words_of};

const USER_NAMES: &str = "user username userid login loginname uname nick nickname handle account";
const CONSENT: &str = "agree accept term tos consent privacy license licence";
/// The number of the markers in other texts. It also gives the digits of a phone number.
const NUMBER: u64 = 50_123;

/// The texts that stand for one user in the steps.
#[derive(Clone)]
pub(super) struct Entries {
    /// The name for a login. `None` if only the form can tell it.
    pub(super) user: Option<String>,
    pub(super) password: &'static str,
    /// For a form that sets a password.
    pub(super) new_password: &'static str,
    /// The values of all placeholders.
    pub(super) values: Values,
    /// As in `http://web:8000`.
    pub(super) origin: String,
}

fn says(control: &Control, words: &str) -> bool {
    let name = control.short_name().trim_end_matches(|it: char| it.is_ascii_digit());
    has_word(name, words) || has_word(&control.label, words)
}

fn is_email(control: &Control) -> bool {
    let is_named = has_word(control.short_name(), "email mail emailaddress email1 email2");
    let is_labelled = has_word(&control.label, "email mail") && !has_word(&control.label, "username name or");
    control.kind == Kind::Email || control.kind == Kind::Text && (is_named || is_labelled)
}

/// The name of a user that `form` shows, and does not let anybody change.
pub(super) fn fixed_user(form: &Form) -> Option<String> {
    let is_user = |it: &&Control| it.is_fixed && !it.is_empty() && says(it, USER_NAMES);
    form.controls.iter().find(is_user).map(|it| it.value().to_owned())
}

impl Entries {
    pub(super) fn new(values: Values, origin: String) -> Self {
        let user = (values[USER] != "").then(|| USER.to_owned());
        Self { user, password: PASSWORD, new_password: PASSWORD, values, origin }
    }

    pub(super) fn filling(&self, form: &Form, role: Role) -> Filling {
        let given = if role == Role::Login { self.for_login(form) } else { self.for_creation(form, role) };
        Filling { number: NUMBER, button: roles::button(form, role), given, ..Filling::default() }
    }

    fn for_login(&self, form: &Form) -> BTreeMap<String, String> {
        let (passwords, texts): (Vec<_>, Vec<_>) =
            roles::typed(form).partition(|it| it.kind == Kind::Password);
        let name = texts.into_iter().min_by_key(|it| !is_email(it) && !says(it, USER_NAMES));

        let user = |control: &Control| match &self.user {
            Some(_) if is_email(control) => EMAIL.to_owned(),
            Some(user) => user.clone(),
            None if !control.is_empty() => control.value().to_owned(),
            None if has_word(&control.placeholder, ADMINISTRATORS) && !control.placeholder.contains(' ') => {
                control.placeholder.clone()
            }
            None => "admin".to_owned(),
        };
        let password = passwords.first().map(|it| (it.name.clone(), self.password.to_owned()));
        name.map(|it| (it.name.clone(), user(it))).into_iter().chain(password).collect()
    }

    fn for_creation(&self, form: &Form, role: Role) -> BTreeMap<String, String> {
        let names_database = |it: &Control| is_about_database(&it.name) || is_about_database(&it.label);
        let has_part = |part| roles::typed(form).any(|it| connection::part_of(&it.name) == Some(part));
        // On a page of its own, the fields of the database are simply `user` and `password`.
        let is_all_database = has_part(HOST)
            && is_about_database(&form.text)
            && roles::count_passwords(form) < 2
            && !form.controls.iter().any(|it| is_email(it) || says(it, ADMINISTRATORS));

        let entry = |control: &Control| {
            let value = if role == Role::Installer && (is_all_database || names_database(control)) {
                self.for_database(control, has_part(PORT))
            } else {
                self.for_account(control, role)
            };
            Some((control.name.clone(), value?))
        };
        let is_open = |it: &&Control| !it.is_fixed && !matches!(it.kind, Kind::Hidden | Kind::Submit);
        form.controls.iter().filter(is_open).filter_map(entry).collect()
    }

    fn for_database(&self, control: &Control, has_port: bool) -> Option<String> {
        if !control.kind.is_typed() {
            // Without a database in the environment, only an embedded one can work.
            let Some(system) = self.values.get(SYSTEM).map(|it| it.as_str()) else {
                let embedded = control.options.iter().find(|it| it.to_lowercase().contains("sqlite"));
                return embedded.filter(|_| control.is_empty()).cloned();
            };
            return control
                .values
                .iter()
                .chain(&control.options)
                .find(|it| connection::system_of(it) == system)
                .cloned();
        }
        let lacks_port = || self.values.contains_key(PORT) && !text_of(&self.values[HOST]).contains(':');
        match connection::part_of(&control.name).filter(|part| self.values.contains_key(*part)) {
            Some(HOST) if !has_port && control.value().contains(':') && lacks_port() => {
                Some(format!("{HOST}:{PORT}"))
            }
            Some(part) => Some(part.to_owned()),
            None => unchanged(control),
        }
    }

    fn for_account(&self, control: &Control, role: Role) -> Option<String> {
        let is_old =
            || words_of(&control.name).iter().any(|it| it.starts_with("old") || it.starts_with("current"));
        let value = match control.kind {
            Kind::Checkbox if says(control, CONSENT) => control.options.first()?,
            Kind::Choice if says(control, "role") => {
                control.options.iter().find(|it| has_word(it, ADMINISTRATORS))?
            }
            kind if !kind.is_typed() => return None,
            _ if has_word(&control.name, OTHER_SYSTEMS) || says(control, "invite invitation referral") => {
                return unchanged(control);
            }
            Kind::Password if is_old() || says(control, "old current") => self.password,
            Kind::Password => self.new_password,
            _ if is_email(control) => EMAIL,
            // An installer may propose the user under which the server runs.
            Kind::Text if says(control, USER_NAMES) && !says(control, "run") => USER,
            _ if role == Role::Installer && control.is_empty() && says(control, "url") => &self.origin,
            _ => return None,
        };
        Some(value.to_owned())
    }
}

fn unchanged(control: &Control) -> Option<String> {
    (!control.is_required).then(|| control.value().to_owned())
}

/// The fields that `filling` changes. A later run takes the others from its own copy of `form`, with its own tokens.
pub(super) fn changed_fields(form: &Form, filling: &Filling, role: Role) -> Vec<Field> {
    let untouched = form.fields();
    let is_typed = |field: &Field| roles::typed(form).any(|it| it.name == field.name);
    let mut fields = filling.fields(form);
    fields.retain(|it| {
        !untouched.contains(it)
            && (role != Role::Login || filling.given.contains_key(&it.name) || !is_typed(it))
    });
    fields.dedup();

    // A marker in the name of the user or the site would be on every page.
    fields.iter_mut().for_each(|it| it.value = it.value.replace(&marker(NUMBER), OWN_USER));
    if roles::count_passwords(form) == 3 && role == Role::SignUp {
        // The first of three is the old one, whatever its name.
        let first = roles::typed(form).find(|it| it.kind == Kind::Password);
        let old = fields.iter_mut().filter(|field| first.is_some_and(|it| it.name == field.name));
        old.for_each(|field| PASSWORD.clone_into(&mut field.value));
    }
    fields
}
