//! Tells the ids in a path from its fixed parts, and our own items from those of others.

use std::collections::BTreeSet;

use super::effect::Effect;
use crate::client::html::without_query;
use crate::plan::markers::has_marker;
use crate::plan::request::{ID, Request};
use crate::plan::{has_word, is_secret, noun, words_of};

/// The values of these parameters select a handler, as in `index.php?action=edit`.
const ROUTING: &str = "action act do op cmd task intent controller module mod option route page view tab section mode \
    handler template form step table type kind model entity resource a c m p r";
/// Numbers in these parameters select no item.
const PRESENTATION: &str = "page offset limit start from to year month day week date sort filter v t version \
    next back return redirect url referer nonce csrf time timestamp";
/// Columns whose values may stand in paths.
const ADDRESSING: &str = "id uuid uid guid slug code key token hash identifier";

/// How well a path suits as the example of its kind. The least is the best, so all forms address our first item.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Owner {
    /// With the position of the id among those that we have created.
    Us(usize),
    /// One of our rows has that number, but the path does not name its table.
    PerhapsUs(usize),
    Other,
}

/// The ids of the rows that we have added to the base, each with its table.
#[derive(Default)]
pub(super) struct Ids(Vec<(String, String)>);

pub(super) fn is_routing(name: &str) -> bool {
    ROUTING
        .split(' ')
        .any(|known| name.trim_start_matches(|it: char| !it.is_alphanumeric()).eq_ignore_ascii_case(known))
}

fn is_number(text: &str) -> bool {
    text.parse::<u64>().is_ok()
}

impl Ids {
    pub(super) fn learn(&mut self, effect: &Effect) {
        for row in effect.rows.iter().filter(|row| row.is_added()) {
            for (column, value) in row.now().into_iter().flatten() {
                let Some(value) = value else { continue };
                let is_key = row.table.key == [column.as_str()];
                let is_code = has_word(column, ADDRESSING) && !is_number(value) && value.len() > 4;
                if is_key || is_code || has_marker(value) {
                    self.0.push((value.clone(), row.table.name.clone()));
                }
            }
        }
    }

    pub(super) fn is_id(&self, text: &str) -> bool {
        let digits = text.matches(|it: char| it.is_ascii_digit()).count();
        let capitals = text.matches(char::is_uppercase).count();
        let is_random = digits >= 2 && text.len() >= 5 || text.len() >= 16 && capitals >= 5;

        is_number(text.split(['-', '.']).next().unwrap_or_default())
            || is_random
            || text.find('@').is_some_and(|at| at > 0)
            || self.0.iter().any(|(id, _)| id == text)
    }

    /// `path` without its ids, and without the parameters that only sort or filter.
    pub(super) fn kind(&self, path: &str) -> String {
        let segments = without_query(path).split('/').map(|it| if self.is_id(it) { ID } else { it });
        let kind = Vec::from_iter(segments).join("/");

        let parameter = |(name, value): (String, String)| match self.is_id(&value) {
            _ if self.is_id(&name) => None,
            true if value.contains('/') && is_routing(&name) => {
                Some(format!("{name}={}", self.kind(without_query(&value))))
            }
            true => selects_item(&name).then(|| format!("{name}={ID}")),
            false if value.is_empty() => selects_item(&name).then_some(name),
            false => is_routing(&name).then(|| format!("{name}={value}")),
        };
        let query = BTreeSet::from_iter(Request::get(path).query().into_iter().filter_map(parameter));
        if query.is_empty() { kind } else { format!("{kind}?{}", Vec::from_iter(query).join("&")) }
    }

    /// That of the last id in `path`.
    pub(super) fn owner(&self, path: &str) -> Owner {
        let query = Request::get(path).query();
        let values = query.iter().filter(|(name, _)| selects_item(name)).map(|(_, value)| value.as_str());
        let Some(last) = values.chain(without_query(path).split('/')).rfind(|it| self.is_id(it)) else {
            return Owner::Other;
        };

        let is_meant = |id: &str| id == last || has_marker(id) && last.contains(id);
        let owner = |(position, (id, table)): (usize, &(String, String))| {
            let is_certain = !is_number(id) || names_table(path, table);
            is_meant(id).then_some(if is_certain { Owner::Us(position) } else { Owner::PerhapsUs(position) })
        };
        self.0.iter().enumerate().filter_map(owner).min().unwrap_or(Owner::Other)
    }
}

pub(super) fn selects_item(parameter: &str) -> bool {
    !has_word(parameter, PRESENTATION) && !is_secret(parameter)
}

/// Frameworks put the name of a module before that of a table.
pub(super) fn names_table(path: &str, table: &str) -> bool {
    words_of(table).last().is_some_and(|last| words_of(path).iter().any(|word| noun(word) == noun(last)))
}

/// Whether two kinds differ only in one segment that may be a slug, as `/shop/hat/buy` and `/shop/cap/buy` do.
pub(super) fn differ_in_slug(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|it| Vec::from_iter(it.trim_end_matches('/').split('/')));
    let differences = Vec::from_iter((0..one.len()).filter(|at| one.get(*at) != other.get(*at)));
    let &[at] = &differences[..] else { return false };

    let is_slug = |path: &[&str]| path[at] != ID && (at + 1 < path.len() || path[at].contains('-'));
    one.len() == other.len() && at > 1 && one[at - 1] != ID && is_slug(&one) && is_slug(&other)
}

/// Whether `path` is among the pages for administrators. A framework generates those for every table, and few users meet their races.
pub(super) fn is_of_admin(path: &str) -> bool {
    without_query(path).split('/').skip(1).take(2).any(|segment| has_word(segment, "admin administrator"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_has_no_id_token_or_filter() {
        let ids = Ids(vec![("xkcdq".into(), "links".into())]);
        for (path, kind) in [
            ("/v2/oauth2/7-hat/edit?sort=name&page=2", "/v2/oauth2/{id}/edit"),
            ("/blog/frq60001/", "/blog/{id}/"),
            ("/issue?@template=item&@sort=name", "/issue?@template=item"),
            ("/l/xkcdq", "/l/{id}"),
            ("/index.php?id=3&action=edit&token=a1b2c3d4", "/index.php?action=edit&id={id}"),
        ] {
            assert_eq!(ids.kind(path), kind);
        }
    }

    #[test]
    fn our_first_item_is_the_best_example() {
        let ids = Ids(["4", "5"].map(|id| (id.into(), "blog_post".into())).into());
        let owners = ["/posts/4/edit", "/posts/5", "/edit.php?id=4", "/posts/1"].map(|it| ids.owner(it));
        assert_eq!(owners, [Owner::Us(0), Owner::Us(1), Owner::PerhapsUs(0), Owner::Other]);
    }
}
