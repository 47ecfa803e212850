//! The entry point: pairs the events, finds the keys, and calls the checker of the model.

use linearizability::read::File;
use sim_ordered::OrderedMap;

use crate::models::{
    bank, counter, isolation, jobs, linearizable, lock, long_fork, observed, queue, set, unique_ids,
};
use crate::note::{Note, Notes};
use crate::operation::{Operation, are_pairs, operations, take_keys};
use crate::value::key_name;
use crate::{Event, Malformed, Model, Options, Verdict};

/// Checks a history against a model. A history in which no operation succeeded, or no read shows any write, is undecided.
///
/// # Errors
/// If an event does not fit the model or the events before it.
pub fn check(model: Model, events: &[Event], options: &Options) -> Result<Verdict, Malformed> {
    Ok(report(model, events, options)?.verdict)
}

/// A verdict with its limits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub verdict: Verdict,
    /// Empty if the history is invalid.
    pub notes: Vec<Note>,
}

/// As [`check`], with notes.
pub fn report(model: Model, events: &[Event], options: &Options) -> Result<Report, Malformed> {
    let operations = prepare(model, events, options)?;
    let mut notes = Notes::default();
    let mut by_key = |check: &Checker<'_>| each_key(&operations, &mut notes, check);
    let verdict = match model {
        Model::Set => by_key(&set::check)?,
        Model::SetFull => by_key(&|operations, notes| set::check_full(operations, options, notes))?,
        Model::Counter => by_key(&|operations, notes| counter::check(operations, options, notes))?,
        Model::TotalQueue => by_key(&|operations, notes| queue::check(operations, options, notes))?,
        Model::Bank => by_key(&|operations, notes| bank::check(operations, options, notes))?,
        Model::ListAppend | Model::RwRegister => {
            by_key(&|operations, notes| isolation::check(model, operations, options, notes))?
        }
        Model::LongFork => by_key(&|operations, _| long_fork::check(operations))?,
        Model::Jobs => by_key(&|operations, notes| jobs::check(operations, options, notes))?,
        Model::Lock => by_key(&|operations, _| Ok(lock::check(operations)))?,
        Model::FencedLock => by_key(&|operations, _| lock::check_tokens(operations))?,
        Model::UniqueIds => by_key(&|operations, _| unique_ids::check(operations))?,
        Model::Register
        | Model::CasRegister
        | Model::Kv
        | Model::List
        | Model::Mutex
        | Model::LinearizableSet
        | Model::FifoQueue => {
            observed::note_unread_writes(model, &operations, options, &mut notes);
            let blind_spot = observed::blind_spot(model, &operations, options);
            linearizable::check(model, events, &operations, options)?.and_then(|| {
                blind_spot.map_or(Verdict::Valid, |reason| Verdict::Undecided(reason.to_owned()))
            })
        }
    };
    Ok(if verdict.anomaly().is_some() {
        Report { verdict, notes: Vec::new() }
    } else if operations.iter().any(Operation::is_ok) {
        Report { verdict, notes: notes.merged() }
    } else {
        let reason = format!("no operation succeeded ({} invoked)", operations.len());
        Report { verdict: Verdict::Undecided(reason), notes: Vec::new() }
    })
}

/// The history as the crate `linearizability` takes it, for verdicts by key and for drawings. `None` unless the promise
/// of the model is linearizability.
///
/// # Errors
/// As [`check`].
pub fn calls(model: Model, events: &[Event], options: &Options) -> Result<Option<File>, Malformed> {
    let history = || linearizable::history(model, events, &prepare(model, events, options)?, options);
    model.is_linearizability().then(history).transpose()
}

/// Why a history that [`calls`] takes says nothing about its writes, even if it is linearizable.
pub fn blind_spot(
    model: Model,
    events: &[Event],
    options: &Options,
) -> Result<Option<&'static str>, Malformed> {
    Ok(observed::blind_spot(model, &prepare(model, events, options)?, options))
}

/// The operations with their keys. All have functions of the model.
pub(crate) fn prepare<'h>(
    model: Model,
    events: &'h [Event],
    options: &Options,
) -> Result<Vec<Operation<'h>>, Malformed> {
    let mut operations = operations(events)?;
    let functions = model.functions();
    if let Some(other) =
        operations.iter().find(|operation| !model.has_transactions() && !functions.contains(&operation.f))
    {
        let problem = format!("expected an operation of the model {model} ({})", functions.join(", "));
        return Err(Malformed::new(other.invoked, other.invocation(), problem));
    }
    if options.pairs.unwrap_or_else(|| are_pairs(model, &operations)) {
        take_keys(&mut operations)?;
    }
    Ok(operations)
}

/// Checks the operations of one key.
type Checker<'a> = dyn Fn(&[Operation<'_>], &mut Notes) -> Result<Verdict, Malformed> + 'a;

/// The verdict of the first invalid key, or else of the first undecided one.
fn each_key(
    operations: &[Operation<'_>],
    notes: &mut Notes,
    check: &Checker<'_>,
) -> Result<Verdict, Malformed> {
    let mut keys: OrderedMap<Option<String>, Vec<Operation<'_>>> = OrderedMap::new();
    for operation in operations {
        keys.entry(operation.key.map(key_name)).or_default().push(*operation);
    }
    let mut worst = Verdict::Valid;
    for (key, operations) in keys {
        let prefix = key.map(|key| format!("key {}: ", key.escape_debug())).unwrap_or_default();
        let mut of_key = Notes::default();
        let verdict = check(&operations, &mut of_key)?;
        notes.append(&prefix, of_key);
        match (verdict, &worst) {
            (
                Verdict::Invalid(mut anomaly),
                Verdict::Valid | Verdict::Undecided(_) | Verdict::OverBudget(_),
            ) => {
                anomaly.explanation.insert_str(0, &prefix);
                worst = Verdict::Invalid(anomaly);
            }
            (Verdict::Undecided(reason), Verdict::Valid) => worst = Verdict::Undecided(prefix + &reason),
            (Verdict::OverBudget(reason), Verdict::Valid) => worst = Verdict::OverBudget(prefix + &reason),
            _ => {}
        }
    }
    Ok(worst)
}
