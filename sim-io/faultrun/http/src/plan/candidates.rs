//! Requests that may work, before the pilot run has tried them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::access::Access;
use super::identity::Identity;
use super::request::{JsonPath, Method, Request};

/// The requests that an OpenAPI document suggests.
#[derive(Clone, Default, Debug)]
pub struct Api {
    /// What precedes each path, according to the document.
    pub base: String,
    pub pages: Vec<String>,
    /// The most promising come first, each after its parents.
    pub candidates: Vec<Candidate>,
    /// The writes that no candidate has, the most promising first.
    pub operations: Vec<Operation>,
    pub lookups: Vec<Lookup>,
    pub access: Access,
    /// Operations that are left out, each with the reason.
    pub unused: Vec<(String, &'static str)>,
}

impl Api {
    pub const TOO_MANY: &str = "only some collections of a document are tried; name others under `data`";
}

/// Requests that may create and show the items of one collection. The pilot run finds out whether they do.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Candidate {
    /// As in `POST /notes`.
    pub name: String,
    /// The placeholder that stands for one of its items in the requests of other collections.
    pub key: String,
    /// The keys in its requests, and in theirs.
    pub parents: Vec<String>,
    /// Alternatives, the best first. The same goes for `updates`.
    pub creates: Vec<Request>,
    pub id: IdHint,
    pub read: Option<Request>,
    pub list: Option<Request>,
    /// The list with its optional filters for the parents. Without them, it may show the items of a default parent.
    pub filtered_list: Option<Request>,
    pub paging: Paging,
    pub updates: Vec<Request>,
    pub delete: Option<Request>,
    /// Further writes to one item, such as `POST /orders/{id}/pay`.
    pub actions: Vec<Request>,
    /// The methods of the updates and the delete for which the document has the header `If-Match`.
    pub tagged_methods: Vec<Method>,
    pub is_declared: bool,
    /// Whether it is the main item of its document.
    pub is_main: bool,
    /// Its variants for the user who is logged in, as with that name in `/{username}/notes`. They are tried if it does not work.
    pub as_own: Vec<Candidate>,
    /// The operations that seem to be its update and its delete. They are reported if it ends up without one.
    pub apparent_update: Option<Request>,
    pub apparent_delete: Option<Request>,
}

/// A write whose effect only the rows of a database show.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Operation {
    /// As in `POST /coupons/{id}/redeem`.
    pub name: String,
    /// Alternatives, the best first. Keys stand for the ids of items.
    pub requests: Vec<Request>,
    /// If it creates items: their key, and where its answer has the id.
    pub item: Option<(String, IdHint)>,
    /// Otherwise it only creates an item for other operations.
    pub is_raced: bool,
}

impl Operation {
    pub(crate) fn key(&self) -> Option<&String> {
        self.item.as_ref().map(|(key, _)| key)
    }

    /// The keys in its requests.
    pub(crate) fn keys(&self) -> BTreeSet<String> {
        self.requests.iter().flat_map(Request::placeholders).filter(|name| name.starts_with("{#")).collect()
    }
}

/// A way to get the id of a parent, if the client does not create that parent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Lookup {
    /// The placeholder that gets the id.
    pub key: String,
    pub source: Source,
    /// The value to try if the source has none.
    pub fallback: Option<Value>,
    /// The value in the pilot run.
    pub found: Option<Value>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Source {
    /// The first item of this list.
    List(Request, IdHint),
    /// The login, or one of these pages about the current user.
    Login(Identity, Vec<Request>),
}

impl Lookup {
    pub(crate) fn new(key: String, source: Source) -> Self {
        Self { key, source, fallback: None, found: None }
    }

    pub(crate) fn requests_mut(&mut self) -> &mut [Request] {
        match &mut self.source {
            Source::List(list, _) => std::slice::from_mut(list),
            Source::Login(_, pages) => pages,
        }
    }
}

/// Where to look for the id in the answer to a create.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub enum IdHint {
    #[default]
    Anywhere,
    At(JsonPath),
    /// The parameters of an item's path, such as `owner` and `repo`.
    Named(Vec<String>),
}

/// The query parameter for further pages of a list that does not link to them.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub enum Paging {
    #[default]
    None,
    Number(String),
    Offset(String),
    Cursor(String),
    /// The usual names of all three.
    Guess,
}

impl Candidate {
    pub fn requests_mut(&mut self) -> impl Iterator<Item = &mut Request> {
        let writes = self.creates.iter_mut().chain(&mut self.updates).chain(&mut self.delete);
        let writes =
            writes.chain(&mut self.actions).chain(&mut self.apparent_update).chain(&mut self.apparent_delete);
        writes.chain(&mut self.read).chain(&mut self.list).chain(&mut self.filtered_list)
    }
}
