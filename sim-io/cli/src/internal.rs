//! The parts of this crate that `faultrun` and `raft-sim` are built from. Any of them may change in any release.

pub use crate::app::run_alone;
pub use crate::background::{Background, unless_interrupted};
pub use crate::command::options::{ResultFile, Workers};
pub use crate::invocation::{command_line, name_as_started, reproduce_file};
pub use crate::program::{Flags, NoFlags, ProgramExt};
pub use crate::reading::is_only_reading;
pub use crate::report::notes::planned;
pub use crate::say;
pub use crate::status::{Error, Status, Unreadable};

pub mod app {
    pub use crate::app::{App, Examples, OwnCommand, Selector, Subject, finish};
    pub use crate::configured::{Configured, given};
    pub use crate::conventions::Conventions;
    pub use crate::forecast::Forecast;
}

pub mod campaign {
    pub use crate::command::campaign::{Campaign, CampaignOptions, TestCommand};
    pub use crate::command::finds::Finds;
    pub use crate::command::report_files::{JUNIT, ReportFiles};
    pub use crate::command::time_limit::{Deadline, explain_late_start};
    pub use crate::files::failed::{ExcusedTest, FailedTest};
    pub use crate::files::outcome::{Outcome, Stopped};
    pub use crate::files::suspicion::runs_to_save;
    pub use crate::files::verdict::Verdict;
}

pub mod files {
    pub use crate::files::timeline::{Expected, Origin, TimelineFile, TracedRun};
    pub use crate::files::{
        Digests, Kind, Outputs, Tracer, decode, is_output, read_text, resolved, write_json,
    };
}

pub mod out {
    pub use crate::out::{Out, escaped, escaped_lines, print_error};
}

pub mod report {
    pub use crate::files::suspicion::explanation as explain_suspicions;
    pub use crate::numbers::{counted, rounded, seed_list};
    pub use crate::report::checks::print_table as print_checks;
    pub use crate::report::failures::known_mark;
    pub use crate::report::notes::event_lines;
    pub use crate::report::run::print as print_run;
    pub use crate::report::summary::corpus_line;
}

pub mod seeds {
    pub use crate::seed_or_file::SeedOrFile;
    pub use crate::seeds::duration;
}

pub mod shortcut {
    pub use crate::shortcut::{ExplainedRun, Shortcut, Shortened};
}

pub mod signals {
    pub use crate::signals::{child, install};
}

pub mod tabular {
    pub use crate::tabular::{left, print, right, table};
}

pub mod watch {
    pub use crate::progress::during as with_progress;
    pub use crate::watch::{before_seeds, describe_steps, during, is_quiet, mention, renamed};
}
