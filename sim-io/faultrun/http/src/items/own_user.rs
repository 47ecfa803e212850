//! Finds the name or the id of the user who is logged in, or of that user's tenant.
//!
//! The sources are a page about the current user, the answer to the login, the claims of its token, and the fields that it sends.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use serde_json::{Value, json};
use sim_runtime::secrets;

use super::record::{Leaf, Record};
use crate::client::session::Session;
use crate::plan::access::OWN_USER;
use crate::plan::identity::{Attribute, Identity};
use crate::plan::request::{Body, Request, Values, text_of};
use crate::plan::{has_word, noun, words_of};

/// The objects with these names describe the user.
const ENVELOPES: &str = "user me data result record attributes identity account";

pub(super) async fn find(session: &Session<'_>, identity: Identity, pages: &[Request]) -> Option<Value> {
    session.log_in().await.ok()?;

    let mut sources = Vec::new();
    for page in pages.iter().filter(|page| !session.skips(&page.path)) {
        sources
            .extend(session.send(page, &Values::new()).await.success().map(|answer| answer.json().clone()));
        if best(identity, &sources).is_some() {
            break;
        }
    }
    sources.extend(session.login_answers.borrow().iter().cloned());
    sources.extend(session.login_headers().iter().filter_map(|(_, text)| claims(text)));

    // The client may log in with the address of its own account, which also has a name.
    let own_address = format!("{OWN_USER}@");
    let has_own_address = |step: &Request| {
        step.body.members().into_iter().any(|(_, it)| text_of(&it).starts_with(&own_address))
    };
    if matches!(identity.attribute, Attribute::Name) && session.login_steps().iter().any(has_own_address) {
        sources.push(json!({ "username": OWN_USER }));
    }

    sources.extend(session.login_steps().iter().map(|step| match &step.body {
        Body::Json(json) => json.clone(),
        Body::Form { fields, .. } => fields.iter().map(|it| (it.name.clone(), it.value.clone())).collect(),
        _ => Value::Null,
    }));
    best(identity, &sources)
}

/// What a header with Basic authentication or a JSON Web Token says about the user.
fn claims(header: &str) -> Option<Value> {
    if let Some(encoded) = header.strip_prefix("Basic ") {
        let text = String::from_utf8(STANDARD.decode(encoded).ok()?).ok()?;
        // A user without a password is a key.
        let (user, _) = text.split_once(':').filter(|(_, password)| password.len() > 1)?;
        return Some(json!({ "username": user }));
    }
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(header.split('.').nth(1)?.trim_end_matches('=')).ok()?)
        .ok()
}

fn best(identity: Identity, sources: &[Value]) -> Option<Value> {
    let record = Record::new(sources.into());
    // The value is saved with the plan, and shown in paths.
    let is_usable = |leaf: &&Leaf| {
        let text = text_of(&leaf.value);
        (leaf.value.is_number() || leaf.value.is_string())
            && !text.is_empty()
            && secrets::current().masked(&text) == text
    };
    let ranked =
        record.leaves().iter().filter(is_usable).filter_map(|leaf| Some((rank(identity, leaf)?, leaf)));
    ranked.min_by_key(|(rank, _)| *rank).map(|(_, leaf)| leaf.value.clone())
}

/// Lower is better. `None` if `leaf` is something else.
fn rank(identity: Identity, leaf: &Leaf) -> Option<impl Ord + Copy + use<>> {
    // The empty ending fits a member such as `tenant`.
    let endings: &[&str] = match identity.attribute {
        Attribute::Id => &["id", "uuid", "uid", "pk", "sub", "", "username"],
        Attribute::Name => {
            &["username", "login", "handle", "slug", "", "nickname", "identifier", "name", "sub", "email"]
        }
        Attribute::Email => &["email", "mail", "username"],
    };
    let plain = |name: &str| {
        String::from_iter(
            words_of(name).into_iter().filter(|it| !has_word(it, "default current active preferred")),
        )
    };
    let subject = |name: &str| identity.words().position(|word| noun(word) == noun(name));
    let name = plain(&leaf.name);
    let is_of_user =
        identity.may_be_user() && (leaf.outer_name.is_empty() || has_word(&leaf.outer_name, ENVELOPES));

    endings.iter().enumerate().filter(|_| !name.is_empty()).find_map(|(place, ending)| {
        let stem = name.strip_suffix(ending)?;
        let named = if stem.is_empty() { subject(&plain(&leaf.outer_name)) } else { subject(stem) };
        // In the record of a user, `user_id` is surer than `id`, and that is surer than `profile_id`.
        let doubt = named.map(|synonym| 2 * synonym).or((stem.is_empty() && is_of_user).then_some(1))?;
        Some((place, doubt))
    })
}
