//! The rows of Raft in the table of checks: the rules that belong to each, the designs that they assume, and how much each row has judged.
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
    Reads,
    Members,
    Progress,
    Linearizability,
}

struct Rule {
    name: &'static str,
    /// The design for which it holds. A rule without one holds for every Raft, and no option turns it off.
    assumes: Option<&'static str>,
}

const fn always(name: &'static str) -> Rule {
    Rule { name, assumes: None }
}

const fn assuming(name: &'static str, design: &'static str) -> Rule {
    Rule { name, assumes: Some(design) }
}

struct Row {
    name: &'static str,
    scope: &'static str,
    unit: &'static str,
    /// The first is the rule that `scope` describes.
    rules: &'static [Rule],
    /// The properties of failures that the simulation reports, and not an oracle.
    symptoms: &'static [&'static str],
}

const LEADERS: Row = Row {
    name: "Raft leaders",
    scope: "at most one in each term",
    unit: "election",
    rules: &[
        always(Property::ElectionSafety.name()),
        assuming(
            decisions::TERM_IGNORED,
            "a server takes the term of each message that has a newer one, and follows each leader of its term",
        ),
        assuming(leader::SUCCESSOR, "a leader hands over only to a follower that has its whole log"),
    ],
    symptoms: &[],
};

const VOTES: Row = Row {
    name: "Raft votes",
    scope: "a leader has the valid votes of a quorum",
    unit: "vote",
    rules: &[
        assuming(guards::NO_QUORUM, "a leader needs the votes of a majority of the voters"),
        assuming(guards::TAKEN_BACK, "a server has one vote in each term, and its term only grows"),
        assuming(
            guards::OUTDATED_LOG,
            "a new leader has all committed entries when it is elected, and fetches none",
        ),
        assuming(Premise::VoteCountedNotCast.name(), "a vote is on the voter's disk before it counts"),
        assuming(
            beliefs::PRE_VOTE_EARLY,
            "a server that has heard a leader refuses pre-votes for the shortest election timeout",
        ),
        assuming(
            elections::TERM_UNFOUNDED,
            "a server takes a term only from its latest message, or by campaigning",
        ),
        assuming(elections::OWN_VOTE, "a candidate writes its new term together with its own vote"),
        assuming(
            elections::CANDIDACY,
            "a voter campaigns only after an election timeout and its pre-votes, or after TimeoutNow",
        ),
        assuming(
            elections::UNTRUE_REQUEST,
            "only a candidate requests votes, with its term and the last entry of its log",
        ),
        assuming(
            elections::UNFOUNDED_VOTE,
            "a vote answers the latest message, which is a request with a current term and log",
        ),
        assuming(
            elections::VOTE_NOT_READ,
            "a candidate learns of votes only from the replies to its requests",
        ),
        assuming(
            elections::TIMER,
            "only a request of the leader or a granted vote resets the election timer",
        ),
    ],
    symptoms: &[],
};

const LOGS: Row = Row {
    name: "Raft logs",
    scope: "they match that of the leader",
    unit: "append",
    rules: &[
        always(Property::LogMatching.name()),
        always(Property::LeaderAppendOnly.name()),
        assuming(guards::NOT_LEADERS, "only the leader of a term creates entries of that term"),
        assuming(
            guards::NO_CONFLICT,
            "a follower removes entries only where they conflict with the leader's",
        ),
        assuming(
            follower::LOG_CHANGED,
            "a follower changes its log while it handles a matching AppendEntries or InstallSnapshot",
        ),
        assuming(
            follower::SNAPSHOT,
            "a follower installs only a newer snapshot, and keeps the entries that continue it",
        ),
        assuming(
            leader::UNTRUE_REQUEST,
            "only the leader sends AppendEntries, and a heartbeat names the follower's match index",
        ),
    ],
    symptoms: &[],
};

const ACKNOWLEDGEMENTS: Row = Row {
    name: "Raft acknowledgements",
    scope: "they are true, and count only in their term",
    unit: "acknowledgement",
    rules: &[
        assuming(
            acknowledgements::NOT_VERIFIED,
            "a follower acknowledges only entries that a request of its leader has matched",
        ),
        assuming(
            acknowledgements::NOT_SENT,
            "a leader learns match indexes only from acknowledgements of its term",
        ),
        assuming(
            acknowledgements::COMMIT,
            "a leader commits an entry of its term when a majority has acknowledged it",
        ),
        assuming(
            Premise::AppendAcknowledgedEarly.name(),
            "a follower syncs entries before it acknowledges them",
        ),
        assuming(
            decisions::UNANSWERED,
            "a server handles each request as Figure 2 says, before it reads the next message",
        ),
        assuming(
            leader::UNTRUE_ROUND,
            "only AppendEntries carries the rounds that confirm reads, and their numbers grow",
        ),
        assuming(
            match_index::GOES_BACK,
            "a follower never loses entries that it has acknowledged in this term",
        ),
        assuming(
            durable_index::GOES_BACK,
            "the durable part of a log only grows, until a new term or a restart",
        ),
    ],
    symptoms: &[],
};

const COMMITS: Row = Row {
    name: "Raft commits",
    scope: "later leaders have all committed entries",
    unit: "commit",
    rules: &[
        always(Property::LeaderCompleteness.name()),
        assuming(
            Premise::ClaimedNotChosen.name(),
            "an entry is committed only when a majority has stored it",
        ),
        assuming(
            follower::COMMIT,
            "a follower learns the commit index only from AppendEntries and InstallSnapshot",
        ),
    ],
    symptoms: &[],
};

const STATE_MACHINES: Row = Row {
    name: "Raft state machines",
    scope: "all apply the same commands",
    unit: "command",
    rules: &[always(Property::StateMachineSafety.name()), always(Property::Monotonicity.name())],
    symptoms: &["footprint"],
};

const DURABILITY: Row = Row {
    name: "Raft durability",
    scope: "terms, votes and entries outlast a crash",
    unit: "sync",
    rules: &[
        always(Property::Fidelity.name()),
        always(Property::Durability.name()),
        assuming(writes::NOT_DURABLE, "a server reports as persisted only what it has synced"),
        assuming(Premise::VoteGrantedEarly.name(), "a voter syncs its vote before it replies"),
        assuming(
            Premise::VoteRequestedEarly.name(),
            "a candidate syncs its own vote before it requests others",
        ),
        assuming(
            Premise::HardStateTakenBack.name(),
            "the term and the vote on a disk are never replaced by older ones",
        ),
        assuming(
            Premise::CompactedEarly.name(),
            "a server removes entries only after it has synced a snapshot that covers them",
        ),
        assuming(
            Premise::TermSentEarly.name(),
            "a server syncs a term before it sends a message of that term",
        ),
        assuming(snapshot_index::GOES_BACK, "a running server replaces its snapshot only by a newer one"),
    ],
    symptoms: &[],
};

const SESSIONS: Row = Row {
    name: "Raft sessions",
    scope: "a command takes effect once",
    unit: "execution",
    rules: &[
        always(Property::ExactlyOnce.name()),
        assuming(
            Premise::AcknowledgedEarly.name(),
            "a write is answered after it is applied, and not when it is committed",
        ),
    ],
    symptoms: &[],
};

const READS: Row = Row {
    name: "Raft reads",
    scope: "they wait for a confirmed read index",
    unit: "read",
    rules: &[
        assuming(
            Premise::ReadServedEarly.name(),
            "a server answers a read after it has applied the read index",
        ),
        assuming(leader::READ_BY_FOLLOWER, "only the leader accepts reads"),
        assuming(
            leader::READ_INDEX,
            "a read waits for the commit index at its arrival, and for an entry of the leader's term",
        ),
        assuming(
            leader::UNCONFIRMED,
            "a leader accepts a read after a majority has answered a later round, or under a lease",
        ),
        assuming(
            beliefs::LEASE_NOT_PROMISED,
            "a lease rests on followers that refuse votes after they have heard the leader",
        ),
    ],
    symptoms: &[],
};

const MEMBERS: Row = Row {
    name: "Raft members",
    scope: "they change in safe steps",
    unit: "change",
    rules: &[
        assuming(
            member_changes::MEMBERS,
            "the voters change one step at a time, with majorities that overlap; `raft-async` uses learners and joint consensus",
        ),
        assuming(
            beliefs::WRONG_CONFIGURATION,
            "a configuration is in force from when it is appended, and not from when it is committed",
        ),
        assuming(
            beliefs::WRONG_SNAPSHOT,
            "a snapshot has the latest configuration of the entries that it covers",
        ),
    ],
    symptoms: &["operator"],
};

const PROGRESS: Row = Row {
    name: "Raft progress",
    scope: "after the faults, a server leads and the voters catch up",
    unit: "server",
    rules: &[always(Property::Liveness.name())],
    symptoms: &["progress", "settling", "time limit", "nothing can run again"],
};

const LINEARIZABILITY: Row = Row {
    name: Property::Linearizability.name(),
    scope: "one order of the operations explains all answers",
    unit: "operation",
    rules: &[always(Property::Linearizability.name())],
    symptoms: &["idle"],
};

impl Topic {
    pub const ALL: [Self; 12] = [
        Self::Leaders,
        Self::Votes,
        Self::Logs,
        Self::Acknowledgements,
        Self::Commits,
        Self::StateMachines,
        Self::Durability,
        Self::Sessions,
        Self::Reads,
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
            Self::Reads => &READS,
            Self::Members => &MEMBERS,
            Self::Progress => &PROGRESS,
            Self::Linearizability => &LINEARIZABILITY,
        }
    }

    pub fn name(self) -> &'static str {
        self.row().name
    }

    pub fn is_off(self, disabled: Names) -> bool {
        disabled.contains(self.row().rules[0].name)
    }

    fn rules(self) -> impl Iterator<Item = &'static str> {
        self.row().rules.iter().map(|rule| rule.name)
    }

    /// Describes `check`, which has the name of this topic.
    pub fn declare(self, check: &CheckHandle, disabled: Names) {
        let Row { scope, symptoms, .. } = self.row();
        let rules = Vec::from_iter(self.rules());
        check.scope(scope).covers(&rules).covers(symptoms);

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
        let failed = found.failures.iter().map(|failure| failure.property.as_str());
        let mut broken = failed.chain(found.premise.keys().copied());
        broken.any(|rule| self.rules().any(|own| own == rule) || self.row().symptoms.contains(&rule))
    }
}

/// The names of all properties and premises.
pub(crate) fn all_rules() -> impl Iterator<Item = &'static str> {
    Topic::ALL.into_iter().flat_map(Topic::rules)
}

/// The rules that hold only for some designs, each with the design that it assumes.
pub fn assumptions() -> impl Iterator<Item = (&'static str, &'static str)> {
    let rules = Topic::ALL.into_iter().flat_map(|topic| topic.row().rules);
    rules.filter_map(|rule| Some((rule.name, rule.assumes?)))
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
