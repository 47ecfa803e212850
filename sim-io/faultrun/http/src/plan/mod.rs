//! The HTTP client as data: what the file declares (here), what runs without faults have confirmed (`learned`) and what they have not
//! (`gaps`), the templates of requests (`request`), the fields of items (`fields`), and accounts that are found (`access`).

pub mod request;
pub mod fields;
pub mod access;
pub mod learned;
pub mod hosts;
pub(crate) mod markers;
pub mod pairs;
pub mod gaps;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sim_io::NodeId;

use access::Access;
use hosts::Hosts;
use request::{Headers, JsonPath, Request};

/// The contents of `http` in `x-faultrun`.
#[derive(Default, Debug)]
pub struct Http {
    /// The server that the other members refer to. `None`: the outermost one.
    pub server: Option<Server>,
    pub document: Option<Document>,
    /// The documents in the folder of the project, for the servers that have none.
    pub project_documents: Vec<ProjectDocument>,
    pub pages: Vec<String>,
    /// Beginnings of the paths that are not explored.
    pub skipped: Vec<String>,
    /// Of every request.
    pub headers: Headers,
    pub login: Login,
    pub setup: Vec<Request>,
    pub data: Vec<Candidate>,
    /// In each run. `None`: as many as are affordable.
    pub operations: Option<u16>,
    /// Whether the file has asked for the client, which must then find a server.
    pub is_declared: bool,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Server {
    pub node: NodeId,
    pub port: u16,
    /// The value of the header `Host`.
    pub authority: String,
}

impl Server {
    /// As in `web-1:8000`.
    pub fn name(&self, cluster: &Hosts) -> String {
        format!("{}:{}", cluster.name_of(self.node), self.port)
    }

    pub fn is_replica_of(&self, other: &Self, cluster: &Hosts) -> bool {
        let family = |server: &Self| cluster.host(server.node).map(|host| &cluster.service_of(host).family);
        self.port == other.port && family(self) == family(other)
    }

    /// Whether it is another host with the same port and program, as a standby is.
    pub fn may_replace(&self, other: &Self, cluster: &Hosts) -> bool {
        let program = |server: &Self| cluster.host(server.node).map(|host| &cluster.service_of(host).program);
        self.node != other.node && self.port == other.port && program(self) == program(other)
    }
}

#[derive(Debug)]
pub enum Document {
    /// At this path of the server.
    Served(String),
    OfFile(Api),
}

/// A file that looks like an OpenAPI document. It is parsed only if it is needed, since that can take seconds.
#[derive(Debug)]
pub struct ProjectDocument {
    /// Its path from the folder of the project.
    pub name: String,
    pub text: String,
}

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Login {
    pub steps: Vec<Request>,
    /// Of the requests that follow them.
    pub headers: Headers,
}

impl Login {
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty() && self.headers.is_empty()
    }
}

/// The requests that an OpenAPI document suggests.
#[derive(Clone, Default, Debug)]
pub struct Api {
    /// What precedes each path, according to the document.
    pub base: String,
    pub pages: Vec<String>,
    /// The most promising come first, each after its parents.
    pub candidates: Vec<Candidate>,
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
    /// Whether the document has the header `If-Match` for its update.
    pub takes_tags: bool,
    pub is_declared: bool,
}

/// A list from which the id of a parent can be taken, if the client does not create that parent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Lookup {
    /// The placeholder that gets the id.
    pub key: String,
    pub list: Request,
    pub id: IdHint,
    /// The value to try if the list has no item.
    pub fallback: Option<Value>,
    /// The value in the pilot run.
    pub found: Option<Value>,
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
        let writes = writes.chain(&mut self.actions);
        writes.chain(&mut self.read).chain(&mut self.list).chain(&mut self.filtered_list)
    }
}

/// The words of a path or a name, in lower case: `userLogout` and `user-logout` have two.
pub fn words_of(text: &str) -> Vec<String> {
    let (mut spaced, mut follows_lower) = (String::new(), false);
    for letter in text.chars() {
        spaced.extend((follows_lower && letter.is_uppercase()).then_some(' '));
        spaced.push(if letter.is_alphanumeric() { letter.to_ascii_lowercase() } else { ' ' });
        follows_lower = letter.is_lowercase();
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

/// Whether `text` has one of the words in `list`, or its plural.
pub fn has_word(text: &str, list: &str) -> bool {
    let is_listed =
        |word: &String| list.split(' ').any(|known| word == known || word.strip_suffix('s') == Some(known));
    words_of(text).iter().any(is_listed)
}

/// Whether a request for `path` may stop the server, remove data or end the session, whatever its method.
pub fn may_harm(path: &str) -> bool {
    const WORDS: &str = "logout logoff signout out delete remove destroy drop purge flush clear reset wipe truncate \
        shutdown quit quitquitquit exit stop kill crash abort panic restart reload drain disable pprof heapdump";
    has_word(path, WORDS)
}

/// Whether a field or a header with this name holds a secret.
pub fn is_secret(name: &str) -> bool {
    let is_key = has_word(name, "key") && !has_word(name, "idempotency") && name != "key";
    let parts = ["passw", "passphrase", "secret", "token", "apikey", "credential"];
    is_key
        || has_word(name, "pass pwd pin jwt auth authorization cookie")
        || parts.iter().any(|it| name.to_lowercase().contains(it))
}
