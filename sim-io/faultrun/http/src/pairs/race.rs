//! The failure for two requests that have not ended as they do in series.

use std::rc::Rc;

use sim_io::NodeId;
use sim_io::parts;
use sim_runtime::details::Details;
use sim_runtime::secrets;
use sim_runtime::words::counted;

use super::attempt::Subject;
use super::moves::{Move, Role};
use super::snapshot::{Aspect, Key, Snapshot, View, is_of_server};
use crate::client::call::Call;
use crate::items::record::Record;
use crate::items::store::Store;
use crate::plan::request::MARKER;
use crate::plan::{has_word, is_secret};

const TWICE: &str = "the action takes effect twice";

pub(super) struct Race {
    /// The name of the pair, and what is wrong.
    pub(super) shape: String,
    /// Otherwise a request has only failed.
    pub(super) has_wrong_data: bool,
    /// The server may stay broken, so the pair is not sent again.
    pub(super) is_lasting: bool,
    pub(super) details: Details,
}

/// One attempt at once.
pub(super) struct Sighted<'a> {
    pub(super) name: String,
    pub(super) moves: &'a [Move; 2],
    pub(super) subject: &'a Subject,
    pub(super) calls: &'a [Rc<Call>; 2],
    /// With the earlier attempts of the pair.
    pub(super) tries: u32,
}

pub(super) fn shape_of_double_effect(name: &str) -> String {
    format!("{name}: {TWICE}")
}

impl Sighted<'_> {
    pub(super) fn with_error(&self, store: &Store<'_>, side: usize) -> Race {
        // Either of two writes can be the victim of one deadlock.
        let which = if self.moves[side].role.is_view() { "the read" } else { "a write" };
        let harm = format!("{which} gets {}", self.calls[side].result());

        let race = self.race(store, &harm, "one after the other, neither fails", None);
        let exception = store.session.exception_after(&self.calls[side]);
        Race { has_wrong_data: false, details: race.details.notes(exception.map(|it| it.note())), ..race }
    }

    pub(super) fn with_failing_view(&self, store: &Store<'_>, view: &Call) -> Race {
        let race = self.race(store, "the item cannot be read afterwards", &view.sentence(), Some(view));
        let exception = store.session.exception_after(view);
        Race { is_lasting: true, details: race.details.notes(exception.map(|it| it.note())), ..race }
    }

    /// `state` differs from each of the `expected` ones.
    pub(super) fn with_state(
        &self,
        store: &Store<'_>,
        state: &Snapshot,
        expected: &[Snapshot],
        has_succeeded_twice: bool,
    ) -> Race {
        let nearest =
            expected.iter().min_by_key(|it| state.differences(it).count()).expect("a pair has orders");
        let key = state.differences(nearest).next().expect("the states differ");
        let shown = state.values.get(key).map(String::as_str);
        let usual = nearest.values[key].as_str();

        let has_role = |role| self.moves.iter().any(|own| own.role == role);
        let count = |text: &str| text.parse::<usize>().unwrap_or(0);
        let harm = match key.aspect {
            _ if has_succeeded_twice => TWICE,
            Aspect::Copies if shown.map_or(0, count) < count(usual) => "a created item is lost",
            Aspect::Copies if has_role(Role::Delete) => "a deleted item is back",
            Aspect::Copies => "the item is duplicated",
            _ if has_role(Role::Action) => "the effect of one is lost",
            _ if has_role(Role::Update) => "an update is lost",
            _ => "the item has other values",
        };
        self.race(
            store,
            harm,
            &self.difference(key, shown, usual),
            state.calls.get(&key.view).map(|it| &**it),
        )
    }

    /// Says how `state` differs from the `expected` one, after an action that may be repeated.
    pub(super) fn lost_count(&self, state: &Snapshot, expected: &Snapshot) -> Option<String> {
        let key =
            state.differences(expected).next().filter(|key| is_of_server(key, &expected.values[key]))?;
        let fact = self.difference(key, state.values.get(key).map(String::as_str), &expected.values[key]);

        Some(format!(
            "{}: both succeed, but {}. The effect of one is lost, unless the server lets them share one run",
            self.name,
            secrets::current().masked(&fact)
        ))
    }

    /// For an action that succeeds once in series. `None` unless its two answers name different results.
    pub(super) fn with_two_results(&self, store: &Store<'_>) -> Option<Race> {
        let [one, other] =
            self.calls.each_ref().map(|call| Some(Record::new(call.success()?.json().clone())));
        let (one, other) = one.zip(other)?;

        let is_of_result =
            |name: &str| has_word(name, "id uuid") && !has_word(name, "request req trace correlation span");
        let mut ids = one
            .leaves()
            .iter()
            .filter(|leaf| is_of_result(&leaf.name) && !has_word(&leaf.outer_name, "meta"));
        let id = ids.find(|leaf| {
            other.at(&leaf.place).next().is_some() && other.at(&leaf.place).all(|it| *it != leaf.value)
        })?;

        let fact = format!(
            "both succeed, each with its own `{}`; one after the other, the second is refused",
            id.name
        );
        Some(self.race(store, TWICE, &fact, None))
    }

    fn difference(&self, key: &Key, shown: Option<&str>, usual: &str) -> String {
        let marker = &self.subject.items[key.item].marker;
        let [shown, usual] = [shown.unwrap_or("not set"), usual].map(|text| text.replace(MARKER, marker));
        let view = if key.view == View::Read { "read" } else { "list" };
        let name = |place: &str| place.trim_start_matches('/').replace('/', ".");

        let (fact, usual) = match &key.aspect {
            Aspect::Copies => {
                let times = |count: &str| counted(count.parse().unwrap_or(0), "time");
                (format!("the {view} finds {marker} {}", times(&shown)), times(&usual))
            }
            Aspect::Member(place) if place.is_empty() => (format!("the {view} has {shown}"), usual),
            Aspect::Member(place) if is_secret(place) => {
                (format!("`{}` differs", name(place)), "not".to_owned())
            }
            Aspect::Member(place) => (format!("`{}` is {shown}", name(place)), usual),
            Aspect::Length(place) => (format!("the number of values of `{}` is {shown}", name(place)), usual),
        };
        format!("{fact}; one after the other, {usual}")
    }

    fn race(&self, store: &Store<'_>, harm: &str, fact: &str, view: Option<&Call>) -> Race {
        let before = self.subject.preparation.as_deref();
        let overlap =
            Overlap { server: store.session.server.node, before, calls: self.calls, tries: self.tries };

        let after = view.map(|call| format!("afterwards, {}", call.note()));
        overlap.race(format!("{}: {harm}", self.name), fact, after)
    }
}

/// The requests of one attempt at once, whichever oracle has judged it.
pub(super) struct Overlap<'a> {
    pub(super) server: NodeId,
    /// The request that has created their item.
    pub(super) before: Option<&'a Call>,
    pub(super) calls: &'a [Rc<Call>],
    /// With the earlier attempts of the pair.
    pub(super) tries: u32,
}

impl Overlap<'_> {
    /// `after` has the notes that show the outcome.
    pub(super) fn race(&self, shape: String, fact: &str, after: impl IntoIterator<Item = String>) -> Race {
        let mut at_once = Vec::from_iter(self.calls);
        at_once.sort_by_key(|call| call.sent_ns);

        let before = self.before.iter().map(|call| format!("before, {}", call.note()));
        let during = ["first", "second", "third"]
            .into_iter()
            .zip(&at_once)
            .map(|(nth, call)| format!("{nth}, {}", call.note()));
        let commands =
            if at_once.len() > 2 { "the three commands" } else { "the first and the second command" };
        let recipe = format!(
            "to try it on a real server, run {commands} at once, as in `curl ... & curl ... & wait`. \
             Repeat that with new items; here it took {}",
            counted(self.tries.into(), "attempt")
        );

        let details = Details::new(format!("{shape}; {}", secrets::current().masked(fact)))
            .on(self.server)
            .notes(before.chain(during).chain(after))
            .advice([recipe])
            .with(parts::Overlap { from_ns: at_once[0].sent_ns });
        Race { shape, has_wrong_data: true, is_lasting: false, details }
    }
}
