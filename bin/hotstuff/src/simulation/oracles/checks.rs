//! The rows of HotStuff in the table of checks. The records of honest replicas are their evidence.

use sim_io::View;
use sim_io::runtime::Handle;
use sim_io::runtime::check::Need;
use sim_io::runtime::trace::{Kind, Payload, Record};

use super::property::Property;
use super::uniqueness::VOTE_AFTER_TIMEOUT;
use crate::records::{Certified, Committed, Executed, Voted};

pub const PROGRESS: &str = "progress";

/// Each property with the records that it judges, and their unit.
const EVIDENCE: [(Property, Kind, &str); 5] = [
    (Property::Agreement, Committed::KIND, "commit"),
    (Property::OneVote, Voted::KIND, "vote"),
    (Property::OneCertificate, Certified::KIND, "certificate"),
    (Property::Validity, Executed::KIND, "command"),
    (Property::Durability, Voted::KIND, "vote"),
];

/// How many records each property has judged.
#[derive(Default)]
pub struct Checks([u64; EVIDENCE.len()]);

impl Checks {
    pub fn declare(world: &Handle) -> Self {
        for (property, ..) in EVIDENCE {
            world.check(property.name()).need(Need::Expected);
        }
        world.check(Property::OneVote.name()).covers(&[VOTE_AFTER_TIMEOUT]);
        world
            .check(PROGRESS)
            .scope("after the faults, every honest replica commits a new block")
            .covers(&["settling", "time limit"]);
        Self::default()
    }

    pub fn observe(&mut self, record: &Record) {
        for ((_, kind, _), count) in EVIDENCE.iter().zip(&mut self.0) {
            *count += u64::from(record.kind == *kind);
        }
    }

    pub fn conclude(&self, view: &View<'_>) {
        for ((property, _, unit), count) in EVIDENCE.into_iter().zip(self.0) {
            let check = view.check(property.name());
            match count {
                0 => check.not_applicable(format!("the run has no {unit} of an honest replica")),
                _ => check.held(count, unit),
            }
        }
    }
}
