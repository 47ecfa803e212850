//! The verdicts on tests of Rust that their harness does not give: a test that hangs, and a panic before the one that has failed a test.

use sim_io::Category;
use sim_runtime::details::Details;

use super::verdict::{ENDLESS_TEST, TEST, Verdict};

/// The test `name` still runs, and its command has printed these `lines`. `why` it is taken to hang is a clause.
pub(super) fn of_hung_test(name: &str, why: &str, lines: &[&str]) -> Verdict {
    let details = Details::new(format!("the test `{name}` does not end: {why}"))
        .notes(first_panic(name, lines).map(note));
    Verdict { category: Category::Stuck, property: ENDLESS_TEST, shape: name.to_owned(), details }
}

/// Gives the verdict on a `test` the notes of that on its `command`, and lets the patterns for that match it.
pub(super) fn in_place_of(test: Verdict, command: &Verdict) -> Verdict {
    let words = test.details.sentence.clone();
    let details = (test.details.notes(command.details.notes.iter().cloned()))
        .formerly(command.category, command.property, &command.shape)
        .formerly(command.category, command.property, &command.details.sentence)
        .formerly_worded(words, command.details.sentence.clone());
    Verdict { details, ..test }
}

/// tokio catches the panic of a task, and the test fails later for its missing result. That panic is the better clue.
pub(super) fn with_first_panic(verdict: Verdict, lines: &[&str]) -> Verdict {
    let panic = first_panic(&verdict.shape, lines).filter(|_| verdict.property == TEST);
    // The sentence quotes the test's own output.
    let earlier = panic.filter(|(place, _)| !verdict.details.sentence.contains(place));
    Verdict { details: verdict.details.notes(earlier.map(note)), ..verdict }
}

/// Without capturing, the harness does not say which test has returned an error. So this is only for a test that has run alone.
pub(super) fn with_returned_error(verdict: Verdict, lines: &[&str]) -> Verdict {
    match lines.iter().rfind(|line| line.starts_with("Error: ")) {
        Some(error) if verdict.lacks_message() => verdict.with_message(&[error]),
        _ => verdict,
    }
}

fn note((place, message): (&str, &str)) -> String {
    format!("before that, the test or one of its tasks has {place}: {message}")
}

/// Its place, as in "panicked at src/lib.rs:2:9", and the first line of its message.
fn first_panic<'a>(test: &str, lines: &[&'a str]) -> Option<(&'a str, &'a str)> {
    // The harness also captures the output of a test's other threads. Without that, only the name of a thread tells its test.
    let (title, thread) = (format!("---- {test} stdout ----"), format!("thread '{test}' "));
    let captured = lines.iter().position(|line| *line == title).map(|at| &lines[at + 1..]);
    let own = captured
        .map_or(lines, |rest| &rest[..rest.iter().take_while(|line| !line.starts_with("---- ")).count()]);

    own.iter().enumerate().find_map(|(at, line)| {
        let start = line.find("panicked at ").filter(|_| captured.is_some() || line.contains(&thread))?;
        Some((line[start..].trim_end_matches(':'), own.get(at + 1).map_or("", |message| message.trim())))
    })
}
