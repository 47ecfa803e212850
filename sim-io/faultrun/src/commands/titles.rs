//! The headings of failures in reports. Properties and shapes are keys, which users' `known` patterns match, so they stay as they are.

use faultrun_http::judge::progress;
use faultrun_http::pairs;
use sim_io::Category;
use sim_runtime::verdict::{Failure, PANIC};

use crate::services::dead_calls;

/// The properties whose shapes are plain sentences.
const NAMED_BY_SHAPE: [&str; 3] = ["stored data", pairs::PROPERTY, progress::PROPERTY];

/// The properties of all other crashes are sentences, such as "a server cannot restart".
const CRASHES_WITHOUT_TITLE: [&str; 3] = [PANIC, "start", "exit"];

/// The shape of a crash whose property is the name of a workload.
const MALFORMED: &str = "malformed";

/// By property.
const PROPERTIES: [(&str, &str); 11] = [
    (sim_world::test_results::SERVER_ERROR, "an operation always fails"),
    ("start", "the cluster does not start"),
    ("recovery", "the cluster does not recover"),
    ("check", "the final check fails"),
    ("tests", "the tests keep failing"),
    ("test command", "a test command fails"),
    ("the client's exit status", "the client fails"),
    ("calls return", "a call never returns"),
    ("durability", "an acknowledged write is lost"),
    ("latency", "a call takes too long"),
    ("progress", "the cluster makes no progress"),
];

/// By the name of an anomaly in the history of a workload. The others, such as `G1c`, are terms of the field.
const ANOMALIES: [(&str, &str); 12] = [
    ("lost", "an acknowledged write is lost"),
    ("stopped", "what is acknowledged after the faults never takes effect"),
    ("duplicated", "a value is duplicated"),
    ("stale", "a read misses an acknowledged write"),
    ("unexpected", "a read returns a value that was never written"),
    ("aborted-read", "a read returns a write that has failed"),
    ("not-linearizable", "the history is not linearizable"),
    ("wrong-total", "the total of the accounts is wrong"),
    ("negative-value", "a balance is negative"),
    ("two-holders", "two clients hold the lock"),
    ("stale-token", "a fencing token goes back"),
    ("duplicate-token", "a fencing token is given twice"),
];

pub(super) fn of(failure: &Failure) -> Option<String> {
    let Failure { category, property, shape, .. } = failure;
    let of_property = PROPERTIES.iter().find(|(other, _)| other == property);
    let of_anomaly = ANOMALIES.iter().find(|(name, _)| name == shape || dead_calls::shape_of(name) == *shape);

    match category {
        Category::Invariant if NAMED_BY_SHAPE.contains(&property.as_str()) => Some(shape.clone()),
        Category::Invariant | Category::Linearizability | Category::Stuck => {
            of_property.or(of_anomaly).map(|(_, title)| (*title).to_owned())
        }
        Category::Crash if CRASHES_WITHOUT_TITLE.contains(&property.as_str()) || shape == MALFORMED => None,
        Category::Crash => Some(property.clone()),
        _ => None,
    }
}
