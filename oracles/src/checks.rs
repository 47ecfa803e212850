//! The rows of Raft in the table of checks: the rules that belong to each, and how much each has judged in a run.
//!
//! Invariant: every property and premise belongs to one topic.
//! Not here: the facts that a topic needs from a Raft of the user's (`any_raft/checks.rs`).

use sim_runtime::check::{CheckHandle, Need, Reason, Why};
use sim_runtime::invariant::View;
use sim_runtime::verdict::Findings;

use crate::decisions::{self, elections, follower, leader};
use crate::property::{Names, Premise, Property};
use crate::{
    acknowledgements, beliefs, durable_index, guards, match_index, member_changes, monotonicity,
    snapshot_index, writes,
};

/// A group of rules that share their evidence.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Topic {
    Leaders,
    Votes,
    Logs,
    Acknowledgements,
    Commits,
    StateMachines,
    Durability,
    Sessions,
    Members,
    Progress,
    Linearizability,
}

struct Row {
    name: &'static str,
    scope: &'static str,
    unit: &'static str,
    /// The first is the rule that `scope` describes.
    rules: &'static [&'static str],
    /// The properties of failures that the simulation reports, and not an oracle.
    symptoms: &'static [&'static str],
}

const LEADERS: Row = Row {
    name: "Raft leaders",
    scope: "at most one in each term",
    unit: "election",
    rules: &[Property::ElectionSafety.name(), decisions::TERM_IGNORED, leader::SUCCESSOR],
    symptoms: &[],
};

const VOTES: Row = Row {
    name: "Raft votes",
    scope: "a leader has the valid votes of a quorum",
    unit: "vote",
    rules: &[
        guards::NO_QUORUM,
        guards::TAKEN_BACK,
        guards::OUTDATED_LOG,
        Premise::VoteCountedNotCast.name(),
        beliefs::PRE_VOTE_EARLY,
        elections::TERM_UNFOUNDED,
        elections::OWN_VOTE,
        elections::CANDIDACY,
        elections::UNTRUE_REQUEST,
        elections::UNFOUNDED_VOTE,
        elections::VOTE_NOT_READ,
        elections::TIMER,
    ],
    symptoms: &[],
};

const LOGS: Row = Row {
    name: "Raft logs",
    scope: "they match that of the leader",
    unit: "append",
    rules: &[
        Property::LogMatching.name(),
        Property::LeaderAppendOnly.name(),
        guards::NOT_LEADERS,
        guards::NO_CONFLICT,
        follower::LOG_CHANGED,
        follower::SNAPSHOT,
        leader::UNTRUE_REQUEST,
    ],
    symptoms: &[],
};

const ACKNOWLEDGEMENTS: Row = Row {
    name: "Raft acknowledgements",
    scope: "they are true, and count only in their term",
    unit: "acknowledgement",
    rules: &[
        acknowledgements::NOT_VERIFIED,
        acknowledgements::NOT_SENT,
        acknowledgements::COMMIT,
        Premise::AppendAcknowledgedEarly.name(),
        decisions::UNANSWERED,
        leader::UNTRUE_ROUND,
        match_index::GOES_BACK,
        durable_index::GOES_BACK,
    ],
    symptoms: &[],
};

const COMMITS: Row = Row {
    name: "Raft commits",
    scope: "later leaders have all committed entries",
    unit: "commit",
    rules: &[Property::LeaderCompleteness.name(), Premise::ClaimedNotChosen.name(), follower::COMMIT],
    symptoms: &[],
};

const STATE_MACHINES: Row = Row {
    name: "Raft state machines",
    scope: "all apply the same commands",
    unit: "command",
    rules: &[Property::StateMachineSafety.name(), Property::Monotonicity.name()],
    symptoms: &["footprint"],
};

const DURABILITY: Row = Row {
    name: "Raft durability",
    scope: "terms, votes and entries outlast a crash",
    unit: "sync",
    rules: &[
        Property::Fidelity.name(),
        Property::Durability.name(),
        writes::NOT_DURABLE,
        Premise::VoteGrantedEarly.name(),
        Premise::VoteRequestedEarly.name(),
        Premise::HardStateTakenBack.name(),
        Premise::CompactedEarly.name(),
        Premise::TermSentEarly.name(),
        snapshot_index::GOES_BACK,
    ],
    symptoms: &[],
};

const SESSIONS: Row = Row {
    name: "Raft sessions",
    scope: "a command takes effect once",
    unit: "execution",
    rules: &[Property::ExactlyOnce.name(), Premise::AcknowledgedEarly.name()],
    symptoms: &[],
};

const MEMBERS: Row = Row {
    name: "Raft members",
    scope: "they change in safe steps",
    unit: "change",
    rules: &[member_changes::MEMBERS, beliefs::WRONG_CONFIGURATION, beliefs::WRONG_SNAPSHOT],
    symptoms: &["operator"],
};

const PROGRESS: Row = Row {
    name: "Raft progress",
    scope: "after the faults, a server leads and the voters catch up",
    unit: "server",
    rules: &[Property::Liveness.name()],
    symptoms: &["progress", "settling", "time limit", "nothing can run again"],
};

const LINEARIZABILITY: Row = Row {
    name: Property::Linearizability.name(),
    scope: "one order of the operations explains all answers",
    unit: "operation",
    rules: &[
        Property::Linearizability.name(),
        Premise::ReadServedEarly.name(),
        beliefs::LEASE_NOT_PROMISED,
        leader::READ_INDEX,
        leader::UNCONFIRMED,
    ],
    symptoms: &["idle"],
};

impl Topic {
    pub const ALL: [Self; 11] = [
        Self::Leaders,
        Self::Votes,
        Self::Logs,
        Self::Acknowledgements,
        Self::Commits,
        Self::StateMachines,
        Self::Durability,
        Self::Sessions,
        Self::Members,
        Self::Progress,
        Self::Linearizability,
    ];

    fn row(self) -> &'static Row {
        match self {
            Self::Leaders => &LEADERS,
            Self::Votes => &VOTES,
            Self::Logs => &LOGS,
            Self::Acknowledgements => &ACKNOWLEDGEMENTS,
            Self::Commits => &COMMITS,
            Self::StateMachines => &STATE_MACHINES,
            Self::Durability => &DURABILITY,
            Self::Sessions => &SESSIONS,
            Self::Members => &MEMBERS,
            Self::Progress => &PROGRESS,
            Self::Linearizability => &LINEARIZABILITY,
        }
    }

    pub fn name(self) -> &'static str {
        self.row().name
    }

    pub fn is_off(self, disabled: Names) -> bool {
        disabled.contains(self.row().rules[0])
    }

    /// Describes `check`, which has the name of this topic.
    pub fn declare(self, check: &CheckHandle, disabled: Names) {
        let Row { scope, rules, symptoms, .. } = self.row();
        check.scope(scope).covers(rules).covers(symptoms);

        if self.is_off(disabled) {
            return check.not_applicable(format!("the rule \"{}\" is turned off", rules[0]));
        }
        if self == Self::Leaders {
            check.need(Need::Expected);
        }

        let off: Vec<&str> = rules.iter().copied().filter(|rule| disabled.contains(rule)).collect();
        if !off.is_empty() {
            check.scope(&format!("{scope} (turned off: {})", off.join(", ")));
        }
    }

    /// Whether the run has a failure or a broken protocol rule of this topic.
    pub fn has_findings(self, found: &Findings) -> bool {
        let Row { rules, symptoms, .. } = self.row();
        let failed = found.failures.iter().map(|failure| failure.property.as_str());
        let mut broken = failed.chain(found.premise.keys().copied());
        broken.any(|rule| rules.contains(&rule) || symptoms.contains(&rule))
    }
}

/// The names of all properties and premises.
pub(crate) fn all_rules() -> impl Iterator<Item = &'static str> {
    Topic::ALL.into_iter().flat_map(|topic| topic.row().rules).copied()
}

/// Monotonicity concerns the state machines, except where a server forgets its term or its vote.
pub(crate) fn assign_losses(view: &View<'_>, found: &Findings) {
    if found.failures.iter().any(monotonicity::is_loss) {
        view.check(DURABILITY.name).reports(Property::Monotonicity.name());
    }
}

/// How much each topic has judged, in its unit.
#[derive(Debug, Default)]
pub(crate) struct Judged([u64; Topic::ALL.len()]);

impl Judged {
    #[inline]
    pub fn add(&mut self, topic: Topic, amount: u64) {
        self.0[topic as usize] += amount;
    }

    pub fn of(&self, topic: Topic) -> u64 {
        self.0[topic as usize]
    }

    /// Whether the servers have used a leader that they have not reported.
    pub fn lacks_leader(&self) -> bool {
        self.of(Topic::Leaders) == 0 && self.of(Topic::Commits) + self.of(Topic::StateMachines) > 0
    }

    /// Gives `check` the evidence of `topic`.
    pub fn conclude(&self, topic: Topic, check: &CheckHandle) {
        let unit = topic.row().unit;
        match self.of(topic) {
            0 if topic == Topic::Leaders && self.lacks_leader() => {
                let text = "entries were committed, but no server has reported that it leads";
                let help = "call `facts::role(term, Role::Leader)` when a server wins an election";
                check.undecided(Reason::NothingToJudge, Why::with_help(text, help));
            }
            0 => check.not_applicable(format!("the run has no {unit}")),
            amount => check.held(amount, unit),
        }
    }
}
