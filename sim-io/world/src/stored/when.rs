//! [`When`]: a time and a [`Trigger`], as a file has them and as a test writes them.
//!
//! An automatic moment is a window with a name such as `io: write#2 /data/log-#`: the second write to such a file, from the
//! window's `after_ns` on. `io: new class#7` is the first moment of the seventh class from then on.

use serde::{Deserialize, Serialize};
use sim_runtime::NodeId;
use sim_runtime::export::interned;
use sim_runtime::probe::{Moment, PREMISE_BROKEN, Role};

use crate::moments::{AutomaticAim, MomentAim, MomentKind};
use crate::plan::Trigger;

const CALL: &str = "io: ";
const NEW_CLASS: &str = "io: new class#";

/// When a fault begins.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum When {
    /// At this global virtual time.
    At {
        /// The time.
        at_ns: u64,
    },
    /// In the first such window that opens after `after_ns`.
    Window {
        /// The window.
        name: Moment,
        /// On which node; on any when absent.
        node: Option<NodeId>,
        /// From when on to look out.
        after_ns: u64,
        /// How far into the window, where it is known how long it will be open; else at its beginning.
        fraction_per_mille: u32,
    },
    /// After the first such point that comes after `after_ns`.
    Point {
        /// The point.
        name: Moment,
        /// From when on to look out.
        after_ns: u64,
        /// How long after the point.
        delay_us: u64,
    },
    /// As soon after `after_ns` as a node plays the role (looked for every 5 ms).
    Role {
        /// The role.
        role: Role,
        /// From when on to look out.
        after_ns: u64,
    },
}

impl When {
    /// Whether it waits for something that may never come.
    pub fn is_aimed(&self) -> bool {
        !matches!(self, Self::At { .. })
    }

    /// The earliest time at which it may begin.
    pub fn earliest_ns(&self) -> u64 {
        match self {
            Self::At { at_ns } => *at_ns,
            Self::Window { after_ns, .. } | Self::Point { after_ns, .. } | Self::Role { after_ns, .. } => {
                *after_ns
            }
        }
    }

    pub(super) fn trigger(&self) -> Trigger {
        match *self {
            Self::At { .. } => Trigger::Time,
            Self::Window { name, node, fraction_per_mille, .. } => {
                Trigger::of_window(name, node, fraction_per_mille)
            }
            Self::Point { name, delay_us, .. } => Trigger::of_point(name, delay_us),
            Self::Role { role, .. } => Trigger::Role(role),
        }
    }

    pub(crate) fn new(after_ns: u64, trigger: Trigger) -> Self {
        let automatic = |aim, node| {
            let name = Moment::new(interned(&name_of(aim)));
            Self::Window { name, node, after_ns, fraction_per_mille: 0 }
        };
        match trigger {
            Trigger::Time => Self::At { at_ns: after_ns },
            Trigger::Window { name, node, fraction_per_mille } => {
                Self::Window { name, node, after_ns, fraction_per_mille }
            }
            Trigger::Point { name, delay_us } => Self::Point { name, after_ns, delay_us },
            Trigger::Premise { delay_us } => Self::Point { name: PREMISE_BROKEN, after_ns, delay_us },
            Trigger::Role(role) => Self::Role { role, after_ns },
            Trigger::Call { aim, node } => automatic(AutomaticAim::Call(aim), node),
            Trigger::Class { nth, node } => automatic(AutomaticAim::NewClass { nth }, node),
        }
    }
}

impl Trigger {
    /// The meaning of a window that a file or an [`Aim`](crate::plan::Aim) names.
    pub(crate) fn of_window(name: Moment, node: Option<NodeId>, fraction_per_mille: u32) -> Self {
        match aim_of(name.name()) {
            Some(AutomaticAim::Call(aim)) => Self::Call { aim, node },
            Some(AutomaticAim::NewClass { nth }) => Self::Class { nth, node },
            None => Self::Window { name, node, fraction_per_mille },
        }
    }

    /// The same for a point.
    pub(crate) fn of_point(name: Moment, delay_us: u64) -> Self {
        if name == PREMISE_BROKEN { Self::Premise { delay_us } } else { Self::Point { name, delay_us } }
    }
}

/// `None` for a window of the program.
fn aim_of(window: &'static str) -> Option<AutomaticAim> {
    let ordinal = |nth: &str| nth.parse().ok().filter(|nth| *nth > 0);
    if let Some(nth) = window.strip_prefix(NEW_CLASS) {
        return Some(AutomaticAim::NewClass { nth: ordinal(nth)? });
    }
    let (call, object) = window.strip_prefix(CALL)?.split_once(' ')?;
    let (kind, nth) = call.split_once('#').unwrap_or((call, "1"));
    let kind = MomentKind::ALL.into_iter().find(|known| known.name() == kind)?;
    Some(AutomaticAim::Call(MomentAim { kind, nth: ordinal(nth)?, object }))
}

fn name_of(aim: AutomaticAim) -> String {
    match aim {
        AutomaticAim::Call(MomentAim { kind, nth: 1, object }) => format!("{CALL}{} {object}", kind.name()),
        AutomaticAim::Call(MomentAim { kind, nth, object }) => {
            format!("{CALL}{}#{nth} {object}", kind.name())
        }
        AutomaticAim::NewClass { nth } => format!("{NEW_CLASS}{nth}"),
    }
}
