//! An operator that transfers the leadership and changes the members, while clients work and faults strike.
//!
//! ```text
//!   faults: pause ──► another leader │ other voters ──► pause ──► ..      then: the final voters, or two handovers
//! ```
//!
//! An action is a function of its ordinal and not drawn from a stream, so removing one fault does not change the others.
//!
//! Not here: clients of the key-value store (`clients.rs`).

use std::time::Duration;

use raft_async::membership::Members;
use raft_async::operator::NotReached;
use raft_async::types::ServerId;
use sim_io::simulation::{Phase, Run};
use sim_io::{CustomFault, FaultName};
use sim_runtime::Handle;
use sim_runtime::condition::{Condition, Sample};
use sim_runtime::device::DeviceApi;
use sim_runtime::sync::{Notify, race};
use sim_runtime::time::{Instant, sleep};

use super::answers::{self, CheckedOperator};
use super::cluster_stats::ReplicationLag;
use super::model::Model;
use super::parameters::{self, Node, OperatorParameters, Parameters};

pub(super) const ACTION: Condition = Condition::new("operator action");

/// While it lasts, the operator does nothing but make its server the leader. A wrong belief of a follower rarely does harm.
pub(super) const FAVOUR: FaultName = FaultName::new("chosen as leader");

/// While it lasts, the operator asks for two voters, of which its server is one. The cluster would then depend on that server.
pub(super) const RELIANCE: FaultName = FaultName::new("chosen as voter");

/// A change right after a fault may need the server that has just failed, and is not judged (`progress.rs`).
pub(super) const TIMEOUTS_BEFORE_RELIANCE: u64 = 6;

/// Interrupts the operator's action, which could correct that belief.
#[derive(Default)]
struct Interruption(Notify);

pub(super) fn favour() -> CustomFault<Parameters> {
    choice(FAVOUR).describe(|_| "is the operator's choice of leader".to_owned())
}

pub(super) fn reliance() -> CustomFault<Parameters> {
    choice(RELIANCE).describe(|_| "is the operator's choice as one of two voters".to_owned())
}

fn choice(name: FaultName) -> CustomFault<Parameters> {
    CustomFault::new(name)
        .weight(0)
        .on_begin(|run: &Run<Parameters>, _| run.shared::<Interruption>().0.notify_one())
}

/// Works until the faults end, and then changes the voters once more. That must succeed, and servers that it removes run on.
pub(super) async fn run(me: Node, parameters: OperatorParameters) {
    let pause = Duration::from_millis(parameters.pause_ms);
    let operator = CheckedOperator::new(&me).await;
    let (world, interruption) = (Handle::current(), me.shared::<Interruption>());
    for ordinal in 1_u64.. {
        race(sleep(pause), interruption.0.notified()).await;
        sim_io::nemesis::quiet().resumed().await;
        if me.phase() != Phase::Faults {
            break;
        }
        let sample = world.sample_fixed(ACTION, ordinal);
        if !sample.is_disabled() {
            race(act(&me, parameters, &operator, &sample), interruption.0.notified()).await;
        }
    }
    // With a lasting fault, some servers may never join. The members stay what they are.
    if parameters.changes_members && me.config().lasting.is_none() {
        let voters = some_servers(&me, &world.sample_fixed(ACTION, 0));
        let recovery = parameters::recovery_time(me.config());
        let may_be_late = is_far_behind(&me, voters);
        loop {
            match operator.change_voters(voters, recovery).await {
                Ok(()) => break,
                // A new quorum is refused while its servers recover.
                Err(NotReached::Busy | NotReached::Impossible) => sleep(pause / 4).await,
                Err(NotReached::TimedOut) if may_be_late => break,
                Err(NotReached::TimedOut) => {
                    let evidence = format!(
                        "the voters {voters} are not confirmed in {} ms without faults",
                        recovery.as_millis()
                    );
                    return answers::fail("a change of voters does not complete", evidence);
                }
            }
        }
        me.shared::<ReplicationLag>().set_members(voters);
    }
    // Stored timelines all protect their leaders, and must run as they did.
    if !parameters.changes_members && !me.parameters().raft.protect_leader && me.config().lasting.is_none() {
        hand_over_twice(&me, &operator).await;
    }
}

/// Whether one of `servers` lacks more entries than the recovery time allows for, as a new member can. Only its progress is judged.
fn is_far_behind(me: &Node, servers: Members) -> bool {
    let model = me.shared::<Model>();
    let (cluster, (commit, _)) = (model.cluster(), model.commit());
    let mut wanted = cluster.servers().iter().filter(|server| servers.contains(ServerId(server.node().0)));
    wanted.any(|server| server.last_index() + parameters::ENTRIES_BEHIND < commit)
}

/// Without faults, a voter must get the leadership. The second handover usually finds the cluster idle.
async fn hand_over_twice(me: &Node, operator: &CheckedOperator) {
    let limit = parameters::recovery_time(me.config());
    for server in me.processes().into_iter().take(2) {
        let (began, may_be_late) = (Instant::now(), is_far_behind(me, Members::one(ServerId(server.0))));
        loop {
            match operator
                .transfer_leadership(ServerId(server.0), limit.saturating_sub(began.elapsed()))
                .await
            {
                // A spare cannot lead.
                Ok(()) | Err(NotReached::Impossible) => break,
                Err(NotReached::Busy) => sleep(Duration::from_millis(me.config().timeout_ms)).await,
                Err(NotReached::TimedOut) if may_be_late => return,
                Err(NotReached::TimedOut) => {
                    let evidence = format!(
                        "{server} does not get the leadership in {} ms without faults",
                        limit.as_millis()
                    );
                    return answers::fail("a handover does not complete", evidence);
                }
            }
        }
    }
}

async fn act(me: &Node, parameters: OperatorParameters, operator: &CheckedOperator, sample: &Sample) {
    let (world, limit) = (Handle::current(), Duration::from_millis(parameters.pause_ms) * 4);
    let chosen =
        |fault: FaultName| me.processes().into_iter().find(|server| fault.active_on(*server).is_some());
    let (favourite, voter) = (chosen(FAVOUR), chosen(RELIANCE));
    let transfers = !parameters.changes_members
        || voter.is_none() && (favourite.is_some() || sample.split(0).range(0, 2) == 0);
    let any = sample.split(1).range(1, me.processes().len() as u64) as u16;
    let (reached, done, not_done) = if transfers {
        let reached =
            operator.transfer_leadership(ServerId(favourite.map_or(any, |server| server.0)), limit).await;
        (reached, "leadership transfers completed", "leadership transfers not completed")
    } else {
        if voter.is_some() {
            let timeout_ms = me.parameters().raft.election_timeout_max_ms;
            sleep(Duration::from_millis(TIMEOUTS_BEFORE_RELIANCE * timeout_ms)).await;
        }
        let pair = voter.map(|voter| [voter.0, any].map(ServerId).into_iter().collect());
        let voters = pair.unwrap_or_else(|| some_servers(me, sample));
        // It commits up to three configurations in turn.
        let reached = operator.change_voters(voters, 3 * limit).await;
        if reached.is_ok() && voters.len() == 1 {
            world.count("changes to one voter completed", 1);
        }
        (reached, "changes of voters completed", "changes of voters not completed")
    };
    world.count(if reached.is_ok() { done } else { not_done }, 1);
}

/// Any servers. A single one is rare, because most defects need a quorum of several.
fn some_servers(me: &Node, sample: &Sample) -> Members {
    let mut servers = me.processes();
    let (size, all) = (sample.split(2), servers.len() as u64);
    let count = if all == 1 || size.split(0).chance(125_000) { 1 } else { size.range(2, all) };
    let mut chosen = Members::NONE;
    for nth in 0..count {
        let at = sample.split(3 + nth).range(0, servers.len() as u64 - 1) as usize;
        chosen = chosen.or(Members::one(ServerId(servers.remove(at).0)));
    }
    chosen
}
