//! What the search for writes has not reached, as a few rows of the report.

use std::collections::BTreeMap;

use sim_runtime::Handle;
use sim_runtime::check::Why;

use crate::checks::scope::some;
use crate::client::call::Call;
use crate::context::testbed::Exception;
use crate::context::world::leave_out;

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Omission {
    NoEffect,
    ServerError,
    Avoided,
    BeyondBudget,
    NotRepeatable,
    OtherStore,
    Noise,
    Subdomain,
}

impl Omission {
    /// For a `call` that has changed no rows.
    pub(super) fn of(call: &Call) -> Self {
        if call.is_outage() { Self::ServerError } else { Self::NoEffect }
    }

    /// The name of its row, and the words before its examples.
    fn wording(self) -> (&'static str, &'static str) {
        match self {
            Self::NoEffect => {
                ("writes without an effect", "no row changes with the values that faultrun sends")
            }
            Self::ServerError => ("writes that fail alone", "the server fails even without a second request"),
            Self::Avoided => ("forms that are left out", "they change a password, or may stop the server"),
            Self::BeyondBudget => ("further pages", "the search for forms in one seed ends before these"),
            Self::NotRepeatable => (
                "writes that cannot be repeated",
                "they have no effect after the rows are restored, so they may depend on state outside the database",
            ),
            Self::Noise => ("changes that are ignored", "these also change without a write"),
            Self::Subdomain => ("pages of subdomains", "links to other host names are not followed"),
            Self::OtherStore => {
                ("state outside the database", "it is neither compared nor restored, and writes also reach")
            }
        }
    }
}

/// A request that has twice got an error, each time from the base.
pub(crate) struct LoneError {
    /// That of its write, or the kind of its page.
    pub(crate) name: String,
    pub(crate) is_of_page: bool,
    pub(crate) call: Call,
    pub(crate) exception: Option<Exception>,
    /// A browser may send another request.
    pub(crate) is_doubtful: bool,
}

/// For each cause, the names with their answers.
#[derive(Default)]
pub(super) struct Omissions(BTreeMap<Omission, Vec<(String, Option<String>)>>);

impl Omissions {
    pub(super) fn add(&mut self, omission: Omission, name: &str, answer: Option<String>) {
        let known = self.0.entry(omission).or_default();
        if known.iter().all(|(other, _)| other != name) {
            known.push((name.to_owned(), answer));
        }
    }

    /// For a write that has worked after all.
    pub(super) fn remove(&mut self, name: &str) {
        self.0.values_mut().for_each(|known| known.retain(|(other, _)| other != name));
    }

    pub(super) fn list(&self) {
        for (omission, known) in &self.0 {
            let Some((first, answer)) = known.first() else { continue };
            let (row, cause) = omission.wording();

            let names = some(known.iter().map(|(name, _)| name));
            let example =
                answer.as_ref().map(|answer| format!(". {first} gets {answer}")).unwrap_or_default();
            let text =
                sim_runtime::secrets::current().masked(&format!("{cause}: {names}{example}")).into_owned();
            leave_out(&Handle::current(), row, Why { text, help: None });
        }
    }
}

/// A page begins with its menu, so its errors say more.
pub(super) fn answer_of(call: &Call) -> String {
    const QUOTED_CHARS: usize = 120;

    let errors = call.answer().map(|it| it.html().errors.trim()).filter(|it| !it.is_empty());
    let errors = errors.map(|it| {
        sim_runtime::words::shortened(&sim_runtime::secrets::current().masked_output(it), QUOTED_CHARS)
    });
    errors
        .or_else(|| call.quote())
        .map_or_else(|| call.result(), |quote| format!("{}: {quote}", call.result()))
}
