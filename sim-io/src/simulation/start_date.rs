//! The date at which runs begin.

use std::ops::RangeInclusive;
use std::time::{Duration, SystemTime};

use super::{Parameters, Simulation};
use crate::circumstances::calendar::days_in;

/// Linux counts nanoseconds since 1970 in 63 bits.
const YEARS: RangeInclusive<i32> = 1970..=2261;

impl<P: Parameters> Simulation<P> {
    /// Starts the wall clocks of all nodes at midnight UTC of this date. The default is 2020-01-01, on which a newer certificate
    /// is not valid yet.
    ///
    /// ```
    /// let simulation = sim_io::Simulation::new("tls").start_date(2026, 6, 1);
    /// ```
    ///
    /// # Panics
    /// If the date does not exist, or is not in the years 1970 to 2261.
    #[must_use]
    #[track_caller]
    pub fn start_date(self, year: i32, month: u32, day: u32) -> Self {
        let is_valid =
            YEARS.contains(&year) && (1..=12).contains(&month) && (1..=days_in(year, month)).contains(&day);
        assert!(
            is_valid,
            "invalid start date {year}-{month:02}-{day:02}: expected a day in the years 1970 to 2261"
        );
        self.start_time(SystemTime::UNIX_EPOCH + since_epoch(year, month, day))
    }

    /// The same for any time of the day. Pass a constant: with `SystemTime::now()`, a seed does not repeat.
    ///
    /// # Panics
    /// If the time is not in the years 1970 to 2261.
    #[must_use]
    #[track_caller]
    pub fn start_time(mut self, time: SystemTime) -> Self {
        let end = since_epoch(YEARS.end() + 1, 1, 1);
        self.core.start_time = time.duration_since(SystemTime::UNIX_EPOCH).ok().filter(|time| *time < end);
        assert!(
            self.core.start_time.is_some(),
            "invalid start time {time:?}: must be in the years 1970 to 2261"
        );
        self
    }
}

fn since_epoch(year: i32, month: u32, day: u32) -> Duration {
    let months = (*YEARS.start()..).flat_map(|year| (1..=12).map(move |month| (year, month)));
    let days: u32 =
        months.take_while(|other| *other < (year, month)).map(|(year, month)| days_in(year, month)).sum();
    Duration::from_secs(u64::from(days + day - 1) * 86_400)
}
