//! Messages of a database in brief, as parts from which each reader selects its own text.
//!
//! ```text
//!   text:     INSERT 0 1; ERROR 40001: could not serialize [in a failed transaction]; ready
//!   quote:    ERROR 40001: could not serialize [in a failed transaction]
//!   outcome:  ERROR 40001: could not serialize
//! ```
//!
//! Invariant: a database's protocol says what is an error. A row may contain any words.

/// Stands between the texts of messages that were sent together.
pub const SEPARATOR: &str = "; ";

/// The state of a session after an answer.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Transaction {
    /// No transaction is open.
    Idle,
    /// One is open.
    Open,
    /// One is open, and a statement of it has failed.
    Failed,
}

/// Messages that were sent together.
#[derive(Clone, Debug)]
pub struct Decoded {
    /// With the first rows only.
    pub brief: Gist,
    /// With all rows.
    pub full: String,
    /// The state of the session, if the server reports it.
    pub transaction: Option<Transaction>,
}

/// The parts of consecutive messages.
#[derive(Clone, Debug, Default)]
pub struct Gist(pub Vec<GistPart>);

/// One message in brief.
#[derive(Clone, Debug)]
pub struct GistPart {
    /// What it is to a reader.
    pub kind: PartKind,
    /// Its words.
    pub text: String,
    /// The state of the session, if the server reports it after this part.
    pub transaction: Option<Transaction>,
}

/// What a message is to a reader.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum PartKind {
    /// The server refuses a statement.
    Error,
    /// A statement that is not executed yet.
    Preparation,
    /// The server only says that it awaits the next statement.
    Ready,
    /// Any other request or answer.
    Other,
}

impl GistPart {
    /// A part without a state of the session.
    pub fn new(kind: PartKind, text: String) -> Self {
        Self { kind, text, transaction: None }
    }

    fn state(&self) -> Option<&'static str> {
        match self.transaction? {
            Transaction::Open => Some(" [in a transaction]"),
            Transaction::Failed => Some(" [in a failed transaction]"),
            Transaction::Idle => None,
        }
    }
}

impl Gist {
    /// The gist of a message in another protocol. Its text is the program's own, so an error is a guess.
    pub(super) fn of_text(text: &str) -> Self {
        let kind = if text.contains("ERROR ") { PartKind::Error } else { PartKind::Other };
        Self(vec![GistPart::new(kind, text.to_owned())])
    }

    /// Whether the server has refused a statement.
    pub fn has_error(&self) -> bool {
        self.0.iter().any(|part| part.kind == PartKind::Error)
    }

    /// Whether it begins with a statement that is not executed yet.
    pub fn is_preparation(&self) -> bool {
        self.0.first().is_some_and(|part| part.kind == PartKind::Preparation)
    }

    /// All parts.
    pub fn text(&self) -> String {
        joined(&self.0)
    }

    /// The text from the first error on, since the results of a query's earlier statements precede it. A final `ready` is left out.
    pub fn quote(&self) -> String {
        let start = self.0.iter().position(|part| part.kind == PartKind::Error).unwrap_or(0);
        let parts = &self.0[start..];

        let is_telling = |part: &GistPart| part.kind != PartKind::Ready || part.state().is_some();
        let last = parts.iter().rposition(is_telling).unwrap_or(0);
        joined(parts.get(..=last).unwrap_or_default())
    }

    /// The quote without the states of the session.
    pub fn outcome(&self) -> String {
        let stateless = |part: &GistPart| GistPart { transaction: None, ..part.clone() };
        Self(self.0.iter().map(stateless).collect()).quote()
    }
}

fn joined(parts: &[GistPart]) -> String {
    let texts = parts.iter().map(|part| part.text.clone() + part.state().unwrap_or_default());
    Vec::from_iter(texts).join(SEPARATOR)
}
