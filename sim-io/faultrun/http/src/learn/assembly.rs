//! Assembles a [`Collection`] from the values that the steps of learning return.
//!
//! Invariant: no other file assigns a field of a collection. A step that has a guess tries it on a copy ([`assuming`]).

use std::collections::BTreeSet;
use std::time::Duration;

use sim_io::NodeId;

use crate::items::store::Store;
use crate::plan::fields::Fixture;
use crate::plan::gaps::Gap;
use crate::plan::learned::{
    Change, Collection, IdSource, NewCreate, NewList, Progress, Replica, Retention, View,
};
use crate::plan::request::Request;
use crate::plan::{Candidate, Paging};

/// One thing that is known about a collection. The fields of [`Collection`] explain the values.
#[derive(Clone)]
pub(crate) enum Fact {
    Create(Change),
    CreateCost {
        latency: Duration,
        reached: BTreeSet<NodeId>,
    },
    Ids(Vec<IdSource>),
    ListedIds(Vec<IdSource>),
    IdsOnlyInList,
    ReachedByReads(BTreeSet<NodeId>),
    /// A write has taken this long to become visible.
    Lag(Duration),
    Update(Change),
    UpdateRenames,
    Delete(Change),
    DeletesUpdated,
    Read(Option<View>),
    List(Option<View>),
    Paging(Paging),
    Mentions(Option<usize>),
    Capacity(usize),
    Quota,
    /// The field with this name changes even without faults.
    UnstableField(String),
    /// The list lacks items even without faults.
    PartialList,
    Fixtures(Vec<Fixture>),
    Replica(Replica),
    Retention(Retention),
    Progress {
        field: Option<Progress>,
        within: Duration,
    },
    NewCreate(NewCreate),
    NewChanges(NewCreate),
    NewList(NewList),
}

/// The result of one step: what holds, and what seeds cannot check.
#[derive(Default)]
#[must_use]
pub(crate) struct Learned {
    pub(crate) facts: Vec<Fact>,
    pub(crate) gaps: Vec<Gap>,
}

impl Learned {
    pub(crate) fn extend(&mut self, later: Self) {
        self.facts.extend(later.facts);
        self.gaps.extend(later.gaps);
    }

    /// Adds the facts to the collection of `store`, and returns the gaps.
    pub(crate) fn add_to(self, store: &mut Store<'_>) -> Vec<Gap> {
        assemble(&mut store.collection, self.facts);
        self.gaps
    }
}

/// The result so far of a step whose later requests depend on it.
pub(super) struct Draft<'a> {
    /// A copy in which the facts already hold.
    pub(super) store: Store<'a>,
    pub(super) learned: Learned,
}

impl<'a> Draft<'a> {
    pub(super) fn new(store: &Store<'a>) -> Self {
        Self { store: assuming(store, []), learned: Learned::default() }
    }

    pub(super) fn note(&mut self, fact: Fact) {
        assemble(&mut self.store.collection, [fact.clone()]);
        self.learned.facts.push(fact);
    }
}

/// The collection of `candidate` before anything is learned.
pub(super) fn untried(candidate: &Candidate) -> Collection {
    let view = |request: &Option<Request>| request.clone().map(|request| View { request, ..View::default() });
    Collection {
        name: candidate.name.clone(),
        key: candidate.key.clone(),
        parents: candidate.parents.clone(),
        read: view(&candidate.read),
        list: view(&candidate.list),
        paging: candidate.paging.clone(),
        actions: candidate.actions.clone(),
        is_declared: candidate.is_declared,
        offered: candidate.clone().into(),
        ..Collection::default()
    }
}

/// A copy of `store` in which the `facts` hold.
pub(crate) fn assuming<'a>(store: &Store<'a>, facts: impl IntoIterator<Item = Fact>) -> Store<'a> {
    let mut copy = store.at(&store.session);
    assemble(&mut copy.collection, facts);
    copy
}

/// Adds the `facts` to `collection`, in their order.
pub(crate) fn assemble(collection: &mut Collection, facts: impl IntoIterator<Item = Fact>) {
    for fact in facts {
        match fact {
            Fact::Create(change) => collection.create = change,
            Fact::CreateCost { latency, reached } => {
                collection.latency = latency;
                collection.reached = reached;
            }
            Fact::Ids(sources) => collection.ids = sources,
            Fact::ListedIds(sources) => collection.listed_ids = sources,
            Fact::IdsOnlyInList => collection.has_ids_only_in_list = true,
            Fact::ReachedByReads(hosts) => collection.reached_by_reads = hosts,
            Fact::Lag(lag) => collection.lag = collection.lag.max(lag),
            Fact::Update(change) => collection.update = Some(change),
            Fact::UpdateRenames => collection.update_renames = true,
            Fact::Delete(change) => collection.delete = Some(change),
            Fact::DeletesUpdated => collection.deletes_updated = true,
            Fact::Read(view) => collection.read = view,
            Fact::List(view) => collection.list = view,
            Fact::Paging(paging) => collection.paging = paging,
            Fact::Mentions(mentions) => collection.mentions = mentions,
            Fact::Capacity(items) => collection.capacity = items,
            Fact::Quota => collection.has_quota = true,
            Fact::UnstableField(name) => {
                let fields = collection.views_mut().flat_map(|view| &mut view.fields);
                fields.filter(|field| field.name == name).for_each(|field| field.forget());
            }
            Fact::PartialList => collection.list.iter_mut().for_each(|list| list.is_complete = false),
            Fact::Fixtures(fixtures) => collection.fixtures = fixtures,
            Fact::Replica(replica) => collection.replicas.push(replica),
            Fact::Retention(retention) => collection.retention = retention,
            Fact::Progress { field, within } => {
                collection.progress = field;
                collection.progress_within = within;
            }
            Fact::NewCreate(result) => collection.new_create = result,
            Fact::NewChanges(result) => collection.new_changes = result,
            Fact::NewList(result) => collection.new_list = result,
        }
    }
}
