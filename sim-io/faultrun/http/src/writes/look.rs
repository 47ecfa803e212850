//! Whether an answer is that for a user who is logged in.

use super::offer::{is_login, is_logout};
use crate::client::call::Call;

/// The features of an answer that depend on a login.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) struct Look {
    status: Option<u16>,
    asks_for_login: bool,
    offers_logout: bool,
}

impl Look {
    pub(super) fn of(call: &Call) -> Self {
        let html = call.answer().map(|answer| answer.html());
        let forms = html.iter().flat_map(|html| html.forms.iter().chain(&html.actions));
        let mut targets = html.iter().flat_map(|html| &html.links).chain(forms.map(|form| &form.action));
        Self {
            status: call.status(),
            asks_for_login: is_unauthorized(call) || html.is_some_and(|html| html.asks_for_password()),
            offers_logout: targets.any(|target| is_logout(target)),
        }
    }
}

pub(super) fn is_unauthorized(call: &Call) -> bool {
    let location = call.answer().and_then(|answer| answer.header("location"));
    matches!(call.status(), Some(401 | 403 | 419 | 440)) || location.is_some_and(is_login)
}
