//! The values that a request sends, and how to recognise them in a row.

use serde_json::Value;

use crate::items::record::Record;
use crate::plan::markers::markers_in;
use crate::plan::request::{Body, Method, Request};
use crate::plan::{has_word, is_secret, words_of};

/// A shorter word can be a part of any text by chance.
const SHORTEST_WORD: usize = 3;
const TRUTHS: [[&str; 5]; 2] = [["0", "f", "false", "off", "no"], ["1", "t", "true", "on", "yes"]];

pub(super) struct SentValues {
    /// Each with the name of its field. Tokens are left out.
    fields: Vec<(String, String)>,
    pub(super) is_delete: bool,
}

/// How a column holds a sent value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Stored {
    /// It contains this text, here in lower case. The rest may belong to other writes, as in a column of JSON.
    Part(String),
    Whole(String),
}

impl Stored {
    pub(super) fn is_in(&self, value: Option<&str>) -> bool {
        match self {
            Self::Part(part) => value.is_some_and(|value| value.to_lowercase().contains(part)),
            Self::Whole(whole) => value == Some(whole),
        }
    }
}

impl SentValues {
    pub(super) fn of(request: &Request) -> Self {
        let (path, query) = request.path.split_once('?').unwrap_or((&request.path, ""));
        let mut fields = Vec::from_iter(form_urlencoded::parse(query.as_bytes()).into_owned());
        match &request.body {
            Body::None => {}
            Body::Text(text) => fields.push((String::new(), text.clone())),
            Body::Form { fields: own, .. } => {
                fields.extend(own.iter().map(|it| (it.name.clone(), it.value.clone())))
            }
            Body::Json(json) => {
                let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                fields.extend(
                    Record::new(json.clone()).leaves().iter().map(|it| (it.name.clone(), text(&it.value))),
                );
            }
        }

        let is_token = |name: &str| is_secret(name) || has_word(name, "csrf xsrf nonce");
        fields.retain(|(name, value)| !is_token(name) || markers_in(value).next().is_some());

        const DELETING: &str = "delete remove destroy trash";
        let is_button = |text: &String| words_of(text).len() == 1 && has_word(text, DELETING);
        let has_button = fields.iter().any(|(name, value)| is_button(name) || is_button(value));
        let is_delete = request.method == Method::Delete || has_word(path, DELETING) || has_button;

        // The query of a form only chooses its handler.
        if matches!(request.body, Body::Form { .. }) {
            fields.retain(|(name, _)| form_urlencoded::parse(query.as_bytes()).all(|(key, _)| key != *name));
        }
        Self { fields, is_delete }
    }

    pub(super) fn markers(&self) -> impl Iterator<Item = &str> {
        self.fields.iter().flat_map(|(_, value)| markers_in(value))
    }

    /// The sent value that explains the change of `column`, if any does.
    pub(super) fn stored_in(&self, column: &str, old: Option<&str>, new: Option<&str>) -> Option<Stored> {
        let is_word = |value: &&str| value.len() >= SHORTEST_WORD && value.contains(char::is_alphabetic);
        let words = self.fields.iter().map(|(_, value)| value.as_str()).filter(is_word);
        let mut parts = self.markers().chain(words).map(|part| Stored::Part(part.to_lowercase()));
        if let Some(part) = parts.find(|part| part.is_in(new) && !part.is_in(old)) {
            return Some(part);
        }

        // A counter can equal any sent number, so the names must agree too.
        let new = new?;
        let is_sent =
            self.fields.iter().any(|(name, value)| are_namesakes(column, name) && are_equal(value, new));
        is_sent.then(|| Stored::Whole(new.to_owned()))
    }

    /// How likely a cell is the place of a sent value, and not a copy in a cache or a history. First counts whether its column or
    /// a member of its JSON has the name of the field, and then whether it has nothing else.
    pub(super) fn fit(&self, column: &str, cell: &str) -> (bool, bool) {
        let cell = cell.to_lowercase();
        let stored =
            self.fields.iter().filter(|(_, value)| !value.is_empty() && cell.contains(&value.to_lowercase()));
        let fits = stored.map(|(name, value)| {
            let is_member = words_of(name).last().is_some_and(|word| cell.contains(&format!("{word}\":")));
            (is_member || are_namesakes(column, name), value.len() == cell.len())
        });
        fits.max().unwrap_or_default()
    }
}

fn are_namesakes(column: &str, field: &str) -> bool {
    let words = words_of(field);
    words_of(column).iter().all(|word| word == "id" || word == "is" || words.contains(word))
}

fn are_equal(sent: &str, stored: &str) -> bool {
    let is_same_truth = TRUTHS.iter().any(|words| words.contains(&sent) && words.contains(&stored));
    let is_same_number = sent.parse::<f64>().is_ok_and(|number| stored.parse() == Ok(number));
    sent == stored || is_same_truth || is_same_number
}
