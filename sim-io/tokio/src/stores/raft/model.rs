//! What Raft needs of its log store after a crash.
//!
//! The model keeps each vote and each log that a crash may leave. A durable change drops the older ones. A kill gets no stricter rules
//! than a power loss, since Raft cannot tell them apart.

use sim_calls::parts::Rule;

use super::driver::{Change, Event, Logged, Seen, in_words};
use super::{LogId, Vote};
use crate::stores::contents::Contents;
use crate::stores::crash::Part;
use crate::stores::prefixes::{Breach, Judgement};
use crate::stores::program::Stage;

/// The name of a broken rule, and its evidence.
type Broken = (&'static str, String);

/// The last of each list is the present.
struct Model {
    first_index: u64,
    votes: Vec<Option<Vote>>,
    /// With their purged entries, which may come back.
    logs: Vec<Vec<Logged>>,
    /// All that have begun.
    purges: Vec<LogId>,
    latest: Option<Change>,
}

pub(in crate::stores) fn judge(parts: &[Part<'_>], first_index: u64) -> Judgement {
    let mut model =
        Model { first_index, votes: vec![None], logs: vec![Vec::new()], purges: Vec::new(), latest: None };
    match parts.iter().try_for_each(|part| model.follow(part)) {
        Ok(()) => Judgement::Holds,
        Err((stage, (detail, evidence))) => {
            let detail =
                if stage == Stage::Read { format!("{detail} in later calls") } else { detail.to_owned() };
            Judgement::Broken(Breach { rule: Rule::BrokenLog, detail, evidence, stage })
        }
    }
}

impl Model {
    fn follow(&mut self, part: &Part<'_>) -> Result<(), (Stage, Broken)> {
        let progress = part.progress();
        if let Some(Contents::Log(seen)) = part.recording.reads.first().filter(|_| progress.has_opened()) {
            let log = self.check(seen).map_err(|broken| (Stage::Open, broken))?;
            // What a recovery has found need not be durable, so the older states stay.
            self.logs.push(log);
            self.votes.push(seen.vote);
        }

        for (_, event) in &part.recording.events[..progress.events] {
            match event {
                Event::Begins(change) => self.begin(change),
                Event::Done => self.complete(),
            }
        }

        if let (None, Some(Contents::Log(seen))) = (part.crash, part.recording.last_read()) {
            self.votes.drain(..self.votes.len() - 1);
            self.logs.drain(..self.logs.len() - 1);
            self.check(seen).map_err(|broken| (Stage::Read, broken))?;
        }
        Ok(())
    }

    fn begin(&mut self, change: &Change) {
        let mut log = self.logs.last().expect("it has the present").clone();
        match change {
            Change::Vote(vote) => self.votes.push(Some(*vote)),
            Change::Append(entries, _) => {
                for entry in entries {
                    log.push(*entry);
                    self.logs.push(log.clone());
                }
            }
            Change::Truncate(from, _) => {
                while log.pop_if(|entry| entry.id.index >= from.index).is_some() {
                    self.logs.push(log.clone());
                }
            }
            Change::Purge(upto) => self.purges.push(*upto),
            Change::Commit(_) => {}
        }
        self.latest = Some(change.clone());
    }

    fn complete(&mut self) {
        match self.latest.take() {
            Some(Change::Vote(_)) => drop(self.votes.drain(..self.votes.len() - 1)),
            Some(Change::Append(_, true)) => drop(self.logs.drain(..self.logs.len() - 1)),
            _ => {}
        }
    }

    /// Returns the log that `seen` shows.
    fn check(&self, seen: &Seen) -> Result<Vec<Logged>, Broken> {
        if let Some(id) = seen.damaged {
            return Err(("damaged entry", format!("entry {id} has other data than it was given")));
        }
        if !self.votes.contains(&seen.vote) {
            let text = |vote: Option<Vote>| {
                vote.map_or("no vote".to_owned(), |it| {
                    format!("a vote for server {} in term {}", it.server, it.term)
                })
            };
            return Err((
                "lost vote",
                format!("the store has {}: expected {}", text(seen.vote), text(self.votes[0])),
            ));
        }
        self.check_purge(seen)?;
        let log = self.matching_log(seen)?;

        let last = seen.entries.last().map(|entry| entry.id).or(seen.purged);
        let text = |id: Option<LogId>| id.map_or("none".to_owned(), |id| id.to_string());
        if seen.last != last {
            let evidence =
                format!("the store reports {} as its last entry: expected {}", text(seen.last), text(last));
            return Err(("wrong last entry", evidence));
        }
        if let Some(index) =
            seen.committed.filter(|index| Some(*index) > last.map(|id| id.index).max(self.covered()))
        {
            return Err((
                "commit beyond the log",
                format!("entry {index} is committed, but the last is {}", text(last)),
            ));
        }
        Ok(log)
    }

    /// The last index that a snapshot covers.
    fn covered(&self) -> Option<u64> {
        self.purges.iter().map(|id| id.index).max()
    }

    fn check_purge(&self, seen: &Seen) -> Result<(), Broken> {
        // A store may purge less than it was asked to, such as whole files only.
        let is_partial = |id: &LogId| {
            Some(id.index) <= self.covered() && self.logs.iter().flatten().any(|entry| entry.id == *id)
        };
        if let Some(id) = seen.purged.filter(|id| !self.purges.contains(id) && !is_partial(id)) {
            return Err((
                "wrong purge",
                format!("the store has purged up to entry {id}, which no call has asked for"),
            ));
        }

        let first = seen.purged.map_or(self.first_index, |id| id.index + 1);
        match seen.entries.iter().zip(first..).find(|(entry, index)| entry.id.index != *index) {
            Some((entry, index)) => {
                Err(("hole", format!("the log has entry {} in the place of entry {index}", entry.id)))
            }
            None => Ok(()),
        }
    }

    fn matching_log(&self, seen: &Seen) -> Result<Vec<Logged>, Broken> {
        let purged = seen.purged.map(|id| id.index);
        let kept = |log: &'_ [Logged]| log.partition_point(|entry| Some(entry.id.index) <= purged);
        for log in self.logs.iter().rev() {
            let Some(missing) = log[kept(log)..].strip_prefix(&seen.entries[..]) else { continue };
            // Entries that a snapshot covers may go before their purge is noted, if no later one is left.
            if missing.iter().all(|entry| Some(entry.id.index) <= self.covered()) {
                return Ok(log[..log.len() - missing.len()].to_vec());
            }
        }

        let [oldest, newest] =
            [0, self.logs.len() - 1].map(|index| &self.logs[index]).map(|log| &log[kept(log)..]);
        if let Some([lost, ..]) = oldest.strip_prefix(&seen.entries[..]) {
            return Err((
                "lost entry",
                format!("entry {} is lost, although an append has made it durable", lost.id),
            ));
        }
        let evidence = format!("the log has {}: expected {}", in_words(&seen.entries), in_words(newest));
        Err((
            "stale entry",
            evidence + if oldest == newest { "" } else { ", or a log that it has had before" },
        ))
    }
}
