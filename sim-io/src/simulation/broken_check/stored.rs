//! Derives the broken check from the failure in a timeline of a release up to 89ce7dbb, which did not store it.
//!
//! The properties and sentences here are those that the releases of faultrun wrote.

use sim_runtime::verdict::Category;
use sim_world::test_results::BrokenTest;

use crate::simulation::broken_check::BrokenCheck;

/// The evidence of a run that had a secret.
const WITHHELD: &str = "not recorded, since it may quote a secret";
/// The check of all pages.
const PAGES: &str = "pages";

impl BrokenCheck {
    /// The check of a failure that the simulation with this name has recorded.
    pub fn of_released(simulation: &str, category: Category, property: &str, evidence: &str) -> Self {
        let named = |name: &str| Self { names: vec![name.to_owned()], ..Self::default() };
        let recorded =
            RecordedFailure { category, property: property.to_owned(), evidence: evidence.to_owned() };
        let by_property = Self { recorded: Some(recorded), ..Self::default() };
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
            ("cluster", "test command") => match command(sentence) {
                Some(path) => Self { parts: vec![path.to_owned()], ..Self::default() },
                None => Self { has_unknown_part: true, ..by_property },
            },
            ("cluster", "start" | "recovery") => by_property.with_obstacle(sentence),
            ("cluster", "the client's exit status") => named("client succeeds"),
            ("cluster", "calls return") => named("clients are answered"),
            _ => by_property,
        }
    }

    /// Adds what a cluster was waiting for when its time ended.
    fn with_obstacle(mut self, sentence: &str) -> Self {
        let sentence =
            sentence.split_once(" fails even without a fault: ").map_or(sentence, |(_, rest)| rest);

        // The opening names the time limit. The end can quote the output of a program.
        let end_of_opening = ["(`start_timeout`): ", "), "].into_iter().find_map(|end| {
            let (opening, rest) = sentence.split_once(end)?;
            (!opening.contains(": ")).then_some(rest)
        });
        let obstacle = end_of_opening.unwrap_or(sentence).trim_start_matches("a request before ");

        if sentence == WITHHELD {
            self.has_unknown_part = true;
        } else if let Some(service) = checked_service(obstacle) {
            self.parts.push(format!("health check of {service}"));
        } else if let Some(path) = between(obstacle, "` has exited, so ", " cannot run") {
            self.parts.push(path.to_owned());
        } else if let Some(path) = obstacle.strip_suffix(" does not end").filter(|it| it.starts_with('/')) {
            self.parts.push(path.to_owned());
        } else if let Some(name) = between(obstacle, "the items of ", " cannot be read") {
            self.names.push(format!("data of {}", name.trim_start_matches("POST ")));
        } else if obstacle == "the final check does not end" {
            self.names.push("final check".to_owned());
        } else if obstacle.starts_with("the login at ") {
            self.names.push(PAGES.to_owned());
        } else if let Some(request) = ItemRequest::at_start_of(obstacle) {
            match between(obstacle, "; it had status ", " before") {
                Some(status) if status.starts_with('2') => self.parts.push(format!("page {}", request.path)),
                // Only the pages that succeed are parts.
                Some(_) => self.names.push(PAGES.to_owned()),
                None => self.request = Some(request),
            }
        }
        self
    }
}

/// A failure as its file has it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct RecordedFailure {
    pub(super) category: Category,
    pub(super) property: String,
    evidence: String,
}

impl RecordedFailure {
    /// Whether `check` is the built-in invariant of its property for the event in its evidence, as in `exclusive (locks)`.
    pub(super) fn is_of_event(&self, check: &str) -> bool {
        let event =
            check.strip_prefix(&self.property).and_then(|rest| rest.strip_prefix(" (")?.strip_suffix(')'));
        event.is_some_and(|event| self.evidence.contains(&format!("{event:?}")))
    }
}

/// The request of a released failure that does not name its collection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ItemRequest {
    is_post: bool,
    pub(crate) path: String,
}

impl ItemRequest {
    /// Reads `GET /notes/7 at web-1:80 gets status 500`.
    fn at_start_of(sentence: &str) -> Option<Self> {
        let (method, path) = sentence.split_once(" at ")?.0.split_once(' ')?;
        let is_request = method.chars().all(|letter| letter.is_ascii_uppercase()) && path.starts_with('/');
        is_request.then(|| Self { is_post: method == "POST", path: path.to_owned() })
    }

    /// Whether `check` is that of the collection at this path, or of the one that has an item there.
    pub(crate) fn belongs_to(&self, check: &str) -> bool {
        let Some(collection) = check.strip_prefix("data of ").map(segments) else { return false };
        let own = segments(&self.path);

        let is_of_item = !self.is_post && own.len() == collection.len() + 1;
        let begins_alike = collection.iter().zip(&own).all(|(part, own)| part == own || part.contains('{'));
        begins_alike && (is_of_item || own.len() == collection.len())
    }
}

/// The segments of the path in `request`.
fn segments(request: &str) -> Vec<&str> {
    let without_query = request.split('?').next().unwrap_or(request);
    without_query.split_terminator('/').skip(1).collect()
}

fn between<'a>(text: &'a str, before: &str, after: &str) -> Option<&'a str> {
    Some(text.split_once(before)?.1.split_once(after)?.0)
}

/// The path in `/opt/antithesis/test/v1/main/finally_a on db-1 ends with status 1`.
fn command(sentence: &str) -> Option<&str> {
    let (start, _host) = sentence.split_once(" ends with")?.0.rsplit_once(" on ")?;
    Some(&start[start.find('/')?..])
}

/// The service whose health check has not passed. An exit or a closed port is seen without one.
fn checked_service(sentence: &str) -> Option<&str> {
    const TROUBLES: [&str; 3] = [
        " is not healthy: its health check ",
        " is not healthy: it has passed no check",
        " is unhealthy, and another service depends on it",
    ];
    let (start, _) = TROUBLES.into_iter().find_map(|trouble| sentence.split_once(trouble))?;
    let host = start.rsplit(' ').next()?;
    let stem = host.rsplit_once('-').map_or(host, |(stem, _index)| stem);
    Some(if stem == "client-host" { "client" } else { stem })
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

#[cfg(test)]
mod tests {
    use super::*;

    fn of(obstacle: &str) -> BrokenCheck {
        let evidence = format!("60s after the faults (`recovery_timeout`), {obstacle}");
        BrokenCheck::of_released("cluster", Category::Stuck, "recovery", &evidence)
    }

    #[test]
    fn only_a_failed_health_check_must_be_kept() {
        assert_eq!(
            of("my-db-2 is not healthy: its health check takes more than 1s").parts,
            ["health check of my-db"]
        );

        let exit = of("db-1 is not healthy: it exits with status 1: f(), GET /a at b fails");
        assert!(exit.parts.is_empty() && exit.request.is_none() && !exit.has_unknown_part);
    }

    #[test]
    fn a_request_belongs_only_to_its_own_collection() {
        for (request, own, other) in [
            ("POST /api/notes/", "/api/notes/", "/api"),
            ("DELETE /users/1/notes/7?force=1", "/users/{user}/notes", "/users"),
            ("PUT /keys/a", "PUT /keys/{marker}", "/notes"),
        ] {
            let request = of(&format!("{request} at web-1:80 gets status 500")).request.unwrap();
            assert_eq!(
                [own, other].map(|name| request.belongs_to(&format!("data of {name}"))),
                [true, false]
            );
        }
    }
}
