//! A request that was sent, with its outcome, and how reports show it.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;
use sim_io::NodeId;
use sim_runtime::details::Details;
use sim_runtime::secrets;
use sim_runtime::words::shortened;

use super::answer::{Answer, Silence};
use super::curl;
use super::masks::{MASK, hide};
use crate::context::testbed::{Fate, Shown};
use crate::plan::gaps::{Attempt, Gap};
use crate::plan::is_secret;
use crate::plan::learned::Page;
use crate::plan::request::{Body, Field, Request};

const QUOTED_CHARS: usize = 80;
const EXCERPT_CHARS: usize = 200;

pub(crate) struct Call {
    /// As it was sent, but without the values of the login.
    pub(crate) shown: Request,
    /// After redirects.
    pub(crate) outcome: Result<Answer, Silence>,
    /// What is wrong with an answer whose status is fine, as in "a page without such a form".
    pub(crate) flaw: Option<String>,
    /// Whether it has failed before the request that was meant: a login, or the page of a form.
    pub(crate) is_preliminary: bool,
    pub(crate) sent_ns: u64,
    pub(crate) latency: Duration,
    /// The system calls of all hosts meanwhile.
    pub(crate) cost: u64,
    /// The hosts that other hosts have asked meanwhile.
    pub(crate) reached: BTreeSet<NodeId>,
}

impl Call {
    /// The answer to the request that was meant.
    pub(crate) fn answer(&self) -> Option<&Answer> {
        self.outcome.as_ref().ok().filter(|_| !self.is_preliminary && self.flaw.is_none())
    }

    pub(crate) fn success(&self) -> Option<&Answer> {
        self.answer().filter(|answer| answer.is_success())
    }

    /// A success or a redirect.
    pub(crate) fn is_accepted(&self) -> bool {
        self.answer().is_some_and(|answer| answer.status < 400)
    }

    pub(crate) fn status(&self) -> Option<u16> {
        self.outcome.as_ref().ok().map(|answer| answer.status)
    }

    /// Whether the server is away, or has failed.
    pub(crate) fn is_outage(&self) -> bool {
        self.status().is_none_or(|status| status >= 500)
    }

    pub(crate) fn is_throttled(&self) -> bool {
        self.outcome.as_ref().is_ok_and(Answer::is_rate_limit)
    }

    /// Whether the server has failed at the request that was meant. Status 501 only says that it lacks the method.
    pub(crate) fn is_server_error(&self) -> bool {
        self.answer().is_some_and(|answer| matches!(answer.status, 500 | 502..))
    }

    /// Whether the server says that it has no such path or method.
    pub(crate) fn is_unknown_to_server(&self) -> bool {
        matches!(self.status(), Some(404 | 405 | 410))
    }

    pub(crate) fn has_no_effect(&self) -> bool {
        self.is_preliminary || matches!(self.outcome, Err(Silence::Refused | Silence::Invalid(_)))
    }

    /// As in `status 500`.
    pub(crate) fn result(&self) -> String {
        match (&self.outcome, &self.flaw) {
            (_, Some(flaw)) => flaw.clone(),
            (Ok(answer), None) => format!("status {}", answer.status),
            (Err(silence), None) => silence.to_string(),
        }
    }

    /// As in `GET / gets status 500`.
    pub(crate) fn sentence(&self) -> String {
        format!("{} gets {}", self.request(), self.result())
    }

    /// As in `GET /`.
    pub(crate) fn request(&self) -> String {
        without_secrets(&self.shown).to_string()
    }

    /// The text of its answer on one line, without secrets.
    pub(crate) fn body(&self) -> String {
        self.outcome.as_ref().map_or(String::new(), |answer| match answer.json() {
            json @ (Value::Object(_) | Value::Array(_)) => masked_json("", json).to_string(),
            _ => answer.plain_text(),
        })
    }

    /// Its time, its command and its answer, for the evidence of a failure.
    pub(crate) fn note(&self) -> String {
        let Attempt { command, result, excerpt } = self.attempt();
        let sent = sim_runtime::words::seconds(self.sent_ns);
        let colon = if excerpt.is_empty() { "" } else { ": " };
        format!("at {sent}: {command}\n    {result}{colon}{excerpt}")
    }

    /// The first words of its answer, unless that is empty.
    pub(crate) fn quote(&self) -> Option<String> {
        let body = self.body();
        (!body.is_empty()).then(|| shortened(&body, QUOTED_CHARS))
    }

    pub(crate) fn attempt(&self) -> Attempt {
        let excerpt = with_zeros_counted(&self.body());
        let is_empty = self.status() == Some(200) && self.outcome.as_ref().is_ok_and(|it| it.text.is_empty());
        let excerpt = match excerpt.char_indices().nth(EXCERPT_CHARS) {
            Some((end, _)) => format!("{}…", &excerpt[..end]),
            None if is_empty => "(empty)".to_owned(),
            None => excerpt,
        };

        let is_redirected = self.outcome.as_ref().is_ok_and(|answer| answer.path != self.shown.path);
        let follow = if is_redirected { " -L" } else { "" };
        let command = curl::command(&without_secrets(&self.shown));
        Attempt { command: command + follow, result: self.result(), excerpt }
    }
}

impl Gap {
    /// As [`Self::after`], but it quotes the errors that a page marks, which often follow a long menu.
    pub(crate) fn after_form(self, call: &Call) -> Self {
        let errors = call.outcome.as_ref().map_or("", |page| &page.html().errors);
        let errors = Vec::from_iter(masked("", errors).split_whitespace()).join(" ");

        let mut gap = self.after(call);
        if let Some(attempt) = gap.attempt.as_mut().filter(|_| !errors.is_empty()) {
            attempt.excerpt = shortened(&errors, EXCERPT_CHARS);
            gap.answer = Some(shortened(&errors, QUOTED_CHARS));
        }
        gap
    }

    /// Records the last request before the client gave up, and its answer.
    pub(crate) fn after<'a>(self, call: impl Into<Option<&'a Call>>) -> Self {
        match call.into() {
            Some(call) => Self { answer: call.quote(), attempt: Some(call.attempt().into()), ..self },
            None => self,
        }
    }
}

impl Shown for Request {
    fn line(&self) -> String {
        without_secrets(self).to_string()
    }

    fn command(&self) -> String {
        curl::command(&without_secrets(self))
    }
}

pub(crate) fn fate_of(outcome: &Result<Answer, Silence>) -> Fate {
    match outcome {
        Ok(answer) => Fate::Answered(answer.status),
        Err(Silence::Refused | Silence::Invalid(_)) => Fate::NotDelivered,
        Err(Silence::TimedOut(_) | Silence::TooLarge) => Fate::Abandoned,
        Err(_) => Fate::Dropped,
    }
}

fn masked(name: &str, text: &str) -> String {
    // The fields of our own items can have any name.
    let is_hidden = is_secret(name) && !crate::plan::markers::is_marker(text);
    if is_hidden { hide(text) } else { secrets::current().masked(text).into_owned() }
}

pub(crate) fn masked_json(name: &str, json: &Value) -> Value {
    match json {
        Value::String(text) => masked(name, text).into(),
        Value::Number(number) if masked(name, &number.to_string()) == MASK => MASK.into(),
        Value::Array(items) => items.iter().map(|item| masked_json(name, item)).collect(),
        Value::Object(members) => {
            members.iter().map(|(name, member)| (masked("", name), masked_json(name, member))).collect()
        }
        other => other.clone(),
    }
}

pub(crate) fn without_secrets(request: &Request) -> Request {
    let pair = |text: &str| match text.split_once('=') {
        Some((name, value)) => format!("{name}={}", masked(name.rsplit('?').next().unwrap_or(name), value)),
        None => text.to_owned(),
    };
    let pairs = |text: &str| Vec::from_iter(masked("", text).split('&').map(pair)).join("&");
    let mut request = Request { path: pairs(&request.path), ..request.clone() };
    request.headers.iter_mut().for_each(|(name, value)| *value = masked(name, value));
    match &mut request.body {
        Body::None => {}
        Body::Text(text) => {
            *text = serde_json::from_str(text)
                .map_or_else(|_| pairs(text), |json| masked_json("", &json).to_string())
        }
        Body::Json(json) => *json = masked_json("", json),
        Body::Form { fields, .. } => {
            for Field { name, value, file_name } in fields {
                *value = masked(name, value);
                file_name.iter_mut().chain([name]).for_each(|text| secrets::current().mask(text));
            }
        }
    }
    request
}

/// A power loss can leave hundreds of zero bytes in a file, which would fill the excerpt of an answer.
fn with_zeros_counted(text: &str) -> String {
    let letters: Vec<char> = text.chars().collect();
    let in_words = |run: &[char]| match run {
        ['\0', _, ..] => format!("<{} zero bytes>", run.len()),
        _ => run.iter().collect(),
    };
    letters.chunk_by(|one, next| one == next).map(in_words).collect()
}

/// The error for a part of the file that does not work.
pub(crate) fn refusal(part: &str, call: &Call) -> Details {
    Details::new(format!("{part} fails: {}", call.sentence())).notes([call.note()])
}

/// How the answer to `call` is worse than the usual one.
pub(crate) fn difference(page: &Page, call: &Call) -> Option<String> {
    call.answer().map_or_else(|| Some(call.result()), |answer| page.usual.difference(&answer.appearance()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_runs_of_zero_bytes_are_counted() {
        assert_eq!(with_zeros_counted("aa\0\0\0b\0"), "aa<3 zero bytes>b\0");
    }
}
