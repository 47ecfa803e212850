//! The meaning of one event of an SDK.

use serde_json::Value;
use sim_runtime::assert::{self, Duty, Shape};

use super::ORIGIN;
use super::json::{Object, is_truthy, string};

/// One evaluation of an assertion, or its entry in the catalogue that an SDK writes at its start.
pub(super) struct Assertion<'a> {
    message: String,
    file: String,
    line: u32,
    kind: (Duty, Shape),
    must_hit: bool,
    /// `None` in the catalogue.
    is_so: Option<bool>,
    details: Option<&'a str>,
}

impl<'a> Assertion<'a> {
    /// `None` for any other event: versions, warnings, guidance, `setup_complete`, and the events of a program.
    pub(super) fn of_event(text: &'a str) -> Result<Option<Self>, String> {
        let event = Object::of(text).ok_or("expected a JSON object")?;
        let Some(fields) = event.get("antithesis_assert") else { return Ok(None) };
        let fields = Object::of(fields).ok_or("invalid `antithesis_assert`")?;
        let field = |name| fields.get(name).ok_or_else(|| format!("no `{name}`"));
        let flag = |name| is_truthy(field(name)?).ok_or_else(|| format!("invalid `{name}`"));
        let (message, must_hit) = (field("message")?, flag("must_hit")?);
        let (kind, is_so) = match string(field("assert_type")?).as_deref() {
            Some("always") => ((Duty::Always, Shape::Fact), flag("condition")?),
            Some("sometimes") => ((Duty::Sometimes, Shape::Fact), flag("condition")?),
            Some("reachability") if must_hit => ((Duty::Sometimes, Shape::Place), true),
            Some("reachability") => ((Duty::Always, Shape::Place), false),
            _ => return Err("invalid `assert_type`".to_owned()),
        };
        let location = fields.get("location").and_then(Object::of);
        let of_location = |name| location.as_ref()?.get(name);
        Ok(Some(Self {
            message: string(message).unwrap_or_else(|| message.to_owned()),
            file: of_location("file").and_then(string).unwrap_or_default(),
            line: of_location("begin_line").and_then(|line| line.parse().ok()).unwrap_or(0),
            kind,
            must_hit,
            is_so: flag("hit")?.then_some(is_so),
            details: fields.get("details").filter(|details| *details != "null"),
        }))
    }

    /// Tells the run of it. A failure names `host`.
    pub(super) fn count(self, host: &str) {
        let secrets = sim_runtime::secrets::current();
        let message = secrets.masked(&self.message);
        let site = assert::external_site(ORIGIN, (&self.file, self.line), &message, self.kind, self.must_hit);
        let compact = |text: &str| {
            let text = serde_json::from_str::<Value>(text).map_or(text.to_owned(), |value| value.to_string());
            secrets.masked(&text).into_owned()
        };
        match self.is_so {
            Some(is_so) => {
                assert::see_on(site, host, is_so, || self.details.map(compact).unwrap_or_default())
            }
            None => assert::declare(site),
        }
    }
}

/// Whether the event is `setup_complete`.
pub(super) fn completes_setup(text: &str) -> bool {
    let status = || string(Object::of(Object::of(text)?.get("antithesis_setup")?)?.get("status")?);
    status().is_some_and(|status| status == "complete")
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::Assertion;

    fn event(condition: &str, details: &str) -> String {
        format!(
            r#"{{"antithesis_assert": {{"condition": {condition}, "details": {details}, "must_hit": true, "hit": true,
            "message": "a, b: \"é}}", "assert_type": "always", "location": {{"file": "a.py", "begin_line": 7}}}}}}"#
        )
    }

    fn verdict(text: &str) -> Result<Option<bool>, String> {
        Assertion::of_event(text).map(|assertion| assertion.and_then(|assertion| assertion.is_so))
    }

    #[test]
    fn conditions_are_true_or_false_as_in_python() {
        for falsy in ["false", "null", "0", "-0.0", "0e5", r#""""#, "[]", "{ }"] {
            assert_eq!(verdict(&event(falsy, "null")), Ok(Some(false)), "{falsy}");
        }
        for truthy in ["true", "-1", "0.5", "1e-999", "NaN", r#""false""#, "[0]", r#"{"a": null}"#] {
            assert_eq!(verdict(&event(truthy, "null")), Ok(Some(true)), "{truthy}");
        }
        for invalid in ["False", "-", "1x", "\"", ""] {
            assert!(verdict(&event(invalid, "null")).is_err(), "{invalid}");
        }
    }

    #[test]
    fn details_need_not_be_valid_json() {
        let deep = "[".repeat(1_000) + &"]".repeat(1_000);
        for details in [r#"{"mean":-nan,"most":inf}"#, r#"{"name": "\udc80"}"#, "1e999", &deep] {
            let text = event("false", details);
            let read = Assertion::of_event(&text).unwrap().unwrap();
            assert_eq!((read.is_so, read.details), (Some(false), Some(details)));
            assert_eq!((&*read.message, &*read.file, read.line), ("a, b: \"é}", "a.py", 7));
        }
    }

    #[test]
    fn only_a_well_formed_event_is_ignored() {
        assert_eq!(verdict(r#"{"antithesis_setup":{"status":"complete"}}"#), Ok(None));
        for text in [r#"{"a":1 "antithesis_assert":{}}"#, r#"{"antithesis_assert":{}}"#, "{a:1}", "{,}"] {
            assert!(verdict(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_damaged_event_is_read_as_a_json_parser_reads_it() {
        let mut random = Stream::derive(1, "damage");
        let mut compared = 0;
        for _ in 0..2_000 {
            let mut letters: Vec<char> = event("false", r#"{"a":[1,"]"]}"#).chars().collect();
            for _ in 0..random.range(1, 3) {
                let at = random.below(letters.len() as u64) as usize;
                let end = at + random.below(2) as usize;
                let new = *random.pick(&['{', '}', '[', ']', '"', '\\', ',', ':', ' ', '0', 'é', '€']);
                letters.splice(at..end, random.chance(700_000).then_some(new));
            }
            let text = String::from_iter(letters);
            if let (Ok(read), Ok(parsed)) =
                (Assertion::of_event(text.trim()), serde_json::from_str::<serde_json::Value>(&text))
            {
                let message = parsed["antithesis_assert"]["message"].as_str();
                assert_eq!(read.as_ref().map(|read| &*read.message), message, "{text}");
                assert!(read.is_none_or(|read| read.is_so == Some(false)), "{text}");
                compared += 1;
            }
        }
        assert!(compared > 100, "{compared}");
    }
}
