//! `total-queue`: every acknowledged value comes out of the queue, in any order, and nothing else does.
//!
//! A value is lost only if a drain that began after all enqueues had ended did not return it, and no operation with an
//! unknown outcome can have removed it. Such a dequeue accounts for one value, such a drain for all. Values that
//! only such dequeues account for are noted; if a drain is needed, or the dequeues show nothing, the history is undecided.

use std::slice;

use serde_json::Value;

use super::elements::Elements;
use crate::note::{NoteKind, Notes};
use crate::operation::Operation;
use crate::value::some;
use crate::{Anomaly, Kind, Malformed, Options, Verdict};

pub fn check(
    operations: &[Operation<'_>],
    options: &Options,
    notes: &mut Notes,
) -> Result<Verdict, Malformed> {
    let elements = Elements::inserted_by("enqueue", operations)?;
    let mut removals: Vec<(&Operation<'_>, &[Value])> = Vec::new();
    for removal in operations.iter().filter(|operation| operation.is_read()) {
        let values = match (removal.f, removal.outcome, removal.result) {
            // An interrupted drain may report the values that it got.
            ("drain", Kind::Ok | Kind::Info, Value::Array(values)) => values.as_slice(),
            ("drain", Kind::Ok, _) => return Err(removal.bad_result("an array of elements")),
            (_, Kind::Ok, value) if !value.is_null() => slice::from_ref(value),
            _ => continue,
        };
        elements.check_types(removal, values)?;
        removals.push((removal, values));
    }
    let mut deliveries: Vec<Vec<&Operation<'_>>> = vec![Vec::new(); elements.all.len()];
    for (removal, values) in removals {
        for value in values {
            match elements.source(removal, value) {
                Ok(element) => deliveries[element].push(removal),
                Err(anomaly) => return Ok(Verdict::Invalid(anomaly)),
            }
        }
    }
    let verdict = completeness(operations, &elements, &deliveries, notes);
    let duplicate = duplicate(&elements, &deliveries).filter(|_| verdict.anomaly().is_none());
    match duplicate {
        Some(anomaly) if options.exactly_once => return Ok(Verdict::Invalid(anomaly)),
        Some(Anomaly { count, explanation, .. }) => {
            let text = format!("values delivered more than once: {count}. For example, {explanation}");
            notes.add(NoteKind::Redelivered, count, text);
        }
        None => {}
    }
    Ok(verdict)
}

fn completeness(
    operations: &[Operation<'_>],
    elements: &Elements<'_>,
    deliveries: &[Vec<&Operation<'_>>],
    notes: &mut Notes,
) -> Verdict {
    let (mut missing, mut acknowledged) = (Vec::<&Operation<'_>>::new(), 0);
    for (element, deliveries) in elements.all.iter().zip(deliveries) {
        let enqueues = element.inserts.iter().copied().filter(|enqueue| enqueue.is_ok());
        acknowledged += enqueues.clone().count();
        missing.extend(enqueues.skip(deliveries.len()));
    }
    let Some(&first) = missing.first() else {
        return if acknowledged == 0 {
            Verdict::Undecided("no enqueue was acknowledged".to_owned())
        } else {
            Verdict::Valid
        };
    };
    let count = format!("{} of {acknowledged} acknowledged values", missing.len());
    let is_final = |drain: &&Operation<'_>| drain.f == "drain" && drain.is_ok() && elements.precede(drain);
    let Some(drain) = operations.iter().filter(is_final).max_by_key(|drain| drain.completed) else {
        return Verdict::Undecided(format!(
            "no final drain: {count} were not dequeued, and no successful drain began after all enqueues had ended"
        ));
    };
    let unknown = |f: &'static str| {
        let is_unknown = move |other: &&Operation<'_>| other.f == f && other.outcome == Kind::Info;
        operations.iter().filter(is_unknown).filter(|other| other.invoked < drain.last_event())
    };
    let unknown_dequeues = unknown("dequeue").count();
    let values = some(missing.iter().map(|enqueue| enqueue.argument));
    if missing.len() <= unknown_dequeues {
        let text = format!(
            "{count} never came out, but dequeues with unknown outcomes ({unknown_dequeues}) may have removed them: {values}"
        );
        // Where dequeues only time out, their number excuses any loss.
        return if !operations.iter().any(|dequeue| dequeue.f == "dequeue" && dequeue.is_ok()) {
            Verdict::Undecided(format!("no dequeue was answered. {text}"))
        } else if deliveries.iter().all(Vec::is_empty) {
            Verdict::Undecided(format!("no value was delivered. {text}"))
        } else {
            notes.add(NoteKind::Undelivered, missing.len(), text);
            Verdict::Valid
        };
    }
    if let Some(unknown) = unknown("drain").next() {
        return Verdict::Undecided(format!("{count} were not dequeued, but {unknown} may have removed them"));
    }
    let mut explanation = format!(
        "{first} was acknowledged, but no dequeue returned it, nor did the final {drain}. Missing {count}: {values}."
    );
    if unknown_dequeues > 0 {
        explanation += &format!(" Dequeues with unknown outcomes account for at most {unknown_dequeues}.");
    }
    Verdict::Invalid(Anomaly::new(Anomaly::LOST, explanation, [first, drain]).affecting(missing.len()))
}

/// A value that came out more often than it can have gone in.
fn duplicate(elements: &Elements<'_>, deliveries: &[Vec<&Operation<'_>>]) -> Option<Anomaly> {
    let all = elements.all.iter().zip(deliveries);
    let mut all = all.filter(|(element, deliveries)| deliveries.len() > element.possible().count());
    let (element, deliveries) = all.next()?;
    let (enqueue, first, last) = (element.possible().next()?, *deliveries.first()?, *deliveries.last()?);
    let explanation = format!(
        "the value of {enqueue} was delivered {} times, first by {first} and last by {last}",
        deliveries.len()
    );
    Some(Anomaly::new("duplicated", explanation, [enqueue, first, last]).affecting(1 + all.count()))
}
