//! Chooses where the body of a test runs next. Each arrow starts the test again, in a new process:
//!
//! ```text
//!   task node ──a later seed fails──► that seed alone ──passes──┐
//!        ├──needs a process, or hangs───────────────────────────┴──► node process
//!        ├──fails with fresh statics, and does not repeat──► node process, after a failure
//!        ├──crashes──► node process, after a crash
//!        ├──passes, and its jobs overlap──► the same with threads ──cannot run there──► task node again, with a warning
//!        └──starts a thread, or hangs with jobs──► task node with threads, whose seeds are forks ──as a task node──► node process
//! ```
//!
//! Invariants: the failure of a task node is reported only if its seed also fails with fresh statics; the stages form no circle.

/// Where the seeds of a body run.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Stage {
    Tasks,
    /// One seed in a task node, with fresh statics.
    Alone(u64),
    /// Task nodes with threads. Each seed has fresh statics.
    Threads,
    /// The same for a body that has passed in [`Self::Tasks`], so that its jobs of `spawn_blocking` race.
    RacingJobs,
    /// As [`Self::Tasks`], for a body that cannot run in [`Self::RacingJobs`].
    JobsInTurns,
    Processes,
    /// A task node has ended the test's process. Node processes may show the seed and the stack.
    AfterCrash,
    /// A task node has failed with fresh statics, and the run did not repeat. Node processes may show a failure that does.
    AfterFailure,
}

/// How a run has ended.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Ending {
    Passes,
    /// The last run has passed too, and the program's jobs of `spawn_blocking` can overlap.
    PassesWithJobs,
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
    /// The same in a body that has jobs of `spawn_blocking`. One of them may loop until another thread has run.
    HangsWithJobs,
    /// It has hung in a seed whose threads have switched at atomic operations, which a node process would hardly repeat.
    #[cfg_attr(not(nodes), expect(dead_code, reason = "only nodes have threads"))]
    HangsAfterSwitches,
    /// It has used up its work in a seed without such switches. With threads, each atomic operation counts as work.
    #[cfg_attr(not(nodes), expect(dead_code, reason = "only nodes have threads"))]
    UsesUpWork,
}

/// Why a test starts again.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Reason {
    MayUseStatics,
    UsesStatics,
    StartsThread,
    /// The evidence of the run says why its jobs cannot race.
    JobsCannotRace,
    /// The evidence of the run says what the task node has refused.
    Refusal,
    NeverYields,
    JobNeverWaits,
    DoesNotRepeat,
}

/// `None` if the ending stands.
pub(super) fn next(stage: Stage, ending: Ending) -> Option<(Stage, Reason)> {
    match (stage, ending) {
        (Stage::Processes | Stage::AfterCrash | Stage::AfterFailure | Stage::JobsInTurns, _) => None,

        (Stage::Tasks, Ending::PassesWithJobs) => Some((Stage::RacingJobs, Reason::StartsThread)),
        // The body has passed in a task node, and may not in a process, for example if it calls `sim-io`.
        (Stage::RacingJobs, Ending::NeedsProcess | Ending::Hangs | Ending::UsesUpWork) => {
            Some((Stage::JobsInTurns, Reason::JobsCannotRace))
        }

        (Stage::Threads | Stage::RacingJobs, Ending::Fails { .. }) => None,
        (Stage::Threads | Stage::RacingJobs, Ending::DoesNotRepeat { .. }) => {
            Some((Stage::AfterFailure, Reason::DoesNotRepeat))
        }
        (Stage::Tasks | Stage::Alone(_), Ending::StartsThread) => {
            Some((Stage::Threads, Reason::StartsThread))
        }
        (Stage::Tasks | Stage::Alone(_), Ending::HangsWithJobs) => {
            Some((Stage::Threads, Reason::JobNeverWaits))
        }

        (_, Ending::NeedsProcess | Ending::StartsThread) => Some((Stage::Processes, Reason::Refusal)),
        (_, Ending::EndsItsProcess) => Some((Stage::AfterCrash, Reason::Refusal)),
        (_, Ending::Hangs | Ending::HangsWithJobs) => Some((Stage::Processes, Reason::NeverYields)),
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
        (_, Ending::Passes | Ending::PassesWithJobs | Ending::Fails { .. } | Ending::UsesUpWork) => None,
    }
}

impl Stage {
    /// Whether its seeds are forks, whose threads can switch at atomic operations.
    pub(super) fn has_threads(self) -> bool {
        matches!(self, Self::Threads | Self::RacingJobs)
    }

    /// For the variable that carries it into the next process.
    pub(crate) fn name(self) -> String {
        match self {
            Self::Tasks => "tasks".to_owned(),
            Self::Alone(seed) => seed.to_string(),
            Self::Threads => "threads".to_owned(),
            Self::RacingJobs => "racing jobs".to_owned(),
            Self::JobsInTurns => "jobs in turns".to_owned(),
            Self::Processes => "processes".to_owned(),
            Self::AfterCrash => "after a crash".to_owned(),
            Self::AfterFailure => "after a failure".to_owned(),
        }
    }

    pub(crate) fn named(name: &str) -> Option<Self> {
        let alone = name.parse().ok().map(Self::Alone);
        let others = [
            Self::Tasks,
            Self::Threads,
            Self::RacingJobs,
            Self::JobsInTurns,
            Self::Processes,
            Self::AfterCrash,
            Self::AfterFailure,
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
        [Tasks, Alone(7), Threads, RacingJobs, JobsInTurns, Processes, AfterCrash, AfterFailure];
    const ENDINGS: [Ending; 12] = [
        Passes,
        PassesWithJobs,
        UsesUpWork,
        FAILS_FIRST,
        FAILS_LATER,
        StartsThread,
        NeedsProcess,
        EndsItsProcess,
        DIFFERS_FIRST,
        DIFFERS_LATER,
        Hangs,
        HangsWithJobs,
    ];

    #[test]
    fn each_ending_leads_to_its_stage() {
        for (stage, ending, expected) in [
            (Tasks, Passes, None),
            (Tasks, FAILS_FIRST, None),
            (Tasks, FAILS_LATER, Some(Alone(7))),
            (Tasks, NeedsProcess, Some(Processes)),
            (Tasks, EndsItsProcess, Some(AfterCrash)),
            (Tasks, DIFFERS_FIRST, Some(AfterFailure)),
            (Tasks, DIFFERS_LATER, Some(Alone(7))),
            (Alone(7), DIFFERS_LATER, Some(AfterFailure)),
            (Tasks, Hangs, Some(Processes)),
            (Tasks, HangsWithJobs, Some(Threads)),
            (Alone(7), FAILS_FIRST, None),
            (Alone(7), Passes, Some(Processes)),
            (Tasks, StartsThread, Some(Threads)),
            (Alone(7), StartsThread, Some(Threads)),
            (Threads, FAILS_LATER, None),
            (Threads, DIFFERS_LATER, Some(AfterFailure)),
            (Threads, NeedsProcess, Some(Processes)),
            (Threads, UsesUpWork, None),
            (Tasks, PassesWithJobs, Some(RacingJobs)),
            (RacingJobs, FAILS_LATER, None),
            (RacingJobs, NeedsProcess, Some(JobsInTurns)),
            (RacingJobs, UsesUpWork, Some(JobsInTurns)),
            (JobsInTurns, PassesWithJobs, None),
            (Processes, FAILS_LATER, None),
        ] {
            assert_eq!(next(stage, ending).map(|(stage, _)| stage), expected, "{stage:?}, {ending:?}");
        }
    }

    #[test]
    fn every_test_comes_to_an_end() {
        fn follow(stage: Stage, starts: usize) {
            assert!(starts <= 4, "{stage:?} is part of a circle");
            for (stage, _) in ENDINGS.into_iter().filter_map(|ending| next(stage, ending)) {
                follow(stage, starts + 1);
            }
        }
        follow(Tasks, 1);
    }

    #[test]
    fn each_stage_is_found_by_its_name() {
        STAGES.into_iter().for_each(|stage| assert_eq!(Stage::named(&stage.name()), Some(stage)));
    }
}
