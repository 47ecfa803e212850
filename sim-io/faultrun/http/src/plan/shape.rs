//! The shape of an answer in JSON, which tells an error with status 200 from data that has changed.
//!
//! Invariant: missing data is no error, since a queue may be empty. Nor is an error beside the usual data, since a page may list
//! past ones. An answer is an error if a complaint has taken the place of its data, or if it says that the server is down.
//!
//! Not here: reading the shape from an answer (`client::contents`).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The outer members, each by its keys. Arrays are not entered, since their elements come and go.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct Shape(pub(crate) BTreeMap<String, Content>);

#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Content {
    Null,
    Empty,
    Data,
    /// A text of several words.
    Sentence,
    /// As in `"errors": [..]` or `"success": false`.
    Complaint,
    /// As in `"status": "DOWN"`.
    Down,
}

impl Shape {
    pub(crate) fn has_complaint(&self) -> bool {
        self.has(Content::Complaint) || self.has(Content::Down)
    }

    fn has(&self, content: Content) -> bool {
        self.0.values().any(|own| *own == content)
    }

    /// The contents at `path` and below it. Each key of a path ends with a slash.
    fn under(&self, path: &str) -> impl Iterator<Item = Content> {
        self.0.iter().filter(move |(own, _)| own.starts_with(path)).map(|(_, content)| *content)
    }

    /// Whether `now` is an error message, if this is the usual shape.
    pub(crate) fn is_error(&self, now: &Self) -> bool {
        let usual = Vec::from_iter(self.0.iter().filter(|(_, content)| **content != Content::Null));
        let lost = usual.iter().filter(|(path, _)| now.under(path).all(|it| it == Content::Null)).count();

        now.0.iter().any(|(path, content)| {
            let before = self.0.get(path);
            let is_outermost = path.matches('/').count() == 1;
            match content {
                _ if before == Some(content) => false,
                Content::Down if is_outermost => true,
                Content::Complaint if is_outermost => {
                    let may_list_errors = before == Some(&Content::Empty);
                    lost > 0 || !may_list_errors && !now.has(Content::Data)
                }
                // One part of a large report may have failed for good reasons.
                Content::Complaint | Content::Down => lost > 0 && lost * 2 >= usual.len(),
                Content::Null | Content::Empty | Content::Data | Content::Sentence => false,
            }
        })
    }

    /// Whether `now` has none of the usual members, but only a sentence, or no member at all. That can be an error in any
    /// language, or a correct way to say that there is nothing.
    pub(crate) fn is_replaced_by(&self, now: &Self) -> bool {
        let is_unnamed = |path: &String| matches!(&**path, "/" | "[]/") || path.starts_with("*/");
        let has_lost_all = self.0.keys().all(|path| now.under(path).next().is_none());

        let has_new_sentence = now.has(Content::Sentence) && !self.has(Content::Sentence);
        let is_bare = !self.0.keys().any(is_unnamed) && now.0.keys().all(is_unnamed);
        !self.0.is_empty() && has_lost_all && (has_new_sentence || is_bare)
    }
}
