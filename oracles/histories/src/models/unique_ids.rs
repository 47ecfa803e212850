//! `unique-ids`: no id is handed out twice.

use sim_ordered::OrderedMap;

use crate::operation::Operation;
use crate::value::{brief, datum, integer};
use crate::{Anomaly, Malformed, Verdict};

pub fn check(operations: &[Operation<'_>]) -> Result<Verdict, Malformed> {
    let (mut ids, mut repeated) = (OrderedMap::new(), Vec::new());
    for generate in operations.iter().filter(|operation| operation.is_ok()) {
        let id = generate.result;
        if id.is_null() {
            return Err(generate.bad_result("an id"));
        }
        // Such a number has been rounded, so different ids can look the same.
        if id.is_f64() && integer(id).is_none() && id.as_f64().is_some_and(|number| number.fract() == 0.0) {
            return Err(generate.bad_result("a string for a number of this size"));
        }
        let first = *ids.entry(datum(id)).or_insert(generate);
        if first.invoked != generate.invoked {
            repeated.push((first, generate));
        }
    }
    Ok(match repeated[..] {
        [(first, second), ..] => {
            let explanation = format!(
                "{first} and {second} both returned {}. Repeated {} of {} ids.",
                brief(first.result),
                repeated.len(),
                repeated.len() + ids.len()
            );
            Verdict::Invalid(
                Anomaly::new("duplicated", explanation, [first, second]).affecting(repeated.len()),
            )
        }
        [] if ids.len() < 2 => Verdict::Undecided("fewer than two ids were generated".to_owned()),
        [] => Verdict::Valid,
    })
}
