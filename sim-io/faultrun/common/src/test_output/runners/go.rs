//! Reads the failures of `go test`, and the dump of a Go program that has crashed.

use super::failure::{Failure, QUOTED_LINES};
use super::landmarks::Landmark;
use super::position::{Position, REPORT_LINES, head, until};

static FAILURE: Landmark = Landmark::Any(|line| failed_name(line).is_some());
/// `=== RUN   TestGet`
static TITLE: Landmark = Landmark::Keyed(|line| line.strip_prefix("=== ")?.rsplit(' ').next());

/// The error with which Go has ended a program outside a test, and its goroutines.
pub fn go_dump<'a>(lines: &'a [&'a str]) -> Option<&'a [&'a str]> {
    let is_error = |line: &&str| {
        line.starts_with("fatal error: ") || line.starts_with("panic: ") && !line.contains("[recovered")
    };
    let dump = &lines[lines.iter().rposition(is_error)?..];
    dump.iter().any(|line| line.starts_with("goroutine ")).then(|| head(dump, REPORT_LINES))
}

/// `--- FAIL: TestGet (0.01s)`. With `-v`, its messages come before.
pub(super) fn result<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let name = failed_name(at.line())?;
    let next = at.later(&FAILURE).and_then(|next| failed_name(next.line()));
    let has_failed_subtest =
        next.and_then(|next| next.strip_prefix(name)).is_some_and(|rest| rest.starts_with('/'));
    if has_failed_subtest {
        return None;
    }

    let failure = Failure::new(name).label(name.split('/').next()?);
    let messages = messages_of(at, name);
    // A parent is no failed test, but it can have a failed check of its own.
    let previous = at.earlier(&FAILURE).and_then(|previous| Some((previous, failed_name(previous.line())?)));
    let parent =
        previous.filter(|(_, parent)| name.strip_prefix(parent).is_some_and(|rest| rest.starts_with('/')));
    let of_parent = parent.map(|(parent, name)| messages_of(parent, name)).unwrap_or_default();
    let mut checks = Vec::from_iter(each_message(&messages).chain(each_message(&of_parent)));

    let following = &at.below()[at.nested().len()..];
    if let Some(panic) = own_panic(following) {
        let failure = failure.message([panic]).stack(own_frames(following));
        checks.insert(0, failure.reason.clone());
        return Some(Failure { checks, ..failure });
    }

    // The first check is that with which the reason begins.
    let failure = failure.message(last_messages(messages));
    let first = checks.iter().position(|check| check.first() == failure.reason.first());
    checks.rotate_left(first.unwrap_or(0));
    Some(Failure { checks, ..failure })
}

/// The lines that the test with its result `at` has logged.
fn messages_of<'a>(at: Position<'a, '_>, name: &str) -> Vec<&'a str> {
    let verbose =
        until(at.since(at.earlier_with(&TITLE, name)), |line| line.starts_with("=== ") || is_result(line));
    verbose
        .iter()
        .chain(until(at.nested(), is_result))
        .filter(|line| line.starts_with(' '))
        .copied()
        .collect()
}

fn each_message<'a>(lines: &[&'a str]) -> impl Iterator<Item = Vec<&'a str>> {
    let messages = lines.chunk_by(|_, next| !begins_message(next)).filter(|lines| begins_message(lines[0]));
    messages.map(|lines| Failure::default().message(lines.iter().copied()).reason)
}

/// `pool_test.go:20: both got port 1`
fn begins_message(line: &str) -> bool {
    line.split_whitespace().next().is_some_and(|word| word.contains(".go:") && word.ends_with(':'))
}

/// Go recovers from the panic of a test to print its result. Any other panic in these lines only follows by chance.
fn own_panic<'a>(following: &'a [&'a str]) -> Option<&'a str> {
    let panic = following.first().filter(|line| line.starts_with("panic: "))?;
    let message = until(following, |line| line.starts_with("goroutine "));
    message.iter().any(|line| line.contains("[recovered")).then_some(panic)
}

/// Only a subtest is indented. Other such lines are parts of a message.
fn failed_name(line: &str) -> Option<&str> {
    let (name, _) = line.trim_start().strip_prefix("--- FAIL: ")?.split_once(" (")?;
    (name.contains('/') || !line.starts_with(' ')).then_some(name)
}

fn is_result(line: &str) -> bool {
    ["--- FAIL: ", "--- PASS: ", "--- SKIP: "].iter().any(|result| line.trim_start().starts_with(result))
}

/// Logs and errors look alike, but a fatal error is last. No message loses its beginning.
fn last_messages(mut lines: Vec<&str>) -> Vec<&str> {
    let starts: Vec<usize> = (0..lines.len()).filter(|&index| begins_message(lines[index])).collect();
    let first = starts.iter().find(|&start| lines.len() - start <= QUOTED_LINES).or(starts.last());
    lines.split_off(first.copied().unwrap_or(0))
}

/// The frames outside the standard library and other modules, the innermost first.
fn own_frames<'a>(stack: &'a [&'a str]) -> impl Iterator<Item = &'a str> {
    let frames = stack.iter().filter(|line| line.starts_with('\t') && line.contains(".go:"));
    let root = frames.clone().find_map(|frame| frame.split_once("/src/testing/")).map(|(root, _)| root);
    let library = root.map(|root| format!("{root}/src/"));

    let is_library = move |frame: &str| {
        frame.contains("/pkg/mod/") || library.as_ref().is_some_and(|it| frame.starts_with(it))
    };
    frames.copied().filter(move |frame| !is_library(frame)).filter_map(|frame| frame.split(" +0x").next())
}

/// `panic: test timed out after 10m0s`. The failed test is the first one that still runs.
///
/// Only Go 1.20 and later list the running tests. All versions have them in their stacks.
pub(super) fn timeout<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    at.line().strip_prefix("panic: test timed out after ")?;

    let dump = until(at.rest(), |line| line.starts_with("FAIL") || line.starts_with("panic: "));
    let stacks = dump.split(|line| line.starts_with("goroutine "));
    let has_call = |stack: &[&str], function| stack.iter().any(|line| line.starts_with(function));
    let is_running = |stack: &&[&str]| {
        let waits_for_others =
            has_call(stack, "testing.(*T).Parallel(") || has_call(stack, "testing.(*T).Run(");
        has_call(stack, "testing.tRunner(") && !waits_for_others
    };

    stacks.filter(is_running).find_map(|stack| {
        let name = stack.iter().rev().find_map(|call| test_function(call))?;
        Some(Failure::new(name).message([at.line()]).place(own_frames(stack).next()))
    })
}

/// The `TestGet` of `example.com/pool.TestGet.func1(0x0?)`.
fn test_function(call: &str) -> Option<&str> {
    let (function, _) = call.rsplit_once('(').filter(|_| !call.starts_with('\t'))?;
    function.rsplit('/').next()?.split('.').skip(1).find(|part| part.starts_with("Test"))
}
