//! Premises that the run broke before its failure. They do no harm by themselves, and often name the cause.

use sim_ordered::CompactSort;
use sim_runtime::verdict::Findings;

use super::{Case, Diagnosis};
use crate::story::cited::{Cited, cited};
use crate::story::description::without_middle;
use crate::story::devices::millis;

const LONGEST_EVIDENCE: usize = 250;

pub(super) fn tell(case: &Case<'_>, found: &Findings, diagnosis: &mut Diagnosis) {
    if let Some(origin) = found.origin() {
        // The proof has its evidence, and the other premises follow from it.
        if origin != case.failure {
            let at = millis(origin.time_ns);
            diagnosis.first_rule = Some(diagnosis.causes.len());
            diagnosis.observe(format!("The first broken protocol rule is \"{}\", at {at}.", origin.property));
        }
        return;
    }
    let mut broken: Vec<_> = crate::story::broken_rules(found)
        .filter(|(name, at_ns)| *at_ns <= case.failure.time_ns && *name != case.failure.property)
        .collect();
    broken.compact_sort_by_key(|(_, at_ns)| *at_ns);
    for (property, at_ns) in broken {
        diagnosis.first_breach.get_or_insert(diagnosis.causes.len());
        let evidence = found.premise_evidence.get(property).map_or("", String::as_str);
        let evidence = without_middle(&evidence.replace(char::is_control, " "), LONGEST_EVIDENCE);
        let how = if evidence.is_empty() { evidence } else { format!(": {evidence}") };
        diagnosis.observe(cited!(
            "The protocol rule \"{property}\" was first broken at {}{how}.",
            Cited::moment(at_ns)
        ));
    }
}
