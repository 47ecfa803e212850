//! Requests the pages that `/`, the page after the login and the document name.

use std::collections::BTreeSet;

use crate::client::call::Call;
use crate::client::html::is_logout;
use crate::client::session::Session;
use crate::context::waiting::Waiting;
use crate::plan::{Api, may_harm};

/// Of one server: so many links and so many operations are tried, depending on their cost.
const MOST_TRIED: (usize, usize) = (10, 40);

/// Returns each path with its call, beginning with that of the `root`. `public` has the calls of a visitor, if those were made.
pub(super) async fn pages(
    session: &Session<'_>,
    root: Option<Call>,
    public: &[(String, Call)],
    api: &Api,
) -> Vec<(String, Call)> {
    let mut calls = Vec::from_iter(root.map(|call| ("/".to_owned(), call)));
    // The front page may have no link to the pages of a user.
    let landing = session.landing.borrow().clone().filter(|_| session.has_account_by_forms);
    if let Some(path) = landing.filter(|path| path != "/" && !session.skips(path)) {
        let call = session.get(&path).await;
        calls.extend(call.success().is_some().then_some((path, call)));
    }

    // An account must not leave fewer pages to check, even if its front page has no links.
    let has_links = calls.iter().any(|(_, call)| !links_of(session, call).is_empty());
    let fronts = calls.iter().rev().chain(public.first().filter(|_| !has_links));
    let links = Vec::from_iter(fronts.flat_map(|(_, call)| links_of(session, call)));
    for paths in [links, api.pages.clone()] {
        let budget = Waiting::endless(session.context);
        let known = calls.len();
        for path in paths.into_iter().filter(|path| !may_harm(path) && !session.skips(path)) {
            let most = if budget.is_cheap() { MOST_TRIED.1 } else { MOST_TRIED.0 };
            if calls.len() < known + most && calls.iter().all(|(other, _)| *other != path) {
                let call = session.get(&path).await;
                calls.push((path, call));
            }
        }
    }
    calls
}

/// Of those that differ only in numbers, the first.
fn links_of(session: &Session<'_>, root: &Call) -> Vec<String> {
    let Some(page) = root.success() else { return Vec::new() };
    let is_link =
        |text: &&str| page.json().is_object() && (text.starts_with('/') || text.starts_with("http://"));
    let in_html = page.html().links.iter().zip(&page.html().link_texts).filter(|(_, text)| !is_logout(text));
    let links = in_html.map(|(link, _)| link.as_str()).chain(page.text.split('"').filter(is_link));

    let mut kinds = BTreeSet::new();
    let paths = links.filter_map(|link| session.local(page, link)).filter(|path| !path.contains('{'));
    paths.filter(|path| kinds.insert(path.replace(|letter: char| letter.is_ascii_digit(), ""))).collect()
}
