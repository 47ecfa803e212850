//! Chooses the model of a history, and what the history leaves open: keys in its values, and initial values.
//!
//! Invariant: a violation is reported only if every reading that fits the history has one. Where they disagree, the user
//! is asked.

use std::path::Path;

use histories::{Malformed, infer};
use sim_io::checks::histories::{Event, Kind, Model, Options};

use super::CheckHistoryArgs;
use super::input::{Source, name};
use super::judgement::Judgement;
use crate::status::{Error, Status};

/// Why a history has no verdict.
enum Refusal {
    Malformed(Malformed),
    Unclear(String),
}

impl From<Malformed> for Refusal {
    fn from(error: Malformed) -> Self {
        Refusal::Malformed(error)
    }
}

pub fn judge(
    path: &Path,
    events: &[Event],
    source: Source,
    args: &CheckHistoryArgs,
) -> Result<Judgement, Error> {
    History { events, source, args }.judge().map_err(|refusal| {
        Error::new(match refusal {
            Refusal::Malformed(error) => {
                format!("{}:{}: {error}", name(path), events[error.event].line().unwrap_or_default())
            }
            Refusal::Unclear(why) => format!("{}: {why}", name(path)),
        })
    })
}

struct History<'a> {
    events: &'a [Event],
    source: Source,
    args: &'a CheckHistoryArgs,
}

impl History<'_> {
    fn judge(&self) -> Result<Judgement, Refusal> {
        let mut judgements = Vec::new();
        let mut refusal = None;
        for model in self.models()? {
            match self.with_keys(model) {
                Ok(judgement) => judgements.push(judgement),
                Err(error) => refusal = refusal.or(Some(error)),
            }
        }
        let failures = judgements.iter().filter(|judgement| judgement.status == Status::Failed).count();
        if failures > 0 && failures < judgements.len() {
            let verdict = |judgement: &Judgement| format!("{} as {}", judgement.verdict(), judgement.model);
            let verdicts = judgements.iter().map(verdict).collect::<Vec<_>>().join(", but ");
            return Err(Refusal::Unclear(format!(
                "the model is ambiguous: the history is {verdicts}; use --model"
            )));
        }
        judgements.into_iter().next().ok_or_else(|| refusal.expect("there is a model"))
    }

    /// The models that fit the history and the flags; at least one.
    fn models(&self) -> Result<Vec<Model>, Refusal> {
        let mut models = match self.args.model {
            Some(name) => vec![name.model(self.events)],
            None => infer::models(self.events)?,
        };
        let Some(&first) = models.first() else {
            let mut functions: Vec<&str> = self.events.iter().map(|event| event.f.as_str()).collect();
            functions.sort_unstable();
            functions.dedup();
            functions.truncate(8);
            let functions = functions.join(", ");
            return Err(Refusal::Unclear(format!(
                "cannot tell the model from these operations and their values: {functions}; use --model"
            )));
        };
        models.retain(|model| self.args.unused_flag(*model).is_none());
        match self.args.unused_flag(first) {
            Some(flag) if models.is_empty() => {
                Err(Refusal::Unclear(format!("`{flag}` does not apply to the model {first}")))
            }
            _ => Ok(models),
        }
    }

    fn with_keys(&self, model: Model) -> Result<Judgement, Refusal> {
        let options = self.args.options(model, self.source == Source::Log);
        let plain = self.with_initial_values(model, &options);
        let is_sound = plain.as_ref().is_ok_and(|judgement| judgement.status != Status::Failed);
        if is_sound || self.args.pairs.is_some() || !infer::may_have_pairs(model, self.events) {
            return Ok(plain?);
        }
        match (plain, self.with_initial_values(model, &options.pairs(true))) {
            (Ok(plain), Ok(keyed)) if keyed.status != Status::Failed => Err(Refusal::Unclear(format!(
                "the values are ambiguous: the history is {} as {model}, but {} if they are [key value] pairs; use --pairs yes \
                 or --pairs no",
                plain.verdict(),
                keyed.verdict()
            ))),
            (_, Ok(keyed)) => Ok(keyed),
            (plain, Err(_)) => Ok(plain?),
        }
    }

    fn with_initial_values(&self, model: Model, options: &Options) -> Result<Judgement, Malformed> {
        let judge = |options: &Options| Judgement::new(model, self.events, options, self.args);
        let judgement = judge(options)?;
        let is_register = matches!(model, Model::Register | Model::CasRegister);
        if is_register
            && self.args.initial.is_some_and(|initial| initial.0.is_some())
            && self.has_found_nothing()
        {
            return Ok(
                judgement.noting("reads that found nothing are not judged with --initial, as in Knossos")
            );
        }
        if judgement.status != Status::Failed || self.args.initial.is_some() {
            return Ok(judgement);
        }
        if model == Model::RwRegister && judgement.anomalies.iter().any(|name| name == "garbage-read") {
            return Ok(judge(&options.clone().unrecorded_writes(true))?.noting(
                "assuming that a value which no transaction wrote is the initial one of its key; use --initial to set it",
            ));
        }
        if is_register && self.source == Source::Edn && !self.has_found_nothing() {
            let zero = judge(&options.clone().initial(0))?;
            if zero.status != Status::Failed {
                return Ok(zero.noting("assuming the initial value 0; use --initial to set it"));
            }
        }
        Ok(judgement)
    }

    /// Whether a read found a register empty.
    fn has_found_nothing(&self) -> bool {
        let is_empty = |event: &Event| match event.value.as_array().map(Vec::as_slice) {
            Some([_key, value]) => value.is_null(),
            _ => event.value.is_null(),
        };
        self.events.iter().any(|event| event.kind == Kind::Ok && event.f == "read" && is_empty(event))
    }
}
