//! What a reader has found out about a failed test.

/// The length of a reason, with its place.
pub(super) const QUOTED_LINES: usize = 6;

/// A failed test, with all that the shape of a failure needs.
#[derive(Default)]
pub struct Failure<'a> {
    /// The same in every run.
    pub name: String,
    /// The message, and then the place in the user's code.
    pub reason: Vec<&'a str>,
    /// Replaces the name in the shape of a failure of the key `tests`. Stored timelines depend on it.
    pub label: Option<&'a str>,
    /// Whether the runner counts it as an error, and not as a failed assertion. Only Python's readers tell.
    pub is_error: bool,
    /// The frames of the user's code that lead to the place, the outermost first.
    pub(super) callers: Vec<&'a str>,
    /// The parameters of a subtest that has the name of its test.
    pub(super) subtest: Option<&'a str>,
    /// The reasons of the failed checks, for a runner that goes on after one.
    pub(super) checks: Vec<Vec<&'a str>>,
    /// Whether it is from a line of progress, which the runner's report repeats.
    pub(super) is_progress: bool,
}

impl<'a> Failure<'a> {
    pub(super) fn new(name: impl Into<String>) -> Self {
        Self { name: name.into(), ..Self::default() }
    }

    pub(super) fn of_progress(self) -> Self {
        Self { is_progress: true, ..self }
    }

    /// Takes the place and its callers from the `frames` of the user's code, the innermost first.
    pub(super) fn stack(self, mut frames: impl Iterator<Item = &'a str>) -> Self {
        let failure = self.place(frames.next());
        let mut callers = Vec::from_iter(frames.map(str::trim));
        callers.reverse();
        Self { callers, ..failure }
    }

    /// Adds to the reason, as far as it has room.
    pub(super) fn message(mut self, lines: impl IntoIterator<Item = &'a str>) -> Self {
        let lines = lines.into_iter().map(str::trim).filter(|line| !line.is_empty());
        self.reason.extend(lines.take(QUOTED_LINES - self.reason.len()));
        self
    }

    /// Ends the reason with a line that names the user's code.
    pub(super) fn place(mut self, line: Option<&'a str>) -> Self {
        if line.is_some() {
            self.reason.truncate(QUOTED_LINES - 1);
        }
        self.message(line)
    }

    pub(super) fn label(self, label: &'a str) -> Self {
        Self { label: Some(label), ..self }
    }
}
