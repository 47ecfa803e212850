//! The sign-ups and logins of a document, as requests with placeholders for the credentials.

use serde_json::Value;

use super::bodies::{Extent, Filler, Targets};
use super::document::{Document, Operation, STEP, items, members, shape_of};
use super::formats::is_password;
use crate::plan::access::{Access, EMAIL, PASSWORD, TOKEN, USER};
use crate::plan::request::{Body, Headers, Method, Request};
use crate::plan::{has_word, may_harm, words_of};

const SIGNUPS: [&str; 4] = ["signup", "register", "registration", "createaccount"];
/// A create of these may be open to all.
const ACCOUNTS: &str = "user account";
const LOGINS: &str = "login signin sign token session authenticate auth jwt";
/// Such operations have a password too.
const OTHERS: &str = "refresh verify recover recovery forgot change confirm admin private";
/// The names of the property for the name of a user.
const USER_NAMES: [&str; 6] = ["username", "user", "login", "identifier", "identity", "name"];
/// So many operations of each kind are examined, and so many are tried.
const MOST_EXAMINED: usize = 12;
const MOST_TRIED: usize = 3;

pub(super) fn access(document: &Document<'_>) -> Access {
    let is_plain = |it: &Operation<'_>| {
        let is_affordable = document.spend(STEP * it.path.len());
        is_affordable && !it.path.contains('{') && !may_harm(it.path) && !has_word(it.path, OTHERS)
    };
    let posts = Vec::from_iter(document.all().filter(|it| it.method == Method::Post).filter(is_plain));

    let is_signup = |it: &&Operation<'_>| names_signup(it.path);
    let is_create = |it: &&Operation<'_>| names_accounts(it.path);
    let is_login = |it: &&Operation<'_>| has_word(it.path, LOGINS) && !is_signup(it) && !is_create(it);
    let creates = posts.iter().filter(|it| is_create(it) && !is_signup(it));

    let schemes = schemes(document);
    let is_locked = |operation: &Value| items(&operation["security"]).any(|it| members(it).next().is_some());
    Access {
        signups: with_password(document, posts.iter().filter(is_signup).chain(creates)),
        logins: with_password(document, posts.iter().filter(is_login)),
        token_headers: token_headers(&schemes),
        has_basic: schemes
            .iter()
            .any(|scheme| is(&scheme["type"], "basic") || is(&scheme["scheme"], "basic")),
        is_required: is_locked(document.root)
            || document.all().any(|it| it.method != Method::Get && is_locked(it.own)),
    }
}

pub(super) fn names_signup(path: &str) -> bool {
    SIGNUPS.iter().any(|word| words_of(path).concat().contains(word))
}

pub(super) fn names_accounts(path: &str) -> bool {
    has_word(shape_of(path).rsplit('/').next().unwrap_or_default(), ACCOUNTS)
}

pub(super) fn schemes<'a>(document: &Document<'a>) -> Vec<&'a Value> {
    let root = document.root;
    let all = members(&root["components"]["securitySchemes"]).chain(members(&root["securityDefinitions"]));
    all.map(|(_, scheme)| document.resolved(scheme)).collect()
}

pub(super) fn is(value: &Value, name: &str) -> bool {
    value.as_str().is_some_and(|text| text.eq_ignore_ascii_case(name))
}

fn token_headers(schemes: &[&Value]) -> Headers {
    const AUTHORIZATION: &str = "Authorization";
    let with_prefix = |prefix: &str| (AUTHORIZATION.to_owned(), format!("{prefix}{TOKEN}"));
    let named =
        schemes.iter().filter(|scheme| is(&scheme["in"], "header")).filter_map(|it| it["name"].as_str());

    let mut headers = Headers::new();
    for name in named.take(MOST_TRIED) {
        if name.eq_ignore_ascii_case(AUTHORIZATION) {
            // Django REST framework describes its prefix only in prose.
            headers.extend([with_prefix("Token "), with_prefix("")]);
        } else {
            headers.push((name.to_owned(), TOKEN.to_owned()));
        }
    }

    let has_bearer = schemes.iter().any(|it| is(&it["scheme"], "bearer") || is(&it["type"], "oauth2"));
    headers.insert(if has_bearer { 0 } else { headers.len() }, with_prefix("Bearer "));
    headers
}

/// The smallest request with a user and a password for each of the `operations` that has one.
fn with_password<'a: 'b, 'b>(
    document: &Document<'a>,
    operations: impl Iterator<Item = &'b Operation<'a>>,
) -> Vec<Request> {
    let request = |operation: &Operation<'a>, extent| {
        let (mut body, media_type) = Filler::new(document, &Targets::default(), extent).body(*operation);
        match &mut body {
            Body::Json(json) => put_credentials("", json),
            Body::Form { fields, .. } => {
                for field in fields {
                    credential_for(&field.name).into_iter().for_each(|it| it.clone_into(&mut field.value));
                }
            }
            Body::None | Body::Text(_) => {}
        }

        let headers = Vec::from_iter(media_type.map(|name| ("Content-Type".to_owned(), name.to_owned())));
        Request { headers, ..Request::new(Method::Post, operation.path, body) }
    };
    let is_complete = |request: &Request| request.has(PASSWORD) && (request.has(USER) || request.has(EMAIL));
    let smallest = |operation| {
        let required = request(operation, Extent::None);
        let with_optional = with_credentials_of(required.clone(), request(operation, Extent::All));
        [required, with_optional].into_iter().find(is_complete)
    };

    operations.take(MOST_EXAMINED).filter_map(smallest).take(MOST_TRIED).collect()
}

/// `whole`, without the optional fields that are no credentials. Our guesses for those could select another way to log in.
fn with_credentials_of(required: Request, mut whole: Request) -> Request {
    match (&mut whole.body, &required.body) {
        (Body::Json(Value::Object(members)), required) => members.retain(|name, member| {
            let is_required = matches!(required, Body::Json(json) if json.get(name).is_some());
            is_required || member.is_object() || credential_for(name).is_some()
        }),
        (Body::Form { fields, .. }, required) => fields.retain(|field| {
            let is_required = matches!(required, Body::Form { fields, .. } if fields.contains(field));
            is_required || credential_for(&field.name).is_some()
        }),
        _ => {}
    }
    whole
}

fn put_credentials(name: &str, json: &mut Value) {
    match json {
        Value::Object(members) => members.iter_mut().for_each(|(name, member)| put_credentials(name, member)),
        Value::String(text) => credential_for(name).into_iter().for_each(|it| it.clone_into(text)),
        _ => {}
    }
}

fn credential_for(name: &str) -> Option<&'static str> {
    if name == "grant_type" {
        // That of OAuth 2 for a login with a password.
        Some("password")
    } else if is_password(name) {
        Some(PASSWORD)
    } else if has_word(name, "email mail") {
        Some(EMAIL)
    } else {
        USER_NAMES.contains(&words_of(name).concat().as_str()).then_some(USER)
    }
}
