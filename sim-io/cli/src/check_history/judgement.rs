//! The verdict on a history under one model, in words.
//!
//! Linearizability has a verdict for each key. The first violation ends its check, unless all keys are wanted.

use histories::Malformed;
use linearizability::html::page;
use linearizability::read::{File, Names, Recorded};
use linearizability::{History, Spec, Verdict, Wording, explain};
use sim_io::checks::histories::{Event, Kind, Level, Model, Options};
use sim_io::checks::linearizability::models::{CasRegister, Kv, Mutex, Queue, Set};
use sim_runtime::words::counted;

use super::CheckHistoryArgs;
use crate::out::escaped;
use crate::status::Status;

/// Maximum number of notes on unknown operations that linearizable keys rely on.
const CONDITIONS: usize = 5;

pub struct Judgement {
    pub model: Model,
    pub(crate) level: Option<Level>,
    pub status: Status,
    pub operations: usize,
    /// The verdict on each key, for linearizability.
    pub keys: Vec<(String, &'static str)>,
    /// The names of the anomalies.
    pub(crate) anomalies: Vec<String>,
    pub explanations: Vec<String>,
    /// Assumptions, and what was left out.
    pub notes: Vec<String>,
    pub(crate) drawing: Option<Drawing>,
}

/// A history of a model of linearizability, with the verdicts on its keys.
pub struct Drawing {
    file: File,
    verdicts: Vec<(String, Verdict<String>)>,
}

impl Judgement {
    pub fn new(
        model: Model,
        events: &[Event],
        options: &Options,
        args: &CheckHistoryArgs,
    ) -> Result<Self, Malformed> {
        let mut judgement = Judgement {
            model,
            level: args.level(model),
            status: Status::Clean,
            operations: events.iter().filter(|event| event.kind == Kind::Invoke).count(),
            keys: Vec::new(),
            anomalies: Vec::new(),
            explanations: Vec::new(),
            notes: Vec::new(),
            drawing: None,
        };
        if events.is_empty() {
            judgement.status = Status::NotAPass;
            judgement.notes.push("the history has 0 operations".to_owned());
        }
        match histories::calls(model, events, options)? {
            Some(file) => {
                judgement.add_linearizability(file, args);
                if judgement.status == Status::Clean
                    && let Some(reason) = histories::blind_spot(model, events, options)?
                {
                    judgement.notes.push(format!("{reason}, so a lost write would not show"));
                }
            }
            None => {
                let report = histories::report(model, events, options)?;
                judgement.add(report.verdict, args);
                judgement.notes.extend(report.notes.into_iter().map(|note| note.text));
            }
        }
        let has_only_adds = events.iter().all(|event| event.f == "add");
        if model == Model::Counter && has_only_adds && events.iter().any(|event| event.kind == Kind::Ok) {
            (judgement.status, judgement.explanations) = (Status::Clean, Vec::new());
            judgement.notes.push(
                "the history has no reads, so nothing was compared; Jepsen calls that valid".to_owned(),
            );
        }
        Ok(judgement)
    }

    pub(crate) fn noting(mut self, note: &str) -> Self {
        self.notes.insert(0, note.to_owned());
        self
    }

    pub fn verdict(&self) -> &'static str {
        match (self.status, self.model.is_linearizability()) {
            (Status::Clean, true) => "linearizable",
            (Status::Clean, false) => "valid",
            (Status::Failed, true) => "not linearizable",
            (Status::Failed, false) => "invalid",
            _ => "undecided",
        }
    }

    fn add(&mut self, verdict: histories::Verdict, args: &CheckHistoryArgs) {
        match verdict {
            histories::Verdict::Valid => {}
            histories::Verdict::Undecided(reason) | histories::Verdict::OverBudget(reason) => {
                self.status = Status::NotAPass;
                self.explanations.push(reason);
            }
            histories::Verdict::Invalid(first) => {
                self.status = Status::Failed;
                for anomaly in std::iter::once(&first).chain(&first.others) {
                    self.anomalies.push(anomaly.name.clone());
                    self.explanations.push(format!("{}: {}", anomaly.name, anomaly.explanation));
                }
                if self.level.is_some() && args.consistency_model.is_none() {
                    self.notes
                        .push("if the database promises a weaker level, use --consistency-model".to_owned());
                } else if first.name == "negative-value" {
                    self.notes.push("if the bank allows that, use --allow-negative-balances".to_owned());
                }
            }
        }
    }

    fn add_linearizability(&mut self, file: File, args: &CheckHistoryArgs) {
        let options =
            linearizability::Options { budget_nodes: args.budget, witness: true, ..Default::default() };
        let (names, keys) = (&file.names, histories::verdicts_by_key(&file, &options, args.all_keys));
        let verdicts = match &file.history {
            Recorded::Register { history, first } => {
                self.add_keys(&CasRegister { initial: *first }, history, names, keys, args)
            }
            Recorded::Kv(history) => self.add_keys(&Kv, history, names, keys, args),
            Recorded::Set(history) => self.add_keys(&Set, history, names, keys, args),
            Recorded::Queue(history) => self.add_keys(&Queue, history, names, keys, args),
            Recorded::Mutex(history) => self.add_keys(&Mutex, history, names, keys, args),
        };
        self.drawing = Some(Drawing { file, verdicts });
    }

    /// Returns the verdicts on the keys that were checked.
    fn add_keys<S: Spec>(
        &mut self,
        spec: &S,
        history: &History<String, S::Input, S::Output>,
        names: &Names,
        keys: Vec<(String, Option<Verdict<String>>)>,
        args: &CheckHistoryArgs,
    ) -> Vec<(String, Verdict<String>)> {
        let wording = Wording::with_names(names);
        let (mut conditions, mut more) = (Vec::new(), 0);
        for (key, verdict) in &keys {
            let prefix = if key.is_empty() { String::new() } else { format!("key {}: ", escaped(key)) };
            let word = match verdict {
                None => "not checked",
                Some(Verdict::Linearizable(witnesses)) => {
                    for witness in witnesses {
                        let found = linearizability::conditions(
                            spec,
                            history,
                            &witness.order,
                            CONDITIONS - conditions.len(),
                            wording,
                        );
                        conditions.extend(found.sentences.iter().map(|text| format!("{prefix}{text}")));
                        more += found.more;
                    }
                    "linearizable"
                }
                Some(Verdict::Violation(violation)) => {
                    (self.status, self.anomalies) = (Status::Failed, vec!["not-linearizable".to_owned()]);
                    self.explanations.push(prefix + &explain(spec, history, violation, wording));
                    "not linearizable"
                }
                Some(Verdict::Undecided(_)) => {
                    self.status =
                        if self.status == Status::Failed { Status::Failed } else { Status::NotAPass };
                    let budget = args.budget;
                    self.explanations.push(format!(
                        "{prefix}undecided after {budget} search nodes; use --budget to raise the limit"
                    ));
                    "undecided"
                }
            };
            self.keys.push((key.clone(), word));
        }
        self.notes.extend(conditions);
        if more > 0 {
            self.notes
                .push(format!("and {} that took effect", counted(more as u64, "more unknown operation")));
        }
        let skipped = keys.iter().filter(|(_, verdict)| verdict.is_none()).count() as u64;
        if skipped > 0 {
            let skipped = counted(skipped, "key");
            self.notes
                .push(format!("{skipped} not checked after the violation; use --all-keys to check all"));
        }
        keys.into_iter().filter_map(|(key, verdict)| Some((key, verdict?))).collect()
    }
}

impl Drawing {
    pub fn page(&self, title: &str) -> String {
        let (verdicts, names, processes) = (&self.verdicts[..], &self.file.names, &self.file.processes[..]);
        match &self.file.history {
            Recorded::Register { history, first } => {
                page(&CasRegister { initial: *first }, history, verdicts, names, processes, title)
            }
            Recorded::Kv(history) => page(&Kv, history, verdicts, names, processes, title),
            Recorded::Set(history) => page(&Set, history, verdicts, names, processes, title),
            Recorded::Queue(history) => page(&Queue, history, verdicts, names, processes, title),
            Recorded::Mutex(history) => page(&Mutex, history, verdicts, names, processes, title),
        }
    }
}
