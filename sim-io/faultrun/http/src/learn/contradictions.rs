//! Answers in a trial that contradict each other, so that no wrong guess of ours explains them.
//!
//! Each may still be a design, such as a list that hides drafts. So it is no failure, but it keeps a campaign from passing until the
//! user accepts it.

use std::rc::Rc;

use serde_json::Value;
use sim_runtime::check::Reason;

use super::rules::rule_gap;
use crate::client::call::Call;
use crate::items::ids::Origin;
use crate::items::item::{Item, State};
use crate::items::learning::{self, Sample};
use crate::items::record::Record;
use crate::items::store::Store;
use crate::plan::gaps::Gap;
use crate::plan::learned::{Collection, IdSource};
use crate::plan::request::{Method, Request};

/// The gap for a read whose `call` has missed an item, although an update or a delete at the same path finds it.
pub(crate) fn missed_by_read(collection: &Collection, call: &Call) -> Option<Gap> {
    // After an answer that promises nothing, the read was also tried with the ids of the list.
    let had_right_id = !collection.has_ids_only_in_list || collection.create.receipt.is_none();
    let read = collection.offered.read.as_ref().filter(|_| had_right_id && finds_nothing(call))?;
    let mut changes = collection.update.iter().chain(&collection.delete);

    let gap =
        rule_gap("read", collection, "it finds no item, although a write to the same path does").after(call);
    changes
        .any(|change| change.request.path == read.path)
        .then(|| gap.required_if(true, Reason::Inconclusive))
}

/// Whether the answer to a read says that there is no such item.
fn finds_nothing(read: &Call) -> bool {
    let is_empty = read.success().is_some_and(|answer| is_blank(answer.json()));
    is_empty || matches!(read.status(), Some(404 | 410))
}

/// Whether `call`, for the `list` at the very path of `create`, has got no elements.
pub(crate) fn is_empty_list(call: &Call, list: &Request, create: &Request) -> bool {
    let named_in =
        create.path.rsplit_once("/{").filter(|(_, name)| !name.contains('/')).map(|(folder, _)| folder);
    let has_same_path =
        list.path.trim_end_matches('s') == named_in.unwrap_or(&create.path).trim_end_matches('s');
    let is_unfiltered = list.method == Method::Get && (has_same_path || list.path == create.path);
    let Some(answer) = call.success().filter(|_| is_unfiltered) else { return false };

    let mut arrays = Vec::new();
    add_outer_arrays(answer.json(), &mut arrays);
    is_blank(answer.json()) || !arrays.is_empty() && arrays.iter().all(|array| array.is_empty())
}

fn is_blank(json: &Value) -> bool {
    match json {
        Value::Null => true,
        Value::String(text) => text.trim().is_empty(),
        Value::Array(elements) => elements.is_empty(),
        // An envelope may have a flag such as `success` beside its contents.
        Value::Object(members) if members.values().any(is_blank) => {
            members.values().all(|it| it.is_boolean() || is_blank(it))
        }
        Value::Object(members) => members.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

fn add_outer_arrays<'a>(json: &'a Value, arrays: &mut Vec<&'a [Value]>) {
    match json {
        Value::Array(elements) => arrays.push(elements),
        Value::Object(members) => members.values().for_each(|member| add_outer_arrays(member, arrays)),
        _ => {}
    }
}

/// Whether the member with the id differs between the answer to a create and the list. After status 202, it may be that of a job.
pub(crate) async fn has_other_listed_id(store: &Store<'_>) -> bool {
    let item = store.items.borrow()[0].clone();
    let listed = store.listed(std::slice::from_ref(&item)).await.unwrap_or_default();
    let is_other = |element: &Rc<Record>| {
        let origin = Origin { json: &element.json, location: None, marker: &item.marker };
        let of_element = origin.guesses(&store.collection.offered.id).into_iter().take(1);
        let mut sources = store.collection.ids.clone();
        sources.extend(of_element.filter(|own| store.collection.ids.iter().any(|it| is_same_id(it, own))));

        origin.ids(&sources).first().is_some_and(|id| !item.has_id(id))
    };

    let mut elements = listed.iter().flatten().flat_map(|sighting| sighting.records.first());
    store.must_show(&item) && elements.any(is_other)
}

/// Whether two sources mean one id, although the answer to the create has it in an envelope or a header.
fn is_same_id(of_create: &IdSource, of_element: &IdSource) -> bool {
    let name = |pointers: &[String]| pointers.last()?.rsplit('/').next().map(str::to_owned);
    match (of_create, of_element) {
        (IdSource::Members(one), IdSource::Members(other)) => name(one) == name(other),
        (IdSource::Location | IdSource::Link(_), IdSource::Members(_) | IdSource::Link(_)) => true,
        _ => false,
    }
}

/// The gap for a field that the server seems to accept, and does not keep. Each of the `views` has a sample for each item.
pub(crate) fn discarded_field(store: &Store<'_>, views: &[Vec<Sample>]) -> Option<Gap> {
    let answer_of = |item: &Item| {
        let record = item.writes[0].call.success().map(|answer| Record::new(answer.json().clone()).into());
        store.sample(item, State::Created, Vec::from_iter(record))
    };
    let answers = Vec::from_iter(store.items.borrow().iter().map(answer_of));
    let name = learning::discarded_input(&store.collection.create.request, &answers, views)?;

    let cause = "the answer to a create has its value, but no read or list does";
    Some(field_gap(&name, &store.collection, cause))
}

/// The gap for a field that one of the `views` keeps in only some items.
pub(crate) fn uneven_field(collection: &Collection, views: &[Vec<Sample>]) -> Option<Gap> {
    let name =
        views.iter().find_map(|samples| learning::uneven_input(&collection.create.request, samples))?;
    Some(field_gap(&name, collection, "only some of the new items have the value that was sent"))
}

/// The gap for a field that one of the `views` has with its value, and the other as `null`. A summary would leave it out or shorten it.
pub(crate) fn emptied_field(collection: &Collection, views: &[Vec<Sample>]) -> Option<Gap> {
    let [first, second] = views else { return None };
    let inputs = learning::inputs(&collection.create.request);

    for (full, other) in [(first, second), (second, first)] {
        for field in learning::shown_fields(&inputs, full) {
            // Lists often leave related items out, which are arrays, objects or their ids.
            let is_plain = |value: &Value| value.is_string() || value.is_number();
            let is_own_member = records(full).all(|record| member(record, &field.name).is_some_and(is_plain));
            let is_null = records(other).all(|record| member(record, &field.name) == Some(&Value::Null));

            if is_own_member && is_null {
                let cause = "the read and the list disagree: one has its value, and the other has null";
                return Some(field_gap(&field.name, collection, cause));
            }
        }
    }
    None
}

fn records(samples: &[Sample]) -> impl Iterator<Item = &Value> {
    samples.iter().filter_map(|sample| sample.records.first()).map(|record| &record.json)
}

/// The outermost member with this `name`. An item can stand in an envelope.
fn member<'a>(json: &'a Value, name: &str) -> Option<&'a Value> {
    match json {
        Value::Array(elements) => member(elements.first()?, name),
        Value::Object(members) => {
            members.get(name).or_else(|| members.values().find_map(|it| member(it, name)))
        }
        _ => None,
    }
}

fn field_gap(name: &str, collection: &Collection, cause: &str) -> Gap {
    rule_gap(&format!("field `{name}`"), collection, cause).required_if(true, Reason::Inconclusive)
}
