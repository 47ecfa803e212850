//! The programs that every simulator runs, and the clock that measures them.
//!
//! Each program has one server, and clients on nodes of their own with one TCP connection each. There are no faults.

mod echo;
mod http;

use std::env;
use std::time::{Duration, Instant};

use tokio::io::{AsyncRead, AsyncWrite};

/// A TCP connection of any simulator.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for S {}

/// The tasks and timers of a simulator.
pub trait Executor {
    /// Runs `task` in the background, on the caller's node.
    fn spawn(task: impl Future<Output = ()> + Send + 'static);

    /// Waits in virtual time.
    fn sleep(duration: Duration) -> impl Future<Output = ()> + Send;
}

/// The tasks and timers of tokio, which only madsim replaces.
pub struct Tokio;

impl Executor for Tokio {
    fn spawn(task: impl Future<Output = ()> + Send + 'static) {
        tokio::spawn(task);
    }

    fn sleep(duration: Duration) -> impl Future<Output = ()> + Send {
        tokio::time::sleep(duration)
    }
}

/// The program of one seed.
#[derive(Copy, Clone)]
pub enum Workload {
    /// One client makes this many round trips of eight bytes.
    RoundTrips(u64),
    /// Two clients send HTTP requests, with idle times between them.
    Http,
}

impl Workload {
    /// The number of client nodes.
    pub fn clients(self) -> u16 {
        match self {
            Self::RoundTrips(_) => 1,
            Self::Http => 2,
        }
    }

    /// Answers one client until it closes the connection.
    pub async fn serve(self, stream: impl Stream) {
        match self {
            Self::RoundTrips(_) => echo::serve(stream).await.expect("the client reads each answer"),
            Self::Http => http::serve(stream).await,
        }
    }

    /// Sends the requests of one client, and checks each answer.
    pub async fn ask<E: Executor>(self, stream: impl Stream) {
        match self {
            Self::RoundTrips(count) => echo::ask(stream, count).await.expect("the server answers"),
            Self::Http => http::ask::<E>(stream).await.expect("the server answers"),
        }
    }
}

/// Calls `run` with the seeds from 1 on, and prints the mean milliseconds of one seed.
///
/// The command line is `WORKLOAD LIMIT`. `WORKLOAD` is `http` or a number of round trips. `LIMIT` is a number of seeds, or a time
/// such as `500ms` after which no seed begins. A time suits simulators of any speed, and a number suits a profiler.
#[expect(clippy::disallowed_methods, reason = "it measures real time, outside the simulation")]
pub fn main(run: impl Fn(u64, Workload)) {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [workload, limit, ..] = &arguments[..] else { panic!("expected two arguments: WORKLOAD LIMIT") };

    let workload = match workload.as_str() {
        "http" => Workload::Http,
        count => Workload::RoundTrips(count.parse().expect("WORKLOAD must be `http` or a number")),
    };
    let number =
        |text: &str| text.parse().expect("LIMIT must be a number of seeds, or a time such as `500ms`");
    let (max_seeds, max_time) = match limit.strip_suffix("ms") {
        Some(time_ms) => (u64::MAX, Duration::from_millis(number(time_ms))),
        None => (number(limit), Duration::MAX),
    };

    // The first seed also pays for what a simulator does once.
    run(0, workload);

    let began = Instant::now();
    let mut seeds = 0;
    while seeds < max_seeds && began.elapsed() < max_time {
        seeds += 1;
        run(seeds, workload);
    }
    println!("{}", began.elapsed().as_secs_f64() * 1e3 / seeds as f64);
}
