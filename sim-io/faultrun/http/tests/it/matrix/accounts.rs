//! The sign-up and the logins of the fake server.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use super::store::now_ms;
use super::style::{Login, Style};
use crate::harness::{Process, Request, Response};

pub(super) const ADMIN: &str = "ann";
pub(super) const ADMIN_PASSWORD: &str = "Zq7pw4Kx9v";
const TOKEN_LIFETIME_MS: u64 = 3_000;

/// The bodies of the sign-ups.
#[derive(Default)]
struct Accounts(Vec<Value>);

pub(super) fn sign_up(style: Style, process: &Process, request: &Request) -> Response {
    if style.login == Login::Admin {
        return Response::json(403, json!({"detail": "sign-ups are closed"}));
    }

    process.stored::<Accounts>().borrow_mut().0.push(request.json());
    Response::json(201, json!({}))
}

pub(super) fn log_in(style: Style, process: &Process, request: &Request) -> Response {
    let body = request.json();
    let [name, password] = ["username", "password"].map(|member| body[member].as_str().unwrap_or_default());
    let Some(user) = owner(style, process, name, password) else { return refusal() };

    let token = format!("{user}.{}", now_ms());
    match style.login {
        Login::Cookie => Response::empty(204).header("Set-Cookie", format!("session={token}; Path=/")),
        _ => {
            Response::json(200, json!({"refresh_token": "r", "access_token": token, "token_type": "bearer"}))
        }
    }
}

/// The name of the user who has sent `request`.
pub(super) fn user(style: Style, process: &Process, request: &Request) -> Result<String, Response> {
    let (header, prefix) = match style.login {
        Login::Cookie => ("cookie", "session="),
        Login::Basic => ("authorization", "Basic "),
        Login::Prefix => ("authorization", "Token "),
        _ => ("authorization", "Bearer "),
    };
    let token = request.header(header).and_then(|value| value.strip_prefix(prefix)).ok_or_else(refusal)?;

    if style.login == Login::Basic {
        let text = String::from_utf8(BASE64_STANDARD.decode(token).unwrap()).unwrap();
        let (name, password) = text.split_once(':').unwrap();
        return owner(style, process, name, password).ok_or_else(refusal);
    }

    let (user, issued_ms) = token.rsplit_once('.').ok_or_else(refusal)?;
    if style.login == Login::Expiring && now_ms() > issued_ms.parse::<u64>().unwrap() + TOKEN_LIFETIME_MS {
        return Err(Response::json(400, json!({"detail": "the token has expired"})));
    }
    Ok(user.to_owned())
}

fn owner(style: Style, process: &Process, name: &str, password: &str) -> Option<String> {
    if style.login == Login::Admin {
        return (name == ADMIN && password == ADMIN_PASSWORD).then(|| ADMIN.to_owned());
    }

    let member = if style.login == Login::Email { "email" } else { "username" };
    let accounts = process.stored::<Accounts>();
    let accounts = accounts.borrow();
    let account = accounts.0.iter().find(|it| it[member] == name && it["password"] == password)?;
    account["username"].as_str().map(str::to_owned)
}

fn refusal() -> Response {
    Response::json(401, json!({"detail": "log in"}))
}
