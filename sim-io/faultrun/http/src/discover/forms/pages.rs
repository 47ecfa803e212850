//! Finds the pages with a login, a sign-up or an installer: by redirects, by links, and at a few usual paths.
//!
//! Invariant: a site that neither names them nor refuses a visitor gets no further request.

use std::collections::BTreeSet;

use super::roles::{self, Role, is_installer};
use crate::client::call::Call;
use crate::client::html::without_query;
use crate::client::session::Session;
use crate::plan::may_harm;
use crate::plan::paths::has_random_id;

const MOST_LINKS: usize = 6;

pub(super) struct Pages<'a, 'b> {
    visitor: &'b Session<'a>,
    requested: BTreeSet<String>,
    /// The links that name a role, and were not yet followed.
    links: Vec<(Role, String)>,
    /// The likeliest first.
    found: Vec<(Role, String)>,
    /// Some paths that a visitor may not see.
    pub(super) locked: Vec<String>,
}

fn usual_paths(role: Role) -> &'static [&'static str] {
    match role {
        Role::Login => &["/login", "/accounts/login/", "/users/sign_in", "/login.php", "/admin/", "/admin"],
        Role::SignUp => &["/signup", "/register", "/accounts/signup/"],
        Role::Installer => &["/setup", "/install"],
    }
}

/// The path under which a later run finds the page of `call`.
pub(super) fn lasting_path(call: &Call) -> &str {
    call.answer().map(|page| &page.path).filter(|path| !has_random_id(path)).unwrap_or(&call.shown.path)
}

impl<'a, 'b> Pages<'a, 'b> {
    pub(super) fn new(visitor: &'b Session<'a>, known: &[(String, Call)]) -> Self {
        let mut pages = Self {
            visitor,
            requested: BTreeSet::new(),
            links: Vec::new(),
            found: Vec::new(),
            locked: Vec::new(),
        };
        for (path, call) in known {
            pages.read(call, None);
            pages.locked.extend(visitor.lacks_login(call).then(|| path.clone()));
        }
        pages
    }

    /// Begins again at `/`, since a site changes once it has a user. `last` is the answer to the form that has created it.
    pub(super) async fn renew(&mut self, last: &Call) {
        self.requested.clear();
        self.read(last, None);
        for path in ["/".to_owned()].into_iter().chain(self.locked.first().cloned()) {
            self.request(&path, None).await;
        }
    }

    /// The pages with this `role`. If no link leads to one, it is sought at the usual paths, provided that it `is_likely`.
    pub(super) async fn with(&mut self, role: Role, is_likely: bool) -> Vec<String> {
        // The link to a sign-up is often on the page of the login, and the reverse.
        for _ in 0..MOST_LINKS {
            let next = (0..self.links.len()).min_by_key(|index| self.links[*index].0 != role);
            let Some(next) = next.filter(|_| self.known(role).is_empty()) else { break };
            let (named, path) = self.links.remove(next);
            self.request(&path, Some(named)).await;
        }
        for path in usual_paths(role) {
            if is_likely && self.known(role).is_empty() {
                self.request(path, None).await;
            }
        }
        self.known(role)
    }

    pub(super) fn known(&self, role: Role) -> Vec<String> {
        self.found.iter().filter(|(other, _)| *other == role).map(|(_, path)| path.clone()).collect()
    }

    pub(super) async fn request(&mut self, path: &str, named: Option<Role>) {
        if !self.visitor.skips(path) && !self.requested.contains(path) {
            self.read(&self.visitor.get(path).await, named);
        }
    }

    /// `named` is the role that the link to it has named.
    fn read(&mut self, call: &Call, named: Option<Role>) {
        let link = self.links.iter().position(|(_, path)| *path == call.shown.path);
        let named = link.map(|index| self.links.remove(index).0).or(named);
        self.requested.insert(call.shown.path.clone());
        let Some(page) = call.answer().filter(|page| !self.visitor.skips(&page.path)) else { return };

        // A site may take a guessed path for the name of an item, and ask for the password of that.
        let is_guessed =
            [Role::SignUp, Role::Installer].map(usual_paths).concat().contains(&&*call.shown.path);
        if is_guessed && roles::named(without_query(&page.path)).is_none() && page.path.contains('?') {
            return;
        }

        let is_redirected = page.path.trim_end_matches('/') != call.shown.path.trim_end_matches('/');
        let named = roles::named(&page.path).or(named.filter(|_| !is_redirected));
        // A manual can have a page about its installation, so a link alone proves nothing.
        let asks_for_account = roles::with_password(page, Role::SignUp).is_some();
        if is_installer(call) && (call.shown.path == "/" || is_redirected || asks_for_account) {
            self.add(Role::Installer, call, false);
        } else if page.may_have_form() {
            for role in [Role::Login, Role::SignUp] {
                let has_password = roles::with_password(page, role).is_some();
                if has_password || named == Some(role) && roles::next_form(page, role).is_some() {
                    self.add(role, call, has_password && named == Some(role));
                }
            }
        }

        for (link, text) in page.html().links.iter().zip(&page.html().link_texts) {
            let Some(path) = self.visitor.local(page, link).filter(|path| !may_harm(path)) else { continue };
            let role = roles::named(&path).or_else(|| roles::named(text)).filter(|it| *it != Role::Installer);
            let is_new =
                !self.requested.contains(&path) && self.links.iter().all(|(_, other)| *other != path);
            self.links.extend(role.filter(|_| is_new).map(|role| (role, path)));
        }
    }

    fn add(&mut self, role: Role, call: &Call, is_certain: bool) {
        let path = lasting_path(call);
        let known = self.known(role);
        if known.iter().all(|other| without_query(other) != without_query(path)) {
            let is_best = is_certain && known.iter().all(|other| roles::named(other) != Some(role));
            self.found.insert(if is_best { 0 } else { self.found.len() }, (role, path.to_owned()));
        }
    }
}
