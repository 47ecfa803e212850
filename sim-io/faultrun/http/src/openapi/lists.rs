//! The lists from which the id of a parent can be taken, where the client cannot create that parent.
//!
//! A path and a body each get a lookup of their own, since one may want the name of an item and the other its number.

use std::collections::BTreeMap;

use super::document::{Document, Operation, STEP, shape_of, url_part};
use super::routes::{Routes, nouns};
use crate::plan::identity::Identity;
use crate::plan::request::{Request, braced_words};
use crate::plan::{IdHint, Lookup, Source, has_word, may_harm, noun, words_of};

/// So many pages may be asked who the current user is.
const MOST_OWN_PAGES: usize = 3;

#[derive(Default)]
pub(super) struct Lists {
    pub(super) lookups: Vec<Lookup>,
    /// Their keys: by the subject of an item, and by noun.
    pub(super) by_shape: BTreeMap<String, String>,
    pub(super) by_noun: BTreeMap<String, String>,
}

impl Lists {
    /// `request` is that of the operation `list`, whose path has no parameters.
    pub(super) fn add(
        &mut self,
        document: &Document<'_>,
        routes: &Routes<'_>,
        list: Operation<'_>,
        request: &Request,
    ) {
        let shape = shape_of(list.path);
        let name = shape.rsplit('/').next().unwrap_or_default();

        let item = format!("{}/{{}}", nouns(&shape));
        // `/user` is no list of `/users/{id}`.
        if let Some(operation) =
            routes.first_from(&item).filter(|it| !it.path.starts_with(&format!("{shape}s/")))
            && let Some((_, braced)) = braced_words(operation.path).next()
            && document.spend(STEP * operation.path.len())
        {
            let parameter = braced.trim_matches(['{', '}']);
            let described = document.parameters(operation, "path").get(parameter).copied();
            let example = described.and_then(|it| document.schema(it).given()).and_then(url_part);

            let key = self.push(request, IdHint::Named(vec![parameter.to_owned()]), example);
            self.by_shape.insert(item, key);
        }

        // `/version` and `/status` are no lists, and the properties with their names no references.
        let is_plural = name.ends_with('s') && !name.ends_with("us") && !name.ends_with("ss");
        if is_plural && !self.by_noun.contains_key(&noun(name)) {
            let key = self.push(request, IdHint::Anywhere, None);
            self.by_noun.insert(noun(name), key);
        }
    }

    /// Returns its key.
    fn push(&mut self, list: &Request, id: IdHint, example: Option<String>) -> String {
        let key = format!("{{#listed{}}}", self.lookups.len());
        let lookup = Lookup::new(key.clone(), Source::List(list.clone(), id));
        self.lookups.push(Lookup { fallback: example.map(Into::into), ..lookup });
        key
    }

    /// Whether `key` is that of a lookup, and not of a collection.
    pub(super) fn is_key(key: &str) -> bool {
        key.starts_with("{#listed")
    }
}

/// A lookup for each value that the login determines. Some of the `pages` may be about the current user.
pub(super) fn of_login(pages: &[String]) -> impl Iterator<Item = Lookup> + use<> {
    const LAST_WORDS: [&str; 10] =
        ["me", "whoami", "myself", "self", "userinfo", "user", "current", "profile", "account", "session"];
    let rank = |path: &str| {
        let mut words = words_of(path);
        words.pop_if(|last| has_word(last, "info json"));
        let last = words.pop().filter(|last| last != "current" || has_word(path, "user account"))?;
        LAST_WORDS.iter().position(|word| *word == last).filter(|_| !may_harm(path))
    };
    let mut ranked = Vec::from_iter(pages.iter().filter_map(|path| Some((rank(path)?, path))));
    ranked.sort();

    let pages = Vec::from_iter(ranked.iter().take(MOST_OWN_PAGES).map(|(_, path)| Request::get(path)));
    Identity::all().map(move |identity| Lookup::new(identity.key(), Source::Login(identity, pages.clone())))
}
