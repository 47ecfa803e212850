//! A divergence as it is printed.

use std::fmt;

use sim_runtime::ambient::GuardSupport;
use sim_runtime::frames::Frames;
use sim_runtime::words::counted;

use super::Checked;
use super::cause::Cause;
use super::divergence::{Divergence, Side};
use super::run_log::Line;

/// Functions of the program that are printed.
const FRAMES: usize = 12;

impl fmt::Display for Divergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, perturbation, first, second, cause, .. } = self;
        let shrunk = match self.shrink_steps {
            0 => String::new(),
            steps => format!(", timeline made smaller {}", counted(steps, "time")),
        };
        writeln!(f, "seed {seed}: nondeterministic: \"{perturbation}\" makes runs differ{shrunk}")?;
        writeln!(f, "  guess: {cause}")?;
        if let Some(offer) = cause.offer() {
            writeln!(f, "  to accept this cause: {:?}", offer.to_string())?;
        }
        let known = first.lines.len() - usize::from(!first.ended).min(first.lines.len());
        let records = counted(self.record, "record");
        writeln!(f, "  both runs, up to entry {} ({records}):", self.entry)?;
        for line in &first.lines[..known] {
            writeln!(f, "    {line}")?;
        }
        for (name, side) in [("first ", first), ("second", second)] {
            match side.differing() {
                Some(line) => writeln!(f, "  {name}: {line}")?,
                None if side.entries == 1 => writeln!(f, "  {name}: has ended, after 1 entry")?,
                None => writeln!(f, "  {name}: has ended, after {} entries", side.entries)?,
            }
        }
        // Where the one run is in a task, the other may be at a timer already.
        if let Some(line) =
            [first, second].iter().filter_map(|side| side.differing()).find(|l| !l.task.is_empty())
        {
            writeln!(f, "  there {} was running, spawned at {}", line.task, line.spawned_at)?;
        }
        for (name, side) in [("first ", first), ("second", second)] {
            writeln!(f, "  {name}: {}", verdict_of(side))?;
        }
        if !cause.backtrace.is_empty() {
            writeln!(
                f,
                "  {}:",
                if cause.is_at_source() { "called from" } else { "the first difference is in" }
            )?;
            for function in Frames::parse(&cause.backtrace).of_program().take(FRAMES) {
                writeln!(f, "    {function}")?;
            }
        }
        Ok(())
    }
}

fn verdict_of(side: &Side) -> String {
    let verdict = side.verdict.map_or("the scenario panicked", |verdict| verdict.name());
    let failures: Vec<_> =
        side.failures.iter().map(|failure| format!("{}: {}", failure.property, failure.evidence)).collect();
    if failures.is_empty() { verdict.to_owned() } else { format!("{verdict}: {}", failures.join("; ")) }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (ms, ns) = (self.time_ns / 1_000_000, self.time_ns % 1_000_000);
        write!(f, "{:>6} {ms:>5}.{ns:06} ms  ", self.number)?;
        if !self.task.is_empty() {
            write!(f, "[{}] ", self.task)?;
        }
        f.write_str(&self.what)
    }
}

impl fmt::Display for Checked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = self.perturbations.iter().map(|perturbation| perturbation.name()).collect();
        let (seeds, runs) = (counted(self.seeds, "seed"), counted(self.runs, "run"));
        writeln!(f, "{seeds}, {runs}: {}", names.join(", "))?;
        if let Some(caveat) = GuardSupport::here().caveat() {
            writeln!(f, "  {caveat}")?;
        }
        for (perturbation, why) in &self.skipped {
            writeln!(f, "  skipped: {perturbation}: {why}")?;
        }
        for (known, count) in &self.accepted {
            match count {
                0 => writeln!(f, "  accepted, but not found: {known}")?,
                count => writeln!(f, "  accepted: {known} ({})", counted(*count, "time"))?,
            }
        }
        let diverging = self.diverging_seeds();
        if self.interrupted && self.seeds == 0 {
            return Ok(());
        }
        if diverging == 0 {
            return writeln!(f, "all runs of a seed are the same");
        }
        writeln!(f, "{diverging} of them nondeterministic")?;
        let explained = Vec::from_iter(self.divergences.iter().filter(|divergence| divergence.is_explained));
        for (place, divergence) in explained.iter().enumerate() {
            let Divergence { seed, cause, .. } = divergence;
            let Some(earlier) = explained[..place].iter().find(|it| is_one_cause(&it.cause, cause)) else {
                write!(f, "{divergence}")?;
                continue;
            };
            write!(f, "seed {seed}: the same guess as for seed {}", earlier.seed)?;
            if cause.place != earlier.cause.place {
                write!(f, "; its runs first differ in {}", cause.place)?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
}

/// One source makes runs differ at many places.
fn is_one_cause(one: &Cause, other: &Cause) -> bool {
    let has_no_source = !one.is_at_source() && !other.is_at_source();
    let is_alike =
        has_no_source || one.place == other.place && one.what == other.what && one.source == other.source;
    one.kind == other.kind && one.static_source() == other.static_source() && is_alike
}
