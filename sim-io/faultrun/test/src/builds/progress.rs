//! Shows that a build goes on, where no terminal shows the tool's own progress. A CI system may end a job that stays silent.

use std::io::{self, BufRead, BufReader};
use std::process::{Child, Output};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

use sim_process::without_colours;
use sim_runtime::words::escaped;

/// Each later pause is twice as long, up to the longest.
const FIRST_PAUSE: Duration = Duration::from_secs(10);
const SHORTEST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// As [`Child::wait_with_output`]. Now and then, it prints `step` with the tool's latest message.
pub(super) fn wait_for(mut tool: Child, step: &str) -> io::Result<Output> {
    let Some(errors) = tool.stderr.take() else { return tool.wait_with_output() };
    let (tell, lines) = channel();

    // Both threads end before the first run, which may fork this process.
    thread::scope(|scope| {
        let ended = scope.spawn(|| tool.wait_with_output());
        scope.spawn(move || {
            BufReader::new(errors).split(b'\n').map_while(Result::ok).try_for_each(|it| tell.send(it))
        });

        let began = Instant::now();
        let mut pause = sim_runner::variables::progress_after().ok().flatten().unwrap_or(FIRST_PAUSE);
        let mut due = began + pause;
        let mut stderr = Vec::new();
        let mut latest = String::new();
        loop {
            match lines.recv_timeout(due.saturating_duration_since(Instant::now())) {
                Ok(line) => {
                    latest =
                        format!(" ({})", escaped(without_colours(&String::from_utf8_lossy(&line)).trim()));
                    stderr.extend(line);
                    stderr.push(b'\n');
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => break,
            }

            if Instant::now() >= due {
                let seconds = began.elapsed().as_secs();
                sim_cli::internal::watch::mention(&format!(
                    "{step}: still running after {seconds} s{latest}"
                ));
                pause = (pause * 2).clamp(SHORTEST_PAUSE, LONGEST_PAUSE.max(pause));
                due = Instant::now() + pause;
            }
        }
        Ok(Output { stderr, ..ended.join().expect("waiting does not panic")? })
    })
}
