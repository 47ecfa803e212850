//! Finds the collections of a document by the shapes of its paths.
//!
//! | create | item | list |
//! |---|---|---|
//! | `POST /notes`, or `/notes/create` | `/notes/{id}`, or another path that returns the same schema | `GET /notes`, or `POST /notes/search` |
//! | `PUT /notes/{name}` | that path | the same |
//! | `POST /notes/{path}`, also with an empty path | that path | the same |
//!
//! A path below that of an item, and a property such as `note_id`, make that item a parent. It is created first, or else taken from
//! its list.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::access::access;
use super::bodies::{Extent, Filler, Targets, free_object, noun};
use super::document::{Document, Operation, STEP, shape_of, url_part};
use super::lists::Lists;
use super::scalars::MOST_CHOICES;
use crate::plan::request::{Body, ID, MARKER, Method, NUMBER, Request, UUID, VALUE, braced_words};
use crate::plan::{Api, Candidate, IdHint, Lookup, Paging, has_word, may_harm, words_of};

/// The pilot run tries fewer.
const MOST_COLLECTIONS: usize = 100;
const MOST_PAGES: usize = 100;
const MOST_PARENTS: usize = 4;
/// Of one collection. Each adds three pairs of requests.
const MOST_ACTIONS: usize = 3;

const SEARCHES: [&str; 5] = ["list", "all", "filter", "search", "query"];
const CREATES: [&str; 3] = ["/create", "/add", "/new"];
/// Such items need not outlast a restart, or they change how the application treats us.
const VOLATILE: &str = "session token login auth oauth oauth2 password totp mfa lock lease cache hook webhook automation trigger cron \
    mirror migrate import restore";
/// A write to these replaces the settings of the application, unless they have items that can be deleted.
const SETTINGS: &str = "config configuration setting preference";

/// The operations of one collection.
struct Group<'a> {
    create: Operation<'a>,
    /// The shape of the path of an item.
    item: Option<String>,
    list: Option<Operation<'a>>,
}

struct Pairing<'a, 'b> {
    document: &'b Document<'a>,
    /// The keys of the items that can be parents, by the shape of their path.
    by_shape: BTreeMap<String, String>,
    targets: Targets,
}

pub(super) fn api(document: &Document<'_>) -> Result<Api, String> {
    let mut api = Api { base: document.base(), ..Api::default() };
    let groups = groups(document, &mut api.unused);
    let mut pairing = Pairing { document, by_shape: BTreeMap::new(), targets: Targets::default() };
    let mut reads: Vec<_> =
        document.all().filter(|it| it.method == Method::Get && !it.path.contains('{')).collect();
    reads.sort_by_key(|read| read.path.matches('/').count());
    reads.truncate(MOST_PAGES);
    let pages = Vec::from_iter(reads.iter().map(|read| pairing.request(*read, None, Extent::None)));
    let fixed = |page: Request| {
        braced_words(&page.path).fold(page.path.clone(), |path, (_, it)| path.replace(it, "1"))
    };
    api.pages = pages.into_iter().map(fixed).collect();
    document.check_work()?;

    let mut lists = Lists::default();
    reads.iter().zip(&api.pages).for_each(|(read, page)| lists.add(document, *read, &Request::get(page)));
    pairing.by_shape = lists.by_shape;
    pairing.targets.keys = lists.by_noun;
    api.lookups = lists.lookups;
    api.access = access(document);
    for (number, group) in groups.iter().enumerate().rev() {
        if let Some(item) = &group.item {
            pairing.by_shape.insert(item.clone(), key(number));
            pairing.targets.keys.insert(noun(last_name(item)), key(number));
            pairing
                .targets
                .links
                .extend(link(document, item, &key(number)).map(|it| (noun(last_name(item)), it)));
        }
    }

    let all = (0..).zip(&groups).map(|(at, it)| (key(at), pairing.candidate(key(at), it)));
    let all = BTreeMap::from_iter(all.take_while(|_| document.check_work().is_ok()));
    api.unused.extend(groups[all.len()..].iter().map(|group| (name_of(group.create), Api::TOO_MANY)));
    let mut keys = Vec::from_iter((0..all.len()).map(key));
    keys.sort_by_cached_key(|key| {
        !is_complete(&all[key])
            || all[key].parents.iter().filter_map(|it| all.get(it)).any(|it| !is_complete(it))
    });
    for key in keys {
        if add_after_parents(&key, &all, &mut Vec::new(), &mut api.candidates).is_none() {
            api.unused.push((all[&key].name.clone(), "their parents cannot be created first"));
        }
    }

    let of_collection = |it: &Candidate| {
        Some(Lookup {
            key: it.key.clone(),
            list: it.list.clone()?,
            id: it.id.clone(),
            fallback: None,
            found: None,
        })
    };
    api.lookups.extend(api.candidates.iter().filter_map(of_collection));
    api.lookups.retain(|lookup| api.candidates.iter().any(|it| it.parents.contains(&lookup.key)));
    Ok(api)
}

/// The address of the item with this `key`, unless its path has further parameters. Servers look only at its path.
fn link(document: &Document<'_>, item: &str, key: &str) -> Option<String> {
    let path = document.operation(Method::Get, item)?.path;
    let [(_, parameter)] = Vec::from_iter(braced_words(path))[..] else { return None };

    Some(format!("http://localhost{}{}", document.base(), path.replace(parameter, key)))
}

/// Whether it has a create whose path needs no value from the user.
fn is_complete(candidate: &Candidate) -> bool {
    let is_known = |(_, name): (_, &str)| name.starts_with("{#") || [MARKER, VALUE].contains(&name);
    candidate.creates.first().is_some_and(|create| braced_words(&create.path).all(is_known))
}

fn key(number: usize) -> String {
    format!("{{#{number}}}")
}

/// The last segment that is no parameter.
fn last_name(shape: &str) -> &str {
    shape.rsplit('/').find(|segment| *segment != "{}").unwrap_or_default()
}

fn name_of(operation: Operation<'_>) -> String {
    format!("{} {}", operation.method.name(), operation.path)
}

/// The most promising come first.
fn groups<'a>(document: &Document<'a>, unused: &mut Vec<(String, &'static str)>) -> Vec<Group<'a>> {
    let answer = |operation| document.answer(operation)["$ref"].as_str();
    let is_outer_item = |shape: &str| shape.ends_with("{}") && !shape.trim_end_matches("/{}").contains('{');
    let items_by_answer: BTreeMap<_, _> = (document.operations.keys().filter(|shape| is_outer_item(shape)))
        .filter_map(|it| Some(((answer(document.operation(Method::Get, it)?)?, noun(last_name(it))), it)))
        .collect();
    let mut groups = Vec::new();
    for create in document.all().filter(|it| matches!(it.method, Method::Post | Method::Put)) {
        if !document.spend(STEP * create.path.len()) {
            break;
        }
        let shape = shape_of(create.path);
        let (collection, item) = match (create.method, shape.strip_suffix("/{}")) {
            (Method::Post, None) if SEARCHES.contains(&last_name(&shape)) => continue,
            (Method::Post, None) => {
                let shape = CREATES.iter().find_map(|verb| shape.strip_suffix(verb)).unwrap_or(&shape);
                let below = Some(format!("{shape}/{{}}")).filter(|item| {
                    let next = document.operations.range(item.clone()..).next();
                    next.is_some_and(|(other, _)| other.starts_with(item))
                });
                let alike =
                    || items_by_answer.get(&(answer(create)?, noun(last_name(shape)))).copied().cloned();
                (shape, below.or_else(alike))
            }
            (Method::Post | Method::Put, Some(above))
                if CREATES
                    .iter()
                    .chain(&[""])
                    .all(|verb| document.operation(Method::Post, &format!("{above}{verb}")).is_none()) =>
            {
                (above, Some(shape.clone()))
            }
            _ => continue,
        };
        let search =
            |method| SEARCHES.iter().find_map(|it| document.operation(method, &format!("{collection}/{it}")));
        let list =
            ["", "s"].iter().find_map(|end| document.operation(Method::Get, &format!("{collection}{end}")));
        let list = list.or_else(|| search(Method::Get)).or_else(|| search(Method::Post));
        let of_item = |method| document.operation(method, item.as_ref()?);
        if list.is_none() && of_item(Method::Get).is_none() {
            unused.push((name_of(create), "the document has no read or list for them"));
        } else if has_word(&shape, VOLATILE)
            || may_harm(&shape) && !is_plain_plural(&shape, of_item(Method::Get))
            || of_item(Method::Delete).is_none() && has_word(&shape, SETTINGS)
        {
            unused.push((
                name_of(create),
                "by their names, they concern logins, locks, settings, triggers or other systems",
            ));
        } else {
            groups.push(Group { create, item, list });
        }
    }
    groups.sort_by_cached_key(|group| rank(document, group));
    let further = groups.split_off(groups.len().min(MOST_COLLECTIONS));
    unused.extend(further.iter().map(|group| (name_of(group.create), Api::TOO_MANY)));
    groups
}

/// Whether only the last word of `shape` seems harmful, and that is a plural with items to `read`, as in `/bus-stops`.
fn is_plain_plural(shape: &str, read: Option<Operation<'_>>) -> bool {
    let mut words = words_of(shape);
    let is_plural = words.pop().is_some_and(|last| last.ends_with('s'));

    is_plural && read.is_some() && !may_harm(&words.join(" "))
}

/// Lower is better. An item with many paths below it is central to the application.
fn rank(document: &Document<'_>, Group { create, item, list }: &Group<'_>) -> impl Ord + use<> {
    let of_item = item.as_ref().and_then(|item| document.operations.get(item)).map_or(0, Vec::len);
    let below =
        item.iter().flat_map(|item| document.operations.range(format!("{item}/")..format!("{item}0")));
    let shape = shape_of(create.path);
    let is_marginal = has_word(&shape, "admin key") || create.own["deprecated"] == true;
    // A write to the path of an item is often only an update, or a link to an item that exists.
    let is_doubtful = shape.ends_with("{}") || item.is_none();
    (
        is_doubtful,
        is_marginal,
        Reverse(
            of_item.min(3) + usize::from(list.is_some()) + (below.take(100).count() + 1).ilog2() as usize,
        ),
        shape.matches('/').count(),
    )
}

/// Returns the keys of the candidate and of all its parents. `None` if they form a cycle.
fn add_after_parents(
    key: &str,
    all: &BTreeMap<String, Candidate>,
    children: &mut Vec<String>,
    ordered: &mut Vec<Candidate>,
) -> Option<Vec<String>> {
    if Lists::is_key(key) {
        return Some(vec![key.to_owned()]);
    }
    if !ordered.iter().any(|other| other.key == key) {
        if children.len() > MOST_PARENTS || children.iter().any(|child| child == key) {
            return None;
        }
        let (mut candidate, mut parents) = (all.get(key)?.clone(), BTreeSet::new());
        children.push(key.to_owned());
        for parent in &candidate.parents {
            parents.extend(add_after_parents(parent, all, children, ordered)?);
        }
        children.pop();
        candidate.parents = parents.into_iter().collect();
        ordered.push(candidate);
    }
    let added = ordered.iter().find(|other| other.key == key)?;
    Some(added.parents.iter().chain([&added.key]).cloned().collect())
}

impl<'a> Pairing<'a, '_> {
    fn candidate(&self, key: String, Group { create, item, list }: &Group<'a>) -> Candidate {
        let item = item.as_deref();
        let of_item = |method| self.document.operation(method, item?);
        let plain = |operation| self.request(operation, item, Extent::None);
        let named_by_us = |request: Request| {
            Request { path: request.path.replace(ID, MARKER), ..request }
                .filled(&[(ID.to_owned(), MARKER.into())].into())
        };
        let mut creates = self.writes(*create, item);
        if create.method == Method::Post && ends_with_path(create.path) {
            let in_root = |it: &Request| Request { path: it.path.replace(ID, ""), ..it.clone() };
            creates.extend(Vec::from_iter(creates.iter().map(in_root)));
        }
        let mut creates = Vec::from_iter(creates.into_iter().map(named_by_us));
        creates.retain(|create| create.has(MARKER) || create.has(VALUE));
        if creates.is_empty() {
            let of_numbers = self.request(*create, item, Extent::Numbers);
            let is_unique = of_numbers.has(NUMBER) || of_numbers.has(UUID);
            creates.extend((is_unique && !of_numbers.has(ID)).then_some(of_numbers));
        }
        let updates =
            [of_item(Method::Patch), of_item(Method::Put).or(of_item(Method::Post))].into_iter().flatten();
        let fullest_update = updates.clone().next().map(|it| self.request(it, item, Extent::All));
        let mut updates =
            Vec::from_iter(updates.flat_map(|it| self.writes(it, item)).filter_map(changing_something));
        let keys_in =
            |request: &Request| request.placeholders().into_iter().filter(|name| name.starts_with("{#"));
        let parents: Vec<_> = creates.first().into_iter().flat_map(keys_in).collect();
        for alternatives in [&mut creates, &mut updates] {
            alternatives.retain(|request| keys_in(request).all(|key| parents.contains(&key)));
        }
        let mut actions = item.map(|item| self.actions(item)).unwrap_or_default();
        // An update without a text cannot be judged as one, but it can still meet a delete.
        actions.extend(fullest_update.filter(|_| updates.is_empty()));
        actions.retain(|request| keys_in(request).all(|key| parents.contains(&key)));

        let has_tag = |update| {
            self.document
                .parameters(update, "header")
                .keys()
                .any(|name| name.eq_ignore_ascii_case("if-match"))
        };
        let takes_tags = [Method::Patch, Method::Put].into_iter().filter_map(of_item).any(has_tag);

        let any_of_item = item.and_then(|item| self.document.operations.get(item)?.first());
        Candidate {
            filtered_list: list.and_then(|list| self.filtered(list, plain(list), &parents)),
            name: name_of(*create),
            key,
            parents,
            creates,
            id: any_of_item.map_or(IdHint::Anywhere, |it| IdHint::Named(last_parameters(it.path))),
            read: of_item(Method::Get).map(plain),
            list: list.map(plain).map(unfiltered),
            paging: list.map(|list| self.paging(list)).unwrap_or_default(),
            updates,
            delete: of_item(Method::Delete).map(plain),
            actions,
            takes_tags,
            is_declared: false,
        }
    }

    /// The writes directly below the path of an `item`, such as `POST /orders/{id}/pay`, that create no items of their own.
    fn actions(&self, item: &str) -> Vec<Request> {
        let below = self.document.operations.range(format!("{item}/")..format!("{item}0")).take(MOST_PAGES);
        let is_action = |shape: &&String| {
            let verb = &shape[item.len() + 1..];
            let is_harmless = !may_harm(verb) && !has_word(verb, VOLATILE) && !SEARCHES.contains(&verb);
            is_harmless && !verb.contains(['/', '{']) && self.document.operation(Method::Get, shape).is_none()
        };

        let shapes = below.map(|(shape, _)| shape).filter(is_action);
        let writes = shapes.filter_map(|shape| {
            [Method::Post, Method::Put].into_iter().find_map(|method| self.document.operation(method, shape))
        });
        writes.take(MOST_ACTIONS).map(|write| self.request(write, Some(item), Extent::None)).collect()
    }

    /// `request` with the optional parameters of `list` that name one of the `parents`, such as `project_id`. `None` if it has none.
    fn filtered(&self, list: Operation<'a>, request: Request, parents: &[String]) -> Option<Request> {
        let mut filtered = request.clone();
        for name in self.document.parameters(list, "query").into_keys() {
            let mut words = words_of(name);
            words.pop_if(|last| last == "id");

            let key = self.targets.keys.get(&noun(&words.concat()));
            if let Some(key) = key.filter(|key| parents.contains(key) && !filtered.has(key)) {
                filtered.add_to_query(name, key);
            }
        }
        (filtered != request).then_some(filtered)
    }

    fn writes(&self, operation: Operation<'a>, item: Option<&str>) -> Vec<Request> {
        let usual =
            [Extent::Details, Extent::Texts, Extent::Example, Extent::None, Extent::All, Extent::Markers];
        let mut all = Vec::new();
        for extent in usual.into_iter().chain((0..MOST_CHOICES).map(Extent::Choice)) {
            let request = self.request(operation, item, extent);
            if !all.contains(&request) {
                all.push(request);
            } else if matches!(extent, Extent::Choice(1..)) {
                // No property has a further choice.
                break;
            }
        }
        all
    }

    fn request(&self, operation: Operation<'a>, item: Option<&str>, extent: Extent) -> Request {
        // In the body of a note, `note_id` is no parent.
        let own_noun = noun(last_name(item.unwrap_or(&shape_of(operation.path))));
        let mut targets = self.targets.clone();
        targets.keys.remove(&own_noun);
        targets.links.remove(&own_noun);
        if item == Some(&shape_of(operation.path)) {
            targets.keys.insert(String::new(), ID.to_owned());
        }

        let mut filler = Filler::new(self.document, &targets, extent);
        let mut request = Request::new(operation.method, &self.path(operation, item), Body::None);
        for (name, value) in filler.parameters(operation, "query") {
            request.add_to_query(&name, &value);
        }
        request.headers = filler.parameters(operation, "header");
        request.headers.retain(|(name, _)| has_word(name, "idempotency version request"));
        if !matches!(operation.method, Method::Get | Method::Delete) {
            let (body, media_type) = filler.body(operation);
            request.body = body;
            request.headers.extend(media_type.map(|name| ("Content-Type".to_owned(), name.to_owned())));
        }
        request
    }

    /// Its path with [`ID`] and the keys of parents, each in place of a run of parameters. Others get their examples, or stay.
    fn path(&self, operation: Operation<'a>, item: Option<&str>) -> String {
        let (path, parameters) = (operation.path, self.document.parameters(operation, "path"));
        let (mut filled, mut copied, mut run_start) = (String::new(), 0, None);
        for (start, name) in braced_words(path) {
            let (between, end) = (&path[copied..start], start + name.len());
            filled += between;
            let from = run_start.filter(|_| between == "/").unwrap_or(filled.len());
            if !self.document.spend(end) {
                break;
            }
            let shape = shape_of(&path[..end]);
            let own = (Some(shape.as_str()) == item).then_some(ID);
            // A list gives only one of the parameters in `/{owner}/{repo}`.
            let is_whole = |key: &&String| !Lists::is_key(key) || !path[end..].starts_with("/{");
            if let Some(key) = own.or(self.by_shape.get(&shape).filter(is_whole).map(String::as_str)) {
                filled.replace_range(from.., key);
                run_start = None;
            } else {
                let parameter = parameters.get(name.trim_matches(['{', '}']));
                let given = parameter.and_then(|it| self.document.schema(it).given()).and_then(url_part);
                filled += &given.unwrap_or_else(|| name.replace(ID, "{parent_id}"));
                run_start = Some(from);
            }
            copied = end;
        }
        filled + &path[copied..]
    }

    fn paging(&self, list: Operation<'a>) -> Paging {
        let of_name = |name: &str| match words_of(name).concat().as_str() {
            "page" | "pagenumber" | "pageno" | "pageindex" => Some(Paging::Number(name.to_owned())),
            "pageable" => Some(Paging::Number("page".to_owned())),
            "offset" | "first" | "skip" | "start" | "startat" | "startindex" => {
                Some(Paging::Offset(name.to_owned()))
            }
            "cursor" | "after" | "pagetoken" | "nexttoken" | "startingafter" | "nextcursor"
            | "continuationtoken" => Some(Paging::Cursor(name.to_owned())),
            _ => None,
        };
        let mut names = Vec::from_iter(self.document.parameters(list, "query").into_keys());
        // These may also be filters by time.
        names.sort_by_key(|name| ["start", "after"].contains(name));
        names.into_iter().filter(|name| self.document.spend(name.len())).find_map(of_name).unwrap_or_default()
    }
}

/// The names of the parameters with which `path` ends.
fn last_parameters(path: &str) -> Vec<String> {
    let segments = path.trim_end_matches('/').rsplit('/').map_while(|segment| braced_words(segment).next());
    Vec::from_iter(segments).iter().rev().map(|(_, name)| name.trim_matches(['{', '}']).to_owned()).collect()
}

/// Whether the last parameter is a place in a tree. A `POST` to it may then create a child of that place.
fn ends_with_path(path: &str) -> bool {
    last_parameters(path).last().is_some_and(|name| has_word(name, "path"))
}

/// A search whose body has no schema must not look for a marker.
fn unfiltered(list: Request) -> Request {
    if list.body == Body::Json(free_object()) {
        Request { body: Body::Json(json!({})), ..list }
    } else {
        list
    }
}

/// An update that has no other text changes the name.
fn changing_something(update: Request) -> Option<Request> {
    let renaming =
        Request { body: update.filled(&[(MARKER.to_owned(), VALUE.into())].into()).body, ..update.clone() };
    [update, renaming].into_iter().find(|update| update.has(VALUE))
}
