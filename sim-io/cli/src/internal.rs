//! The parts of this crate that `faultrun` and `raft-sim` are built from. Any of them may change in any release.

pub use crate::app::run_alone;
pub use crate::command::options::{ResultFile, Workers};
pub use crate::invocation::command_line;
pub use crate::program::{Flags, NoFlags, ProgramExt};
pub use crate::report::notes::planned;
pub use crate::say;
pub use crate::status::{Error, Status, Unreadable};

pub mod app {
    pub use crate::app::{App, Examples, OwnCommand, Selector, Subject};
    pub use crate::command::campaign::repetition::{Kept, KeptFlags, OwnLine, Repetition, Roster};
    pub use crate::conventions::Conventions;
    pub use crate::forecast::Forecast;
}

pub mod files {
    pub use crate::files::timeline::{Expected, TimelineFile};
    pub use crate::files::{
        Digests, Kind, Outputs, Tracer, decode, is_output, read_text, resolved, write_json,
    };
}

pub mod native {
    pub use crate::native::{Tool, TrustedFolder, is_only_reading};
}

pub mod out {
    pub use crate::out::{Out, escaped, print_error};
}

pub mod seeds {
    pub use crate::seeds::duration;
}

pub mod signals {
    pub use crate::signals::{child, install};
}

pub mod tabular {
    pub use crate::tabular::{left, print, right, table};
}

pub mod watch {
    pub use crate::watch::{describe_steps, during, mention, renamed};
}
