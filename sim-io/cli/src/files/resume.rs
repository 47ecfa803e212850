//! `campaign --resume-from`: continues a campaign or a shard that was stopped.
//!
//! Invariant: a campaign finishes or lists each seed that it has begun. So that list, the number of runs and their direction tell which seeds
//! a partial result has, and the result of both parts together is that of a campaign without a stop.

use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use super::outcome::{Direction, Outcome};
use super::parts::{Builds, Part};
use crate::numbers::per_second;
use crate::status::Error;

/// The earlier result in `file`, or `None` if there is no such file. `start` is this campaign without any run.
///
/// # Errors
/// When the file cannot be read, or is not an earlier part of this campaign.
pub(crate) fn earlier(file: &Path, start: &Outcome, direction: Direction) -> Result<Option<Outcome>, Error> {
    let earlier = match Outcome::read(file) {
        Err(Error::Read(_, error)) if error.kind() == ErrorKind::NotFound => return Ok(None),
        earlier => earlier?,
    };
    let [theirs, ours] = [&earlier, start].map(Part::shard);
    let why = if theirs != ours {
        format!("it is of shard {theirs}, but this campaign is shard {ours}")
    } else if let Some(why) = earlier.conflict(start, "this campaign", Builds::Same) {
        why
    } else {
        match earlier.unfinished {
            _ if earlier.is_finished() => return Ok(Some(earlier)),
            Some(theirs) if theirs == direction => return Ok(Some(earlier)),
            Some(_) => "only one of the two campaigns has `--reverse`".to_owned(),
            None => "it is the result of `merge`: resume each unfinished shard instead".to_owned(),
        }
    };
    Err(Error::new(format!("cannot resume from {}: {why}", file.display())))
}

/// The result of an earlier part and of the seeds that followed it.
pub(crate) fn joined(mut earlier: Outcome, mut rest: Outcome) -> Outcome {
    let wall_ms = earlier.wall_ms.saturating_add(rest.wall_ms);
    (earlier.stopped, earlier.interrupted) = (None, false);
    earlier.abandoned_seeds.clear();
    earlier.late_seeds.clear();
    if rest.corpus.is_some() {
        earlier.corpus = None;
    }
    rest.merge(earlier).expect("`read` has checked the digest");
    Outcome { wall_ms, seeds_per_second: per_second(rest.runs, Duration::from_millis(wall_ms)), ..rest }
}
