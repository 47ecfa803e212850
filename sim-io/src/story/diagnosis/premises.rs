//! Premises that the run broke. They do no harm by themselves, and often name the cause of the failure.

use sim_runtime::verdict::Findings;
use sim_runtime::words::counted;

use super::Diagnosis;
use crate::story::description::without_middle;

const LONGEST_EVIDENCE: usize = 250;

pub(super) fn tell(found: &Findings, diagnosis: &mut Diagnosis) {
    for (property, count) in &found.premise {
        let evidence = found.premise_evidence.get(property).map_or("", String::as_str);
        let evidence = without_middle(&evidence.replace(char::is_control, " "), LONGEST_EVIDENCE);
        let times = counted(*count, "time");
        let first = if evidence.is_empty() { evidence } else { format!(" First: {evidence}") };
        diagnosis.observe(format!("The protocol rule \"{property}\" was broken {times}.{first}"));
    }
}
