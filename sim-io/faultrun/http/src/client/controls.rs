//! Reads the forms of a page, and the links and buttons that the usual scripts send like forms (Rails, Turbo, htmx).

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::form::{Control, Form, Kind};
use super::markup::{Element, Markup, boundary_before};
use super::scripts::scripting_of;
use crate::plan::has_word;
use crate::plan::request::{Method, text_of};

const HTMX_METHODS: [(&str, Method); 4] = [
    ("hx-post", Method::Post),
    ("hx-put", Method::Put),
    ("hx-patch", Method::Patch),
    ("hx-delete", Method::Delete),
];
/// The request to type a word can stand so far before its form.
const PRECEDING_BYTES: usize = 300;
const MOST_TEXT_BYTES: usize = 4_000;

pub(super) struct Reader<'a> {
    markup: &'a Markup,
    /// By the id of their control.
    labels: BTreeMap<&'a str, &'a Element>,
    /// The contents of the `meta` elements, by name.
    meta: BTreeMap<&'a str, &'a str>,
    emphasised: Vec<&'a Element>,
}

/// Whether `element` shows an error, or is marked with one.
pub(super) fn is_about_error(element: &Element) -> bool {
    // A class such as `invalid:border-red` is there before any error.
    let mut names = element.text("class").split(' ').chain(element.get("id")).filter(|it| !it.contains(':'));
    let may_be = |name: &str| ["rror", "invalid", "danger"].iter().any(|part| name.contains(part));

    element.text("aria-invalid") == "true"
        || element.text("role") == "alert"
        || names.any(|name| may_be(name) && !has_word(name, "btn button"))
}

/// The method that a link has instead of `GET`.
pub(super) fn method_of_link(link: &Element) -> Option<&str> {
    link.get("data-method").or(link.get("data-turbo-method")).filter(|it| !it.eq_ignore_ascii_case("get"))
}

/// The name of the field that a custom element adds to its form, with the prefix of its attributes.
fn custom_field(element: &Element) -> Option<(&str, &'static str)> {
    if !element.is_custom_control() {
        return None;
    }
    let named = |prefix: &'static str| Some((element.get(&format!("{prefix}name"))?, prefix));
    ["input-", "field-", "input", "field", ""].into_iter().find_map(named)
}

/// The type of the control that a custom element stands for.
fn custom_type(element: &Element) -> &str {
    const TYPES: [(&str, &str); 4] = [
        ("button", "submit"),
        ("checkbox switch toggle", "checkbox"),
        ("select radio", "select"),
        ("textarea", "textarea"),
    ];

    let known = TYPES.iter().find(|(words, _)| has_word(element.name(), words));
    element.get("type").or(known.map(|(_, kind)| *kind)).unwrap_or_default()
}

fn htmx_target(element: &Element) -> Option<(Method, &str)> {
    HTMX_METHODS.iter().find_map(|(name, method)| Some((*method, element.get(name)?)))
}

impl<'a> Reader<'a> {
    pub(super) fn new(markup: &'a Markup) -> Self {
        let named = |names: &'static [&str]| markup.elements.iter().filter(|it| names.contains(&it.name()));
        Self {
            markup,
            labels: named(&["label"]).filter_map(|it| Some((it.get("for")?, it))).collect(),
            meta: named(&["meta"]).map(|it| (it.text("name"), it.text("content"))).collect(),
            emphasised: named(&["strong", "b", "code", "kbd", "em", "samp"]).collect(),
        }
    }

    pub(super) fn forms(&self) -> Vec<Form> {
        let elements = || self.markup.elements.iter().enumerate();
        let tags = || elements().filter(|(_, it)| it.name() == "form");
        let by_id = BTreeMap::from_iter(tags().map(|(position, it)| (it.text("id"), position)));
        let form =
            |position, element| Form { scripting: scripting_of(self.markup, position), ..self.form(element) };
        let mut forms = BTreeMap::from_iter(tags().map(|(position, it)| (position, form(position, it))));

        for (position, element) in elements() {
            let owner = element.get("form").map_or(element.form, |id| by_id.get(id).copied());
            let Some(form) = owner.and_then(|it| forms.get_mut(&it)) else { continue };
            let Some(control) = self.control(position) else { continue };

            // A custom element may only wrap a plain control.
            let is_namesake = |it: &Element| !it.is_custom() && it.text("name") == control.name;
            if element.is_custom()
                && self.markup.elements.iter().any(|it| it.form == element.form && is_namesake(it))
            {
                continue;
            }

            let is_radio = control.kind == Kind::Choice && element.name() == "input";
            let is_group = |other: &&mut Control| other.kind == Kind::Choice && other.name == control.name;
            if element.has("disabled") && control.kind != Kind::Submit {
                form.has_password |= control.kind == Kind::Password;
                form.names.push(control.name);
            } else if is_radio && let Some(group) = form.controls.iter_mut().rfind(is_group) {
                group.options.extend(control.options);
                group.values.extend(control.values);
            } else {
                form.is_post |= element.text("formmethod").eq_ignore_ascii_case("post");
                form.add(control);
            }
        }
        forms.into_values().collect()
    }

    /// The link or the button at `position` as a form, if a script sends it.
    pub(super) fn action(&self, position: usize) -> Option<Form> {
        let element = &self.markup.elements[position];
        let link = method_of_link(element).zip(element.get("href").or(element.get("data-url")));
        if element.name() == "form" || link.is_none() && htmx_target(element).is_none() {
            return None;
        }

        let mut form = Form { is_post: true, ..self.form(element) };
        if let Some((method, target)) = link {
            target.clone_into(&mut form.action);
            form.add(Control::hidden("_method", method));
            if let Some(token) = self.token() {
                form.add(Control::hidden(self.meta.get("csrf-param").unwrap_or(&"_token"), token));
            }
        }
        let button =
            || Control { kind: Kind::Submit, label: self.markup.text_of(element), ..Control::default() };
        form.add(self.control(position).unwrap_or_else(button));
        Some(form)
    }

    fn token(&self) -> Option<&'a str> {
        ["csrf-token", "csrf_token", "_csrf", "_token"].iter().find_map(|name| self.meta.get(name).copied())
    }

    fn form(&self, element: &Element) -> Form {
        let mut form = Form {
            action: element.text("action").to_owned(),
            is_post: element.text("method").eq_ignore_ascii_case("post"),
            is_multipart: element.text("enctype").starts_with("multipart"),
            text: self.text_around(element),
            ..Form::default()
        };
        let header = |name: &str, value: &str| (name.to_owned(), value.to_owned());

        if let Some((method, target)) = htmx_target(element) {
            form = Form { action: target.to_owned(), is_post: true, scripted_method: Some(method), ..form };
            form.headers.push(header("HX-Request", "true"));
            form.headers.extend(self.inherited(element, "hx-headers"));
            for (name, value) in self.inherited(element, "hx-vals") {
                form.add(Control::hidden(&name, &value));
            }
        } else if element.text("data-remote") == "true" {
            form.headers.push(header("X-Requested-With", "XMLHttpRequest"));
            form.headers.push(header("Accept", "text/javascript, */*"));
        }
        if !form.headers.is_empty() {
            form.headers.extend(self.token().map(|token| header("X-CSRF-Token", token)));
        }
        form
    }

    /// The members of the JSON object in the nearest such `attribute`.
    fn inherited(&self, element: &Element, attribute: &str) -> Vec<(String, String)> {
        let text = self.markup.ancestry(element).find_map(|it| it.get(attribute)).unwrap_or_default();
        let members: Map<String, Value> = serde_json::from_str(text).unwrap_or_default();
        members.into_iter().map(|(name, value)| (name, text_of(&value))).collect()
    }

    fn text_around(&self, element: &Element) -> String {
        let page = &self.markup.text;
        let mut start = boundary_before(page, element.span.start.saturating_sub(PRECEDING_BYTES));
        let end = boundary_before(page, element.span.end.min(start + MOST_TEXT_BYTES));

        let mut text = String::new();
        let later = &self.emphasised[self.emphasised.partition_point(|it| it.span.start < start)..];
        for Element { span, .. } in later.iter().take_while(|it| it.span.start < end) {
            if span.start >= start && span.end <= end {
                text.extend([&page[start..span.start], "`", page[span.clone()].trim(), "` "]);
                start = span.end;
            }
        }
        text + &page[start..end]
    }

    fn control(&self, position: usize) -> Option<Control> {
        let element = &self.markup.elements[position];
        let custom = custom_field(element);
        let name = custom.map_or(element.text("name"), |(name, _)| name);
        let kind = Kind::of_type(&match element.name() {
            _ if custom.is_some() => custom_type(element).to_lowercase(),
            "input" => element.text("type").to_lowercase(),
            "button" => element.get("type").unwrap_or("submit").to_lowercase(),
            name @ ("select" | "textarea") => name.to_owned(),
            _ => return None,
        })?;
        if name.is_empty() && !matches!(kind, Kind::Submit | Kind::Password) {
            return None;
        }

        let nearby = || self.markup.ancestry(element).take(3).take_while(|it| it.name() != "form");
        let label = self.labels.get(element.text("id")).copied().or(nearby().find(|it| it.name() == "label"));
        let caption = match kind {
            Kind::Submit if element.name() == "input" => element.text("value").to_owned(),
            Kind::Submit => self.markup.text_of(element),
            _ => label.map_or(element.text("aria-label").to_owned(), |it| self.markup.text_of(it)),
        };
        let is_required = element.has("required")
            || element.text("aria-required") == "true"
            || caption.contains('*')
            || label.into_iter().chain([element]).any(|it| has_word(it.text("class"), "required"));
        let is_concealed = element.text("tabindex") == "-1"
            || nearby().take(2).any(|it| it.text("style").replace(' ', "").contains("display:none"));
        let is_trap = is_concealed && !is_required && kind.is_typed() && kind != Kind::TextArea;

        let owned = |name| element.get(name).filter(|it| !it.is_empty()).map(str::to_owned);
        let (values, options) = self.values_and_options(position, kind);
        let mut control = Control {
            name: name.to_owned(),
            kind,
            values,
            options,
            label: caption.trim_matches(['*', ':', ' ']).to_owned(),
            placeholder: element.text("placeholder").to_owned(),
            is_required,
            is_fixed: element.has("readonly") || is_trap,
            is_invalid: nearby().chain(label).any(is_about_error),
            min: owned("min"),
            max: owned("max"),
            min_length: element.text("minlength").parse().ok(),
            max_length: element.text("maxlength").parse().ok(),
            pattern: owned("pattern"),
            action: owned("formaction"),
        };
        if let Some(token) = self.token().filter(|_| control.is_token() && control.is_empty()) {
            control.values = vec![token.to_owned()];
        }
        Some(control)
    }

    fn values_and_options(&self, position: usize, kind: Kind) -> (Vec<String>, Vec<String>) {
        let element = &self.markup.elements[position];
        let prefix = custom_field(element).map_or("", |(_, prefix)| prefix);
        let own = |usual| vec![element.get(&format!("{prefix}value")).unwrap_or(usual).to_owned()];

        match kind {
            Kind::Choice if element.name() != "input" => {
                let is_option = |it: &&Element| it.name() == "option" || it.is_custom() && it.has("value");
                let all = || self.markup.within(position).filter(is_option);
                let value =
                    |it: &Element| it.get("value").map_or_else(|| self.markup.text_of(it), str::to_owned);
                let options = Vec::from_iter(all().filter(|it| !it.has("disabled")).map(value));

                let mut values = Vec::from_iter(all().filter(|it| it.has("selected")).map(value));
                if !element.has("multiple") {
                    values = Vec::from_iter(values.pop().or(options.first().cloned()));
                }
                (values, options)
            }
            Kind::Choice | Kind::Checkbox if element.has("checked") => (own("on"), own("on")),
            Kind::Choice | Kind::Checkbox => (Vec::new(), own("on")),
            Kind::Submit => (Vec::new(), own("")),
            Kind::File => (Vec::new(), Vec::new()),
            Kind::TextArea if !element.is_custom() => {
                (vec![element.content.trim_prefix('\n').to_owned()], Vec::new())
            }
            _ => (own(""), Vec::new()),
        }
    }
}
