//! What a user can do about a request that the client has given up.

use sim_runtime::check::Why;

use super::call::Call;
use crate::plan::gaps::{ADD_A_LOGIN, Attempt};

/// The advice for a `call` that has worked in the pilot run.
pub(crate) fn for_call(call: &Call, has_login: bool) -> &'static str {
    match call.status() {
        _ if call.is_throttled() => "raise the rate limit, or lower `operations`",
        None => "see in the server's log why it does not answer, or raise `operation_timeout`",
        Some(401) if !has_login => ADD_A_LOGIN,
        Some(401 | 419 | 440) => "check that the account and its login survive a restart",
        Some(402 | 403 | 413 | 507) => {
            "check that the account keeps its rights; if this is a quota, raise it, or lower `operations`"
        }
        Some(404 | 405 | 410) => "check that the server still has this path, and the items that it names",
        Some(409 | 412 | 423) => "look for a lock, a version or a counter of ids that is out of date",
        Some(500..) => "see the server's log for the cause of the error",
        Some(400..) => "if the server is right to refuse it, declare a request that it accepts under `http`",
        Some(_) => {
            "see in the server's log what has become of it; if its effect is only late, raise `settle`"
        }
    }
}

/// Explains a check that has ended at `call`. The command stands last on its line, so that it is easy to copy.
pub(crate) fn given_up(fact: &str, call: &Call, advice: &str) -> Why {
    let Attempt { command, result, excerpt } = call.attempt();
    let text = if excerpt.is_empty() { fact.to_owned() } else { format!("{fact}: {excerpt}") };

    Why::with_help(text, format!("{advice}. This request got {result}: {command}"))
}

/// The same for a `fact` that does not name the request.
pub(crate) fn shown_by(fact: &str, call: &Call, advice: &str) -> Why {
    given_up(&format!("{fact}; {}", call.sentence()), call, advice)
}
