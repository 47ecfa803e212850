//! The weights with which the planners draw their faults. The shares of strategies and parts are in `choices`.
//!
//! A *budget* is the CPU time that a seed may spend on its rounds, in system calls; see `model::costs`.

use crate::model::pace::USUAL_FAULT;

/// The restarts of mixed faults may cost so many budgets, which is about three starts of the cluster.
pub(super) const BUDGETS_OF_MIXED_RESTARTS: u64 = 2;

/// The parts of a seed's budget that three families of faults get, in proportion to each other and to the two below.
pub(super) struct Shares {
    pub(super) restarts: u64,
    pub(super) outages: u64,
    pub(super) resets: u64,
}

/// Replicas fail over when one falls silent, so outages reach their most intricate code.
pub(super) const SHARES_OF_REPLICAS: Shares = Shares { restarts: 4, outages: 8, resets: 1 };
/// The restart of a database or a queue tests both its durability and the reconnection of its callers.
pub(super) const SHARES_OF_CHEAP_SERVICE: Shares = Shares { restarts: 9, outages: 4, resets: 2 };
/// The restart of an application is dear. A reset makes it repeat a request for a small part of that cost.
pub(super) const SHARES_OF_DEAR_SERVICE: Shares = Shares { restarts: 2, outages: 2, resets: 4 };
/// Many services have one process, and then lose none.
pub(super) const SHARE_OF_PROCESS_KILLS: u64 = 1;
/// Locks and leases are tested by little else.
pub(super) const SHARE_OF_CLIENT_PAUSES: u64 = 3;

/// After each service has had a turn, the seeds with rounds that strike a cheap dependency, any service, and all hosts at once. A seed of a cheap
/// dependency has many more rounds for its cost, and one of all hosts only a few.
pub(super) const TURNS_OF_CHEAP_SERVICES: u64 = 4;
pub(super) const TURNS_OF_ANY_SERVICE: u64 = 4;
pub(super) const TURNS_OF_ALL_HOSTS: u64 = 1;

/// The chance that such a seed keeps a family of faults. The failure that one family causes can hide those of the others.
pub(super) const FAMILY_IS_KEPT_PER_MILLION: u32 = 500_000;
/// The chance that a restart strikes all replicas of a service. Only then is data lost that they had in memory.
pub(super) const ALL_REPLICAS_PER_MILLION: u32 = 250_000;

// The durations of a round's fault, in percent of the recovery time. Each entry is equally likely.

/// A reset or the kill of a process happens in an instant, so this is only the time until the check.
pub(super) const PERCENTS_OF_INSTANT: &[u32] = &[1, 5];
/// A quick restart meets open connections, and a slow one meets timeouts.
pub(super) const PERCENTS_OF_RESTART: &[u32] = &[1, 5, 25, 100, 200, 100 * USUAL_FAULT];
/// Nothing notices a short silence.
pub(super) const PERCENTS_OF_OUTAGE: &[u32] = &[25, 100, 200, 100 * USUAL_FAULT];
/// A failover takes the recovery time.
pub(super) const PERCENTS_OF_OUTAGE_OF_REPLICA: &[u32] = &[100, 200, 100 * USUAL_FAULT];

/// How often the last, long outage of a seed is halved. A timeout that a short outage reaches is mostly reached by a long one, too.
pub(super) const HALVINGS_OF_LONG_OUTAGE: &[u32] = &[0, 0, 1, 2, 4];

// The rounds whose fault waits for a certain moment of a write, in quarters. The others strike at any time of a call.

/// A power loss right after an acknowledgement takes what was not synced.
pub(super) const QUARTERS_OF_POWER_LOSSES_AFTER_WRITE: u64 = 3;
/// A kill takes only what the process had buffered, and is as likely to find a write that is half done.
pub(super) const QUARTERS_OF_KILLS_AFTER_WRITE: u64 = 2;
/// While a write is synced, it has taken effect and has not been answered. A retry then applies it twice.
pub(super) const QUARTERS_OF_RESETS_DURING_SYNC: u64 = 2;

/// The length of a workload's operation, in latencies of a link. It takes two to six round trips.
pub(super) const LATENCIES_OF_OPERATION: &[u32] = &[4, 8, 12];

/// When the upgrade and the rollback are due, in percent of the time of the faults. Each version first serves for some time.
pub(super) const PERCENT_UNTIL_UPGRADE: u64 = 20;
pub(super) const PERCENT_UNTIL_ROLLBACK: u64 = 60;

/// The interruptions of a deploy, in proportion to each other. A kill of the migrating host leaves a migration half done, which is
/// the usual bug; a kill of another host, a power loss and a reset of connections each have one share.
pub(super) const SHARES_OF_KILL_OF_DEPLOYED_HOST: usize = 2;
/// The duration of an interruption, in percent of the recovery time. It is short, so that the deploy is soon tried again.
pub(super) const PERCENTS_OF_INTERRUPTION: &[u32] = &[1, 5, 25];
