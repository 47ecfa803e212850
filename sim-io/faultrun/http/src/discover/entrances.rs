//! Decides whether a site has forms that write, and names the pages from which a seed can reach them.
//!
//! Invariant: it only reads, and a site without links in HTML gets no request.
//!
//! Not here: the crawl that submits those forms (`writes`).

use std::collections::BTreeSet;

use crate::client::answer::Answer;
use crate::client::call::Call;
use crate::client::html::without_query;
use crate::client::session::Session;
use crate::context::waiting::Waiting;
use crate::plan::request::Method;
use crate::plan::{has_word, may_harm};

/// So many further pages are searched for a form, while that is cheap.
const MOST_PAGES: usize = 24;
/// Links with these words are followed first, whatever they cost.
const NEAR_FORMS: &str = "new add create edit submit write compose setting";
const ASSETS: [&str; 12] =
    ["css", "js", "png", "jpg", "gif", "svg", "ico", "pdf", "zip", "xml", "json", "txt"];

/// `known` are the pages that were already requested, and `declared` are further ones to begin with.
pub(super) async fn find(
    session: &Session<'_>,
    known: &[(String, Call)],
    declared: &[String],
) -> Vec<String> {
    let landing = session.landing.borrow().clone();
    let mut entrances = Vec::new();
    for path in landing.iter().map(String::as_str).chain(["/"]).chain(declared.iter().map(String::as_str)) {
        if !session.skips(path) && !entrances.iter().any(|other| other == path) {
            entrances.push(path.to_owned());
        }
    }

    // A site that has a form for its login very likely has others.
    if session.login_steps().iter().any(|step| step.method == Method::Submit) {
        return entrances;
    }
    let Some(with_form) = page_with_form(session, known, &entrances).await else { return Vec::new() };
    if !entrances.contains(&with_form) {
        entrances.push(with_form);
    }
    entrances
}

async fn page_with_form(
    session: &Session<'_>,
    known: &[(String, Call)],
    entrances: &[String],
) -> Option<String> {
    let pages = || known.iter().filter_map(|(_, call)| call.success());
    if let Some(page) = pages().find(|page| has_writing_form(session, page)) {
        return Some(page.path.clone());
    }

    let mut seen = BTreeSet::from_iter(known.iter().map(|(path, _)| kind_of(path)));
    let mut waiting = entrances.to_vec();
    waiting.extend(pages().flat_map(|page| links_to_pages(session, page)));
    waiting.retain(|path| seen.insert(kind_of(path)));

    let budget = Waiting::endless(session.context);
    for _ in 0..MOST_PAGES {
        let promising = waiting.iter().position(|path| has_word(path, NEAR_FORMS));
        let next = promising.or((!waiting.is_empty() && budget.is_cheap()).then_some(0))?;
        let call = session.get(&waiting.remove(next)).await;
        let Some(page) = call.success() else { continue };
        if has_writing_form(session, page) {
            return Some(page.path.clone());
        }
        waiting.extend(links_to_pages(session, page).filter(|path| seen.insert(kind_of(path))));
    }
    None
}

/// The forms that lead to an account or restore its password are no sign of others. Fields do not show that: the settings of a
/// mail server ask for a user and a password too.
fn has_writing_form(session: &Session<'_>, page: &Answer) -> bool {
    const WORDS: &str = "login signin password forgot install installer setup wizard";
    let posts = page.html().forms.iter().filter(|form| form.is_post);
    let mut actions = posts.filter_map(|form| session.local(page, &form.action));
    actions.any(|path| !session.skips(&path) && !has_word(&path, WORDS))
}

/// The links of `page` that are safe to follow, and may lead to HTML.
pub(super) fn links_to_pages(session: &Session<'_>, page: &Answer) -> impl Iterator<Item = String> {
    let is_asset = |path: &str| without_query(path).rsplit_once('.').is_some_and(|it| ASSETS.contains(&it.1));
    let paths = page.html().links.iter().filter_map(|link| session.local(page, link));
    paths
        .filter(move |path| !path.contains('{') && !is_asset(path) && !may_harm(path) && !session.skips(path))
}

/// Paths that differ only in numbers lead to the same kind of page.
fn kind_of(path: &str) -> String {
    path.replace(|letter: char| letter.is_ascii_digit(), "")
}
