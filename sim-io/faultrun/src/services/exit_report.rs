//! The evidence of an exit, in the order in which a reader needs it.
//!
//! ```text
//!   during PUT /segments/15, web-1 exits with exit status 1; it printed:
//!     NotFoundError: No segment exists with ID "15"
//!     at SegmentStore.get (segment-store.js:194:19)
//!   note: under way: curl -X PUT ...
//!   note: before, with status 204: curl -X DELETE ...
//! ```

use sim_process::{Explanation, without_colours};
use sim_runtime::details::Details;
use sim_runtime::words::shortened;

use super::requests::{Fate, LastRequests};

/// A cause can join several messages, and quote a whole statement.
const CAUSE_CHARS: usize = 400;

/// The explanation with nothing of the output but the error and its place. `logs` has the rest.
pub(super) fn brief(mut explanation: Explanation) -> Explanation {
    explanation.printed = match &explanation.cause {
        Some(cause) => {
            let lines = [shortened(&cause.line, CAUSE_CHARS)].into_iter().chain(explanation.frame.clone());
            Some(Vec::from_iter(lines).join("\n"))
        }
        // Its output does not explain the exit, and one line is enough to find the place in the log.
        None => explanation.printed.and_then(|text| text.lines().last().map(str::to_owned)),
    };
    explanation.notes.clear();
    explanation
}

pub(super) fn remove_colours(explanation: &mut Explanation) {
    for text in explanation.printed.iter_mut().chain(&mut explanation.notes) {
        *text = without_colours(text);
    }
}

/// The sentence names the requests too, since a list of failures has only that.
pub(super) fn name_requests(details: &mut Details, LastRequests { unanswered, previous }: &LastRequests) {
    let lines = Vec::from_iter(unanswered.iter().map(|sent| sent.request.line()));
    let opening = match previous {
        _ if !lines.is_empty() => format!("during {}, ", lines.join(" and ")),
        Some(previous) => format!("just after {}, ", previous.request.line()),
        None => return,
    };
    details.sentence.insert_str(0, &opening);

    let under_way = unanswered.iter().map(|sent| format!("under way: {}", sent.request.command()));
    let before = previous.iter().filter(|_| unanswered.len() < 2).map(|sent| match sent.fate() {
        Some(Fate::Answered(status)) => format!("before, with status {status}: {}", sent.request.command()),
        _ => format!("before, until the client left: {}", sent.request.command()),
    });
    details.notes.splice(..0, under_way.chain(before));
}
