//! Fills a form as a user would, and corrects the fields that a refusal names.
//!
//! Invariant: one filling gives the same values for each copy of a form, apart from those that the page has set.

use std::collections::BTreeMap;

use super::answer::Answer;
use super::form::{Control, Form, Kind};
use super::html::resolve;
use super::proposals::{self, asks_for_copy, is_free_text, kind_of};
use crate::plan::request::{Body, Field, Method, Request};
use crate::plan::{has_word, words_of};

/// Fields with these words identify an item. They are often unique, and part of its paths.
pub(crate) const IDENTIFYING: &str =
    "slug identifier username login handle key code email mail subdomain sku";
/// Servers require these, also where the page does not say so.
const USUALLY_REQUIRED: &str = "name title subject body content text amount quantity";
const CONSENT: &str = "confirm confirmation agree accept term tos consent sure privacy understand";

#[derive(Copy, Clone, PartialEq, Eq, Default, Debug)]
pub(crate) enum Style {
    /// The empty controls that seem to be required.
    #[default]
    Required,
    /// All empty texts and choices.
    All,
    /// The required ones, and the empty hidden fields, which scripts may set.
    Scripted,
    /// The required ones. Each choice gets another option, and each checkbox is set.
    OtherChoices,
}

impl Style {
    pub(crate) const ALL: [Self; 4] = [Self::Required, Self::All, Self::Scripted, Self::OtherChoices];
}

#[derive(Clone, Default, Debug)]
pub(crate) struct Filling {
    pub(crate) style: Style,
    /// That of the marker in its texts. It has at most five digits.
    pub(crate) number: u64,
    /// Its position among the buttons of the form.
    pub(crate) button: usize,
    /// Whether one control changes even if the page has filled it, as in an edit.
    pub(crate) edits: bool,
    /// The caller's own values, by the name of their control.
    pub(crate) given: BTreeMap<String, String>,
    /// For the name of each control that was refused, the position of its next proposal.
    pub(crate) corrections: BTreeMap<String, usize>,
}

impl Filling {
    /// The request of `form`, which stands on the page at `page`. `None` if its action is not HTTP.
    pub(crate) fn request(&self, page: &str, form: &Form) -> Option<Request> {
        let action =
            form.buttons().nth(self.button).and_then(|it| it.action.as_ref()).unwrap_or(&form.action);
        let (_, path) = resolve(page, action.trim_prefix("https:"))?;

        let body = Body::Form { fields: self.fields(form), is_multipart: form.is_multipart };
        let request = Request::new(form.scripted_method.unwrap_or(Method::Post), &path, body);
        Some(Request { headers: form.headers.clone(), ..request })
    }

    pub(crate) fn fields(&self, form: &Form) -> Vec<Field> {
        let chosen = self.chosen(form);
        form.fields_with(self.button, |position, control| {
            if let Some(value) = self.given.get(&control.name) {
                return vec![value.clone()];
            }
            match chosen[position] {
                Some(0) if control.kind == Kind::Checkbox && !control.is_empty() => Vec::new(),
                Some(rank) => {
                    let proposal = proposals::for_control(form, control, self.number).into_iter().nth(rank);
                    proposal.map_or_else(|| control.values.clone(), |value| vec![value])
                }
                None => control.values.clone(),
            }
        })
    }

    /// Takes other values for the controls of `form` that the `refusal` marks or names. Returns whether a value has changed.
    pub(crate) fn correct(&mut self, form: &Form, refusal: &Answer) -> bool {
        /// An answer of at most this length is all about the error.
        const SHORT_BYTES: usize = 400;

        let sent = self.fields(form);
        let html = refusal.html();
        let again = html.form_with(&sent);
        let message = match again {
            _ if !refusal.is_markup() => &refusal.text,
            None if html.text.len() <= SHORT_BYTES && refusal.status >= 400 => &html.text,
            _ => &html.errors,
        };

        let spaced = |text: &str| format!(" {} ", words_of(text).join(" "));
        let message = spaced(message);
        let is_named = |name: &str| !words_of(name).is_empty() && message.contains(&spaced(name));
        let marked = Vec::from_iter(again.iter().flat_map(|it| &it.controls).filter(|it| it.is_invalid));

        for (control, rank) in form.controls.iter().zip(self.chosen(form)) {
            let is_refused = marked.iter().any(|it| it.name == control.name)
                || is_named(&control.label)
                || is_named(control.short_name().trim_end_matches("_ids").trim_end_matches("_id"))
                || asks_for_copy(control);
            if is_refused && is_open(form, control) {
                let next = rank.map_or(0, |rank| rank + 1);
                let mut later = proposals::for_control(form, control, self.number).into_iter().skip(next);
                // A control that was empty may only be missing, whatever the message says about others.
                let skipped =
                    later.position(|value| rank.is_some() && proposals::is_asked_for(&value, &message));
                self.corrections.insert(control.name.clone(), next + skipped.unwrap_or(0));
            }
        }
        self.fields(form) != sent
    }

    /// Whether a browser lets its user send these values.
    pub(crate) fn is_possible_in_browser(&self, form: &Form) -> bool {
        let sent = self.fields(form);
        let is_sent =
            |control: &Control| sent.iter().any(|it| it.name == control.name && !it.value.is_empty());

        form.controls.iter().zip(self.chosen(form)).all(|(control, rank)| match control.kind {
            // A browser sends an empty part for no file, and its user chooses one of a fitting type.
            Kind::File => false,
            Kind::Choice if control.options.is_empty() => false,
            Kind::Submit => true,
            _ if control.is_required && !is_sent(control) => false,
            Kind::Text | Kind::TextArea | Kind::Choice | Kind::Checkbox | Kind::Password => true,
            // Later proposals are for servers that expect another format than the type of the control.
            _ => rank.is_none_or(|rank| rank == 0),
        })
    }

    /// For each control that changes, the position of its proposal.
    fn chosen(&self, form: &Form) -> Vec<Option<usize>> {
        let edited = edited_control(form).filter(|_| self.edits);
        let is_blank = is_blank(form);

        let choose = |(position, control): (usize, &Control)| match self.corrections.get(&control.name) {
            _ if !is_open(form, control) => None,
            Some(rank) => Some(*rank),
            None => (edited == Some(position) || self.fills(control, is_blank)).then_some(0),
        };
        form.controls.iter().enumerate().map(choose).collect()
    }

    fn fills(&self, control: &Control, is_blank: bool) -> bool {
        let is_named = |words| has_word(control.short_name(), words);
        match control.kind {
            Kind::Choice if self.style == Style::OtherChoices => true,
            _ if !control.is_empty() => false,
            _ if control.is_required || asks_for_copy(control) => true,
            Kind::Hidden => self.style == Style::Scripted,
            Kind::Choice if control.options.is_empty() => self.style == Style::Scripted,
            Kind::Checkbox => {
                is_named(CONSENT)
                    || self.style == Style::OtherChoices
                    || self.style == Style::All && is_blank && control.name.ends_with("[]")
            }
            Kind::Password => is_blank,
            _ if self.style == Style::All => true,
            kind => kind.is_typed() && is_blank && (is_named(IDENTIFYING) || is_named(USUALLY_REQUIRED)),
        }
    }
}

/// Whether the page has filled no text of `form`, as when it creates an item.
pub(crate) fn is_blank(form: &Form) -> bool {
    let is_text = |it: &&Control| is_free_text(it) || it.kind.is_typed() && kind_of(it) == Kind::Email;
    form.controls.iter().filter(|it| !it.is_fixed).filter(is_text).all(Control::is_empty)
}

/// Whether `form` has an empty hidden field, which only a script can fill.
pub(crate) fn has_scripted_value(form: &Form) -> bool {
    form.controls.iter().any(|control| control.kind == Kind::Hidden && is_open(form, control))
}

/// Whether a user or a script may change `control`. Of several with one name, that is the first visible one.
fn is_open(form: &Form, control: &Control) -> bool {
    let first = form.controls.iter().find(|it| it.name == control.name && it.kind != Kind::Hidden);
    match control.kind {
        Kind::Submit => false,
        Kind::Hidden => {
            let is_target = has_word(&control.name, "next redirect return back referer method");
            first.is_none() && control.is_empty() && !control.is_token() && !is_target
        }
        _ => !control.is_fixed && first.is_some_and(|it| std::ptr::eq(it, control)),
    }
}

/// The position of the control that an edit changes. The paths of its item should stay valid.
fn edited_control(form: &Form) -> Option<usize> {
    let rank = |control: &Control| match control.kind {
        Kind::Hidden | Kind::Password => None,
        _ if has_word(control.short_name(), "search q filter") => None,
        _ if is_free_text(control) && !has_word(control.short_name(), IDENTIFYING) => Some(0),
        _ if is_free_text(control) || matches!(kind_of(control), Kind::Email | Kind::Url) => Some(1),
        kind if kind.is_typed() => Some(2),
        Kind::Choice if control.options.len() > control.values.len() => Some(3),
        Kind::Checkbox if control.is_empty() || !control.is_required => Some(4),
        Kind::File => Some(5),
        _ => None,
    };
    let open = form.controls.iter().enumerate().filter(|(_, control)| is_open(form, control));
    open.filter_map(|(position, control)| Some((rank(control)?, position)))
        .min()
        .map(|(_, position)| position)
}

#[cfg(test)]
mod tests {
    use ureq_proto::http::Response;

    use super::*;
    use crate::client::html::Html;

    fn sent(filling: &Filling, form: &Form) -> String {
        Vec::from_iter(filling.fields(form).iter().map(|it| format!("{}={}", it.name, it.value))).join(" ")
    }

    #[test]
    fn each_control_gets_a_value_that_suits_it() {
        use Style::*;
        for (style, controls, expected) in [
            (
                Required,
                "<input name=title><input name=slug><input name=extra>",
                "title=frq00007 slug=frq00007 extra=",
            ),
            (Required, "<input name=slug value=a><input name=title value=b>", "slug=a title=frq00007"),
            (Required, "<select name=s><option>a<option>b</select>", "s=b"),
            (Required, "<input type=radio name=r value=a checked><input type=radio name=r value=b>", "r=b"),
            (Required, "<input type=hidden name=c value=0><input type=checkbox name=c checked>", "c=0"),
            (Required, "</form><input form=f type=number name=n min=20 max=30>", "n=20"),
            (Required, "<input name=k pattern='[A-Z]{3}'>", "k=AAH"),
            (Required, "<b>Danger</b> Type <b>my team</b> here <input name=confirm>", "confirm=my team"),
            (
                All,
                "<input name=to_email><input name=start_date>",
                "to_email=frq00007@example.com start_date=2036-01-01",
            ),
            (
                Required,
                "<input name=title><my-tags input-name=tags input-value=a></my-tags>",
                "title=frq00007 tags=a",
            ),
            (Required, "<x-input name=title></x-input><x-icon name=bin></x-icon>", "title=frq00007"),
            (Required, "<x-select name=s><x-option value=a></x-option><x-option value=b>", "s=b"),
            (Required, "<x-field name=title><input name=title></x-field>", "title=frq00007"),
            (All, "<input name=website tabindex=-1>", "website="),
            (Scripted, "<input type=hidden name=tz><input type=hidden name=next>", "tz=UTC next="),
        ] {
            let html = Html::parse(&format!("<form id=f>{controls}"));
            let filling = Filling { style, number: 7, edits: true, ..Filling::default() };
            assert_eq!(sent(&filling, &html.forms[0]), expected);
        }
    }

    #[test]
    fn a_refusal_changes_the_fields_that_it_marks_or_names() {
        let page = "<form><input name=a><label>Motto <input name=b></label><input name=c></form>";
        let form = &Html::parse(page).forms[0];
        let text = page.replace("name=c", "name=c aria-invalid=true")
            + "<ul class=errorlist><li>Motto is missing</ul>";
        let refusal = Answer::new("/", Response::new(()).into_parts().0, text);

        let mut filling = Filling::default();
        assert!(filling.correct(form, &refusal));
        assert_eq!(sent(&filling, form), "a= b=frq00000 c=frq00000");

        let refusal = Answer::new("/", Response::new(()).into_parts().0, "Motto is no email address".into());
        assert!(filling.correct(form, &refusal));
        assert_eq!(sent(&filling, form), "a= b=frq00000@example.com c=frq00000");
    }

    #[test]
    fn links_that_scripts_send_have_the_token_of_the_page() {
        let html =
            Html::parse("<meta name=csrf-token content=7><a href=a data-method=delete></a><button hx-put=b>");
        assert_eq!(sent(&Filling::default(), &html.actions[0]), "_method=delete _token=7");

        let request = Filling::default().request("/", &html.actions[1]).unwrap();
        assert_eq!(request.to_string(), "PUT /b");
        assert!(request.headers.contains(&("X-CSRF-Token".into(), "7".into())));
    }

    #[test]
    fn any_form_is_filled() {
        let pieces = "<form>|</form>|<input name=confirm>|<input name=n |min=é |minlength=99999999999 |pattern=( |type=radio |>|\
            <b>|</b>|type İé`|<select name=s>|<option>|<label>|</label>|<textarea name=t>|</textarea>|<a hx-post hx-vals=[ ";
        let pieces = Vec::from_iter(pieces.split('|'));
        let mut random = sim_runtime::rng::Stream::derive(1, "forms");

        for _ in 0..300 {
            let text = String::from_iter((0..random.below(40)).map(|_| *random.pick(&pieces)));
            let html = Html::parse(&text);
            let filling = Filling { style: *random.pick(&Style::ALL), edits: true, ..Filling::default() };
            for form in html.forms.iter().chain(&html.actions) {
                assert!(filling.fields(form).iter().all(|field| form.names.contains(&field.name)), "{text}");
            }
        }
    }
}
