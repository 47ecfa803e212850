//! Goes through the pages of a login, a sign-up or an installer, and records the steps with which later runs repeat that.

use super::entries::{self, Entries};
use super::pages::lasting_path;
use super::roles::{self, ONWARD, Role, is_installer};
use crate::client::answer::Answer;
use crate::client::call::Call;
use crate::client::filling::Style;
use crate::client::form::{Control, Form, Kind};
use crate::client::masks::MASK;
use crate::client::session::Session;
use crate::client::setup;
use crate::plan::request::{Body, FormChoice, Method, Request};
use crate::plan::{has_word, may_harm};

const MOST_STEPS: usize = 12;
/// Of one form that is refused. A login has none.
const MOST_CORRECTIONS: usize = 2;

pub(super) struct Walk {
    pub(super) steps: Vec<Request>,
    /// The last request, with the page to which it has led.
    pub(super) last: Call,
    /// Whether the last step seems to be refused. Some sites also show their form again after a success.
    pub(super) is_refused: bool,
    /// The name that a form has given to the user.
    pub(super) fixed_user: Option<String>,
}

/// Whether one of the `steps` has a field with this `value`.
pub(super) fn sends(steps: &[Request], value: &str) -> bool {
    steps
        .iter()
        .any(|it| matches!(&it.body, Body::Form { fields, .. } if fields.iter().any(|it| it.value == value)))
}

/// Begins at the page of `first`.
pub(super) async fn run(session: &Session<'_>, first: Call, role: Role, entries: &Entries) -> Walk {
    let mut walk = Walk { steps: Vec::new(), last: first, is_refused: false, fixed_user: None };
    while walk.steps.len() < MOST_STEPS && !walk.is_refused {
        let Some(page) = walk.last.answer().filter(|page| page.may_have_form()) else { break };
        let is_complete = match role {
            _ if walk.steps.is_empty() => false,
            Role::Login => sends(&walk.steps, entries.password) || !page.html().asks_for_password(),
            Role::SignUp => {
                sends(&walk.steps, entries.new_password) && !roles::is_demand(page) || page.path == "/"
            }
            Role::Installer => !is_installer(&walk.last) && !is_installer(&session.get("/").await),
        };
        if is_complete {
            break;
        }

        let is_allowed = |position: &usize| {
            let action = &page.html().forms[*position].action;
            !session.local(page, action).is_some_and(|path| session.skips(&path))
        };
        if let Some(position) = roles::next_form(page, role).filter(is_allowed) {
            walk.submit(session, position, role, entries).await;
        } else if role == Role::Installer
            && let Some(link) = onward_link(session, page, &walk.steps)
        {
            walk.last = session.send_without_login(&link).await;
            walk.steps.push(link);
        } else {
            break;
        }
    }
    walk
}

impl Walk {
    /// Submits the form at this `position` on the last page.
    async fn submit(&mut self, session: &Session<'_>, position: usize, role: Role, entries: &Entries) {
        let Some(page) = self.last.answer() else { return };
        let form = page.html().forms[position].clone();
        let is_link = self.last.shown.method == Method::Get;
        let path = if is_link { lasting_path(&self.last) } else { &page.path }.to_owned();
        let target = session.local(page, &form.action);
        self.fixed_user = self.fixed_user.take().or_else(|| entries::fixed_user(&form));

        let mut filling = entries.filling(&form, role);
        for corrections in 0.. {
            let fields = entries::changed_fields(&form, &filling, role);
            let body = Body::Form { fields: fields.clone(), is_multipart: false };
            let choice = FormChoice { position: position as u16, button: filling.button as u16 };
            let step = Request { form: Some(choice), ..Request::new(Method::Submit, &path, body) };

            // The page at hand has the tokens that are valid now.
            let here =
                self.last.answer().filter(|it| it.html().forms.iter().any(|it| it.names == form.names));
            let request =
                Request { path: here.map_or(&path, |it| &it.path).clone(), ..step.filled(&entries.values) };
            self.last = match role {
                Role::Login => session.send_step(here, &request).await,
                Role::SignUp | Role::Installer => setup::send_unhurried(session, here, &request).await,
            };
            mask_passwords(&form, &mut self.last);

            let is_again = |page: &Answer| {
                let has_target = |it: &Form| {
                    it.action == form.action && page.path == request.path
                        || session.local(page, &it.action) == target
                };
                page.html().forms.iter().any(|it| has_target(it) && is_same(&form, it))
            };
            // The page that follows a login often does not exist.
            let is_error = |page: &Answer| {
                page.status >= 400 && (page.status != 404 || page.path == self.last.shown.path)
            };
            self.is_refused = self.last.answer().is_none_or(|page| is_error(page) || is_again(page));

            let may_correct = self.is_refused && role != Role::Login && corrections < MOST_CORRECTIONS;
            if let Some(refusal) = self.last.answer().filter(|it| may_correct && it.status < 500)
                && !filling.correct(&form, refusal)
                && (role == Role::Installer
                    || !refusal.is_success()
                    || has_word(&refusal.html().text, "required missing fill blank empty"))
            {
                filling.style = Style::All;
            }
            if entries::changed_fields(&form, &filling, role) == fields {
                return self.steps.push(step);
            }
        }
    }
}

/// The pages of an installer can differ only in a hidden number, or in their text.
fn is_same(one: &Form, other: &Form) -> bool {
    let is_visible = |it: &&Control| !matches!(it.kind, Kind::Hidden | Kind::Submit) && !it.is_fixed;
    let names =
        |form: &Form| Vec::from_iter(form.controls.iter().filter(is_visible).map(|it| it.name.clone()));
    let step =
        |form: &Form| form.controls.iter().find(|it| has_word(&it.name, "step")).map(|it| it.values.clone());
    names(one) == names(other)
        && step(one) == step(other)
        && (!names(one).is_empty() || one.text == other.text)
}

/// Reports know a secret by the name of its field, which may be any.
fn mask_passwords(form: &Form, call: &mut Call) {
    let Body::Form { fields, .. } = &mut call.shown.body else { return };
    for field in fields {
        if form.controls.iter().any(|it| it.kind == Kind::Password && it.name == field.name) {
            MASK.clone_into(&mut field.value);
        }
    }
}

/// A link, or a form with the method `GET`, that leads to the next page and is none of the `steps`.
fn onward_link(session: &Session<'_>, page: &Answer, steps: &[Request]) -> Option<Request> {
    let html = page.html();
    let links = html.links.iter().zip(&html.link_texts).filter(|(_, text)| has_word(text, ONWARD));
    let links = links.filter_map(|(link, _)| Some(Request::get(&session.local(page, link)?)));

    // A form that has only a button leads on in any language.
    let is_bare = |form: &Form| form.controls.iter().all(|it| matches!(it.kind, Kind::Hidden | Kind::Submit));
    let leads_on = |form: &Form| is_bare(form) || form.buttons().any(|it| has_word(&it.label, ONWARD));
    let forms = html.forms.iter().filter(|it| !it.is_post && leads_on(it));
    let forms = forms.filter_map(|form| {
        let mut request = Request::get(session.local(page, &form.action)?.split('?').next()?);
        form.fields().iter().for_each(|field| request.add_to_query(&field.name, &field.value));
        Some(request)
    });
    forms.chain(links).find(|it| {
        it.path != page.path && !steps.contains(it) && !may_harm(&it.path) && !session.skips(&it.path)
    })
}
