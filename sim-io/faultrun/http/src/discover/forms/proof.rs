//! Shows that a session is logged in: some page differs from the one that a visitor gets.
//!
//! The answer to a login proves nothing, since many sites redirect after a wrong password too.

use crate::client::answer::Answer;
use crate::client::html::without_query;
use crate::client::session::Session;
use crate::plan::has_word;

const MOST_LOCKED: usize = 4;
/// A user who is sent to such a path must first read a mail, enter a code or be approved.
const WAITING: &str =
    "verify verification confirm confirmation unconfirmed activate inactive approval otp totp 2fa mfa factor";

/// `locked` are paths that the `visitor` may not see.
pub(super) async fn is_logged_in(member: &Session<'_>, visitor: &Session<'_>, locked: &[String]) -> bool {
    let landing = member.landing.borrow().clone();
    if landing.as_ref().is_some_and(|path| has_word(without_query(path), WAITING)) {
        return false;
    }
    visitor.forget_cookies();

    let others = locked.iter().map(String::as_str).filter(|path| *path != "/").take(MOST_LOCKED);
    for path in landing.as_deref().into_iter().chain(["/"]).chain(others).filter(|it| !member.skips(it)) {
        let before = visitor.get(path).await;
        let call = member.get(path).await;
        // A site may send its users to a host of their own, to which the session does not follow.
        if before.success().is_some() && call.is_accepted() && call.success().is_none() {
            return true;
        }

        let (Some(public), Some(own)) = (before.answer(), call.success()) else { continue };
        if outline(public) != outline(own) {
            return true;
        }

        // A text can also differ by a time or a counter.
        let is_public = |page: &Answer| page.plain_text() == public.plain_text();
        if !is_public(own)
            && !own.html().asks_for_password()
            && visitor.get(path).await.answer().is_some_and(is_public)
        {
            return true;
        }
    }
    false
}

fn outline(page: &Answer) -> (u16, &str, usize, bool, bool) {
    let html = page.html();
    (page.status, without_query(&page.path), html.forms.len(), html.asks_for_password(), html.offers_logout())
}
