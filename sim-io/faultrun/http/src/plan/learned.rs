//! The requests that seeds make, and what each may expect. All of it has held without faults.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sim_io::NodeId;

use super::access::Account;
use super::candidates::{Candidate, Lookup, Paging};
use super::fields::{Fixture, ItemField, Place};
use super::gaps::{Defect, Gap, Topic};
use super::paths;
use super::request::{JsonPath, Request, Values};
use super::settings::Server;
use super::shape::Shape;
use super::writes::Sources;

/// A seed uses at most so many collections, besides their parents.
pub const COLLECTIONS_PER_RUN: usize = 3;
/// Of one document.
pub const MOST_COLLECTIONS: usize = 12;
/// With more candidates, the first pilot run tries only the main ones.
const FEW_CANDIDATES: usize = 8;

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Plan {
    /// The requests of the file go to the first.
    pub sites: Vec<Site>,
    /// What the set-up has saved, for the runs that begin after it.
    pub saved: Values,
    /// In a first start, the set-up begins at this time.
    pub setup_from: Duration,
    /// Of each run.
    pub operations: u64,
    /// About how long the requests before the faults take.
    pub warm_up: Duration,
    pub gaps: Vec<Gap>,
    pub defects: Vec<Defect>,
    /// Says which application answers only with errors. No run of it is a pass.
    pub failing: Option<String>,
    /// A request that shows this, and the last output of that application.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failing_notes: Vec<String>,
}

impl Plan {
    /// Lists a port, a document or a server that a pass does not need.
    pub fn leave_out(&mut self, what: impl ToString, why: impl ToString) {
        self.gaps.push(Gap::new(Topic::Other, what, why));
    }

    pub fn collections(&self) -> impl Iterator<Item = &Collection> {
        self.sites.iter().flat_map(|site| &site.collections)
    }

    /// The hosts that take part in successful requests.
    pub fn reached(&self) -> BTreeSet<NodeId> {
        let of_site = |site: &Site| {
            let of_pages = site.pages.iter().filter(|page| page.usual.is_success()).map(|page| &page.reached);
            let all =
                of_pages.chain(site.collections.iter().flat_map(|it| [&it.reached, &it.reached_by_reads]));
            Vec::from_iter(all.flat_map(|others| others.iter().copied().chain([site.server.node])))
        };
        self.sites.iter().flat_map(of_site).collect()
    }

    /// Whether trying all candidates would delay the first seed by about as much as a further start costs.
    pub fn is_large(&self) -> bool {
        self.sites.iter().any(|site| site.candidates.len() > FEW_CANDIDATES)
    }

    /// Whether the rows of a database can judge the writes of some site.
    pub fn has_rows(&self) -> bool {
        self.sites.iter().any(|site| site.sources.database.is_some())
    }

    /// Whether there are requests to send in pairs.
    pub fn has_pairs(&self) -> bool {
        self.collections().next().is_some() || self.has_rows()
    }

    pub fn has_requests(&self) -> bool {
        self.has_pairs() || self.sites.iter().any(|site| !site.pages.is_empty())
    }
}

/// A port that speaks HTTP.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Site {
    pub server: Server,
    /// Whether the headers and the login of the file apply.
    pub is_main: bool,
    /// The account that the client has found for itself.
    pub account: Option<Account>,
    /// The sign-up or the login that has failed, if it has found none.
    pub login_obstacle: Option<Gap>,
    /// Whether only that account has led to its document. A pass does not need its collections to work.
    pub has_private_document: bool,
    pub pages: Vec<Page>,
    /// The pilot run turns them into `collections`.
    pub candidates: Vec<Candidate>,
    /// Each after its parents.
    pub collections: Vec<Collection>,
    /// After the pilot run, only those that collections need.
    pub lookups: Vec<Lookup>,
    pub new_port: NewPort,
    pub sources: Sources,
}

impl Site {
    pub fn new(server: Server, is_main: bool) -> Self {
        Self {
            server,
            is_main,
            account: None,
            login_obstacle: None,
            has_private_document: false,
            pages: Vec::new(),
            candidates: Vec::new(),
            collections: Vec::new(),
            lookups: Vec::new(),
            new_port: NewPort::Unknown,
            sources: Sources::default(),
        }
    }
}

/// A port on a fresh installation of the new version.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum NewPort {
    /// There is no such installation, or it does not work.
    Unknown,
    Open,
    Closed,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Page {
    pub path: String,
    pub usual: Appearance,
    /// The other hosts that are asked while it is served.
    pub reached: BTreeSet<NodeId>,
    pub new_answer: NewPage,
}

/// A page on a fresh installation of the new version.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub enum NewPage {
    /// There is no such installation, or it does not work.
    #[default]
    Unknown,
    Kept,
    /// It works, after a redirect.
    Moved(Appearance),
    Dropped,
}

/// What stays the same in the answers of a page.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Appearance {
    pub status: u16,
    /// The path after all redirects, without its query. It can be a pattern of `paths`.
    pub landing: String,
    pub media_type: String,
    /// Whether its title or its first words report an error. `None` if it is empty.
    pub reports_error: Option<bool>,
    pub shape: Shape,
}

impl Appearance {
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Whether they are equal but for their data.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        let has_error = self.shape.is_error(&other.shape) || other.shape.is_error(&self.shape);
        !has_error && *self == Self { shape: self.shape.clone(), ..other.clone() }
    }

    /// How `now` is worse, as in `status 500`.
    pub fn difference(&self, now: &Self) -> Option<String> {
        let have_contents = self.reports_error.is_some() && now.reports_error.is_some();
        if now.status >= 500 || self.is_success() && !now.is_success() {
            Some(format!("status {}", now.status))
        } else if !self.is_success() {
            None
        } else if !paths::matches(&self.landing, &now.landing) {
            Some(format!("a redirect to {}", now.landing))
        } else if now.status == 200 && self.reports_error.is_some() && !have_contents {
            Some("an empty page".to_owned())
        } else if have_contents && now.media_type != self.media_type {
            Some(format!("{} in place of {}", now.media_type, self.media_type))
        } else {
            let is_error = now.reports_error > self.reports_error || self.shape.is_error(&now.shape);
            (have_contents && is_error).then(|| "an error message".to_owned())
        }
    }
}

/// A [`Candidate`] that works.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Collection {
    pub name: String,
    pub key: String,
    pub parents: Vec<String>,
    pub create: Change,
    /// All that have given the right id. Two numbers of an item can be equal by chance, and differ after a crash.
    pub ids: Vec<IdSource>,
    /// The same for an element of the list.
    pub listed_ids: Vec<IdSource>,
    /// Whether the answer to a create lacks the id, so that the list is read after it.
    pub has_ids_only_in_list: bool,
    pub read: Option<View>,
    pub list: Option<View>,
    pub paging: Paging,
    /// How often the list has one item, if that is constant.
    pub mentions: Option<usize>,
    /// The ways in which the list has shown an item again.
    pub repeats: BTreeSet<Repeat>,
    pub update: Option<Change>,
    /// Whether the update changes a name that is also the id.
    pub update_renames: bool,
    pub delete: Option<Change>,
    /// Whether the delete also works for an item that was updated. An update can change the name that the delete uses.
    pub deletes_updated: bool,
    /// Those of the [`Candidate`]. Only seeds with pairs use them.
    pub actions: Vec<Request>,
    pub progress: Option<Progress>,
    /// The age at which its items were seen to have made that progress.
    pub progress_within: Duration,
    /// The longest time after which a write has become visible.
    pub lag: Duration,
    /// The time of a create.
    pub latency: Duration,
    /// It has held so many items. A run creates no more, since stores and lists have limits.
    pub capacity: usize,
    /// It has refused a further item.
    pub has_quota: bool,
    /// The other hosts that a create asks, and those that a read asks.
    pub reached: BTreeSet<NodeId>,
    pub reached_by_reads: BTreeSet<NodeId>,
    pub retention: Retention,
    /// The other servers that have the same items.
    pub replicas: Vec<Replica>,
    pub fixtures: Vec<Fixture>,
    /// What the old version has offered, to compare with the document of the new one.
    #[serde(default)]
    pub offered: Box<Candidate>,
    pub new_create: NewCreate,
    /// The same for its update and its delete together.
    pub new_changes: NewCreate,
    pub new_list: NewList,
    /// Whether it comes from `data`.
    pub is_declared: bool,
}

impl Collection {
    /// Its read and its list, as far as it has them.
    pub fn views(&self) -> impl Iterator<Item = &View> {
        self.read.iter().chain(&self.list)
    }

    pub fn views_mut(&mut self) -> impl Iterator<Item = &mut View> {
        self.read.iter_mut().chain(&mut self.list)
    }
}

/// What tells apart the entries of a list that count as one item.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Repeat {
    /// One of them is in the array with this key, and another is not.
    Section(String),
    /// They are in the arrays with these keys.
    Sections([String; 2]),
    /// The same, but they have other ids and members, as an item and an event about it have.
    OtherIds([String; 2]),
    /// They are in different groups of one array.
    Group,
    /// They differ in the flag or the label with this name.
    Label(String),
    /// They are in at least so many sections of a page of HTML.
    Regions(usize),
}

/// A field that a new item leaves by itself, such as `status` with the first value `pending`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Progress {
    pub field: String,
    pub first: String,
}

#[derive(Copy, Clone, Debug, Serialize, Deserialize)]
pub struct Replica {
    /// Its index in [`Plan::sites`].
    pub site: usize,
    pub takes_writes: bool,
}

/// A list on a fresh installation of the new version, with as many items as a seed has.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub enum NewList {
    /// There is no such installation, or it does not work.
    #[default]
    Unknown,
    /// It has all items, if its pages are read in this way.
    Complete(Paging),
    /// It ends early.
    Limited,
}

/// How long an item that nobody uses has stayed without faults.
#[derive(Copy, Clone, Default, Debug, Serialize, Deserialize)]
pub struct Retention {
    /// The longest pause between two reads that have found it. A read can renew its lifetime.
    pub kept_for: Duration,
    /// Whether it was gone after a longer pause.
    pub expires: bool,
}

/// A create on a fresh installation of the new version.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub enum NewCreate {
    /// There is no such installation, or it does not work.
    #[default]
    Unknown,
    Accepted,
    /// The server has the collection, but wants another request.
    Refused,
    Dropped,
}

/// A request that writes.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Change {
    pub request: Request,
    /// The outline of an answer that acknowledges it. `None`: only a read shows whether it has succeeded.
    pub receipt: Option<String>,
}

/// A request that reads.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct View {
    pub request: Request,
    /// At least one of them is a key.
    pub fields: Vec<ItemField>,
    pub shows_delete: bool,
    pub tombstone: Option<Tombstone>,
    /// Whether it is a list that has had all items.
    pub is_complete: bool,
}

/// The member in which a view marks a deleted item that it keeps.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Tombstone {
    pub place: Place,
    /// The value of a deleted item, if no word says what it means.
    pub status: Option<Value>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum IdSource {
    Path(JsonPath),
    /// JSON pointers, one for each segment of the id.
    Members(Vec<String>),
    /// The last segment of the header `Location`.
    Location,
    /// The last segment of the item's own address, at this JSON pointer.
    Link(String),
    Marker,
}
