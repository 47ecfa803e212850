//! The requests that seeds make, and what each may expect. All of it has held without faults.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim_io::NodeId;

use super::access::Account;
use super::fields::{Fixture, ItemField};
use super::gaps::{Defect, Gap, Topic};
use super::request::{JsonPath, Request, Values};
use super::{Candidate, Lookup, Paging, Server};

/// A seed uses at most so many collections, besides their parents.
pub(crate) const COLLECTIONS_PER_RUN: usize = 3;
/// Of one document.
pub(crate) const MOST_COLLECTIONS: usize = 8;

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub(crate) struct Plan {
    /// The requests of the file go to the first.
    pub(crate) sites: Vec<Site>,
    /// What the set-up has saved, for the runs that begin after it.
    pub(crate) saved: Values,
    /// In a first start, the set-up begins at this time.
    pub(crate) setup_from: Duration,
    /// Of each run.
    pub(crate) operations: u64,
    /// About how long the requests before the faults take.
    pub(crate) warm_up: Duration,
    pub(crate) gaps: Vec<Gap>,
    pub(crate) defects: Vec<Defect>,
    /// Says which application answers only with errors. No run of it is a pass.
    pub(crate) failing: Option<String>,
    /// A request that shows this, and the last output of that application.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) failing_notes: Vec<String>,
}

impl Plan {
    /// Lists a port, a document or a server that a pass does not need.
    pub(crate) fn leave_out(&mut self, what: impl ToString, why: impl ToString) {
        self.gaps.push(Gap::new(Topic::Other, what, why));
    }

    pub(crate) fn collections(&self) -> impl Iterator<Item = &Collection> {
        self.sites.iter().flat_map(|site| &site.collections)
    }

    /// The hosts that take part in successful requests.
    pub(crate) fn reached(&self) -> BTreeSet<NodeId> {
        let of_site = |site: &Site| {
            let of_pages = site.pages.iter().filter(|page| page.usual.is_success()).map(|page| &page.reached);
            let all =
                of_pages.chain(site.collections.iter().flat_map(|it| [&it.reached, &it.reached_by_reads]));
            Vec::from_iter(all.flat_map(|others| others.iter().copied().chain([site.server.node])))
        };
        self.sites.iter().flat_map(of_site).collect()
    }

    /// Whether trying all candidates would delay the first seed by about as much as a further start costs.
    pub(crate) fn is_large(&self) -> bool {
        self.sites.iter().any(|site| site.candidates.len() > MOST_COLLECTIONS)
    }

    pub(crate) fn has_requests(&self) -> bool {
        self.sites.iter().any(|site| !site.pages.is_empty() || !site.collections.is_empty())
    }
}

/// A port that speaks HTTP.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Site {
    pub(crate) server: Server,
    /// Whether the headers and the login of the file apply.
    pub(crate) is_main: bool,
    /// The account that the client has found for itself.
    pub(crate) account: Option<Account>,
    pub(crate) pages: Vec<Page>,
    /// The pilot run turns them into `collections`.
    pub(crate) candidates: Vec<Candidate>,
    /// Each after its parents.
    pub(crate) collections: Vec<Collection>,
    /// After the pilot run, only those that collections need.
    pub(crate) lookups: Vec<Lookup>,
    pub(crate) new_port: NewPort,
}

impl Site {
    pub(crate) fn new(server: Server, is_main: bool) -> Self {
        Self {
            server,
            is_main,
            account: None,
            pages: Vec::new(),
            candidates: Vec::new(),
            collections: Vec::new(),
            lookups: Vec::new(),
            new_port: NewPort::Unknown,
        }
    }
}

/// A port on a fresh installation of the new version.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum NewPort {
    /// There is no such installation, or it does not work.
    Unknown,
    Open,
    Closed,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Page {
    pub(crate) path: String,
    pub(crate) usual: Appearance,
    /// The other hosts that are asked while it is served.
    pub(crate) reached: BTreeSet<NodeId>,
    pub(crate) new_answer: NewPage,
}

/// A page on a fresh installation of the new version.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub(crate) enum NewPage {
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
pub(crate) struct Appearance {
    pub(crate) status: u16,
    /// The path after all redirects, without its query.
    pub(crate) landing: String,
    pub(crate) media_type: String,
    /// Whether its title or its first words report an error. `None` if it is empty.
    pub(crate) reports_error: Option<bool>,
}

impl Appearance {
    pub(crate) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// How `now` is worse, as in `status 500`.
    pub(crate) fn difference(&self, now: &Self) -> Option<String> {
        let have_contents = self.reports_error.is_some() && now.reports_error.is_some();
        if now.status >= 500 || self.is_success() && !now.is_success() {
            Some(format!("status {}", now.status))
        } else if !self.is_success() {
            None
        } else if now.landing != self.landing {
            Some(format!("a redirect to {}", now.landing))
        } else if now.status == 200 && self.reports_error.is_some() && !have_contents {
            Some("an empty page".to_owned())
        } else if have_contents && now.media_type != self.media_type {
            Some(format!("{} in place of {}", now.media_type, self.media_type))
        } else {
            (have_contents && now.reports_error > self.reports_error).then(|| "an error message".to_owned())
        }
    }
}

/// A [`Candidate`] that works.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub(crate) struct Collection {
    pub(crate) name: String,
    pub(crate) key: String,
    pub(crate) parents: Vec<String>,
    pub(crate) create: Change,
    /// All that have given the right id. Two numbers of an item can be equal by chance, and differ after a crash.
    pub(crate) ids: Vec<IdSource>,
    /// The same for an element of the list.
    pub(crate) listed_ids: Vec<IdSource>,
    pub(crate) read: Option<View>,
    pub(crate) list: Option<View>,
    pub(crate) paging: Paging,
    /// How often the list has the marker of one item, if that is constant.
    pub(crate) mentions: Option<usize>,
    pub(crate) update: Option<Change>,
    pub(crate) delete: Option<Change>,
    /// Whether the delete also works for an item that was updated. An update can change the name that the delete uses.
    pub(crate) deletes_updated: bool,
    /// These two are those of the [`Candidate`]. Only seeds with pairs use them.
    pub(crate) actions: Vec<Request>,
    pub(crate) takes_tags: bool,
    pub(crate) progress: Option<Progress>,
    /// The age at which its items were seen to have made that progress.
    pub(crate) progress_within: Duration,
    /// The longest time after which a write has become visible.
    pub(crate) lag: Duration,
    /// The time of a create.
    pub(crate) latency: Duration,
    /// It has held so many items. A run creates no more, since stores and lists have limits.
    pub(crate) capacity: usize,
    /// It has refused a further item.
    pub(crate) has_quota: bool,
    /// The other hosts that a create asks, and those that a read asks.
    pub(crate) reached: BTreeSet<NodeId>,
    pub(crate) reached_by_reads: BTreeSet<NodeId>,
    pub(crate) retention: Retention,
    /// The other servers that have the same items.
    pub(crate) replicas: Vec<Replica>,
    pub(crate) fixtures: Vec<Fixture>,
    /// What the old version has offered, to compare with the document of the new one.
    #[serde(default)]
    pub(crate) offered: Box<Candidate>,
    pub(crate) new_create: NewCreate,
    /// The same for its update and its delete together.
    pub(crate) new_changes: NewCreate,
    pub(crate) new_list: NewList,
    /// Whether it comes from `data`.
    pub(crate) is_declared: bool,
}

impl Collection {
    /// Its read and its list, as far as it has them.
    pub(crate) fn views(&self) -> impl Iterator<Item = &View> {
        self.read.iter().chain(&self.list)
    }

    pub(crate) fn views_mut(&mut self) -> impl Iterator<Item = &mut View> {
        self.read.iter_mut().chain(&mut self.list)
    }
}

/// A field that a new item leaves by itself, such as `status` with the first value `pending`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Progress {
    pub(crate) field: String,
    pub(crate) first: String,
}

#[derive(Copy, Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Replica {
    /// Its index in [`Plan::sites`].
    pub(crate) site: usize,
    pub(crate) takes_writes: bool,
}

/// A list on a fresh installation of the new version, with as many items as a seed has.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub(crate) enum NewList {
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
pub(crate) struct Retention {
    /// The longest pause between two reads that have found it. A read can renew its lifetime.
    pub(crate) kept_for: Duration,
    /// Whether it was gone after a longer pause.
    pub(crate) expires: bool,
}

/// A create on a fresh installation of the new version.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub(crate) enum NewCreate {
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
pub(crate) struct Change {
    pub(crate) request: Request,
    /// The outline of an answer that acknowledges it. `None`: only a read shows whether it has succeeded.
    pub(crate) receipt: Option<String>,
}

/// A request that reads.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub(crate) struct View {
    pub(crate) request: Request,
    /// At least one of them is a key.
    pub(crate) fields: Vec<ItemField>,
    pub(crate) shows_delete: bool,
    /// Whether it is a list that has had all items.
    pub(crate) is_complete: bool,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum IdSource {
    Path(JsonPath),
    /// JSON pointers, one for each segment of the id.
    Members(Vec<String>),
    /// The last segment of the header `Location`.
    Location,
    /// The last segment of the item's own address, at this JSON pointer.
    Link(String),
    Marker,
}
