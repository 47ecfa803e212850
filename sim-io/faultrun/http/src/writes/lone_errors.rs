//! Confirms that a request gets 5xx by itself, and decides whether a user would meet that error.
//!
//! | the request is | the error is |
//! |---|---|
//! | that of a browser | a failure |
//! | of a form that a script completes, or with values that a browser refuses | a gap |
//! | of a form that a script may complete, and the server names no cause | no pass |

use std::time::Duration;

use sim_io::time::sleep;
use sim_runtime::check::Why;

use super::bench::Bench;
use super::offer::Offer;
use super::omissions::LoneError;
use super::write::Recipe;
use crate::checks::server_errors;
use crate::client::answer::Silence;
use crate::client::call::Call;
use crate::client::cookies::Cookies;
use crate::client::filling::has_scripted_value;
use crate::client::form::Scripting;
use crate::context::testbed::Exception;

/// A lock or a dead connection is gone after this time.
pub(crate) const RECOVERY: Duration = Duration::from_secs(30);

/// An exception with one of these says that the project lacks a service, such as a mail server.
const ABOUT_SERVICES: [&str; 4] = ["refused", "unreachable", "getaddrinfo", "smtp"];
/// One with these says that the request lacks a field.
const ABOUT_FIELDS: [&str; 7] = ["keyerror", "missing", "undefined", "nonetype", "nil", "null", "required"];
/// Unless it has one of these, which say that the program lacks something.
const ABOUT_CODE: [&str; 9] = [
    "nameerror",
    "referenceerror",
    "importerror",
    "modulenotfound",
    "undefined function",
    "undefined constant",
    "undefinedtable",
    "undefinedcolumn",
    "missingtemplate",
];

/// Names in snake case do not count, such as `refused_at`. The program has chosen them.
fn mentions(exception: &Exception, words: &[&str]) -> bool {
    let is_name = |part: &str| part.contains('_') && !part.contains(char::is_uppercase);
    let parts = exception.line.split(|it: char| !it.is_alphanumeric() && it != '_');
    let text = Vec::from_iter(parts.filter(|it| !is_name(it))).join(" ").to_lowercase();
    words.iter().any(|word| text.contains(word))
}

fn is_about_field(exception: &Exception) -> bool {
    mentions(exception, &ABOUT_FIELDS) && !mentions(exception, &ABOUT_CODE)
}

impl Bench<'_, '_> {
    /// Whether the server has failed at `call`, and neither a limit nor a missing service explains that.
    pub(crate) fn is_own_error(&self, call: &Call) -> bool {
        let session = self.sessions[0];
        let is_dropped = matches!(call.outcome, Err(Silence::Closed | Silence::CutOff(_)));
        let is_error =
            server_errors::is_unexplained(session, call) && !matches!(call.status(), Some(503 | 507));

        match session.exception_after(call) {
            _ if !is_error && !is_dropped => false,
            Some(exception) => !mentions(&exception, &ABOUT_SERVICES),
            None => is_error,
        }
    }

    /// Sends the form `name` again, whose `call` may have failed. The rows must be those of the base, and are so afterwards.
    pub(super) async fn examine_form(&self, name: &str, recipe: &mut Recipe, call: &Call) -> Result<(), Why> {
        let scripting = recipe.offer().map_or(Scripting::Likely, |offer| scripting_of(offer));
        if scripting == Scripting::Likely || self.has_error_of(name) || !self.is_own_error(call) {
            return Ok(());
        }

        sleep(RECOVERY).await;
        self.restore().await?;
        self.reload(recipe).await?;
        let call = self.trial_as(&recipe.request(), recipe.visitor.as_ref()).await?.call;
        self.restore().await?;

        let exception = self.sessions[0].exception_after(&call);
        let may_be_incomplete = scripting == Scripting::Possible;
        let lacks_field = may_be_incomplete && exception.as_ref().is_some_and(is_about_field);
        if self.is_own_error(&call) && !lacks_field {
            let is_doubtful = may_be_incomplete && exception.is_none();
            let error = LoneError { name: name.to_owned(), is_of_page: false, call, exception, is_doubtful };
            self.lone_errors.borrow_mut().push(error);
        }
        Ok(())
    }

    /// Loads a page of this `kind` again if its `call` has failed. Returns the last answer, unless that is a failure.
    pub(super) async fn examine_page(
        &self,
        kind: &str,
        call: Call,
        visitor: Option<&Cookies>,
    ) -> Option<Call> {
        if self.has_error_of(kind) || !self.is_own_error(&call) {
            return Some(call);
        }

        sleep(RECOVERY).await;
        let call = self.get(&call.shown.path, visitor).await;
        if !self.is_own_error(&call) {
            return Some(call);
        }

        let exception = self.sessions[0].exception_after(&call);
        let error =
            LoneError { name: kind.to_owned(), is_of_page: true, call, exception, is_doubtful: false };
        self.lone_errors.borrow_mut().push(error);
        None
    }

    pub(super) fn has_error_of(&self, name: &str) -> bool {
        self.lone_errors.borrow().iter().any(|error| error.name == name)
    }
}

fn scripting_of(offer: &Offer) -> Scripting {
    let is_as_in_browser = !offer.is_second_step
        && !has_scripted_value(&offer.form)
        && offer.filling.is_possible_in_browser(&offer.form);
    if is_as_in_browser { offer.form.scripting } else { Scripting::Likely }
}
