//! Finds the times at which a test fails.
//!
//! A failure that repeats every second, minute, hour, day, week or month stays if the start moves by whole such periods. The shortest
//! period is found first, and then the part of it in which the test fails. Without a period, the test needs a date or an exact time.
//!
//! Invariant: the start only moves forward, so no file is from the future.

use std::time::Duration;

use sim_world::circumstances::Circumstances;
use sim_world::circumstances::calendar::{
    DAY, HOUR, MINUTE, SECOND, date, end_of, end_of_month, phase, weekday,
};

use super::Inquiry;

pub(super) const EXACT_VALUE: &str =
    "depends on the exact value of the clock, which may be the seed of a random generator";

/// A random generator that is seeded from the clock rarely fails a test after each of five shifts.
type Shifts = [u32; 5];

/// The shifts are spread over the next longer period.
const PERIODS: [(Duration, Shifts); 4] = [
    (SECOND, [7, 1_031, 40_003, 200_017, 64_849]),
    (MINUTE, [31, 191, 613, 2_447, 1_063]),
    (HOUR, [12, 5, 19, 56, 39]),
    (DAY, [3, 1, 11, 5, 20]),
];
const WEEKS: Shifts = [2, 1, 3, 5, 6];

impl Inquiry<'_> {
    /// For a test that passes if it starts at the time `passing`.
    pub(super) fn times_of_failure(&self, passing: Duration) -> String {
        let start = Circumstances::of(&self.trials.best().overrides).start.unwrap_or_default();
        self.describe(start, passing)
            .unwrap_or_else(|| format!("depends on the time; this run starts at {}", stamp(start)))
    }

    /// `None` after a stop or another failure, as in the other functions.
    fn fails_at(&self, start: Duration) -> Option<bool> {
        let timeline = self.changed(|it| it.start = Some(start));
        self.trials.fails(&timeline).filter(|fails| *fails || self.passes(&timeline))
    }

    fn fails_at_all(&self, times: impl IntoIterator<Item = Duration>) -> Option<bool> {
        for time in times {
            if !self.fails_at(time)? {
                return Some(false);
            }
        }
        Some(true)
    }

    fn describe(&self, start: Duration, passing: Duration) -> Option<String> {
        for (period, shifts) in PERIODS {
            // Otherwise a failure of some weeks would seem to have each period.
            let near_passing = passing.saturating_sub(phase(passing, period)) + phase(start, period);
            let shifted = shifts.map(|count| start + period * count);
            if !self.fails_at_all([near_passing].into_iter().chain(shifted))? {
                continue;
            }

            return match period {
                SECOND => Some(self.at_end_of("second", end_of(start, SECOND), start)),
                _ => self.part_of(period, start, passing),
            };
        }

        let month_end = end_of_month(start);
        let left = month_end.saturating_sub(start);
        let later_ends = std::iter::successors(Some(month_end), |end| Some(end_of_month(*end))).skip(1);
        // The next month can have the same length, and the one after it cannot.
        let fails_monthly = self.fails_at_all(later_ends.take(4).map(|end| end.saturating_sub(left)))?;
        if fails_monthly && left <= self.seen().lasts {
            return Some(self.at_end_of("month", month_end, start));
        } else if fails_monthly && left <= DAY {
            return Some("fails on the last day of a month".to_owned());
        } else if self.fails_at_all(WEEKS.map(|count| start + 7 * DAY * count))? {
            return Some(format!("depends on the day of the week, and fails on a {}", weekday(start)));
        }

        // The times of that day, and some before its end.
        let day_end = end_of(start, DAY);
        let same_day =
            [7, 1_031, 9_001, 20_011, 40_003].map(|seconds| day_end.saturating_sub(SECOND * seconds));
        let next_seconds = [2, 3, 5, 8, 13].map(|seconds| start + SECOND * seconds);
        if self.fails_at_all(next_seconds)? || self.fails_at_all(same_day)? {
            return Some(format!("depends on the date, and fails at {}", stamp(start)));
        }
        Some(EXACT_VALUE.to_owned())
    }

    fn at_end_of(&self, unit: &str, end: Duration, start: Duration) -> String {
        let lasts = self.seen().lasts;
        // A longer run passes the end of a second whenever it starts.
        if end <= start + lasts && (unit != "second" || lasts < SECOND) {
            format!("fails if the clock passes the end of a {unit} while it runs")
        } else {
            format!("depends on the time within a {unit}; this run starts at {}", stamp(start))
        }
    }

    /// The part of each minute, hour or day in which the test fails. It passes at the time `passing`.
    fn part_of(&self, period: Duration, start: Duration, passing: Duration) -> Option<String> {
        let (unit, step) = match period {
            MINUTE => ("minute", SECOND),
            HOUR => ("full hour", MINUTE),
            _ => ("day in UTC", MINUTE),
        };

        // Steps are counted from a later period, and tried a little after their beginning.
        let origin = end_of(start, period);
        let steps = (period.as_secs() / step.as_secs()) as u32;
        let step_of = |time| (phase(time, period).as_secs() / step.as_secs()) as u32;
        let fails_in = |number: u32| self.fails_at(origin + step * number + step / 4);

        // The test itself may run in the step after the start.
        let own = steps + step_of(start);
        let inside = if fails_in(own)? { own } else { own + 1 };
        if inside != own && !fails_in(inside)? {
            return Some(self.at_end_of(unit, origin, start));
        }

        let after = inside + 1 + (step_of(passing) + 3 * steps - inside - 1) % steps;
        let end = edge(inside, after, &fails_in)? + 1;
        let begin = edge(inside, after - steps, &fails_in)?;

        let [begin, end] = [begin, end].map(|number| number % steps);
        Some(match period {
            MINUTE => format!("fails between second {begin} and second {end} of a minute"),
            HOUR => format!("fails between minute {begin} and minute {end} of an hour"),
            _ => format!("fails between {} and {} UTC", time_of_day(begin), time_of_day(end)),
        })
    }
}

/// The last number on the way from `failing` to `passing` at which the test fails.
fn edge(mut failing: u32, mut passing: u32, fails_in: &dyn Fn(u32) -> Option<bool>) -> Option<u32> {
    while failing.abs_diff(passing) > 1 {
        let middle = failing.midpoint(passing);
        *(if fails_in(middle)? { &mut failing } else { &mut passing }) = middle;
    }
    Some(failing)
}

fn time_of_day(minutes: u32) -> String {
    format!("{:02}:{:02}", minutes / 60, minutes % 60)
}

fn stamp(time: Duration) -> String {
    let (year, month, day) = date(time);
    let seconds = phase(time, DAY).as_secs() as u32;
    let clock = time_of_day(seconds / 60);
    format!("{year}-{month:02}-{day:02} {clock}:{:02}.{:03} UTC", seconds % 60, time.subsec_millis())
}
