//! The name of an automatic moment in a timeline.
//!
//! `When` cannot gain a variant. So a fault waits for a window with a name such as `io: write#2 /data/log-#`: the second write
//! to such a file, from the window's `after_ns` on. `io: new class#7` is the first moment of the seventh class from then on.
//!
//! Invariant: a name contains no node, line or counter of the whole run, so it survives shrinking and edits of the program.

use std::fmt;
use std::path::Path;

use sim_runtime::export::interned;
use sim_runtime::probe::Moment;

use super::MomentKind;

const PREFIX: &str = "io: ";
const NEW_CLASS: &str = "io: new class#";

/// What a fault waits for.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum AutomaticAim {
    Call(MomentAim<'static>),
    /// The first moment of the `nth` class that occurs, from 1. Frequent classes occur early, so a high number means a rare one.
    NewClass {
        nth: u32,
    },
}

impl AutomaticAim {
    /// `None` for a window of the program.
    pub fn of(window: Moment) -> Option<Self> {
        match window.name().strip_prefix(NEW_CLASS) {
            Some(nth) => Some(Self::NewClass { nth: nth.parse().ok().filter(|nth| *nth > 0)? }),
            None => MomentAim::of(window).map(Self::Call),
        }
    }

    pub fn window(self) -> Moment {
        match self {
            Self::Call(aim) => aim.window(),
            Self::NewClass { nth } => Moment::new(interned(&format!("{NEW_CLASS}{nth}"))),
        }
    }
}

impl fmt::Display for AutomaticAim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Call(aim) => aim.fmt(f),
            Self::NewClass { .. } => f.write_str("a rare moment"),
        }
    }
}

/// The `nth` call of a kind on an object.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct MomentAim<'a> {
    pub kind: MomentKind,
    /// From 1.
    pub nth: u32,
    pub object: &'a str,
}

impl MomentAim<'_> {
    /// `None` for a window of the program.
    pub fn of(window: Moment) -> Option<MomentAim<'static>> {
        let (call, object) = window.name().strip_prefix(PREFIX)?.split_once(' ')?;
        let (kind, nth) = call.split_once('#').unwrap_or((call, "1"));
        let kind = MomentKind::ALL.into_iter().find(|known| known.name() == kind)?;
        Some(MomentAim { kind, nth: nth.parse().ok().filter(|nth| *nth > 0)?, object })
    }

    pub fn window(self) -> Moment {
        let nth = if self.nth == 1 { String::new() } else { format!("#{}", self.nth) };
        Moment::new(interned(&format!("{PREFIX}{}{nth} {}", self.kind.name(), self.object)))
    }
}

/// The call in a sentence: "a write to /state".
impl fmt::Display for MomentAim<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let call = match self.kind {
            MomentKind::Create => "the creation of",
            MomentKind::Write => "a write to",
            MomentKind::Truncate => "a truncation of",
            MomentKind::Sync => "the start of a sync of",
            MomentKind::Synced => "the end of a sync of",
            MomentKind::Rename => "a rename to",
            MomentKind::Remove => "the removal of",
            MomentKind::Connect => "a connect to",
            MomentKind::Send => "a send on",
            MomentKind::Receive => "a receive on",
        };
        write!(f, "{call} {}", self.object)
    }
}

/// A path with `#` in place of each number, decimal or hexadecimal, and with control characters escaped.
pub(crate) fn path_pattern(path: &Path) -> String {
    /// Shorter words of the letters a to f, such as `db` and `face`, are words.
    const HASH_DIGITS: usize = 8;
    let mut pattern = String::new();
    let path = path.to_string_lossy();
    for part in path.split_inclusive(|c: char| !c.is_ascii_alphanumeric()) {
        let word = part.trim_end_matches(|c: char| !c.is_ascii_alphanumeric());
        let is_hash = word.len() >= HASH_DIGITS && word.chars().all(|c| c.is_ascii_hexdigit());
        for c in if is_hash { "0" } else { word }.chars().chain(part[word.len()..].chars()) {
            match c {
                '0'..='9' if pattern.ends_with('#') => {}
                '0'..='9' => pattern.push('#'),
                _ if c.is_control() => pattern.extend(c.escape_default()),
                _ => pattern.push(c),
            }
        }
    }
    pattern
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    #[test]
    fn numbers_and_hashes_in_paths_are_one_pattern() {
        for (path, pattern) in [
            ("/raft/log-000017.seg", "/raft/log-#.seg"),
            ("/db/wal/000000010000000A", "/db/wal/#"),
            ("/face/v2x31/é\n", "/face/v#x#/é\\n"),
        ] {
            assert_eq!(path_pattern(Path::new(path)), pattern);
        }
    }

    #[test]
    fn any_name_is_a_window_of_the_program_or_an_aim_that_keeps_its_meaning() {
        let parts = ["io: ", "write", "synced", "#", "0", "2", "99999999999", " ", "/a b", "é", "new class#"];
        let mut stream = Stream::derive(1, "names");
        let mut aims = 0;
        for _ in 0..5_000 {
            let rest: String = (0..stream.below(6)).map(|_| *stream.pick(&parts)).collect();
            if let Some(aim) = AutomaticAim::of(Moment::new(interned(&format!("{PREFIX}{rest}")))) {
                let (AutomaticAim::Call(MomentAim { nth, .. }) | AutomaticAim::NewClass { nth }) = aim;
                assert!(nth > 0);
                assert_eq!(AutomaticAim::of(aim.window()), Some(aim));
                aims += 1;
            }
        }
        assert!(aims > 20, "{aims}");
        assert_eq!(MomentAim::of(Moment::new("write /state")), None);
    }
}
