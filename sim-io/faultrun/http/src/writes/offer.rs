//! One thing that a page offers to do: a form with one of its buttons, or a link that changes rows.

use std::collections::BTreeSet;

use super::paths::{Ids, is_routing, selects_item};
use crate::client::answer::Answer;
use crate::client::filling::{Filling, is_blank};
use crate::client::form::{Control, Form, Kind};
use crate::client::session::Session;
use crate::plan::markers::has_marker;
use crate::plan::request::{ID, Request};
use crate::plan::{has_word, words_of};

const MOST_BUTTONS: usize = 4;
/// Such a button does nothing, or the same as the first.
const MINOR_BUTTONS: &str = "preview back previous continue another addanother follow";
pub(super) const REMOVING: &str = "delete remove destroy close cancel deactivate leave";

#[derive(Clone)]
pub(super) struct Offer {
    /// The path of its page.
    pub(super) page: String,
    /// That of a link has no controls.
    pub(super) form: Form,
    pub(super) filling: Filling,
    /// It stands in the answer to another form of that page, which asks for a confirmation.
    pub(super) is_second_step: bool,
}

/// Whether `text` has one of the words in `list`, also as two words.
fn has_compound(text: &str, list: &str) -> bool {
    has_word(text, list) || words_of(text).windows(2).any(|pair| has_word(&pair.concat(), list))
}

pub(super) fn is_login(text: &str) -> bool {
    has_compound(text, "login signin logon")
}

pub(super) fn is_logout(text: &str) -> bool {
    has_compound(text, "logout signout logoff")
}

pub(super) fn is_signup(text: &str) -> bool {
    has_compound(text, "signup register registration createaccount accountscreate accountcreate usersnew")
}

/// Whether a request of this `kind` may stop the server, or replace its tables. With an id, it is about one item.
pub(super) fn may_stop_server(kind: &str) -> bool {
    const ALWAYS: &str = "shutdown poweroff quitquitquit pprof heapdump impersonate";
    const WITHOUT_ID: &str = "restart reboot reload halt quit exit stop kill crash abort panic drain maintenance \
        migrate install uninstall restore truncate wipe flush drop vacuum";
    has_compound(kind, ALWAYS) || !kind.contains(ID) && has_word(kind, WITHOUT_ID)
}

/// The path of `link` at this server, which may expect a proxy with TLS in front of it.
pub(super) fn local(session: &Session<'_>, page: &Answer, link: &str) -> Option<String> {
    session.local(page, link.trim_prefix("https:"))
}

impl Offer {
    pub(super) fn all_on(page: &Answer, session: &Session<'_>) -> Vec<Self> {
        let html = page.html();
        let mut offers = Vec::new();

        for form in html.forms.iter().chain(&html.actions).filter(|form| form.is_post) {
            let mut seen = BTreeSet::new();
            let mut buttons = Vec::from_iter(form.buttons().enumerate());
            buttons.retain(|(_, it)| {
                !has_word(&it.name, MINOR_BUTTONS) && seen.insert((&it.name, &it.options, &it.action))
            });

            let targets = buttons.iter().take(MOST_BUTTONS).map(|(button, it)| (*button, it.action.as_ref()));
            for (button, action) in targets.chain(buttons.is_empty().then_some((0, None))) {
                let Some(action) = local(session, page, action.unwrap_or(&form.action)) else { continue };
                let mut offer = Self::new(&page.path, Form { action, ..form.clone() });
                offer.filling.button = button;
                offers.push(offer);
            }
        }
        offers
    }

    pub(super) fn of_link(page: &str, target: &str) -> Self {
        Self::new(page, Form { action: target.to_owned(), ..Form::default() })
    }

    fn new(page: &str, form: Form) -> Self {
        let filling = Filling { edits: true, ..Filling::default() };
        Self { page: page.to_owned(), form, filling, is_second_step: false }
    }

    pub(super) fn request(&self) -> Request {
        let of_form = self.filling.request(&self.page, &self.form).filter(|_| self.form.is_post);
        let request = Request { path: self.form.action.clone(), ..of_form.unwrap_or_default() };
        as_browser(request, &self.page)
    }

    fn button(&self) -> Option<&Control> {
        self.form.buttons().nth(self.filling.button)
    }

    fn hidden(&self) -> impl Iterator<Item = &Control> {
        self.form.controls.iter().filter(|it| it.kind == Kind::Hidden && !it.is_token())
    }

    /// As in `DELETE /teams/{id}`, or `POST /index.php (action=rename)`.
    pub(super) fn name(&self, ids: &Ids) -> String {
        let method = match self.hidden().find(|it| it.name == "_method" && !it.is_empty()) {
            Some(control) => control.value().to_uppercase(),
            None if self.form.is_post => self.form.scripted_method.map_or("POST", |it| it.name()).to_owned(),
            None => "GET".to_owned(),
        };

        let is_choice =
            |it: &&Control| self.filling.button > 0 && !it.name.is_empty() || is_routing(&it.name);
        let pressed = self.button().filter(is_choice).map(|it| (it, it.options.concat()));
        let routes = self.hidden().filter(|it| is_routing(&it.name)).map(|it| (it, it.value().to_owned()));
        let mut details = Vec::from_iter(routes.chain(pressed).map(|(control, value)| {
            let name = without_digits(&control.name);
            if value.is_empty() || ids.is_id(&value) { name } else { format!("{name}={value}") }
        }));

        let name = format!("{method} {}", ids.kind(&self.form.action));
        details.retain(|detail| name.split(['?', '&']).all(|parameter| parameter != detail));
        if details.is_empty() { name } else { format!("{name} ({})", details.join(", ")) }
    }

    /// The names that tell it from other forms with the same action.
    pub(super) fn field_names(&self) -> Vec<String> {
        let visible = self.form.controls.iter().filter(|it| !matches!(it.kind, Kind::Hidden | Kind::Submit));
        let hidden = self
            .hidden()
            .filter(|it| selects_item(&it.name) && !it.name.starts_with(['_']) && it.name != "utf8");
        let names = hidden.chain(visible).chain(self.button()).map(|it| without_digits(&it.name));

        let mut seen = BTreeSet::from([String::new()]);
        names.filter(|name| seen.insert(name.clone())).collect()
    }

    /// Its action, with the ids in its hidden fields as a query.
    pub(super) fn address(&self) -> String {
        let mut request = Request::get(&self.form.action);
        for control in self.hidden().filter(|it| selects_item(&it.name)) {
            if has_word(&control.name, "id pk")
                || has_marker(control.value())
                || control.value().parse::<u32>().is_ok()
            {
                request.add_to_query(&control.name, control.value());
            }
        }
        request.path
    }

    /// Its name and the text of its button.
    pub(super) fn wording(&self) -> String {
        format!("{} {}", self.name(&Ids::default()), self.button().map_or("", |it| &it.label))
    }

    fn passwords(&self) -> Vec<&Control> {
        self.form.controls.iter().filter(|it| it.kind == Kind::Password).collect()
    }

    pub(super) fn has_texts(&self) -> bool {
        self.form.controls.iter().any(|it| it.kind.is_typed() && it.kind != Kind::Password && !it.is_fixed)
    }

    pub(super) fn is_signup(&self) -> bool {
        let is_named = is_signup(&self.wording()) || is_signup(&self.page) && !is_login(&self.wording());
        is_blank(&self.form) && (is_named || self.has_texts() && self.passwords().len() > 1)
    }

    pub(super) fn is_login_or_logout(&self) -> bool {
        let wording = self.wording();
        let is_of_session =
            has_word(&wording, "session") && (self.form.has_password || wording.starts_with("DELETE"));
        is_logout(&wording)
            || !self.is_signup() && (is_login(&wording) || is_of_session && !wording.contains(ID))
    }

    pub(super) fn changes_password(&self) -> bool {
        let is_named = has_word(&self.wording(), "password passwd") && !has_word(&self.wording(), REMOVING);
        is_named && self.form.has_password || !self.has_texts() && self.passwords().len() > 1
    }

    /// Enters the user's `password` where the form asks for it as a confirmation.
    pub(super) fn confirm_with(&mut self, password: &str) {
        let passwords = self.passwords();
        let is_confirmation = |it: &&&Control| {
            let is_needed = !self.has_texts()
                || has_word(&self.wording(), REMOVING)
                || it.is_required && !self.is_signup();
            has_word(&it.name, "current old") || passwords.len() == 1 && is_needed
        };
        let name = passwords.iter().find(is_confirmation).map(|it| it.name.clone());
        self.filling.given.extend(name.map(|name| (name, password.to_owned())));
    }

    /// Takes the tokens and versions from a new copy of its `page`. Returns false if that does not offer it.
    pub(super) fn renew(&mut self, page: &Answer, session: &Session<'_>) -> bool {
        let ids = Ids::default();
        let mut offers = Self::all_on(page, session);
        if !self.form.is_post {
            let targets = page.html().links.iter().filter_map(|link| local(session, page, link));
            offers = targets.map(|target| Self::of_link(&self.page, &target)).collect();
        }

        // The longest common beginning has the same ids, even if a token follows them.
        let address = self.address();
        let likeness = |other: &&Self| {
            let common = other.address().bytes().zip(address.bytes()).take_while(|(a, b)| a == b).count();
            (other.field_names() == self.field_names(), other.address() == address, common)
        };
        let name = self.name(&ids);
        let namesake = offers.iter().rev().filter(|it| it.name(&ids) == name).max_by_key(likeness);
        let Some(new) = namesake.or(offers.first().filter(|_| self.is_second_step)) else { return false };

        if !self.is_second_step {
            self.form.action.clone_from(&new.form.action);
            self.form.headers.clone_from(&new.form.headers);
        }
        let is_renewed = |it: &&mut Control| it.is_token() || it.kind == Kind::Hidden && !self.is_second_step;
        for control in self.form.controls.iter_mut().filter(is_renewed) {
            let namesakes = Vec::from_iter(new.form.controls.iter().filter(|it| it.name == control.name));
            if let [other] = namesakes[..] {
                control.values.clone_from(&other.values);
            }
        }
        true
    }
}

/// `request` with the headers of a browser that shows `page`. The session adds the host to the `Referer`.
pub(super) fn as_browser(mut request: Request, page: &str) -> Request {
    for (name, value) in [("Accept", "text/html,*/*;q=0.8"), ("Referer", page)] {
        if request.headers.iter().all(|(other, _)| other != name) {
            request.headers.push((name.to_owned(), value.to_owned()));
        }
    }
    request
}

fn without_digits(name: &str) -> String {
    name.replace(|it: char| it.is_ascii_digit(), "")
}
