//! The steps that disturb an end of a pipe, and their text.

use std::fmt;

use crate::text::Name;

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Io {
    Read,
    Write,
    /// Also a shutdown.
    Flush,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Fault {
    /// Until the end is resumed.
    Stall,
    /// To at most so many bytes. Only a write can have 0.
    Shorten(usize),
    Fail,
    Close,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PipeStep {
    /// The fault begins once `after_bytes` have passed, so that it can come between two reads or writes of one poll.
    Disturb { end: Name, io: Io, fault: Fault, after_bytes: usize },
    /// Ends the stalls of that end.
    Resume(Name),
}

impl Io {
    pub(crate) const ALL: [Self; 3] = [Self::Read, Self::Write, Self::Flush];

    pub(crate) fn noun(self) -> &'static str {
        ["read", "write", "flush"][self as usize]
    }

    fn plural(self) -> &'static str {
        ["reads", "writes", "flushes"][self as usize]
    }
}

impl Fault {
    /// Whether bytes can get lost by it.
    pub(crate) fn breaks(self) -> bool {
        matches!(self, Self::Shorten(0) | Self::Fail | Self::Close)
    }

    /// Whether it can begin after some bytes.
    pub(crate) fn can_be_late(self, io: Io) -> bool {
        io != Io::Flush && (self == Self::Stall || self.breaks())
    }

    fn applies_to(self, io: Io) -> bool {
        match self {
            Self::Stall | Self::Fail => true,
            Self::Shorten(0) => io == Io::Write,
            Self::Shorten(_) => io != Io::Flush,
            Self::Close => io == Io::Read,
        }
    }
}

impl PipeStep {
    pub(crate) fn end(&self) -> &Name {
        let (Self::Disturb { end, .. } | Self::Resume(end)) = self;
        end
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let words = Vec::from_iter(text.split(' '));
        let (words, after_bytes) = match words[..] {
            ["resume", end] if !end.is_empty() => return Some(Self::Resume(end.to_owned().into())),
            [ref start @ .., "after", count, "byte" | "bytes"] => (start, count.parse().ok()?),
            ref all => (all, 0),
        };
        let [verb, "the", plural, "of", end, ref rest @ ..] = *words else { return None };
        let fault = match (verb, rest) {
            ("stall", []) => Fault::Stall,
            ("shorten", ["to", count, "byte" | "bytes"]) => Fault::Shorten(count.parse().ok()?),
            ("fail", []) => Fault::Fail,
            ("close", []) => Fault::Close,
            _ => return None,
        };
        let io = Io::ALL.into_iter().find(|io| io.plural() == plural)?;

        let is_valid = !end.is_empty() && fault.applies_to(io) && (after_bytes == 0 || fault.can_be_late(io));
        is_valid.then(|| Self::Disturb { end: end.to_owned().into(), io, fault, after_bytes })
    }

    /// The fault in the kind of a failure, as in `after a stalled flush`.
    pub(crate) fn trigger(&self) -> Option<String> {
        let Self::Disturb { io, fault, .. } = self else { return None };
        Some(match fault {
            Fault::Stall => format!("a stalled {}", io.noun()),
            Fault::Shorten(0) => "a write of 0 bytes".to_owned(),
            Fault::Shorten(_) => format!("a short {}", io.noun()),
            Fault::Fail => format!("a failed {}", io.noun()),
            Fault::Close => "a closed pipe".to_owned(),
        })
    }

    /// The same step with fewer bytes before its fault, the fewest first.
    pub(crate) fn earlier_forms(&self) -> Vec<Self> {
        let &Self::Disturb { ref end, io, fault, after_bytes } = self else { return Vec::new() };
        (0..after_bytes.min(2))
            .map(|after_bytes| Self::Disturb { end: end.clone(), io, fault, after_bytes })
            .collect()
    }

    /// What the user's code sees of it.
    pub(crate) fn remark(&self) -> &'static str {
        match self {
            Self::Disturb { fault: Fault::Stall, .. } => "they return Pending",
            Self::Disturb { fault: Fault::Shorten(0), .. } => "they return Ok(0)",
            Self::Disturb { fault: Fault::Fail, .. } => "they return ConnectionReset",
            Self::Disturb { fault: Fault::Close, .. } => "they meet the end of the stream",
            Self::Disturb { fault: Fault::Shorten(_), .. } | Self::Resume(_) => "",
        }
    }
}

impl fmt::Display for PipeStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let &Self::Disturb { ref end, io, fault, after_bytes } = self else {
            return write!(f, "resume {}", self.end());
        };
        let bytes = |count: usize| format!("{count} byte{}", if count == 1 { "" } else { "s" });
        let plural = io.plural();
        match fault {
            Fault::Stall => write!(f, "stall the {plural} of {end}")?,
            Fault::Shorten(most) => write!(f, "shorten the {plural} of {end} to {}", bytes(most))?,
            Fault::Fail => write!(f, "fail the {plural} of {end}")?,
            Fault::Close => write!(f, "close the {plural} of {end}")?,
        }
        if after_bytes > 0 {
            write!(f, " after {}", bytes(after_bytes))?;
        }
        Ok(())
    }
}
