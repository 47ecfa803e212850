//! The operations and schemas of a document, with references resolved. A reference that leads nowhere is an empty schema.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use percent_encoding::percent_decode_str;
use serde_json::{Map, Value};

use super::regex::Regex;
use crate::plan::request::{Method, braced_words, text_of};

/// Of a chain of references, and of the parts of one schema. More are a cycle, or of no use.
const MOST_LINKS: usize = 16;
/// Of the properties of one part, and of the parameters of one operation.
const MOST_MEMBERS: usize = 200;
const MOST_PATHS: usize = 10_000;
/// References multiply the work that a small document causes. A unit takes up to a microsecond.
const MAX_WORK: usize = 3_000_000;
/// Of a look at one value, and at one byte of a name that is compared with lists of words.
pub(super) const STEP: usize = 8;

const METHODS: [(&str, Method); 5] = [
    ("get", Method::Get),
    ("post", Method::Post),
    ("put", Method::Put),
    ("patch", Method::Patch),
    ("delete", Method::Delete),
];

pub(super) struct Document<'a> {
    pub(super) root: &'a Value,
    /// By [`shape_of`] their path.
    pub(super) operations: BTreeMap<String, Vec<Operation<'a>>>,
    work: Cell<usize>,
    work_on_checks: Cell<usize>,
    regexes: RefCell<BTreeMap<String, Option<Rc<Regex>>>>,
}

#[derive(Copy, Clone)]
pub(super) struct Operation<'a> {
    pub(super) method: Method,
    pub(super) path: &'a str,
    pub(super) own: &'a Value,
    /// What all operations of the path share.
    shared: &'a Value,
}

/// A schema with those that it includes. Of alternatives, it has one.
pub(super) struct Schema<'a>(Vec<&'a Value>);

impl<'a> Document<'a> {
    pub(super) fn new(root: &'a Value) -> Result<Self, String> {
        if root["openapi"].is_null() && root["swagger"].is_null() {
            return Err("it has neither the key `openapi` nor `swagger`".to_owned());
        }
        let paths = root["paths"].as_object().ok_or("it has no `paths`")?;
        if paths.len() > MOST_PATHS {
            return Err(format!("it has more than {MOST_PATHS} paths"));
        }
        let mut document = Self {
            root,
            operations: BTreeMap::new(),
            work: Cell::new(0),
            work_on_checks: Cell::new(0),
            regexes: RefCell::default(),
        };
        for (path, shared) in paths.iter().filter(|(path, _)| path.starts_with('/') && fits_url(path)) {
            document.check_work()?;
            let shared = document.resolved(shared);
            for (key, method) in METHODS {
                if let own @ Value::Object(_) = document.resolved(&shared[key])
                    && document.spend(path.len())
                {
                    document.operations.entry(shape_of(path)).or_default().push(Operation {
                        method,
                        path,
                        own,
                        shared,
                    });
                }
            }
        }
        if document.operations.is_empty() {
            return Err("it has no operations; if they are in other files, bundle them into one".to_owned());
        }
        Ok(document)
    }

    /// Whether `work` is within the limit. Beyond it, all schemas are empty.
    pub(super) fn spend(&self, work: usize) -> bool {
        self.work.set(self.work.get() + work);
        self.work.get() <= MAX_WORK
    }

    /// The same for checks of values. They have their own limit, so that they cost a large document none of its collections.
    pub(super) fn spend_on_checks(&self, work: usize) -> bool {
        self.work_on_checks.set(self.work_on_checks.get() + work);
        self.work_on_checks.get() <= MAX_WORK
    }

    /// `None` if `pattern` is unreadable, or beyond the limit of work.
    pub(super) fn regex(&self, pattern: &str) -> Option<Rc<Regex>> {
        let parse =
            || self.spend_on_checks(4 * STEP * pattern.len()).then(|| Regex::parse(pattern))?.map(Rc::new);

        self.spend_on_checks(1 + pattern.len() / STEP).then_some(())?;
        self.regexes.borrow_mut().entry(pattern.to_owned()).or_insert_with(parse).clone()
    }

    pub(super) fn check_work(&self) -> Result<(), String> {
        if self.spend(0) { Ok(()) } else { Err("its operations and schemas are too large".to_owned()) }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = Operation<'a>> {
        self.operations.values().flatten().copied()
    }

    pub(super) fn operation(&self, method: Method, shape: &str) -> Option<Operation<'a>> {
        self.operations.get(shape)?.iter().copied().find(|operation| operation.method == method)
    }

    /// The path that precedes those of the operations. The host is ignored.
    pub(super) fn base(&self) -> String {
        let server = &self.root["servers"][0];
        let given = server["url"].as_str().or(self.root["basePath"].as_str());
        let given = given.filter(|url| fits_url(url)).unwrap_or_default();
        let mut url = given.to_owned();
        for (_, braced) in braced_words(given) {
            let default = server["variables"][braced.trim_matches(['{', '}'])].get("default");
            url = url.replacen(braced, &default.and_then(url_part).unwrap_or_default(), 1);
        }
        let path =
            url.split_once("//").map_or(url.as_str(), |(_, rest)| rest.split_once('/').unwrap_or_default().1);
        path.split('/')
            .filter(|segment| !["", "."].contains(segment))
            .flat_map(|segment| ["/", segment])
            .collect()
    }

    pub(super) fn resolved(&self, mut value: &'a Value) -> &'a Value {
        for _ in 0..MOST_LINKS {
            let Some(reference) = value["$ref"].as_str() else { return value };
            if !self.spend(reference.len()) {
                break;
            }
            let pointer = reference.strip_prefix('#').map(|it| percent_decode_str(it).decode_utf8_lossy());
            value = pointer.and_then(|pointer| self.root.pointer(&pointer)).unwrap_or(&Value::Null);
        }
        &Value::Null
    }

    pub(super) fn schema(&self, value: &'a Value) -> Schema<'a> {
        self.combined(vec![value], 0)
    }

    /// The schema of the member `name`. Several parts of `object` may have rules for it.
    pub(super) fn property(&self, object: &Schema<'a>, name: &str) -> Schema<'a> {
        self.combined(object.definitions_of(name), 0)
    }

    /// The schema of a value that satisfies all `parts`. Of alternatives, it has the one at the index `branch`, or the last.
    pub(super) fn combined(&self, mut parts: Vec<&'a Value>, branch: usize) -> Schema<'a> {
        let mut next = 0;
        while let Some(&part) = parts.get(next) {
            let size = part["properties"].as_object().map_or(0, Map::len) + items(&part["required"]).count();
            if !self.spend(2 * STEP + size) {
                return Schema(Vec::new());
            }
            parts.extend(part.get("$ref").map(|_| self.resolved(part)));
            parts.extend(
                items(&part["allOf"]).take(MOST_LINKS).chain(alternatives_of(part).take(branch + 1).last()),
            );
            // A parameter of version 3.
            parts.extend(part.get("schema"));
            parts.truncate(MOST_LINKS);
            next += 1;
        }
        Schema(parts)
    }

    /// The parameters of `operation` in `place`, by name.
    pub(super) fn parameters(&self, operation: Operation<'a>, place: &str) -> BTreeMap<&'a str, &'a Value> {
        let all = items(&operation.shared["parameters"]).chain(items(&operation.own["parameters"]));
        let placed = all
            .take_while(|_| self.spend(STEP))
            .map(|it| self.resolved(it))
            .filter(|parameter| parameter["in"] == place);
        placed.filter_map(|parameter| Some((parameter["name"].as_str()?, parameter))).collect()
    }

    /// The schema of its successful answer, as it is written.
    pub(super) fn answer(&self, operation: Operation<'a>) -> &'a Value {
        let answer = ["200", "201"].into_iter().find_map(|status| operation.own["responses"].get(status));
        let answer = self.resolved(answer.unwrap_or(&Value::Null));
        &members(&answer["content"]).next().map_or(answer, |(_, media)| media)["schema"]
    }
}

impl<'a> Schema<'a> {
    pub(super) fn get(&self, key: &str) -> &'a Value {
        self.0.iter().find_map(|part| part.get(key)).unwrap_or(&Value::Null)
    }

    pub(super) fn parts(&self) -> impl Iterator<Item = &'a Value> {
        self.0.iter().copied()
    }

    /// The value of `key` in each part that has it.
    pub(super) fn all(&self, key: &str) -> impl Iterator<Item = &'a Value> {
        self.parts().filter_map(move |part| part.get(key))
    }

    /// The tightest of the lower and of the upper limits with these keys.
    pub(super) fn limits(&self, lower: &str, upper: &str) -> [f64; 2] {
        let all = |key| self.all(key).filter_map(Value::as_f64);
        [all(lower).fold(f64::NEG_INFINITY, f64::max), all(upper).fold(f64::INFINITY, f64::min)]
    }

    /// The schemas of the member `name`, as they are written.
    pub(super) fn definitions_of(&self, name: &str) -> Vec<&'a Value> {
        let named = Vec::from_iter(self.all("properties").filter_map(|all| all.get(name)));
        if named.is_empty() { self.all("additionalProperties").collect() } else { named }
    }

    /// The number of its alternatives.
    pub(super) fn branches(&self) -> usize {
        self.parts().map(|part| alternatives_of(part).count()).max().unwrap_or(0)
    }

    /// The name and the value of the member that tells a server which alternative this is.
    pub(super) fn discriminator(&self) -> Option<(&'a str, &'a str)> {
        let rule = self.get("discriminator");
        let mut references = self.all("$ref").filter_map(Value::as_str);
        let is_alternative =
            |it: &&str| self.parts().flat_map(alternatives_of).any(|other| other["$ref"] == *it);
        let own = references.find(is_alternative).or(self.get("$ref").as_str())?;

        let mapped = members(&rule["mapping"]).find(|(_, target)| *target == own).map(|(value, _)| value);
        let implied = own.rsplit('/').next().filter(|_| self.branches() > 0);
        Some((rule["propertyName"].as_str()?, mapped.or(implied)?))
    }

    pub(super) fn properties(&self) -> BTreeMap<&'a str, &'a Value> {
        self.0.iter().rev().flat_map(|part| members(&part["properties"])).take(MOST_MEMBERS).collect()
    }

    pub(super) fn required(&self) -> BTreeSet<&'a str> {
        self.0.iter().flat_map(|part| items(&part["required"])).filter_map(Value::as_str).collect()
    }

    /// Its `type`, or a guess.
    pub(super) fn type_name(&self) -> &'a str {
        let of_list =
            || items(self.get("type")).take(2).filter_map(Value::as_str).find(|name| *name != "null");
        let guess = match (self.get("properties"), self.get("items")) {
            (Value::Object(_), _) => "object",
            (_, Value::Object(_)) => "array",
            _ if self.get("additionalProperties").is_object() => "object",
            _ => "string",
        };
        self.get("type").as_str().or_else(of_list).unwrap_or(guess)
    }

    /// A value that the document gives for it.
    pub(super) fn given(&self) -> Option<&'a Value> {
        self.all_given().next()
    }

    pub(super) fn all_given(&self) -> impl Iterator<Item = &'a Value> + use<'a> {
        let all = [
            self.get("const"),
            self.get("default"),
            &self.get("enum")[0],
            self.get("example"),
            &self.get("examples")[0],
        ];
        all.into_iter().chain(items(self.get("enum")).skip(1)).filter(|value| !value.is_null())
    }
}

fn alternatives_of(schema: &Value) -> impl Iterator<Item = &Value> {
    items(&schema["oneOf"]).chain(items(&schema["anyOf"])).take(MOST_LINKS).filter(|it| it["type"] != "null")
}

pub(super) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten().take(MOST_MEMBERS)
}

pub(super) fn members(value: &Value) -> impl Iterator<Item = (&str, &Value)> {
    value.as_object().into_iter().flatten().take(MOST_MEMBERS).map(|(name, member)| (name.as_str(), member))
}

fn fits_url(text: &str) -> bool {
    !text.contains(|letter: char| letter <= ' ' || letter == '#')
}

/// A given value as a part of a URL.
pub(super) fn url_part(value: &Value) -> Option<String> {
    (value.is_string() || value.is_number()).then(|| text_of(value)).filter(|text| fits_url(text))
}

/// A path without the names of its parameters, a final slash and `.json`: `/notes/{}`.
pub(super) fn shape_of(path: &str) -> String {
    let path = path.trim_end_matches('/').trim_end_matches(".json");
    let literals = path.split('{').map(|part| part.split_once('}').map_or(part, |(_, rest)| rest));
    Vec::from_iter(literals).join("{}")
}
