//! The writes of a run as the history of a set, and the failures of its check in the words of HTTP.
//!
//! Each write adds an element. The final read has those that no answer contradicts, and a duplicated one twice. So the checker, the
//! explanations and the export of the workload `set` apply.

use std::cell::RefCell;
use std::collections::BTreeMap;

use sim_io::checks::histories::{Model, Options};
use sim_io::checks::{self, Invocation};
use sim_io::{Category, Findings, Invariant, View};
use sim_runtime::check::{Reason, Why};
use sim_runtime::details::Details;
use sim_runtime::{Handle, World};
use sim_world::fs::UndoneChange;

use super::causes::{self, Causes, Found};
use crate::checks::scope;
use crate::client::advice;
use crate::client::call::masked_json;
use crate::context::Context;
use crate::items::evidence::{Failure, PROPERTY, describe, differences};
use crate::items::fixtures::Damage;
use crate::items::item::{Anomaly, State, Suspect};
use crate::items::ledger::Ledger;
use crate::items::store::Store;
use crate::plan::gaps::{Defect, NO_FRESH_INSTALLATION};

/// From the final read on. The first is the one that the checker reports.
type Failures = RefCell<Option<Vec<Failure>>>;

impl Failure {
    fn named_by(self, cause: &UndoneChange, context: &Context) -> Self {
        let mut details = self.details.formerly(Category::Invariant, PROPERTY, &self.shape);
        details.notes.insert(0, causes::note(cause, &context.cluster));

        Self { shape: causes::shape(cause), details, items: self.items }
    }
}

/// Makes the final read.
pub(crate) fn conclude(context: &Context, mut suspects: Vec<(&Store<'_>, Suspect)>) {
    let ledger = context.shared::<Ledger>();
    let mut elements = ledger.close();
    suspects.sort_by_key(|(_, it)| {
        (it.anomaly != Anomaly::Duplicated, it.contradicted_write().map(|write| write.call.sent_ns))
    });

    let causes = Causes::of_run();
    let all = suspects.clone();
    let cause_of = |found: &Found<'_, '_>| causes.of(found, &all);

    let mut failures = Vec::new();
    while let Some(found) = suspects.first().cloned() {
        let cause = cause_of(&found);
        let (store, first) = found;
        let is_alike = |other: &mut Found<'_, '_>| {
            let has_same_cause = cause_of(other).map(causes::shape) == cause.map(causes::shape);
            std::ptr::eq(other.0, store) && other.1.words() == first.words() && has_same_cause
        };
        let alike = Vec::from_iter(suspects.extract_if(.., is_alike).map(|(_, suspect)| suspect));
        let mut failure = describe(store, &alike);
        if let Some(cause) = cause {
            failure = failure.named_by(cause, context);
        }

        if first.anomaly == Anomaly::Unreadable && !first.item.is_acknowledged(State::Created) {
            // A set has no element that is half there.
            Handle::current().fail_with(Category::Invariant, PROPERTY, &failure.shape, failure.details);
            continue;
        }
        for element in alike.iter().map(|it| ledger.element_of(it.item.element(it.effect()))) {
            elements.retain(|other| *other != element);
            elements.extend(std::iter::repeat_n(
                element,
                if first.anomaly == Anomaly::Duplicated { 2 } else { 0 },
            ));
        }
        failures.push(failure);
    }
    Invocation::begin(0, "read", ()).ok(elements);
    context.shared::<Failures>().replace(Some(failures));
}

/// Why the check is undecided, if the server may have caused what `suspect` shows on purpose.
pub(crate) fn doubt(suspect: &Suspect) -> Why {
    if suspect.anomaly == Anomaly::Duplicated {
        let fact = format!(
            "{} may be duplicated: the list has it again in another section or with another flag, which it never did without faults",
            suspect.item.marker
        );
        let help = "if that is intended, declare a `list` that has each item once under `data` in `http`";
        return advice::shown_by(&fact, &suspect.shown_by, help);
    }

    let fact = differences(&suspect.mismatches).into_iter().next().unwrap_or_else(|| suspect.words());
    let help = match suspect.anomaly {
        Anomaly::Lost => "the new version has a limit on its list; give the collection a `read` under `data`",
        _ => NO_FRESH_INSTALLATION,
    };
    advice::shown_by(&format!("after the upgrade, {fact}"), &suspect.shown_by, help)
}

/// Reports a rule that an item has broken after the final read.
pub(crate) fn report_late(store: &Store<'_>, suspect: &Suspect) {
    let Failure { shape, mut details, .. } = describe(store, std::slice::from_ref(suspect));
    details.sentence =
        format!("{shape}, although no fault occurred after its last write: {}", suspect.item.marker);

    fail(store, &shape, details);
}

pub(crate) fn report_fixture(store: &Store<'_>, damage: &Damage) {
    let Damage { request, mismatches, is_lost, is_doubtful, shown_by } = damage;
    let fate = if *is_lost { "is lost" } else { "has changed" };
    if *is_doubtful {
        let text = format!("after the upgrade, the item of `{request}` in `setup` {fate}");
        let why = advice::shown_by(&text, shown_by, NO_FRESH_INSTALLATION);
        return scope::check_of_data(&store.collection).undecided(Reason::Inconclusive, why);
    }

    let shape = format!("{}: an item of `setup` {fate}", store.collection.name);
    let sent = mismatches.iter().map(|it| (it.field.name.clone(), masked_json(&it.field.name, &it.expected)));
    let details = Details::new(format!("{shape}; {request} has sent {}", serde_json::Value::from_iter(sent)))
        .notes(if *is_lost { Vec::new() } else { differences(mismatches) })
        .notes([shown_by.note()]);
    fail(store, &shape, details.on(store.session.server.node));
}

fn fail(store: &Store<'_>, shape: &str, details: Details) {
    scope::check_of_data(&store.collection).covers(&[PROPERTY]);
    Handle::current().fail_with(Category::Invariant, PROPERTY, shape, details);
}

pub(crate) fn report_defect(defect: &Defect) {
    let world = Handle::current();
    let details = Details::new(format!("even without faults, {}", defect.sentence))
        .notes(["these requests are from the calibration run, so no log of a seed has them".to_owned()])
        .notes(defect.notes.clone());

    world.check(&scope::name_of_data(&defect.collection)).covers(&[PROPERTY]);
    world.fail_with(Category::Invariant, PROPERTY, &defect.shape, details.on(defect.node));
}

/// Attaches the check of the history. `counters` gives those of the run when it has ended.
pub fn watch(context: Context, world: &mut World, counters: impl Fn() -> Counters + 'static) {
    let history = context.plan().collections().next().map(|_| {
        causes::watch(&world.handle());
        checks::history_of_clients(Model::Set, Options::default(), BTreeMap::new(), Vec::new())
    });
    world.watch(Check { context, history, counters: Box::new(counters) });
}

type Counters = Vec<(&'static str, u64)>;

struct Check<I> {
    context: Context,
    counters: Box<dyn Fn() -> Counters>,
    history: Option<I>,
}

impl<I: Invariant> Invariant for Check<I> {
    fn name(&self) -> &'static str {
        PROPERTY
    }

    /// Each collection has its own check.
    fn check_name(&self) -> Option<String> {
        None
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        self.history.iter_mut().for_each(|history| history.observe(view, found));
    }

    fn finish(&mut self, view: &View<'_>, found: &mut Findings) {
        (self.counters)().into_iter().for_each(|(name, count)| view.count(name, count));
        let failures = self.context.shared::<Failures>().take();
        let (Some(history), Some(failures), known) = (&mut self.history, failures, found.failures.len())
        else {
            return;
        };
        if failures.is_empty() {
            // The final read has exactly the acknowledged elements.
            return history.observe(view, found);
        }
        history.finish(view, found);
        if found.failures.len() == known {
            return;
        }
        let of_set = found.failures.split_off(known);
        let mut records = Some(of_set[0].compared().records.clone());
        for Failure { shape, details, items } in failures {
            let found = found.because(records.take().unwrap_or_default()).with_harm(items as u64);
            found.failure_with(Category::Invariant, PROPERTY, &shape, details);
        }
    }
}
