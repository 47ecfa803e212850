//! Tells by its words and its controls what a form or a link is for.

use crate::client::answer::Answer;
use crate::client::call::Call;
use crate::client::form::{Control, Form, Kind};
use crate::plan::{has_word, may_harm, words_of};

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Role {
    Login,
    SignUp,
    Installer,
}

/// Each stands for one word or several in a row.
const PHRASES: [(Role, &str); 3] = [
    (
        Role::SignUp,
        "signup register registration join createaccount createanaccount accountcreate accountscreate newaccount \
         accountnew accountsnew usersnew registrieren inscription registro",
    ),
    (Role::Login, "login signin logon sessionnew sessionsnew anmelden connexion"),
    (Role::Installer, "install installer installation setup wizard onboarding firstrun"),
];
/// The words of a button or a link that leads to the next step.
pub(super) const ONWARD: &str =
    "next continue proceed start started begin go install finish complete accept agree";
const BACKWARD: &str = "back previous prev cancel decline disagree test reset forgot resend";

/// The role that `text` names. Other paths in a query do not count, as in `?next=/login`.
pub(super) fn named(text: &str) -> Option<Role> {
    let (path, query) = text.split_once('?').unwrap_or((text, ""));
    let parameters = query.split('&').filter(|it| !it.contains('/') && !it.to_lowercase().contains("%2f"));
    let words = Vec::from_iter([path].into_iter().chain(parameters).flat_map(words_of));
    let phrases = Vec::from_iter((1..=3).flat_map(|count| words.windows(count)).map(<[String]>::concat));

    let is_named = |list: &str| list.split(' ').any(|known| phrases.iter().any(|it| it == known));
    PHRASES.iter().find(|(_, list)| is_named(list)).map(|(role, _)| *role)
}

pub(crate) fn names_sign_up(path: &str) -> bool {
    named(path) == Some(Role::SignUp)
}

/// The controls in which a user types.
pub(super) fn typed(form: &Form) -> impl Iterator<Item = &Control> {
    form.controls.iter().filter(|it| it.kind.is_typed() && !it.is_fixed && !it.name.is_empty())
}

pub(super) fn count_passwords(form: &Form) -> usize {
    form.controls.iter().filter(|it| it.kind == Kind::Password).count()
}

/// The position of the button that leads on.
pub(super) fn button(form: &Form, role: Role) -> usize {
    let rank = |it: &Control| {
        (has_word(&it.label, BACKWARD), named(&it.label) != Some(role), !has_word(&it.label, ONWARD))
    };
    form.buttons().enumerate().min_by_key(|(_, it)| rank(it)).map_or(0, |(position, _)| position)
}

/// The role that the form itself names, or else its page.
pub(super) fn stated(page: &Answer, form: &Form) -> Option<Role> {
    let label = form.buttons().find_map(|it| named(&it.label));
    label.or_else(|| named(&form.action)).or_else(|| named(&page.path))
}

/// Whether `form` has a password, and is a login or a sign-up as `role` says.
fn has_role(page: &Answer, form: &Form, role: Role) -> bool {
    // A paste or a shared link can have a password too.
    let has_contents =
        form.controls.iter().any(|it| matches!(it.kind, Kind::TextArea | Kind::File | Kind::Url));
    match stated(page, form).or_else(|| named(page.title()?)) {
        _ if !form.has_password => false,
        _ if count_passwords(form) > 1 => role == Role::SignUp,
        _ if form.buttons().any(|it| named(&it.label) == Some(role)) => true,
        Some(Role::Login) => role == Role::Login,
        Some(_) => role == Role::SignUp,
        None if has_contents => false,
        None if form.buttons().any(|it| has_word(&it.label, "create")) => role == Role::SignUp,
        None => role == Role::Login && typed(form).count() <= 2,
    }
}

/// The position of the form with a password that has this `role`.
pub(super) fn with_password(page: &Answer, role: Role) -> Option<usize> {
    page.html().forms.iter().position(|form| form.is_post && has_role(page, form, role))
}

/// The position of the form that continues a sequence of this `role`, among those for a language, a newsletter and so on.
pub(super) fn next_form(page: &Answer, role: Role) -> Option<usize> {
    const ASIDE: &str =
        "search newsletter subscribe setlang i18n theme cookie oauth oauth2 sso forgot resend";
    let is_possible = |form: &Form| {
        let is_login = stated(page, form) == Some(Role::Login) && count_passwords(form) < 2;
        let only_leaves = form.buttons().nth(button(form, role)).is_some_and(|it| may_harm(&it.label));
        let fits_role = match role {
            Role::Login => !form.has_password && typed(form).count() == 1,
            Role::SignUp | Role::Installer => !is_login,
        };
        form.is_post && fits_role && !only_leaves && !may_harm(&form.action) && !has_word(&form.action, ASIDE)
    };
    let rank = |form: &Form| {
        let leads_on = form.buttons().any(|it| has_word(&it.label, ONWARD));
        let stays = page.path.contains(&form.action) || named(&form.action) == Some(role);
        let has_language = form
            .controls
            .iter()
            .any(|it| it.kind == Kind::Choice && has_word(&it.name, "lang language locale"));
        (form.has_password, stays, leads_on, typed(form).count(), !has_language)
    };

    let possible = page.html().forms.iter().enumerate().rev().filter(|(_, form)| is_possible(form));
    with_password(page, role).or(possible.max_by_key(|(_, form)| rank(form)).map(|(position, _)| position))
}

/// Whether a user must complete `page` after a sign-up or a login: a new password, terms, or first settings.
pub(super) fn is_demand(page: &Answer) -> bool {
    let Some(form) = next_form(page, Role::SignUp).map(|it| &page.html().forms[it]) else { return false };
    let is_about_password =
        has_word(&page.path, "password passwd pwd") || has_word(page.title().unwrap_or_default(), "password");
    let has_only_passwords = form.has_password && typed(form).all(|it| it.kind == Kind::Password);

    matches!(named(&page.path), Some(Role::SignUp | Role::Installer))
        || has_word(&page.path, "term tos consent agreement")
        || form.has_password && is_about_password
        || has_only_passwords && has_word(&form.text, "must expired temporary")
}

pub(crate) fn is_installer(root: &Call) -> bool {
    let is_named = |text: &str| named(text) == Some(Role::Installer);
    root.success().is_some_and(|page| {
        let forms = &page.html().forms;
        is_named(&page.path)
            || forms.iter().any(|form| form.is_post && is_named(&form.action))
            || !forms.is_empty() && page.title().is_some_and(is_named)
    })
}
