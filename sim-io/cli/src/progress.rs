//! Progress: a live line on a terminal, else a line now and then.

use std::fmt::Write;
use std::io::IsTerminal;
use std::time::{Duration, Instant};

use indicatif::{HumanDuration, ProgressBar, ProgressState, ProgressStyle};
use sim_runner::variables;
use sim_runtime::ambient::real_threads::unlisted;

use crate::out::{escaped, print_error};

/// The pause between two lines of progress, where there is no live line.
pub(crate) fn plain_every() -> Duration {
    variables::progress_after().ok().flatten().unwrap_or(Duration::from_secs(10))
}

/// Calls `work`, which prints nothing. Meanwhile, a terminal shows `step`.
pub fn during<T>(step: &str, quiet: bool, work: impl FnOnce() -> T) -> T {
    let mut progress = Progress::endless(quiet);
    progress.show(0, || step.to_owned(), || step.to_owned());

    let result = work();
    progress.finish();
    result
}

/// Nothing is known of the remaining time until a seed has ended.
fn write_rest(state: &ProgressState, line: &mut dyn Write) {
    if state.pos() > 0 {
        let _ = write!(line, " (eta {:#})", HumanDuration(state.eta()));
    }
}

pub(crate) enum Progress {
    Silent,
    Live(ProgressBar),
    Plain { last: Instant, every: Duration },
}

#[expect(clippy::disallowed_methods, reason = "progress is about real time")]
impl Progress {
    /// Of `total` seeds.
    pub(crate) fn of_seeds(total: u64, quiet: bool) -> Self {
        Self::new(ProgressBar::new(total), "{bar:10} {pos}/{len} seeds in {elapsed}{rest}, {wide_msg}", quiet)
    }

    /// Of work without a known end.
    pub(crate) fn endless(quiet: bool) -> Self {
        Self::new(ProgressBar::new_spinner(), "{spinner} {elapsed} {wide_msg}", quiet)
    }

    fn new(bar: ProgressBar, style: &str, quiet: bool) -> Self {
        if quiet {
            Self::Silent
        } else if std::io::stderr().is_terminal() {
            let style = ProgressStyle::with_template(style).expect("the template is well-formed");
            bar.set_style(style.with_key("rest", write_rest));
            unlisted(|| bar.enable_steady_tick(Duration::from_millis(100)));
            Self::Live(bar)
        } else {
            Self::Plain { last: Instant::now(), every: plain_every() }
        }
    }

    /// `line` stands alone; `message` stands beside the bar, which shows `position`.
    pub(crate) fn show(
        &mut self,
        position: u64,
        message: impl FnOnce() -> String,
        line: impl FnOnce() -> String,
    ) {
        match self {
            Self::Silent => {}
            Self::Live(bar) => {
                bar.set_position(position);
                bar.set_message(escaped(&message()));
            }
            Self::Plain { last, every } => {
                if last.elapsed() >= *every {
                    *last = Instant::now();
                    print_error(&line());
                }
            }
        }
    }

    pub(crate) fn finish(&self) {
        if let Self::Live(bar) = self {
            bar.finish_and_clear();
        }
    }
}
