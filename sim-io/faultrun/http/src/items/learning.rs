//! Learns, without faults, where a view shows the values that writes have sent.
//!
//! Invariant: only values of requests become fields. What a server adds, such as a time or a count, may change at any restart.

use std::rc::Rc;

use serde_json::Value;

use super::fields::Written;
use super::record::{Leaf, Record, is_empty};
use crate::plan::fields::{Assignment, ItemField, NewField, Place};
use crate::plan::learned::View;
use crate::plan::members::is_unique_code;
use crate::plan::request::{Body, ID, MARKER, NUMBER, Request, UUID, VALUE, Values};
use crate::plan::{has_word, is_secret, words_of};

/// A server moves such fields on by itself, and a fault may rightly change them.
pub(crate) const PROGRESS: &str = "status state phase stage";

/// A value in a request, with its placeholders.
pub(crate) struct Input {
    pub(crate) name: String,
    pub(crate) template: Value,
}

/// What a view shows of one item.
pub(crate) struct Sample {
    /// The values of the placeholders in the write that the item has had last.
    pub(crate) values: Values,
    pub(crate) records: Vec<Rc<Record>>,
}

impl Input {
    fn has(&self, placeholder: &str) -> bool {
        has(&self.template, placeholder)
    }

    fn is_marked(&self) -> bool {
        self.has(MARKER) || self.has(VALUE)
    }

    /// `author_id` and `author` are also the names of `id` in the member `author`.
    fn is_name_of(&self, leaf: &Leaf) -> bool {
        let [own, name, outer] = [&self.name, &leaf.name, &leaf.outer_name].map(|it| words_of(it).concat());
        let is_reference = name == "id" && own == outer || name == format!("{own}id");

        !own.is_empty() && (own == name || own == outer + &name || is_reference)
    }
}

fn has(template: &Value, placeholder: &str) -> bool {
    template.as_str().is_some_and(|text| text.contains(placeholder))
}

/// The values of `request` that a view may show.
pub(crate) fn inputs(request: &Request) -> Vec<Input> {
    let input = |name: &str, template: Value| Input { name: name.to_owned(), template };
    let mut inputs = match &request.body {
        Body::None => Vec::new(),
        Body::Text(text) => vec![input("body", text.as_str().into())],
        patch if patch.is_json_patch() => {
            let named = |(path, value): (String, Value)| {
                let name = path.rsplit(['/', '.']).next().unwrap_or_default();
                input(name, value)
            };
            patch.members().into_iter().map(named).collect()
        }
        Body::Json(json) => {
            let body = Record::new(json.clone());
            body.leaves().iter().map(|leaf| input(&leaf.name, leaf.value.clone())).collect()
        }
        Body::Form { fields, .. } => {
            fields.iter().map(|it| input(&it.name, it.value.as_str().into())).collect()
        }
    };

    // A constant in a query is more often an option than a field.
    for (name, text) in request.query() {
        let own = input(&name, text.into());
        if (own.is_marked() || own.has("{#")) && inputs.iter().all(|other| other.name != name) {
            inputs.push(own);
        }
    }
    inputs.retain(|input| {
        let may_differ = is_secret(&input.name) || has_word(&input.name, PROGRESS);
        !is_empty(&input.template) && !input.has(ID) && (input.is_marked() || !may_differ)
    });

    // It stands in the path, a header or a key.
    if request.has(VALUE) && !inputs.iter().any(|input| input.has(VALUE)) {
        inputs.push(input("value", VALUE.into()));
    }
    inputs
}

/// The field by which an item of `create` is recognised as long as nothing else is known.
pub(crate) fn first_key(create: &Request) -> ItemField {
    let template = match [MARKER, VALUE, UUID].into_iter().find(|placeholder| create.has(placeholder)) {
        Some(UUID) => UUID.into(),
        Some(_) => MARKER.into(),
        None => {
            inputs(create).into_iter().map(|it| it.template).find(is_unique_code).unwrap_or(NUMBER.into())
        }
    };
    let mut field = ItemField::new("marker", None, &template);
    field.forget();
    ItemField { key: Some(template), ..field }
}

/// The `inputs` that all `samples` show, each at one place.
pub(crate) fn shown_fields(inputs: &[Input], samples: &[Sample]) -> Vec<ItemField> {
    let mut leaves = Vec::from_iter(samples[0].records.iter().flat_map(|record| record.leaves()));
    // An inner member with the same name often belongs to another item.
    leaves.sort_by_key(|leaf| depth(&leaf.place));
    let mut fields: Vec<ItemField> = Vec::new();

    let mut unnamed = Vec::new();
    for input in inputs {
        let mut namesakes = leaves.iter().filter(|leaf| input.is_name_of(leaf));
        match namesakes.find_map(|leaf| field_at(leaf, input, samples)) {
            Some(field) => fields.push(field),
            None => unnamed.push(input),
        }
    }

    // A text that only this item has is also found under another name. The marker alone is a part of other texts too.
    for input in unnamed.into_iter().filter(|input| input.is_marked()) {
        let is_free = |leaf: &&&Leaf| fields.iter().all(|field| field.place.as_ref() != Some(&leaf.place));
        let mut placed = leaves.iter().filter(is_free).filter_map(|leaf| field_at(leaf, input, samples));
        let exact = placed.find(|field| field.is_exact);

        let has_value =
            fields.iter().any(|it| matches!(&it.created, Assignment::Sets(sent) if has(sent, VALUE)));
        let anywhere = Some(ItemField::new(&input.name, None, &input.template))
            .filter(|field| input.has(VALUE) && !has_value && is_in_all(field, &input.template, samples));
        fields.extend(exact.or(anywhere));
    }

    note_siblings(&mut fields);
    fields
}

fn note_siblings(fields: &mut [ItemField]) {
    let key_of = |field: &ItemField| Some(field.place.as_ref()?.0.rsplit_once('/')?.1.to_owned());
    let keys = Vec::from_iter(fields.iter().filter_map(key_of));

    for field in fields.iter_mut().filter(|field| field.place.is_some()) {
        let own = key_of(field);
        field.siblings = keys.iter().filter(|key| Some(*key) != own.as_ref()).cloned().collect();
    }
}

fn field_at(leaf: &Leaf, input: &Input, samples: &[Sample]) -> Option<ItemField> {
    let field = ItemField::new(&input.name, Some(leaf.place.clone()), &input.template);
    let mut forms = [true, false].into_iter().map(|is_exact| ItemField { is_exact, ..field.clone() });

    let may_agree = Written::new(&input.template, &samples[0].values).agrees_with(&leaf.value, false);
    forms.find(|field| may_agree && is_in_all(field, &input.template, samples))
}

fn is_in_all(field: &ItemField, template: &Value, samples: &[Sample]) -> bool {
    samples.iter().all(|sample| sample.shows(field, template, false))
}

impl Sample {
    fn shows(&self, field: &ItemField, template: &Value, is_upgraded: bool) -> bool {
        let written = Written::new(template, &self.values);
        self.records.iter().any(|record| written.is_in(record, field, is_upgraded))
    }
}

/// Gives `view` the fields of `create` that all `samples` show, and chooses its keys.
pub(crate) fn learn_create(view: &mut View, create: &Request, samples: &[Sample]) {
    let first_key = first_key(create);
    let identifying = match first_key.key.as_ref().and_then(Value::as_str) {
        Some(MARKER) | None => vec![MARKER, VALUE],
        Some(other) => vec![other],
    };

    view.fields = shown_fields(&inputs(create), samples);
    for field in &mut view.fields {
        if let Assignment::Sets(template) = &field.created
            && identifying.iter().any(|placeholder| has(template, placeholder))
        {
            field.key = Some(template.clone());
        }
    }
    if view.fields.iter().all(|field| field.key.is_none()) {
        view.fields.push(first_key);
    }
}

/// Keeps the keys that `echo` lacks. That is the answer for an item that does not exist. Returns whether any is left.
pub(crate) fn ignore_echoed_keys(view: &mut View, echo: &Sample) -> bool {
    for field in &mut view.fields {
        let anywhere = ItemField { place: None, siblings: Vec::new(), ..field.clone() };
        field.key.take_if(|template| echo.shows(&anywhere, template, false));
    }
    view.fields.iter().any(|field| field.key.is_some())
}

/// Learns what `update` does to the fields of `view`. `created` has the values of the create of the same item.
pub(crate) fn learn_update(view: &mut View, update: &Request, created: &Values, after: &Sample) {
    let inputs = inputs(update);
    let written = shown_fields(&inputs, std::slice::from_ref(after));
    let before = Sample { values: created.clone(), records: after.records.clone() };
    let sets_value = |field: &ItemField| matches!(&field.created, Assignment::Sets(sent) if has(sent, VALUE));
    let follows_update = written.iter().any(sets_value);

    view.fields.retain(|field| field.key.is_some() || field.created != Assignment::Unknown);
    for field in &mut view.fields {
        let Assignment::Sets(first) = &field.created else { continue };
        // A view that is stale now may show the update later.
        let may_change =
            inputs.iter().any(|input| input.name == field.name) || !follows_update && field.key.is_some();

        let is_kept = !may_change && before.shows(field, first, false);
        field.updated = if is_kept { Assignment::Keeps } else { Assignment::Unknown };
    }

    for new in written.into_iter().filter(|_| follows_update) {
        match view.fields.iter_mut().find(|old| old.place == new.place && old.created != Assignment::Unknown)
        {
            Some(old) => {
                old.updated = new.created;
                old.is_exact &= new.is_exact;
            }
            // A constant may be the default, which says nothing about the update.
            None if sets_value(&new) => {
                view.fields.push(ItemField {
                    created: Assignment::Unknown,
                    updated: new.created.clone(),
                    ..new
                });
            }
            None => {}
        }
    }
}

/// The name of an input that the answers to the creates repeat, and that the views have as a member without its value.
/// `answers` and each of the `views` have a sample for each item.
pub(crate) fn discarded_input(create: &Request, answers: &[Sample], views: &[Vec<Sample>]) -> Option<String> {
    let inputs = inputs(create);
    let repeated = shown_fields(&inputs, answers);
    let shown = Vec::from_iter(views.iter().flat_map(|samples| shown_fields(&inputs, samples)));
    let leaves = || views.iter().flatten().flat_map(|sample| &sample.records).flat_map(|it| it.leaves());

    let is_discarded = |input: &&Input| {
        let of_answer = repeated.iter().find(|field| field.name == input.name);
        let Some(place) = of_answer.and_then(|field| field.place.as_ref()) else { return false };

        let is_own_member = |leaf: &Leaf| leaf.name == input.name && depth(&leaf.place) <= depth(place);
        // An id that the client has chosen has the marker too, and does not stand for the member.
        let is_named = |place: &Place| place.0.rsplit('/').next() == Some(&input.name);
        let may_be_id = create.path.contains(MARKER) && input.template == MARKER && is_named(place);
        let is_shown = shown.iter().any(|field| {
            field.name == input.name && (!may_be_id || field.place.as_ref().is_none_or(is_named))
        });
        !is_secret(&input.name) && !is_shown && leaves().any(is_own_member)
    };
    inputs.iter().find(is_discarded).map(|input| input.name.clone())
}

/// The name of an input that a view has with its value in some of its `samples`, and with another value in the rest.
pub(crate) fn uneven_input(create: &Request, samples: &[Sample]) -> Option<String> {
    let is_uneven = |input: &Input| {
        // A position or an id can equal a constant of ours in one item.
        let least = if input.is_marked() { 1 } else { 2 };
        let is_in_some = |field: &ItemField| {
            let count = samples.iter().filter(|sample| sample.shows(field, &input.template, false)).count();
            (least..samples.len()).contains(&count)
        };

        samples.iter().any(|sample| {
            let mut leaves = sample.records.iter().take(1).flat_map(|record| record.leaves());
            leaves.any(|leaf| {
                let Some(field) = field_at(leaf, input, std::slice::from_ref(sample)) else { return false };
                // Only some items have a reference, such as `previous.title`.
                let is_member_of_all =
                    samples.iter().all(|it| it.records.iter().any(|it| it.at(&leaf.place).next().is_some()));
                let is_renamed = input.has(MARKER) && field.is_exact;
                (input.is_name_of(leaf) || is_renamed) && is_member_of_all && is_in_some(&field)
            })
        })
    };

    // Only one item at a time may have a flag such as `is_default`.
    inputs(create)
        .into_iter()
        .filter(|input| !input.template.is_boolean())
        .find(is_uneven)
        .map(|input| input.name)
}

/// Whether two of the `records` of one item differ in their ids, and in nothing else. `id_names` are those of its path.
pub(crate) fn has_copy(records: &[Rc<Record>], id_names: &[String]) -> bool {
    let is_own_id = |leaf: &Leaf| {
        let is_outermost = leaf.place.0.trim_start_matches("/*").matches('/').count() <= 1;
        let is_id =
            has_word(&leaf.name, "id uuid pk") || id_names.contains(&leaf.name) || leaf.name.is_empty();
        leaf.outer_name == "self" || (is_outermost && is_id)
    };
    let contents = |record: &Record| {
        let others = record.leaves().iter().filter(|leaf| !is_own_id(leaf));
        Vec::from_iter(others.map(|leaf| (leaf.place.clone(), leaf.value.clone())))
    };

    matches!(records, [one, other, ..] if one.json != other.json && contents(one) == contents(other))
}

fn depth(place: &Place) -> usize {
    place.0.matches('/').count()
}

/// Notes how a fresh installation of the new version shows these `fields` in `sample`.
pub(crate) fn learn_new_version(fields: &mut [ItemField], sample: &Sample) {
    for field in fields {
        let Assignment::Sets(template) = &field.created else { continue };
        let written = Written::new(template, &sample.values);
        let is_damaged =
            |shown: &Value| is_empty(shown) || written.is_unique_text() && !written.agrees_with(shown, false);
        let has_damage =
            |record: &Rc<Record>| field.place.as_ref().is_some_and(|place| record.at(place).any(is_damaged));

        field.in_new_version = if sample.shows(field, template, true) {
            NewField::Kept
        } else if sample.records.iter().any(has_damage) {
            NewField::Emptied
        } else {
            NewField::Dropped
        };
    }
}
