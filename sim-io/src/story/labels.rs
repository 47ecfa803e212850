//! The labels and tracks that have a meaning for stories.
//!
//! [`Description::label`] and the track of a [`Span`] are text, because programs add their own.
//!
//! Invariant: no other Rust code knows these texts. The script of the page (`page/`) reads the tracks from its data.

use std::fmt::Display;

use super::description::{Description, Span};

/// A label that the simulator gives to entries.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Label {
    /// A `tracing` event of the program.
    Event,
    /// A message of a program that does not describe its messages.
    Message,
    /// The end of an operation.
    Operation,
    /// A printed line, or an event of a downloaded package.
    LogLine,
}

impl Label {
    const ALL: [Self; 4] = [Self::Event, Self::Message, Self::Operation, Self::LogLine];

    fn text(self) -> &'static str {
        match self {
            Self::Event => "events",
            Self::Message => "messages",
            Self::Operation => "operations",
            Self::LogLine => "log lines",
        }
    }
}

impl Description {
    pub(super) fn labelled(self, label: Label) -> Self {
        self.counted(label.text())
    }

    pub(super) fn is(&self, label: Label) -> bool {
        self.label == label.text()
    }

    /// `None` for an entry without a label, or with one of the program's own.
    pub(super) fn known_label(&self) -> Option<Label> {
        Label::ALL.into_iter().find(|label| self.is(*label))
    }
}

/// A kind of track.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Track {
    Life,
    Role,
    Fault,
    Fsync,
    Operation,
}

impl Track {
    /// The name of the only track of this kind on a node.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Life => "life",
            Self::Role => "role",
            Self::Fault => "fault",
            Self::Fsync => "fsync",
            Self::Operation => "operation",
        }
    }

    /// The name of one of several tracks of this kind: `fault 2`.
    pub(super) fn numbered(self, which: impl Display) -> String {
        format!("{} {which}", self.name())
    }

    /// Whether a track is of this kind. A program names the tracks of its operations by the same rule.
    pub(super) fn has(self, track: &str) -> bool {
        match self {
            Self::Life | Self::Role => track == self.name(),
            Self::Fault | Self::Fsync | Self::Operation => track.starts_with(self.name()),
        }
    }
}

impl Span {
    /// Whether something begins or ends on a track of this kind.
    pub(super) fn is_on(&self, kind: Track) -> bool {
        matches!(self, Self::Begins(track, _) | Self::Ends(track) if kind.has(track))
    }
}
