//! The elements that were given to a set or a queue, and whether an element that comes out is one of them.

use linearizability::read::raw::Datum;
use serde_json::Value;
use sim_ordered::OrderedMap;

use crate::operation::Operation;
use crate::value::{brief, datum, is_miscoded_number};
use crate::{Anomaly, Kind, Malformed};

/// One value, with the operations that tried to insert it.
pub struct Element<'a> {
    pub value: &'a Value,
    /// In the order of their invocations; not empty.
    pub inserts: Vec<&'a Operation<'a>>,
}

impl<'a> Element<'a> {
    /// The first insert to be acknowledged.
    pub fn acknowledged(&self) -> Option<&'a Operation<'a>> {
        self.inserts.iter().copied().filter(|insert| insert.is_ok()).min_by_key(|insert| insert.completed)
    }

    /// The inserts that may have taken effect.
    pub fn possible(&self) -> impl Iterator<Item = &'a Operation<'a>> {
        self.inserts.iter().copied().filter(|insert| insert.outcome != Kind::Fail)
    }
}

/// All elements, in the order of their first inserts.
pub struct Elements<'a> {
    pub all: Vec<Element<'a>>,
    indices: OrderedMap<Datum, usize>,
    are_numbers: bool,
    /// The index of the last event of any insert.
    last_event: Option<usize>,
}

impl<'a> Elements<'a> {
    /// The arguments of the operations named `f`.
    pub fn inserted_by(f: &str, operations: &'a [Operation<'a>]) -> Result<Self, Malformed> {
        let (mut all, mut indices, mut last_event) = (Vec::<Element<'a>>::new(), OrderedMap::new(), None);
        for insert in operations.iter().filter(|operation| operation.f == f) {
            if insert.argument.is_null() {
                return Err(insert.bad_argument("an element"));
            }
            let index = *indices.entry(datum(insert.argument)).or_insert_with(|| {
                all.push(Element { value: insert.argument, inserts: Vec::new() });
                all.len() - 1
            });
            all[index].inserts.push(insert);
            last_event = last_event.max(Some(insert.last_event()));
        }
        let are_numbers = !all.is_empty() && all.iter().all(|element| element.value.is_number());
        Ok(Self { all, indices, are_numbers, last_event })
    }

    pub fn index(&self, value: &Value) -> Option<usize> {
        self.indices.get(&datum(value)).copied()
    }

    /// Whether an operation began after all inserts had ended.
    pub fn precede(&self, operation: &Operation<'_>) -> bool {
        self.last_event < Some(operation.invoked)
    }

    /// Refuses values of a read that are of another type than all elements.
    pub fn check_types(&self, read: &Operation<'_>, values: &[Value]) -> Result<(), Malformed> {
        if self.are_numbers && values.iter().any(is_miscoded_number) {
            let expected = if read.f == "dequeue" { "a number or null" } else { "an array of numbers" };
            return Err(read.bad_result(expected));
        }
        Ok(())
    }

    /// The index of a value that `read` returned.
    ///
    /// # Errors
    /// If no insert can have put it there.
    pub fn source(&self, read: &Operation<'_>, value: &Value) -> Result<usize, Anomaly> {
        let returned = || format!("{read} returned {}", brief(value));
        let Some(index) = self.index(value) else {
            return Err(Anomaly::new(
                "unexpected",
                format!("{}, which no operation inserted", returned()),
                [read],
            ));
        };
        let element = &self.all[index];
        let is_earlier = |insert: &Operation<'_>| insert.invoked < read.last_event();
        let first = element.inserts[0];
        if element.possible().next().is_some_and(is_earlier) {
            Ok(index)
        } else if is_earlier(first) {
            let explanation = format!(
                "{}, but {first} was reported as failed. An operation that may have taken effect must end as `info`.",
                returned()
            );
            Err(Anomaly::new("aborted-read", explanation, [first, read]))
        } else {
            Err(Anomaly::new("unexpected", format!("{} before {first} began", returned()), [read, first]))
        }
    }
}
