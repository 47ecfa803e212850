//! Derives the broken check from the failure in a timeline of a release up to 89ce7dbb, which did not store it.
//!
//! The properties and sentences here are those that the releases of faultrun wrote.

use sim_runtime::verdict::Category;

use crate::simulation::broken_check::BrokenCheck;
use crate::test_results::BrokenTest;

impl BrokenCheck {
    /// The check of a failure that the simulation with this name has recorded.
    pub fn of_released(simulation: &str, category: Category, property: &str, evidence: &str) -> Self {
        let named = |name: &str| Self { names: vec![name.to_owned()], ..Self::default() };
        let by_property = Self {
            property: Some((category, property.to_owned())),
            evidence: evidence.to_owned(),
            ..Self::default()
        };
        let sentence = evidence.lines().next().unwrap_or_default();

        match (simulation, property) {
            ("test", "test") => Self { test: Some(test(sentence).unwrap_or_default()), ..by_property },
            ("cluster", "tests") => Self { test: test(sentence), ..by_property },
            ("cluster", "stored data" | "background work") => match collection(sentence) {
                Some(collection) => named(&format!("data of {collection}")),
                // The evidence was withheld. No run has this check, so another collection cannot prove a fix.
                None => named("data of an unknown collection"),
            },
            ("cluster", "concurrent requests" | "latency") => named(property),
            ("cluster", "check") => named("final check"),
            ("cluster", "test command") => named("test commands"),
            ("cluster", "the client's exit status") => named("client succeeds"),
            ("cluster", "calls return") => named("clients are answered"),
            _ => by_property,
        }
    }
}

fn test(sentence: &str) -> Option<BrokenTest> {
    let name = sentence.split_once("the test `")?.1.strip_suffix("` fails")?;
    Some(BrokenTest { name: Some(name.to_owned()), ..BrokenTest::default() })
}

/// The `/notes` of `POST /notes: a created item is lost`.
fn collection(sentence: &str) -> Option<&str> {
    let (name, _) = sentence.trim_start_matches("even without faults, ").split_once(": ")?;
    Some(name.trim_start_matches("POST "))
}
