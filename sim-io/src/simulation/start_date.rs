//! The date at which runs begin.

use std::time::{Duration, SystemTime};

use super::{Parameters, Simulation};

/// The beginning of 2262. Linux counts nanoseconds since 1970 in 63 bits, which end in that year.
const END: Duration = Duration::from_secs(9_214_646_400);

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
        let midnight = humantime::parse_rfc3339(&format!("{year}-{month:02}-{day:02}T00:00:00Z"));
        match midnight {
            Ok(midnight) if midnight < SystemTime::UNIX_EPOCH + END => self.start_time(midnight),
            _ => panic!(
                "invalid start date {year}-{month:02}-{day:02}: expected a day in the years 1970 to 2261"
            ),
        }
    }

    /// The same for any time of the day. Pass a constant: with `SystemTime::now()`, a seed does not repeat.
    ///
    /// # Panics
    /// If the time is not in the years 1970 to 2261.
    #[must_use]
    #[track_caller]
    pub fn start_time(mut self, time: SystemTime) -> Self {
        self.core.start_time = time.duration_since(SystemTime::UNIX_EPOCH).ok().filter(|time| *time < END);
        assert!(
            self.core.start_time.is_some(),
            "invalid start time {time:?}: must be in the years 1970 to 2261"
        );
        self
    }
}
