//! Reports the forms and the pages that get 5xx without a second request.

use sim_runtime::Handle;
use sim_runtime::check::Reason;
use sim_runtime::details::Details;
use sim_world::test_results::TestLog;

use crate::client::advice;
use crate::pairs::race::Race;
use crate::pairs::reports;
use crate::plan::pairs::FailedPair;
use crate::writes::bench::Bench;
use crate::writes::omissions::LoneError;

const HELP: &str =
    "if the server lacks its set-up, add `setup` under `http`; to leave the path out, add it to `skip`";

/// Reports those that the search has met, or only the `wanted` writes if it has any. Returns whether there are such.
pub(super) fn report(bench: &Bench<'_, '_>, wanted: &[String]) -> bool {
    let log = TestLog::of(&Handle::current());
    bench.working_pages.borrow().iter().for_each(|(kind, _)| log.has_part(&name_of_part(kind)));

    let mut errors = bench.lone_errors.take();
    errors.retain(|error| wanted.is_empty() || wanted.contains(&error.name));
    errors.iter().for_each(|error| report_one(bench, error));
    !errors.is_empty()
}

fn report_one(bench: &Bench<'_, '_>, error: &LoneError) {
    let LoneError { name, is_of_page, call, exception, is_doubtful } = error;
    let session = bench.sessions[0];
    if let Some(why) = bench.excuse_for_errors() {
        return reports::check().undecided(Reason::Refused, why);
    }

    let method = if *is_of_page { "GET " } else { "" };
    let shape = format!("{method}{name} gets {} by itself", call.result());
    if *is_doubtful {
        let fact = format!("{shape}, but a script may complete its form, and the server prints no exception");
        let help = "if the form works in a browser, add its path to `skip` under `http`";
        return reports::check().undecided(Reason::Inconclusive, advice::given_up(&fact, call, help));
    }

    let details = Details::new(format!("{shape}; a browser sends the same request"))
        .on(session.server.node)
        .notes([call.note()])
        .notes(exception.iter().map(|it| it.note()))
        .advice([HELP.to_owned()]);
    if *is_of_page {
        TestLog::of(&Handle::current()).needs_part(&shape, &name_of_part(name));
    }

    let pair = (!is_of_page).then(|| FailedPair {
        name: format!("{name} twice"),
        guarantees: Vec::new(),
        effects: None,
        writes: vec![name.clone(); 2],
    });
    reports::add(
        session.context,
        pair,
        &Race { shape, has_wrong_data: false, is_lasting: false, details },
        1,
    );
}

/// A fix must keep the page.
fn name_of_part(kind: &str) -> String {
    format!("link to {kind}")
}
