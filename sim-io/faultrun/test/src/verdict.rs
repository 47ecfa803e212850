//! The failures of a command, from its exit and its output.

use sim_io::Category;
use sim_process::ProcessError;
use sim_runtime::details::{Details, Part};

use faultrun_common::status::explained;
use faultrun_common::test_output::has_unread_failures;
use faultrun_common::test_output::runners::{FailedTest, go_dump};

use crate::names;

/// The property of a failed test, whose shape is its name.
pub(super) const TEST: &str = sim_runtime::verdict::FAILED_TEST;
pub(super) use sim_runtime::verdict::ENDLESS_TEST;

const GO_TIMEOUT: &str = "panic: test timed out";

#[derive(Clone)]
pub(super) struct Verdict {
    pub(super) category: Category,
    pub(super) property: &'static str,
    pub(super) shape: String,
    pub(super) details: Details,
}

/// The indented lines that the sentence of a failed test has below its first.
#[derive(Debug)]
pub(super) struct Message(pub(super) String);

impl Part for Message {}

impl Verdict {
    /// Gives a failed test that has no [`Message`] these `lines`, if there are any.
    pub(super) fn with_message(mut self, lines: &[&str]) -> Self {
        if lines.is_empty() {
            return self;
        }

        let message = format!("  {}", lines.join("\n  "));
        self.details.sentence += &format!("\n{message}");
        Self { details: self.details.with(Message(message)), ..self }
    }

    /// Whether it is a failed test without a [`Message`].
    pub(super) fn lacks_message(&self) -> bool {
        self.property == TEST && !self.details.has::<Message>()
    }
}

pub(super) fn of_error(error: &ProcessError, lines: &[&str], tests: Vec<FailedTest<'_>>) -> Vec<Verdict> {
    let mut exit = explained(error, "add `--reads PATH`");
    if let Some(why) = &exit.start_error {
        exit.summary = format!("{why}; check its format and its interpreter");
    }
    let (category, property, sentence) = match error.status() {
        // Shells and the dynamic linker have these statuses for a missing file.
        None | Some(126 | 127) if tests.is_empty() => {
            (Category::Crash, names::START, "the command cannot start:")
        }
        _ if exit.signal.is_some() => (Category::Crash, "exit", "the command dies of"),
        _ => (Category::Invariant, "exit", "the command ends with"),
    };
    // A test that has failed before does not explain a crash.
    let dump = go_dump(lines).map(|dump| dump.join("\n"));
    // Go's timeout names its test, which then has the goroutines.
    let has_timed_out =
        |test: &FailedTest<'_>| test.reason.first().is_some_and(|it| it.starts_with(GO_TIMEOUT));
    let has_crashed = category == Category::Crash || dump.is_some() && !tests.iter().any(has_timed_out);
    exit.printed = dump.clone().or(exit.printed);
    let details = exit.to_details(sentence.to_owned());
    let whole = (tests.is_empty() || has_crashed).then(|| Verdict {
        category,
        property,
        shape: exit.kind(),
        details,
    });
    let with_note = |test: FailedTest<'_>| {
        let goroutines =
            dump.as_ref().filter(|_| has_timed_out(&test)).and_then(|dump| dump.split_once('\n'));
        let note = goroutines
            .map(|(_, rest)| rest.to_owned())
            .or(exit.hidden_files.as_ref().map(ToString::to_string));
        of_test(test, note)
    };
    whole.into_iter().chain(tests.into_iter().map(with_note)).collect()
}

pub(super) fn of_test(FailedTest { name, reason, .. }: FailedTest<'_>, note: Option<String>) -> Verdict {
    let verdict = with_reason(name, &reason);
    Verdict { details: verdict.details.notes(note), ..verdict }
}

/// The test `name` has failed for this `reason`.
pub(super) fn with_reason(name: String, reason: &[&str]) -> Verdict {
    let details = Details::new(format!("the test `{name}` fails"));
    Verdict { category: Category::Invariant, property: TEST, shape: name, details }.with_message(reason)
}

/// For the failures that the runner counts in `lines`, and that the `verdicts` lack. Known tests would otherwise explain the exit status.
///
/// It quotes no output, so that no pattern of a test matches it, and no pattern is offered for it.
pub(super) fn of_unread_failures(verdicts: &[Verdict], lines: &[&str]) -> Option<Verdict> {
    let are_all_of_tests = verdicts.iter().all(|verdict| verdict.property == TEST);
    (are_all_of_tests && has_unread_failures(lines)).then(|| Verdict {
        category: Category::Invariant,
        property: "exit",
        shape: "further failures, cause unknown".to_owned(),
        details: Details::new(
            "the runner counts more failures than faultrun can read in its output".to_owned(),
        )
        .with_unknown_cause(true)
        .advice(["`faultrun logs` shows them; let the runner print the name of each".to_owned()]),
    })
}
