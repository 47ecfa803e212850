//! The account and the collections that a pilot run has confirmed, as values for the keys of `http`.
//!
//! Invariant: with these values in its file, a campaign checks the same collections. One that a file cannot declare is left out.

use std::collections::BTreeSet;

use faultrun_http::plan::access::{Account, BASIC, Credentials, EMAIL, PASSWORD, TOKEN, USER};
use faultrun_http::plan::learned::{Collection, IdSource, Plan, Site};
use faultrun_http::plan::request::{ID, MARKER, NUMBER, Request, UUID, VALUE, Values, codes, text_of};
use faultrun_http::plan::{connection, words_of};
use serde_json::{Value, json};

use super::http::{can_be_declared, flow, request, request_with};
use crate::file::yaml_text;

/// The marker of the items that `setup` creates as parents.
const PARENT_MARKER: &str = "parent01";

pub(crate) struct Learned {
    pub(super) url: String,
    pub(super) login: Option<String>,
    /// The variables whose names stand in `login` and `setup` for their values, which may be secret.
    pub(super) variables: Vec<String>,
    pub(super) setup: Vec<String>,
    /// Each is a mapping of several lines.
    pub(super) data: Vec<String>,
}

impl Learned {
    /// `None` if no collection is checked, and no form has given an account.
    pub(crate) fn of(plan: &Plan) -> Option<Self> {
        let has_forms = |site: &&Site| site.account.as_ref().is_some_and(Account::is_by_forms);
        let with_data = plan.sites.iter().find(|site| !site.collections.is_empty());
        let site = with_data.or(plan.sites.iter().find(has_forms))?;
        let url = format!("http://{}", site.server.authority);
        let mut learned =
            Self { url, login: None, variables: Vec::new(), setup: Vec::new(), data: Vec::new() };
        if let Some(account) = &site.account {
            learned.add_account(account);
        }

        let found = site.lookups.iter().filter_map(|it| Some((it.key.clone(), it.found.clone()?)));
        let mut parents = Parents { values: found.collect(), saved: BTreeSet::new() };
        for collection in &site.collections {
            let Some(keys) = keys_of(collection, &parents) else { continue };
            learned.data.push(keys);

            if site.collections.iter().any(|child| child.parents.contains(&collection.key)) {
                learned.setup.extend(parents.add(collection));
            }
        }
        Some(learned).filter(|learned| !learned.data.is_empty() || has_forms(&site))
    }

    pub(crate) fn collections(&self) -> usize {
        self.data.len()
    }

    fn add_account(&mut self, Account { signup, login, credentials }: &Account) {
        let mut values = credentials.values(|_, name| name);
        let mut variables = Vec::from_iter(connection::names().into_keys());
        if let Credentials::Variables { .. } = credentials {
            variables.extend([USER, EMAIL, PASSWORD].map(str::to_owned));
        }
        values.extend(connection::names());

        let is_basic = login.headers.iter().any(|(_, text)| text.contains(BASIC));
        variables.retain(|name| {
            is_basic && [USER, PASSWORD].contains(&name.as_str())
                || signup.iter().chain(&login.steps).any(|step| step.has(name))
        });
        self.variables = variables.iter().map(|name| text_of(&values[name])).collect();
        self.variables.dedup();
        self.setup.extend(signup.iter().map(|step| request(&step.filled(&values), "")));

        let mut steps = Vec::new();
        for step in &login.steps {
            let mut further = json!({});
            if let Some(((_, path), (name, text))) = step.saves.first().zip(login.headers.first()) {
                further["token"] = path.to_string().into();
                further["header"] = format!("{name}: {}", text.replace(TOKEN, "{token}")).into();
            }
            steps.push(request_with(&step.filled(&values), "", further));
        }
        if is_basic {
            let basic = format!("{}:{}", text_of(&values[USER]), text_of(&values[PASSWORD]));
            steps.push(flow(&json!({ "basic": basic })));
        } else if !login.headers.is_empty() && login.steps.iter().all(|step| step.saves.is_empty()) {
            steps.push(flow(&json!({ "headers": Value::from_iter(login.headers.clone()) })));
        }
        self.login = if steps.len() > 1 { Some(format!("[{}]", steps.join(", "))) } else { steps.pop() };
    }
}

/// What stands for the parents in the requests of a file.
struct Parents {
    /// By key: an id, or a placeholder that `setup` saves.
    values: Values,
    /// Those placeholders.
    saved: BTreeSet<String>,
}

impl Parents {
    fn put_into(&self, request: &Request) -> Request {
        // `filled` would escape the braces of a placeholder in a path.
        let mut path = request.path.clone();
        for (key, value) in &self.values {
            if self.saved.contains(&text_of(value)) {
                path = path.replace(key, &text_of(value));
            }
        }
        Request { path, ..request.clone() }.filled(&self.values)
    }

    /// Returns the request of `setup` that creates an item of `collection`, if its id can be saved.
    fn add(&mut self, collection: &Collection) -> Option<String> {
        let create = self.put_into(&collection.create.request).filled(&values_of_parent());
        if collection.ids.first() == Some(&IdSource::Marker) {
            self.values.insert(collection.key.clone(), PARENT_MARKER.into());
            return Some(request(&create, ""));
        }

        let path = path_of_id(collection)?;
        let noun = words_of(&collection.name).pop().filter(|noun| noun.is_ascii()).unwrap_or_default();
        let name = format!("{noun}_{}", self.saved.len() + 1);
        self.saved.insert(format!("{{{name}}}"));
        self.values.insert(collection.key.clone(), format!("{{{name}}}").into());

        Some(request_with(&create, "", json!({ "save": { name: path } })))
    }
}

fn values_of_parent() -> Values {
    let own: [(&str, Value); 4] = [
        (MARKER, PARENT_MARKER.into()),
        (VALUE, format!("{PARENT_MARKER}text").into()),
        (NUMBER, 10_000.into()),
        (UUID, "00000000-0000-4000-8000-000000010000".into()),
    ];
    own.into_iter().map(|(name, value)| (name.to_owned(), value)).chain(codes(10_000)).collect()
}

/// The JSON path of the id in the answer to a create.
fn path_of_id(collection: &Collection) -> Option<String> {
    let step = |key: &str| match key.parse::<usize>() {
        Ok(index) => format!("[{index}]"),
        Err(_) if key.chars().all(|letter| letter.is_ascii_alphabetic() || letter == '_') => {
            format!(".{key}")
        }
        Err(_) => format!("[{}]", Value::from(key)),
    };
    match collection.ids.first()? {
        IdSource::Path(path) => Some(path.to_string()),
        IdSource::Members(pointers) if pointers.len() == 1 => {
            Some(format!("${}", String::from_iter(pointers[0].split('/').skip(1).map(step))))
        }
        IdSource::Members(_) | IdSource::Location | IdSource::Link(_) | IdSource::Marker => None,
    }
}

/// The item of `data` for `collection`.
fn keys_of(collection: &Collection, parents: &Parents) -> Option<String> {
    let codes = codes(0);
    let mut known = vec![ID, MARKER, VALUE, NUMBER, UUID];
    known.extend(codes.keys().chain(&parents.saved).map(String::as_str));
    let declared = |template: &Request| {
        let filled = parents.put_into(template);
        can_be_declared(&filled, &known).then(|| request(&filled, ""))
    };

    let create = &collection.create.request;
    let has_id_of_several_members =
        matches!(collection.ids.first(), Some(IdSource::Members(pointers)) if pointers.len() > 1);
    if has_id_of_several_members || !create.has(MARKER) && !create.has(VALUE) {
        return None;
    }

    let read = collection.read.as_ref().and_then(|view| declared(&view.request));
    let list = collection.list.as_ref().and_then(|view| declared(&view.request));
    read.as_ref().or(list.as_ref())?;
    let others = [
        ("id", path_of_id(collection).map(|path| yaml_text(&path).replace("$$.", "$."))),
        ("read", read),
        ("list", list),
        ("update", collection.update.as_ref().and_then(|change| declared(&change.request))),
        ("delete", collection.delete.as_ref().and_then(|change| declared(&change.request))),
    ];
    let others = others.into_iter().filter_map(|(key, value)| Some(format!("\n    {key}: {}", value?)));
    Some(format!("create: {}{}", declared(create)?, String::from_iter(others)))
}
