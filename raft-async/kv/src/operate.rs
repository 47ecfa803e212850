//! Commands for operators: the status of servers, the members, the leader.

use std::io::{self, Write};
use std::time::Duration;

use futures::future::{join_all, select_all};
use raft_async::membership::{Configuration, Members};
use raft_async::operator::{NotReached, Operator};
use raft_async::status::Status;
use raft_async::types::{RoleKind, ServerId};
use sim_io::time::{sleep, timeout};

use crate::args::Patience;
use crate::cluster::Cluster;
use crate::error::Error;

/// Pause before a server that does not lead is asked again.
const PAUSE: Duration = Duration::from_millis(50);

/// Prints one line for each server. Fails if one does not answer.
pub(crate) async fn status(cluster: &Cluster, patience: Patience) -> Result<(), Error> {
    let client = cluster.client();
    let asking = cluster.servers().keys().map(|id| Status::ask(&client, *id, patience.time_limit()));
    let mut silent = Members::NONE;
    for ((id, address), answer) in cluster.servers().iter().zip(join_all(asking).await) {
        let state = match answer {
            Ok(status) if status.id == *id => describe(&status),
            Ok(status) => {
                return Err(Error::Usage(format!("{address} is server {}, not server {id}", status.id)));
            }
            Err(_) => {
                silent = silent.or(Members::one(*id));
                "role=unreachable".to_owned()
            }
        };
        writeln!(io::stdout(), "id={id} address={address} {state}")?;
    }
    match silent.len() {
        0 => Ok(()),
        1 => Err(Error::Failed(format!("no answer from server {silent}"))),
        _ => Err(Error::Failed(format!("no answer from servers {silent}"))),
    }
}

fn describe(status: &Status) -> String {
    let Status { term, compacted, applied, commit, durable, last, .. } = status;
    let role = match status.role {
        RoleKind::Follower => "follower",
        RoleKind::Candidate => "candidate",
        RoleKind::Leader => "leader",
    };
    let leader = status.leader.map_or("none".to_owned(), |id| id.to_string());
    let last_term = status.last_term.map_or("unknown".to_owned(), |term| term.to_string());
    format!(
        "role={role} term={term} leader={leader} last={last} durable={durable} commit={commit} applied={applied} \
         compacted={compacted} last_term={last_term}"
    )
}

/// Prints the members that the leader knows of.
pub(crate) async fn members(cluster: &Cluster, patience: Patience) -> Result<(), Error> {
    let (client, time_limit) = (&cluster.client(), patience.time_limit());
    let when_it_leads = async |id: ServerId| loop {
        match Status::ask(client, id, time_limit).await {
            Ok(status) if status.role == RoleKind::Leader => return status.configuration,
            _ => sleep(PAUSE).await,
        }
    };
    let asking = select_all(cluster.servers().keys().map(|id| Box::pin(when_it_leads(*id))));
    let no_leader = |_| Error::Failed(format!("no leader answered within {time_limit:?}"));
    let (configuration, ..) = timeout(time_limit, asking).await.map_err(no_leader)?;
    for id in configuration.members().iter() {
        let address = cluster.address_of(id).map_or("unknown".to_owned(), |address| address.to_string());
        writeln!(io::stdout(), "id={id} address={address} member={}", kind_of(id, &configuration))?;
    }
    Ok(())
}

fn kind_of(id: ServerId, configuration: &Configuration) -> &'static str {
    match (configuration.voters.contains(id), configuration.next.contains(id)) {
        (true, false) if configuration.is_joint() => "leaving",
        (true, _) => "voter",
        (false, true) => "joining",
        (false, false) => "learner",
    }
}

pub(crate) async fn set_members(cluster: &Cluster, voters: Members, patience: Patience) -> Result<(), Error> {
    for id in voters.iter() {
        cluster.address_of(id)?;
    }
    let operator = Operator::new(&cluster.client()).await?;
    let changed = operator.change_voters(voters, patience.time_limit()).await;
    let impossible = "no majority of these servers answers, or the `--cluster` of the leader lacks one of them\n\
                      help: the voters are unchanged. `status` shows which servers answer. A recovered leader ignores retired servers";
    let unfinished = "`status` shows which servers answer. A new server is a `learner` in `members` until it has the log. \
                      To stop waiting for it, set the former voters";
    changed.map_err(|why| explain(why, impossible, unfinished))
}

pub(crate) async fn transfer(cluster: &Cluster, to: ServerId, patience: Patience) -> Result<(), Error> {
    cluster.address_of(to)?;
    let operator = Operator::new(&cluster.client()).await?;
    let transferred = operator.transfer_leadership(to, patience.time_limit()).await;
    let unfinished = "`status` shows which servers answer, and which of them leads";
    transferred.map_err(|why| explain(why, &format!("server {to} is not a voter"), unfinished))
}

fn explain(why: NotReached, if_impossible: &str, help_if_unfinished: &str) -> Error {
    Error::Failed(match why {
        NotReached::Impossible => if_impossible.to_owned(),
        NotReached::Busy | NotReached::TimedOut => format!("{why}\nhelp: {help_if_unfinished}"),
    })
}
