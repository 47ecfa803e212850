//! The verdict on the exit of a server: a failure, the end of a job, or a restart. It is a pure function of the facts of that exit.
//!
//! The section "Exits" of `docs/reference/compose_services.md` has these rules as a table, and the tests below follow its rows.
//!
//! Not here: collecting the facts, and acting on the verdict (`exits`).

use std::time::Duration;

use super::restarts::STABLE_AFTER;
use crate::model::cluster::Restart;

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Verdict {
    Failure,
    /// The host stays down, and nothing waits for it any more.
    Completion,
    Restart(Reason),
}

/// Why a program that is restarted has ended.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Reason {
    EndOfJob,
    /// A fault or the absence of a peer explains it.
    Fault,
    /// We have restarted it while a peer was away, and no policy tries again. An operator would, and `docker compose up` would have
    /// waited for `depends_on`.
    RestartedEarly,
    Unknown,
}

#[derive(Copy, Clone)]
pub(super) struct Facts {
    pub(super) ending: Ending,
    pub(super) lifetime: Duration,
    /// Whether the start of the program was over.
    pub(super) has_come_up: bool,
    pub(super) peers: Peers,
    pub(super) service: ServiceFacts,
    pub(super) faults: FaultFacts,
    pub(super) phase: Phase,
    /// How often the program has been restarted since the boot of its host.
    pub(super) restarts: u32,
}

#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Ending {
    Success,
    Error,
    /// It has died of SIGSEGV, SIGBUS, SIGILL or SIGFPE.
    Crash,
}

/// How the last calls of the program to other hosts have gone.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Peers {
    Reached,
    /// A host that it has called fails its health check.
    Unhealthy,
    /// A peer had answered, and then went away.
    Lost,
    Unanswered,
}

/// What the cluster file, the pilot run and the run so far say about the service.
#[derive(Copy, Clone)]
pub(super) struct ServiceFacts {
    pub(super) policy: Restart,
    /// If it has kept running in the pilot run: for how long that has watched it.
    pub(super) lasted_in_pilot_run: Option<Duration>,
    pub(super) check: Check,
    pub(super) publishes_ports: bool,
    /// Whether it listened on a port before the faults.
    pub(super) has_ports: bool,
    /// Whether it had a port or had passed its health check when the cluster was ready.
    pub(super) has_served: bool,
}

/// The health check of a service.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Check {
    None,
    NeverPassed,
    Passed,
}

/// What the faults have done to the host.
#[derive(Copy, Clone, Default)]
pub(super) struct FaultFacts {
    /// A fault has restarted the host.
    pub(super) has_rebooted: bool,
    /// A fault has killed one of the processes of the program.
    pub(super) has_lost_process: bool,
    /// Faults that make its disk return errors are enabled.
    pub(super) may_fail_disk: bool,
    /// A fault has struck while the host's new container was starting.
    pub(super) has_disturbed_deploy: bool,
    /// An operator command has begun. It may have removed the server from its cluster.
    pub(super) has_had_command: bool,
}

#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Phase {
    Start,
    /// The cluster is ready, and the faults have not begun.
    Calm,
    Faults,
    Recovery,
}

impl Facts {
    pub(super) fn verdict(&self) -> Verdict {
        if self.ending == Ending::Crash {
            return Verdict::Failure;
        }

        // A correct server stops when its disk fails.
        let may_lack_disk = self.ending == Ending::Error && self.faults.may_fail_disk;
        if self.is_covered_by_policy() || may_lack_disk {
            let disk_may_be_failing = may_lack_disk && self.phase != Phase::Recovery;
            return Verdict::Restart(self.reason_of_restart(disk_may_be_failing));
        }

        if self.may_stay_down() {
            Verdict::Completion
        } else if self.faults.has_disturbed_deploy || self.was_restarted_early() {
            // An operator would repeat a deploy that a fault has disturbed.
            Verdict::Restart(Reason::RestartedEarly)
        } else {
            Verdict::Failure
        }
    }

    fn is_covered_by_policy(&self) -> bool {
        match self.service.policy {
            Restart::Always => true,
            Restart::OnFailure(most) => {
                self.ending == Ending::Error && most.is_none_or(|most| self.restarts < u32::from(most))
            }
            // It is started again as after the fault `kill`.
            Restart::Never => self.faults.has_lost_process,
        }
    }

    fn reason_of_restart(&self, disk_may_be_failing: bool) -> Reason {
        let is_struck = self.faults.has_lost_process || disk_may_be_failing;
        let is_unproven = self.service.check == Check::NeverPassed;

        if self.is_end_of_job() && !is_struck && !is_unproven {
            Reason::EndOfJob
        } else if is_struck || self.misses_peer() {
            Reason::Fault
        } else {
            Reason::Unknown
        }
    }

    fn misses_peer(&self) -> bool {
        matches!(self.peers, Peers::Lost | Peers::Unanswered)
    }

    /// Whether it has ended with 0, and is not known to keep running otherwise.
    fn is_end_of_job(&self) -> bool {
        // A program that has outlived its observation may be a long job.
        let is_premature =
            |watched| self.lifetime < watched || self.misses_peer() || self.phase == Phase::Start;
        self.ending == Ending::Success && !self.service.lasted_in_pilot_run.is_some_and(is_premature)
    }

    fn may_stay_down(&self) -> bool {
        if self.ending != Ending::Success || self.faults.has_lost_process {
            return false;
        }
        if !self.service.has_served {
            return self.is_end_of_job();
        }

        // A job can have a port, for example for its metrics.
        let looks_like_server = self.service.publishes_ports || self.service.check != Check::None;
        let is_job_with_port = self.is_end_of_job() && !looks_like_server && self.phase == Phase::Calm;
        is_job_with_port || self.faults.has_had_command
    }

    /// Whether we have started it while a peer was away, and it has given up for that reason.
    fn was_restarted_early(&self) -> bool {
        let has_no_policy = self.service.policy == Restart::Never;
        let is_unanswered = self.peers == Peers::Unanswered;

        let has_given_up = self.ending == Ending::Error || (has_no_policy && is_unanswered);
        let is_our_restart = self.faults.has_rebooted || (has_no_policy && self.restarts > 0);
        // Nothing else shows when a worker has started.
        let is_connecting = is_unanswered && !self.service.has_ports;
        let is_starting = !self.has_come_up || self.lifetime < STABLE_AFTER || is_connecting;

        has_given_up && is_our_restart && is_starting && self.peers != Peers::Reached
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WATCHED: Duration = Duration::from_secs(60);

    /// A server with a port and no policy, which exits with an error during the faults.
    fn server() -> Facts {
        let service = ServiceFacts {
            policy: Restart::Never,
            lasted_in_pilot_run: Some(WATCHED),
            check: Check::None,
            publishes_ports: false,
            has_ports: true,
            has_served: true,
        };
        Facts {
            ending: Ending::Error,
            lifetime: WATCHED / 2,
            has_come_up: true,
            peers: Peers::Reached,
            service,
            faults: FaultFacts::default(),
            phase: Phase::Faults,
            restarts: 0,
        }
    }

    fn succeeds(facts: &mut Facts) {
        facts.ending = Ending::Success;
    }

    fn crashes(facts: &mut Facts) {
        facts.ending = Ending::Crash;
    }

    fn always(facts: &mut Facts) {
        facts.service.policy = Restart::Always;
    }

    fn once_on_failure(facts: &mut Facts) {
        facts.service.policy = Restart::OnFailure(Some(1));
    }

    fn again(facts: &mut Facts) {
        facts.restarts = 1;
    }

    fn worker(facts: &mut Facts) {
        facts.service.has_ports = false;
        facts.service.has_served = false;
    }

    fn job(facts: &mut Facts) {
        worker(facts);
        facts.service.lasted_in_pilot_run = None;
    }

    fn late(facts: &mut Facts) {
        facts.lifetime = WATCHED * 2;
    }

    fn commanded(facts: &mut Facts) {
        facts.faults.has_had_command = true;
    }

    fn rebooted(facts: &mut Facts) {
        facts.faults.has_rebooted = true;
    }

    fn starting(facts: &mut Facts) {
        facts.has_come_up = false;
    }

    fn unanswered(facts: &mut Facts) {
        facts.peers = Peers::Unanswered;
    }

    fn loses_peer(facts: &mut Facts) {
        facts.peers = Peers::Lost;
    }

    fn calls_unhealthy(facts: &mut Facts) {
        facts.peers = Peers::Unhealthy;
    }

    /// What differs from [`server`], and the verdict.
    type Case = (&'static [fn(&mut Facts)], Verdict);

    const FAILURE: Verdict = Verdict::Failure;
    const TRIED_AGAIN: Verdict = Verdict::Restart(Reason::RestartedEarly);

    /// The rows of the manual's table, each with the first words of its two cells.
    const ROWS: [(&str, &str, &[Case]); 7] = [
        ("dies of SIGSEGV", "a failure", &[(&[crashes], FAILURE), (&[crashes, always], FAILURE)]),
        (
            "exits, and its `restart` policy",
            "a note",
            &[
                (&[always], Verdict::Restart(Reason::Unknown)),
                (&[always, succeeds], Verdict::Restart(Reason::Unknown)),
                (&[always, unanswered], Verdict::Restart(Reason::Fault)),
                (&[once_on_failure], Verdict::Restart(Reason::Unknown)),
                (&[once_on_failure, again], FAILURE),
                (&[once_on_failure, succeeds], FAILURE),
            ],
        ),
        (
            "is a job",
            "no failure",
            &[
                (&[job, succeeds], Verdict::Completion),
                (&[job, succeeds, always], Verdict::Restart(Reason::EndOfJob)),
                (&[job], FAILURE),
            ],
        ),
        (
            "exits with 0 after running for longer",
            "a note",
            &[
                (&[worker, late, succeeds], Verdict::Completion),
                (&[worker, late, succeeds, unanswered], FAILURE),
                (&[late, succeeds], FAILURE),
                (&[late, succeeds, always], Verdict::Restart(Reason::EndOfJob)),
            ],
        ),
        (
            "has a port or a health check, and exits with 0 after an operator command",
            "a note",
            &[(&[succeeds, commanded], Verdict::Completion), (&[commanded], FAILURE)],
        ),
        (
            "was restarted after a fault",
            "no failure",
            &[
                (&[rebooted, starting, unanswered], TRIED_AGAIN),
                (&[rebooted, starting, loses_peer], TRIED_AGAIN),
                (&[rebooted, starting, calls_unhealthy], TRIED_AGAIN),
                (&[rebooted, worker, unanswered], TRIED_AGAIN),
                (&[rebooted, starting, unanswered, succeeds], TRIED_AGAIN),
                (&[rebooted, starting, unanswered, succeeds, once_on_failure], FAILURE),
                (&[rebooted, starting, loses_peer, succeeds], FAILURE),
                (&[rebooted, starting], FAILURE),
                (&[rebooted, unanswered], FAILURE),
                (&[starting, unanswered], FAILURE),
            ],
        ),
        (
            "exits in any other way",
            "a failure",
            &[(&[], FAILURE), (&[succeeds], FAILURE), (&[worker, succeeds], FAILURE)],
        ),
    ];

    #[test]
    fn each_row_of_the_manual_has_its_verdicts() {
        let manual = include_str!("../../../docs/reference/compose_services.md");
        let (_, table) =
            manual.split_once("| a program | result |\n|---|---|\n").expect("the table of exits");
        let lines = Vec::from_iter(table.lines().take_while(|line| line.starts_with('|')));
        assert_eq!(lines.len(), ROWS.len());

        for (line, (exit, result, cases)) in lines.into_iter().zip(ROWS) {
            assert!(
                line.starts_with(&format!("| {exit}")) && line.contains(&format!(" | {result}")),
                "{line}"
            );

            for (number, (changes, verdict)) in cases.iter().enumerate() {
                let mut facts = server();
                changes.iter().for_each(|change| change(&mut facts));
                assert_eq!(facts.verdict(), *verdict, "{exit}: case {number}");
            }
        }
    }

    #[test]
    fn a_failing_disk_or_a_killed_child_explains_an_exit_without_a_policy() {
        let faults = FaultFacts { may_fail_disk: true, ..FaultFacts::default() };
        assert_eq!(Facts { faults, ..server() }.verdict(), Verdict::Restart(Reason::Fault));
        let repaired = Facts { faults, phase: Phase::Recovery, ..server() };
        assert_eq!(repaired.verdict(), Verdict::Restart(Reason::Unknown));

        let faults = FaultFacts { has_lost_process: true, ..FaultFacts::default() };
        assert_eq!(Facts { faults, ..server() }.verdict(), Verdict::Restart(Reason::Fault));
    }
}
