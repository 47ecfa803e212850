//! Assembles a [`Collection`] from the values that the steps of learning return.
//!
//! Invariant: no other file assigns a field of a collection. A step that has a guess tries it on a copy ([`assuming`]).

use std::time::Duration;

use crate::items::store::Store;
use crate::plan::Paging;
use crate::plan::fields::Fixture;
use crate::plan::gaps::Gap;
use crate::plan::learned::{Collection, NewCreate, NewList, Progress, Replica, Retention, View};

/// One thing that is known about a collection. The fields of [`Collection`] explain the values.
#[derive(Clone)]
pub(crate) enum Fact {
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

/// A copy of `store` in which the `facts` hold.
pub(crate) fn assuming<'a>(store: &Store<'a>, facts: impl IntoIterator<Item = Fact>) -> Store<'a> {
    let mut copy = store.at(&store.session);
    assemble(&mut copy.collection, facts);
    copy
}

/// Adds the `facts` to `collection`. A later one replaces an earlier one of its kind.
pub(crate) fn assemble(collection: &mut Collection, facts: impl IntoIterator<Item = Fact>) {
    for fact in facts {
        match fact {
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
