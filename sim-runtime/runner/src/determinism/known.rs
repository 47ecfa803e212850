//! Known causes: what a user has accepted.
//!
//! ```text
//!   host call by a known cause ──► the same answer in all runs ──► everything else is still compared
//! ```
//!
//! A cause without a host call (a static, an address, a thread, a file) cannot be held still. There an entry that differs by a known
//! cause is left out of the comparison.

use std::backtrace::Backtrace;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use sim_runtime::ambient::HostCall;
use sim_runtime::frames::Frames;

use super::cause::{Cause, CauseKind};

/// A cause of nondeterminism that does not fail the check.
///
/// Accepted code gets the same answers in all runs. A clock that it shares with other code has to be accepted for both.
///
/// Written as the name of the cause, or as `NAME: TEXT` to accept it from some code only. The text occurs in the name of
/// a function or file between the call and the innermost line of the program, or in the name of the variable or file that
/// is asked for:
///
/// ```
/// use sim_runner::determinism::{CauseKind, KnownCause};
///
/// let date_cache: KnownCause = "std::time::SystemTime: hyper".parse()?;
/// assert_eq!((date_cache.kind, date_cache.text.as_str()), (CauseKind::WallClock, "hyper"));
/// assert!("std::time::SystemTime".parse::<KnownCause>().is_ok());
/// # Ok::<(), String>(())
/// ```
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct KnownCause {
    /// What kind of cause.
    pub kind: CauseKind,
    /// Text that occurs in its code or its name; empty for any.
    pub text: String,
}

impl FromStr for KnownCause {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, text) = text.split_once(": ").unwrap_or((text, ""));
        let kind = CauseKind::ALL.into_iter().find(|kind| kind.name() == name.trim()).ok_or_else(|| {
            let names = CauseKind::ALL.map(CauseKind::name).join(", ");
            format!("unknown cause `{name}`: expected one of {names}; `: TEXT` may follow")
        })?;
        Ok(Self { kind, text: text.trim().to_owned() })
    }
}

impl fmt::Display for KnownCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind.name())?;
        if self.text.is_empty() { Ok(()) } else { write!(f, ": {}", self.text) }
    }
}

impl KnownCause {
    /// Whether `cause` is this one.
    pub(super) fn is(&self, cause: &Cause) -> bool {
        self.kind == cause.kind && self.mentions(&cause.remark(), || Frames::parse(&cause.backtrace))
    }

    fn mentions(&self, what: &str, frames: impl FnOnce() -> Frames) -> bool {
        self.text.is_empty() || what.contains(&self.text) || frames().mention(&self.text)
    }

    /// Whether it can be held still: its host call has an answer of the simulation.
    fn has_steady_answer(&self) -> bool {
        match self.kind {
            CauseKind::Entropy
            | CauseKind::MonotonicClock
            | CauseKind::WallClock
            | CauseKind::Environment
            | CauseKind::Processors
            | CauseKind::ProcessId => true,
            // All maps of a thread share one key, so that one map cannot be held still alone.
            CauseKind::HashOrder => self.text.is_empty(),
            _ => false,
        }
    }
}

/// Known causes, and how often each was found in a run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Accepted {
    known: Vec<KnownCause>,
    pub(super) found: Vec<u64>,
}

impl Accepted {
    pub(super) fn new(known: &[KnownCause]) -> Self {
        Self { known: known.to_vec(), found: vec![0; known.len()] }
    }

    /// Whether a host call by the caller has a known cause.
    pub(super) fn accepts(&mut self, host_call: HostCall, what: &[u8]) -> bool {
        let kind = CauseKind::of_host_call(host_call);
        let mut frames = None;
        let known = self.known.iter().position(|known| {
            let what = String::from_utf8_lossy(what);
            let frames = || {
                let here = || Frames::parse(&Backtrace::force_capture().to_string());
                frames.get_or_insert_with(here).clone()
            };
            known.kind == kind && known.has_steady_answer() && known.mentions(&what, frames)
        });
        if let Some(known) = known {
            self.found[known] += 1;
        }
        known.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_known_cause_reads_as_it_is_written() {
        for text in ["std::time::SystemTime", "environment variable: HOME", "hash order: my_crate::cache"] {
            let known: KnownCause = text.parse().expect("it is one");
            assert_eq!(known.to_string(), text);
        }
        let error = "clock".parse::<KnownCause>().expect_err("no cause has this name");
        assert!(error.starts_with("unknown cause `clock`: expected one of hash order, entropy"), "{error}");
    }
}
