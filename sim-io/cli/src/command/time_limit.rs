//! Makes `--time` end a run that overruns it by far.
//!
//! Not here: how long a run may take (`sim_runner::overrun`).

use std::time::Duration;

use sim_runner::overrun::TimeLimit;

use super::report_files;
use crate::out::print_error;
use crate::status::{Diagnostic, Status};

/// Limits the search and the runs that prepare it. Drop the result before failures are saved or shrunk.
pub(super) fn begin(time: Option<Duration>) -> Option<TimeLimit> {
    time.map(|time| TimeLimit::begin(time, end_without_result))
}

fn end_without_result(age: Duration) -> ! {
    let cause =
        format!("a run that prepares the search overran `--time`, and was ended after {} s", age.as_secs());
    print_error(&format!("not a pass: {cause}"));
    print_error("help: if the program is only slow to start, raise `--time`");

    report_files::note_error(&Diagnostic { cause, help: Vec::new() });
    std::process::exit(Status::NotAPass as i32)
}
