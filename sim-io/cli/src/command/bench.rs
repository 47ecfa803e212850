//! `bench`: seeds per second on one thread and on all, the scaling limit of the machine, and the work per seed.
//!
//! On a shared machine, two threads reach less than twice the speed of one, and this varies by the minute. Each round
//! therefore also measures threads that only count in registers, the greatest speed-up that the machine allows at that
//! time. Scaling is the speed-up of seeds relative to it.

use std::hint::black_box;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use sim_io::simulation::Core;
use sim_runner::campaign::{self, Settings, Summary};
use sim_runtime::words::counted;

use super::options::{ResultFile, Workers};
use crate::configured::Configured;
use crate::files::{Kind, Outputs, write_json};
use crate::out::Out;
use crate::seeds::Seeds;
use crate::status::{Error, Status};
use crate::{say, signals};

/// The options of `bench`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub(crate) struct BenchOptions {
    /// Seeds of each measurement: a number N for seeds 1 to N, or a range A..B for seeds A to B-1.
    #[arg(long, default_value = "400")]
    pub(crate) seeds: Seeds,
    /// Number of rounds; medians are reported.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=99))]
    pub(crate) rounds: u16,
    #[command(flatten)]
    pub(crate) workers: Workers,
    #[command(flatten)]
    pub(crate) result: ResultFile,
}

/// Duration of counting.
const SPIN: Duration = Duration::from_millis(500);

/// The measurements of one round.
#[derive(Serialize)]
struct Round {
    seeds_per_second_one_thread: f64,
    seeds_per_second_all_threads: f64,
    /// Speed-up of counting by all threads over one.
    spin_gain: f64,
}

impl Round {
    fn scaling(&self) -> f64 {
        self.seeds_per_second_all_threads / self.seeds_per_second_one_thread / self.spin_gain
    }
}

impl BenchOptions {
    /// Measures, and prints medians.
    ///
    /// # Errors
    /// When a file cannot be written, or signal handlers cannot be installed.
    pub(crate) fn run(&self, program: &Configured<'_>, out: &mut Out) -> Result<Status, Error> {
        let mut outputs = Outputs::default();
        let file = outputs.open(self.result.json.as_deref(), Kind::Result)?;
        let scenario = Arc::new(program.build_for_seeds(&mut outputs)?);
        let settings = Settings { jobs: self.workers.count(), ..Settings::default() };
        signals::install(&settings.stop)?;
        let all = settings.jobs;
        // The first run also warms up.
        let (_, summary) = seeds_per_second(&scenario, &self.seeds, &settings, all);
        let mut rounds = Vec::new();
        while rounds.len() < usize::from(self.rounds) && !settings.stop.load(Ordering::Relaxed) {
            let round = Round {
                seeds_per_second_one_thread: seeds_per_second(&scenario, &self.seeds, &settings, 1).0,
                seeds_per_second_all_threads: seeds_per_second(&scenario, &self.seeds, &settings, all).0,
                spin_gain: spins_per_second(all) / spins_per_second(1),
            };
            if settings.stop.load(Ordering::Relaxed) {
                break;
            }
            say!(
                out,
                "round {}: {:.1} seeds per second on one thread, {:.1} on {all}; the machine allows a speed-up of {:.2}",
                rounds.len() + 1,
                round.seeds_per_second_one_thread,
                round.seeds_per_second_all_threads,
                round.spin_gain
            );
            rounds.push(round);
        }
        let is_interrupted = rounds.len() < usize::from(self.rounds);
        if is_interrupted {
            say!(out, "interrupted: {} of {} measured", rounds.len(), counted(self.rounds.into(), "round"));
        }
        if rounds.is_empty() {
            return Ok(Status::NotAPass);
        }
        let one = median(rounds.iter().map(|round| round.seeds_per_second_one_thread));
        let many = median(rounds.iter().map(|round| round.seeds_per_second_all_threads));
        let scaling = median(rounds.iter().map(Round::scaling));
        let a_seed = |count: u64| count as f64 / summary.runs as f64;
        let messages = a_seed(summary.coverage.get("datagrams sent"));
        let fsyncs = a_seed(summary.coverage.get("fsyncs"));
        let (records, steps) = (a_seed(summary.records), a_seed(summary.steps));
        say!(
            out,
            "medians of {}: {one:.1} seeds per second on one thread, {many:.1} on {all}: {:.1} % of the speed-up that the machine allows",
            counted(rounds.len() as u64, "round"),
            100.0 * scaling
        );
        say!(out, "  (measured with threads that only count, without memory in common)");
        say!(
            out,
            "per seed: {messages:.0} datagrams, {fsyncs:.0} fsyncs, {records:.0} records, {steps:.0} steps ({})",
            counted(summary.runs, "seed")
        );
        let result = serde_json::json!({
            "seeds": summary.runs,
            "threads": all,
            "seeds_per_second_one_thread": one,
            "seeds_per_second_all_threads": many,
            "scaling": scaling,
            "datagrams_a_seed": messages,
            "fsyncs_a_seed": fsyncs,
            "records_a_seed": records,
            "steps_a_seed": steps,
            "rounds": rounds,
        });
        let status = match summary.failed() {
            1.. => Status::Failed,
            0 if is_interrupted => Status::NotAPass,
            0 => Status::Clean,
        };
        status.note();
        write_json(file, || result)?;
        Ok(status)
    }
}

#[expect(clippy::disallowed_methods, reason = "seeds per second are about real time")]
fn seeds_per_second(scenario: &Arc<Core>, seeds: &Seeds, settings: &Settings, jobs: usize) -> (f64, Summary) {
    let settings = Settings { jobs, stop: settings.stop.clone(), ..Settings::default() };
    let begin = Instant::now();
    let summary = campaign::run(scenario, seeds.iter(false), &settings, |_, _| {});
    (summary.runs as f64 / begin.elapsed().as_secs_f64(), summary)
}

/// Counts per second of several threads together.
#[expect(clippy::disallowed_methods, reason = "real threads, for a while of real time")]
fn spins_per_second(threads: usize) -> f64 {
    let over = Arc::new(AtomicBool::new(false));
    let begin = Instant::now();
    let spinning: Vec<_> = (0..threads)
        .map(|_| {
            let over = over.clone();
            std::thread::spawn(move || {
                let mut count = 0_u64;
                while !over.load(Ordering::Relaxed) {
                    for _ in 0..10_000 {
                        count = black_box(count + 1);
                    }
                }
                count
            })
        })
        .collect();
    std::thread::sleep(SPIN);
    over.store(true, Ordering::Relaxed);
    let counts: u64 = spinning.into_iter().map(|thread| thread.join().expect("a spin cannot panic")).sum();
    counts as f64 / begin.elapsed().as_secs_f64()
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<_> = values.collect();
    values.sort_unstable_by(f64::total_cmp);
    values[values.len() / 2]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scaling_is_measured_by_what_the_machine_gives() {
        let round = |all, spin_gain| Round {
            seeds_per_second_one_thread: 100.0,
            seeds_per_second_all_threads: all,
            spin_gain,
        };
        assert_eq!(round(150.0, 1.5).scaling(), 1.0);
        assert_eq!(round(150.0, 2.0).scaling(), 0.75);
        assert_eq!(median([3.0, 1.0, 2.0].into_iter()), 2.0);
    }
}
