//! A draft of `login` for `faultrun init`, from the security schemes of a document.

use serde_json::{Value, json};

use super::access::{is, schemes};
use super::bodies::{Extent, Filler, Targets};
use super::document::{Document, Operation, members};
use crate::plan::request::{Body, Method};
use crate::plan::{has_word, may_harm};

pub(super) fn draft(document: &Document<'_>) -> Option<Value> {
    let of_schemes = schemes(document).into_iter().filter_map(|scheme| {
        if is(&scheme["type"], "basic") || is(&scheme["scheme"], "basic") {
            Some(json!({ "basic": "USER:PASSWORD" }))
        } else if is(&scheme["in"], "header") {
            Some(json!({ "headers": { scheme["name"].as_str()?: "KEY" } }))
        } else {
            scheme["in"].is_null().then(|| json!({ "headers": { "Authorization": "Bearer TOKEN" } }))
        }
    });
    // A password can be known before the first start, unlike most keys.
    token_request(document).or_else(|| of_schemes.min_by_key(|login| login["basic"].is_null()))
}

/// An operation that takes a password.
fn token_request(document: &Document<'_>) -> Option<Value> {
    let is_login = |path: &str| {
        has_word(path, "login signin token session authenticate") && !path.contains('{') && !may_harm(path)
    };
    let is_described = |it: &Operation<'_>| it.own.get("requestBody").or(it.own.get("parameters")).is_some();
    document
        .all()
        .filter(is_described)
        .filter(|it| it.method == Method::Post && is_login(it.path))
        .take(20)
        .find_map(|operation| {
            let names = |extent| match Filler::new(document, &Targets::default(), extent).body(operation).0 {
                Body::Json(json) => ("json", members(&json).map(|(name, _)| name.to_owned()).collect()),
                Body::Form { fields, .. } => ("form", fields.into_iter().map(|field| field.name).collect()),
                Body::None | Body::Text(_) => ("", Vec::new()),
            };
            let has_password = |(_, names): &(_, Vec<String>)| {
                names.len() > 1 && names.iter().any(|name| has_word(name, "password"))
            };
            let (kind, names) = [Extent::None, Extent::All].map(names).into_iter().find(has_password)?;
            let fields: Value = names.iter().map(|name| (name, name.to_uppercase())).collect();
            let mut login = json!({ "post": document.base() + operation.path, kind: fields });
            let answer = document.schema(document.answer(operation)).properties();
            if let Some(name) =
                answer.keys().find(|name| has_word(name, "token jwt access") && !has_word(name, "refresh"))
            {
                login["token"] = format!("$.{name}").into();
            }
            Some(login)
        })
}
