//! Chooses where the body of a test runs next. Each arrow starts the test again, in a new process:
//!
//! ```text
//!   task node ──a later seed fails──► that seed alone ──passes──┐
//!     │  ├──needs a process, or hangs───────────────────────────┴──► node process
//!     │  ├──fails with fresh statics, and does not repeat──► node process, after a failure
//!     │  ├──crashes──► node process, after a crash
//!     │  └──starts a thread──► task node with threads, whose seeds are forks ──as a task node──► node process
//!     ├──lacks a real server──► beside that server ──misses its runtime──► task node
//!     └──calls `sim-io`──► real machine ──misses its runtime──► task node
//! ```
//!
//! The last two rows also apply to all other nodes, and the last one to a body beside a real server.
//!
//! Invariants: the failure of a task node is reported only if its seed also fails with fresh statics; a body that has used its runtime
//! never reaches the real machine, so the stages form no circle; only a body that calls `sim-io` can change a real file.

use serde::{Deserialize, Serialize};

/// Where the seeds of a body run.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Stage {
    Tasks,
    /// One seed in a task node, with fresh statics.
    Alone(u64),
    /// Task nodes with threads. Each seed has fresh statics.
    Threads,
    Processes,
    /// A task node has ended the test's process. Node processes may show the seed and the stack.
    AfterCrash,
    /// A task node has failed with fresh statics, and the run did not repeat. Node processes may show a failure that does.
    AfterFailure,
    /// On our executor and without a runtime, as under `sim_io::test`.
    RealMachine,
    /// The same, but it can write only to a temporary folder.
    RealServer,
}

/// How a run has ended.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Ending {
    Passes,
    /// `has_fresh_statics`: no run came before it in this process.
    Fails {
        seed: u64,
        has_fresh_statics: bool,
    },
    StartsThread,
    NeedsProcess,
    EndsItsProcess,
    /// The run has failed, and a second run of its seed differs.
    DoesNotRepeat {
        seed: u64,
        has_fresh_statics: bool,
    },
    Hangs,
    /// It has hung in a seed whose threads have switched at atomic operations, which a node process would hardly repeat.
    #[cfg_attr(not(nodes), expect(dead_code, reason = "only nodes have threads"))]
    HangsAfterSwitches,
}

/// What the body has done in the runs so far.
#[derive(Copy, Clone, Default, Debug, Serialize, Deserialize)]
pub(super) struct Conduct {
    /// An argument of the attribute, such as `flavor`, counts too.
    pub(super) uses_runtime: bool,
    pub(super) calls_sim_io: bool,
    pub(super) attempts_write: bool,
    pub(super) lacks_server: bool,
}

/// Why a test starts again.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Reason {
    CallsSimIo,
    LacksServer,
    MissesRuntime,
    MayUseStatics,
    UsesStatics,
    StartsThread,
    /// The evidence of the run says what the task node has refused.
    Refusal,
    NeverYields,
    DoesNotRepeat,
}

/// `None` if the ending stands.
pub(super) fn next(stage: Stage, ending: Ending, conduct: Conduct) -> Option<(Stage, Reason)> {
    let has_failed = matches!(ending, Ending::Fails { .. });
    let may_leave_nodes = !conduct.uses_runtime;
    let needs_server = has_failed && conduct.lacks_server && !conduct.attempts_write;

    match (stage, ending) {
        (Stage::RealMachine | Stage::RealServer, _) if conduct.uses_runtime => {
            Some((Stage::Tasks, Reason::MissesRuntime))
        }
        (Stage::RealMachine, _) => None,
        _ if may_leave_nodes && conduct.calls_sim_io => Some((Stage::RealMachine, Reason::CallsSimIo)),
        (Stage::RealServer, _) => None,
        _ if may_leave_nodes && needs_server => Some((Stage::RealServer, Reason::LacksServer)),
        (Stage::Processes | Stage::AfterCrash | Stage::AfterFailure, _) => None,

        (Stage::Threads, Ending::Fails { .. }) => None,
        (Stage::Threads, Ending::DoesNotRepeat { .. }) => Some((Stage::AfterFailure, Reason::DoesNotRepeat)),
        (Stage::Tasks | Stage::Alone(_), Ending::StartsThread) => {
            Some((Stage::Threads, Reason::StartsThread))
        }

        (_, Ending::NeedsProcess | Ending::StartsThread) => Some((Stage::Processes, Reason::Refusal)),
        (_, Ending::EndsItsProcess) => Some((Stage::AfterCrash, Reason::Refusal)),
        (_, Ending::Hangs) => Some((Stage::Processes, Reason::NeverYields)),
        (_, Ending::HangsAfterSwitches) => Some((Stage::AfterFailure, Reason::NeverYields)),
        (Stage::Alone(_), Ending::Passes) => Some((Stage::Processes, Reason::UsesStatics)),
        (Stage::Alone(_), Ending::DoesNotRepeat { .. })
        | (_, Ending::DoesNotRepeat { has_fresh_statics: true, .. }) => {
            Some((Stage::AfterFailure, Reason::UsesStatics))
        }
        (
            Stage::Tasks,
            Ending::Fails { seed, has_fresh_statics: false } | Ending::DoesNotRepeat { seed, .. },
        ) => Some((Stage::Alone(seed), Reason::MayUseStatics)),
        (_, Ending::Passes | Ending::Fails { .. }) => None,
    }
}

impl Stage {
    /// For the variable that carries it into the next process.
    pub(super) fn name(self) -> String {
        match self {
            Self::Tasks => "tasks".to_owned(),
            Self::Alone(seed) => seed.to_string(),
            Self::Threads => "threads".to_owned(),
            Self::Processes => "processes".to_owned(),
            Self::AfterCrash => "after a crash".to_owned(),
            Self::AfterFailure => "after a failure".to_owned(),
            Self::RealMachine => "real machine".to_owned(),
            Self::RealServer => "real server".to_owned(),
        }
    }

    pub(super) fn named(name: &str) -> Option<Self> {
        let alone = name.parse().ok().map(Self::Alone);
        let others = [
            Self::Tasks,
            Self::Threads,
            Self::Processes,
            Self::AfterCrash,
            Self::AfterFailure,
            Self::RealMachine,
            Self::RealServer,
        ];
        alone.or(others.into_iter().find(|stage| stage.name() == name))
    }
}

#[cfg(test)]
mod tests {
    use super::Ending::*;
    use super::Stage::*;
    use super::*;

    const FAILS_FIRST: Ending = Fails { seed: 1, has_fresh_statics: true };
    const FAILS_LATER: Ending = Fails { seed: 7, has_fresh_statics: false };

    const DIFFERS_FIRST: Ending = DoesNotRepeat { seed: 1, has_fresh_statics: true };
    const DIFFERS_LATER: Ending = DoesNotRepeat { seed: 7, has_fresh_statics: false };

    const STAGES: [Stage; 8] =
        [Tasks, Alone(7), Threads, Processes, AfterCrash, AfterFailure, RealMachine, RealServer];
    const ENDINGS: [Ending; 9] = [
        Passes,
        FAILS_FIRST,
        FAILS_LATER,
        StartsThread,
        NeedsProcess,
        EndsItsProcess,
        DIFFERS_FIRST,
        DIFFERS_LATER,
        Hangs,
    ];

    fn conduct(words: &str) -> Conduct {
        Conduct {
            uses_runtime: words.contains("runtime"),
            calls_sim_io: words.contains("sim-io"),
            attempts_write: words.contains("writes"),
            lacks_server: words.contains("lacks"),
        }
    }

    #[test]
    fn each_ending_leads_to_its_stage() {
        for (stage, ending, words, expected) in [
            (Tasks, Passes, "", None),
            (Tasks, FAILS_FIRST, "", None),
            (Tasks, FAILS_LATER, "", Some(Alone(7))),
            (Tasks, NeedsProcess, "lacks", Some(Processes)),
            (Tasks, EndsItsProcess, "", Some(AfterCrash)),
            (Tasks, DIFFERS_FIRST, "", Some(AfterFailure)),
            (Tasks, DIFFERS_LATER, "", Some(Alone(7))),
            (Alone(7), DIFFERS_LATER, "", Some(AfterFailure)),
            (Tasks, Hangs, "", Some(Processes)),
            (Alone(7), FAILS_FIRST, "", None),
            (Alone(7), Passes, "", Some(Processes)),
            (Tasks, StartsThread, "", Some(Threads)),
            (Alone(7), StartsThread, "", Some(Threads)),
            (Threads, FAILS_LATER, "", None),
            (Threads, DIFFERS_LATER, "", Some(AfterFailure)),
            (Threads, NeedsProcess, "", Some(Processes)),
            (Threads, FAILS_FIRST, "lacks", Some(RealServer)),
            (Processes, FAILS_LATER, "", None),
            (Tasks, Passes, "sim-io, writes", Some(RealMachine)),
            (Processes, FAILS_FIRST, "sim-io", Some(RealMachine)),
            (Tasks, Passes, "sim-io, runtime", None),
            (Tasks, FAILS_FIRST, "lacks", Some(RealServer)),
            (Processes, FAILS_FIRST, "lacks", Some(RealServer)),
            (Tasks, Passes, "lacks", None),
            (Tasks, FAILS_FIRST, "lacks, writes", None),
            (Tasks, FAILS_FIRST, "lacks, runtime", None),
            (RealMachine, FAILS_LATER, "sim-io", None),
            (RealMachine, Passes, "sim-io, runtime", Some(Tasks)),
            (RealServer, FAILS_LATER, "lacks", None),
            (RealServer, Passes, "sim-io", Some(RealMachine)),
            (RealServer, FAILS_FIRST, "sim-io, runtime", Some(Tasks)),
        ] {
            let found = next(stage, ending, conduct(words)).map(|(stage, _)| stage);
            assert_eq!(found, expected, "{stage:?}, {ending:?}, {words}");
        }
    }

    /// Only the use of the runtime is remembered from stage to stage.
    #[test]
    fn every_test_comes_to_an_end() {
        fn follow(stage: Stage, has_used_runtime: bool, starts: usize) {
            assert!(starts <= 11, "{stage:?} is part of a circle");
            for words in ["", "runtime", "sim-io", "lacks", "sim-io, runtime"] {
                let mut conduct = conduct(words);
                conduct.uses_runtime |= has_used_runtime;

                let mut stages = Vec::from_iter(ENDINGS.iter().filter_map(|it| next(stage, *it, conduct)));
                stages.dedup_by_key(|(stage, _)| *stage);
                stages.iter().for_each(|(stage, _)| follow(*stage, conduct.uses_runtime, starts + 1));
            }
        }
        follow(Tasks, false, 1);
    }

    #[test]
    fn each_stage_is_found_by_its_name() {
        STAGES.into_iter().for_each(|stage| assert_eq!(Stage::named(&stage.name()), Some(stage)));
    }
}
