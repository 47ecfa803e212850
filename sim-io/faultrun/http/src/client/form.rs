//! A form with its controls, as a page has it.
//!
//! Not here: how it is read (`html`), and the values that a user would enter (`filling`).

use crate::plan::request::{Field, Headers, Method};

#[derive(Clone, Default)]
pub(crate) struct Form {
    pub(crate) action: String,
    /// Whether it is sent with another method than `GET`.
    pub(crate) is_post: bool,
    /// The method with which a script sends it, as with `hx-delete`.
    pub(crate) scripted_method: Option<Method>,
    pub(crate) is_multipart: bool,
    pub(crate) has_password: bool,
    /// Of all its controls.
    pub(crate) names: Vec<String>,
    /// Without those that are disabled.
    pub(crate) controls: Vec<Control>,
    /// Those that the scripts of the page add.
    pub(crate) headers: Headers,
    /// The text in it, and shortly before it. Emphasised words stand in backquotes.
    pub(crate) text: String,
    pub(crate) scripting: Scripting,
}

/// How far scripts may change the request of a form.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug)]
pub(crate) enum Scripting {
    /// Its page has no script.
    Absent,
    /// Its page has scripts, but nothing shows that they concern the form.
    Possible,
    #[default]
    Likely,
}

#[derive(Copy, Clone, PartialEq, Eq, Default, Debug)]
pub(crate) enum Kind {
    #[default]
    Text,
    TextArea,
    Email,
    Url,
    Phone,
    Number,
    Date,
    Time,
    DateTime,
    Month,
    Color,
    Password,
    Hidden,
    Checkbox,
    /// A `select`, or all radio buttons of one name.
    Choice,
    File,
    Submit,
}

#[derive(Clone, Default, Debug)]
pub(crate) struct Control {
    /// Only a button can have an empty one.
    pub(crate) name: String,
    pub(crate) kind: Kind,
    /// What a browser sends if the user leaves it alone.
    pub(crate) values: Vec<String>,
    /// The values that a choice, a checkbox or a button can send.
    pub(crate) options: Vec<String>,
    /// The text of its label, or of the button.
    pub(crate) label: String,
    pub(crate) placeholder: String,
    /// By its attribute, or by a `*` in its label.
    pub(crate) is_required: bool,
    /// It is read-only, or concealed as a trap for robots.
    pub(crate) is_fixed: bool,
    /// The page marks it as refused.
    pub(crate) is_invalid: bool,
    pub(crate) min: Option<String>,
    pub(crate) max: Option<String>,
    pub(crate) min_length: Option<usize>,
    pub(crate) max_length: Option<usize>,
    pub(crate) pattern: Option<String>,
    /// The `formaction` of a button.
    pub(crate) action: Option<String>,
}

impl Kind {
    /// `None` for a control that sends nothing.
    pub(super) fn of_type(name: &str) -> Option<Self> {
        Some(match name {
            "button" | "reset" | "image" => return None,
            "textarea" => Self::TextArea,
            "email" => Self::Email,
            "url" => Self::Url,
            "tel" => Self::Phone,
            "number" | "range" => Self::Number,
            "date" => Self::Date,
            "time" => Self::Time,
            "datetime-local" | "datetime" => Self::DateTime,
            "month" => Self::Month,
            "color" => Self::Color,
            "password" => Self::Password,
            "hidden" => Self::Hidden,
            "checkbox" => Self::Checkbox,
            "select" | "radio" => Self::Choice,
            "file" => Self::File,
            "submit" => Self::Submit,
            _ => Self::Text,
        })
    }

    /// Whether the user types its value.
    pub(crate) fn is_typed(self) -> bool {
        !matches!(self, Self::Hidden | Self::Checkbox | Self::Choice | Self::File | Self::Submit)
    }
}

impl Control {
    pub(super) fn hidden(name: &str, value: &str) -> Self {
        Self { name: name.to_owned(), kind: Kind::Hidden, values: vec![value.to_owned()], ..Self::default() }
    }

    /// Its first value, or an empty text.
    pub(crate) fn value(&self) -> &str {
        self.values.first().map_or("", String::as_str)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.value().trim().is_empty()
    }

    /// The `name` of `user[name]`.
    pub(crate) fn short_name(&self) -> &str {
        self.name.rsplit(['[', ']', '.', '$']).find(|part| !part.is_empty()).unwrap_or_default()
    }

    /// Whether it guards against forged or repeated requests.
    pub(crate) fn is_token(&self) -> bool {
        const PARTS: [&str; 8] =
            ["csrf", "xsrf", "token", "nonce", "sesskey", "form_key", "formkey", "build_id"];
        self.kind == Kind::Hidden && PARTS.iter().any(|part| self.name.to_lowercase().contains(part))
    }
}

impl Form {
    pub(super) fn add(&mut self, control: Control) {
        self.has_password |= control.kind == Kind::Password;
        self.names.push(control.name.clone());
        self.controls.push(control);
    }

    pub(crate) fn buttons(&self) -> impl Iterator<Item = &Control> {
        self.controls.iter().filter(|control| control.kind == Kind::Submit)
    }

    /// What a browser sends if the user only presses the first button.
    pub(crate) fn fields(&self) -> Vec<Field> {
        self.fields_with(0, |_, control| control.values.clone())
    }

    /// The same for another `button`, and with the `values` for each control and its position.
    pub(super) fn fields_with(
        &self,
        button: usize,
        values: impl Fn(usize, &Control) -> Vec<String>,
    ) -> Vec<Field> {
        let pressed = self.buttons().nth(button);
        let mut fields = Vec::new();

        for (position, control) in self.controls.iter().enumerate().filter(|(_, it)| !it.name.is_empty()) {
            let sent = match control.kind {
                Kind::Submit if pressed.is_some_and(|it| std::ptr::eq(it, control)) => {
                    control.options.clone()
                }
                Kind::Submit => Vec::new(),
                _ => values(position, control),
            };
            fields.extend(sent.into_iter().map(|value| Field {
                name: control.name.clone(),
                file_name: (control.kind == Kind::File).then(|| format!("{value}.txt")),
                value,
            }));
        }
        fields
    }
}
