//! The start, the end and the result of each call.

use super::super::refusal::is_refusal;
use crate::declare::contents::SharedContents;
use crate::step::{CallId, HandleName, Origin, Thread};
use crate::text::Name;

/// A result that has only these around it says what the inner one says.
const WRAPPERS: [&str; 3] = ["Ok(", "Some(", "Ready("];

/// When something has happened.
#[derive(Copy, Clone)]
pub(super) struct Moment {
    tick: usize,
    /// Only for a step in parallel.
    thread: Option<Thread>,
}

impl Moment {
    /// The story has the steps of parallel threads one thread after the other, which says nothing about their order.
    pub(super) fn is_before(self, other: Self) -> bool {
        let are_parallel = self.thread.zip(other.thread).is_some_and(|(own, other)| own != other);
        self.tick < other.tick && !are_parallel
    }
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Outcome {
    /// With the number in its result, such as that of the bytes which a write has accepted.
    Succeeded(Option<usize>),
    Refused,
    /// Its result is of no known form.
    Unclear,
    Cancelled,
}

impl Outcome {
    fn of(result: &str) -> Self {
        let mut inner = result;
        while let Some(rest) = WRAPPERS.iter().find_map(|wrapper| inner.strip_prefix(wrapper)) {
            inner = rest;
        }
        if is_refusal(result) {
            Self::Refused
        } else if inner.len() < result.len() {
            Self::Succeeded(inner.trim_end_matches(')').parse().ok())
        } else if matches!(result, "()" | "true") {
            Self::Succeeded(None)
        } else {
            Self::Unclear
        }
    }
}

pub(super) struct Entry {
    pub(super) id: CallId,
    pub(super) operation: usize,
    pub(super) handle: HandleName,
    pub(super) began: Moment,
    pub(super) ended: Option<(Moment, Outcome)>,
    /// Those that its result shows, in that order.
    pub(super) tokens: Vec<Origin>,
    pub(super) has_kept_handle: bool,
    /// It has returned `None` or an error, after which a stream may panic. `Some(Ok(None))` may only be a ping.
    pub(super) ends_stream: bool,
}

impl Entry {
    pub(super) fn is_open(&self) -> bool {
        self.ended.is_none()
    }

    pub(super) fn outcome(&self) -> Option<Outcome> {
        self.ended.map(|(_, outcome)| outcome)
    }

    pub(super) fn has_succeeded(&self) -> bool {
        matches!(self.outcome(), Some(Outcome::Succeeded(_)))
    }

    pub(super) fn is_before(&self, other: &Self) -> bool {
        self.ended.is_some_and(|(ended, _)| ended.is_before(other.began))
    }

    /// Its own tokens have only come back, as from a channel that is full.
    pub(super) fn received_tokens(&self) -> impl Iterator<Item = Origin> {
        self.tokens.iter().copied().filter(|token| token.call != self.id)
    }
}

pub(in crate::sequence) struct Log {
    pub(in crate::sequence) contents: SharedContents,
    pub(super) entries: Vec<Entry>,
    /// The kinds of the handles that steps have dropped.
    pub(super) dropped: Vec<Name>,
    tick: usize,
    /// The thread whose parallel steps are being told.
    pub(in crate::sequence) thread: Option<Thread>,
}

impl Log {
    pub(in crate::sequence) fn new(contents: SharedContents) -> Self {
        Self { contents, entries: Vec::new(), dropped: Vec::new(), tick: 0, thread: None }
    }

    fn now(&mut self) -> Moment {
        self.tick += 1;
        Moment { tick: self.tick, thread: self.thread }
    }

    pub(super) fn entry(&self, id: CallId) -> &Entry {
        self.entries.iter().rev().find(|entry| entry.id == id).expect("it has begun")
    }

    pub(in crate::sequence) fn begin(&mut self, id: CallId, operation: usize, handle: HandleName) {
        let began = self.now();
        let tokens = Vec::new();
        self.entries.push(Entry {
            id,
            operation,
            handle,
            began,
            ended: None,
            tokens,
            has_kept_handle: false,
            ends_stream: false,
        });
    }

    pub(in crate::sequence) fn end(&mut self, id: CallId, result: &str, has_kept_handle: bool) {
        let entry = self.close(id, Outcome::of(result));
        entry.tokens = tokens_in(result);
        entry.ends_stream = result == "None" || result.contains("Err(");
        entry.has_kept_handle = has_kept_handle;
    }

    pub(in crate::sequence) fn cancel(&mut self, id: CallId) {
        self.close(id, Outcome::Cancelled);
    }

    pub(in crate::sequence) fn note_drop(&mut self, handle: &HandleName) {
        self.dropped.push(handle.kind.clone());
    }

    fn close(&mut self, id: CallId, outcome: Outcome) -> &mut Entry {
        let now = self.now();
        let entry = self.entries.iter_mut().rev().find(|entry| entry.id == id).expect("it has begun");
        entry.ended = Some((now, outcome));
        entry
    }
}

fn tokens_in(result: &str) -> Vec<Origin> {
    fn number(text: &str) -> Option<(u32, &str)> {
        let rest = text.trim_start_matches(|letter: char| letter.is_ascii_digit());
        Some((text[..text.len() - rest.len()].parse().ok()?, rest))
    }
    let origin = |text: &str| {
        let (call, rest) = number(text)?;
        let earlier = rest.strip_prefix('+').and_then(number).map_or(0, |(earlier, _)| earlier);
        Some(Origin { call: CallId(call), earlier })
    };
    result.split("token@").skip(1).filter_map(origin).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Random;

    #[test]
    fn only_a_clear_success_promises_a_delivery() {
        for (outcome, results) in [
            (Outcome::Succeeded(None), &["()", "true", "Ok(())", "Some(Ok(()))", "Ok(Receipt(3))"][..]),
            (Outcome::Succeeded(Some(17)), &["Ok(17)", "Ready(Ok(17))"]),
            (Outcome::Refused, &["Err(Full)", "Ok(Err(Closed))", "None", "false", "Ok(false)", "Ok(Full)"]),
            (Outcome::Unclear, &["Pending", "3", "(Ok(()), Err(()))", ""]),
        ] {
            results.iter().for_each(|result| assert_eq!(Outcome::of(result), outcome, "{result}"));
        }
    }

    #[test]
    fn tokens_are_found_within_any_text() {
        let noise = ["token@", "token@99999999999", "é", "Ok(", ", ", "token", "@", "token@+"];
        for seed in 0..500 {
            let mut random = Random::new(seed);
            let (mut text, mut tokens) = (String::new(), Vec::new());
            for _ in 0..random.below(5) {
                let token =
                    Origin { call: CallId(1 + random.below(200) as u32), earlier: random.below(12) as u32 };
                text += &format!("{}token{token}{}", noise[random.below(8)], noise[random.below(8)]);
                tokens.push(token);
            }
            assert_eq!(tokens_in(&text), tokens, "{text}");
        }
    }
}
