//! The circumstances of a seed, and those near a stored failure.
//!
//! Invariant: no run starts before the recorded date, so no file is from the future.

use std::time::Duration;

use sim_runtime::rng::{Stream, mix};

use super::calendar::{DAY, SECOND, end_of, end_of_month};
use super::{Circumstances, LONGEST_DELAY, Lateness, Style};

/// Seeds take these in turn. Late wake-ups have the most ways to go wrong.
const STYLES: [Style; 8] = [
    Style::WakeUps,
    Style::Seconds,
    Style::WakeUps,
    Style::Milliseconds,
    Style::WakeUps,
    Style::Seconds,
    Style::Readings,
    Style::WakeUps,
];

impl Circumstances {
    /// Those of a real run that starts at `time`, with nothing unusual.
    pub fn plain(time: Duration) -> Self {
        Self { start: Some(time), random_bytes: Some(0), ..Self::default() }
    }

    /// Those of a seed. It starts within a month after the day of `date`, at a time of day that only the seed decides.
    pub fn draw(seed: u64, date: Duration, has_holds: bool) -> Self {
        let mut stream = Stream::derive(seed, "circumstances");
        // Every fourth seed also gets all styles in turn.
        let style = STYLES[(seed.wrapping_add(seed / 4) % STYLES.len() as u64) as usize];

        Self {
            folder_order: Some(stream.below(1 << 32)),
            random_bytes: Some(stream.below(1 << 32)),
            start: Some(draw_start(&mut stream, date, style)),
            lateness: Some(Lateness { style, is_for_all_threads: !has_holds, pinned: None }),
            max_delay: None,
            selection: None,
            has_late_jobs: false,
        }
    }

    /// Changes them for a run of the search around a failure. An edit can give a program other random bytes, or move its delays.
    pub fn move_nearby(&mut self, seed: u64) {
        let mut stream = Stream::derive(seed, "nearby circumstances");
        self.random_bytes = self.random_bytes.map(|bits| mix(bits, seed) >> 32);
        if stream.below(2) == 0 {
            self.folder_order = self.folder_order.map(|bits| mix(bits, seed) >> 32);
        }

        // A generator that is seeded from the clock needs another second, and the end of a day needs the same one.
        if stream.below(2) == 0 {
            self.start = self.start.map(|start| start + SECOND * stream.range(1, 59) as u32);
        }
        if let Some(lateness) = &mut self.lateness {
            lateness.pinned.take_if(|_| stream.below(4) != 0);
        }
    }
}

fn draw_start(stream: &mut Stream, date: Duration, style: Style) -> Duration {
    let tomorrow = end_of(date, DAY);
    // The end of a day is also that of a second, a minute and an hour.
    let end = if stream.below(2) == 0 { tomorrow + DAY } else { end_of_month(tomorrow) };
    let up_to =
        |stream: &mut Stream, most: Duration| Duration::from_nanos(stream.below(most.as_nanos() as u64));

    if style == Style::Seconds {
        // A delay must reach the end, and the start of a program must not.
        return end.saturating_sub(LONGEST_DELAY.saturating_sub(up_to(stream, LONGEST_DELAY * 3 / 4)));
    }
    match stream.below(8) {
        // The program reaches the end by itself, after microseconds or seconds.
        0 => {
            let most = 4 * SECOND / (1 << stream.below(16));
            end.saturating_sub(up_to(stream, most))
        }
        1 => end_of_month(tomorrow).saturating_sub(up_to(stream, DAY)),
        2 | 3 => tomorrow + DAY * stream.below(28) as u32 + up_to(stream, DAY),
        _ => tomorrow + up_to(stream, DAY),
    }
}

#[cfg(test)]
mod tests {
    use sim_ordered::OrderedSet;

    use super::super::calendar::{HOUR, date, phase};
    use super::*;

    #[test]
    fn seeds_start_soon_after_the_date_at_all_hours_and_before_the_end_of_a_month() {
        for day in 0..40 {
            let today = Duration::from_secs(1_800_000_000) + DAY * day;
            let starts =
                Vec::from_iter((2..300).filter_map(|seed| Circumstances::draw(seed, today, true).start));
            assert!(starts.iter().all(|start| (today..today + 32 * DAY).contains(start)));

            let hours = OrderedSet::from_iter(
                starts.iter().map(|start| phase(*start, DAY).as_secs() / HOUR.as_secs()),
            );
            assert_eq!(hours.len(), 24);
            assert!(starts.iter().any(|start| date(*start).1 != date(*start + LONGEST_DELAY).1));
        }
    }
}
