//! The media types that an operation takes, alike for versions 2 and 3.

use serde_json::Value;

use super::document::{Document, Operation, items, members};
use crate::plan::request::JSON;

/// So many media types with one encoding are tried. Each costs requests if the ones before it fail.
const MOST_ALIKE: usize = 4;

/// The better ones come first, since they keep more of a value's type.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Encoding {
    Json,
    Form,
    Multipart,
    Text,
}

#[derive(Copy, Clone)]
pub(super) struct Media<'a> {
    pub(super) name: &'a str,
    pub(super) encoding: Encoding,
    /// The object with its schema and its examples.
    pub(super) content: &'a Value,
}

impl<'a> Media<'a> {
    fn new(name: &'a str, content: &'a Value) -> Self {
        let name = match name {
            "*/*" | "application/*" | "application/*+json" => JSON,
            "text/*" => "text/plain",
            _ => name,
        };
        let encoding = match name {
            // JSON is valid YAML.
            _ if name.contains("json") || name.contains("yaml") => Encoding::Json,
            _ if name.starts_with("multipart") => Encoding::Multipart,
            _ if name.contains("form-urlencoded") => Encoding::Form,
            _ => Encoding::Text,
        };
        Self { name, encoding, content }
    }

    /// The header `Content-Type`, unless the body implies it.
    pub(super) fn header(&self) -> Option<&'a str> {
        let is_form = matches!(self.encoding, Encoding::Form | Encoding::Multipart);
        (!is_form && self.name != JSON).then_some(self.name)
    }
}

/// The media types of `operation`, the most promising first. It has none if the document describes no body.
pub(super) fn of<'a>(document: &Document<'a>, operation: Operation<'a>) -> Vec<Media<'a>> {
    let consumed = operation.own.get("consumes").unwrap_or(&document.root["consumes"]);
    let of_swagger = |content, usual| {
        let usual = Media::new(usual, content);
        let is_form = |it: &Media<'_>| matches!(it.encoding, Encoding::Form | Encoding::Multipart);
        let named = items(consumed).filter_map(Value::as_str).map(|name| Media::new(name, content));
        // The list is often that of the whole document, and untrue for this operation.
        Vec::from_iter(named.filter(|it| is_form(it) == is_form(&usual)).chain([usual]))
    };

    let mut all = if let Some(parameter) = document.parameters(operation, "body").into_values().next() {
        of_swagger(parameter, JSON)
    } else if !document.parameters(operation, "formData").is_empty() {
        of_swagger(&Value::Null, "application/x-www-form-urlencoded")
    } else {
        let content = &document.resolved(&operation.own["requestBody"])["content"];
        members(content).take(16).map(|(name, content)| Media::new(name, content)).collect()
    };

    all.sort_by_key(|it| (it.encoding, it.name != JSON, !it.name.contains("json"), it.name.contains("xml")));
    all.dedup_by_key(|it| it.name);

    let by_encoding = all.chunk_by(|one, next| one.encoding == next.encoding);
    by_encoding.flat_map(|alike| alike.iter().take(MOST_ALIKE)).copied().collect()
}
