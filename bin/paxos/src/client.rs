//! Clients: send one request after another, and try the servers in turn until one replies.

use std::io;

use sim_runtime::rng::rng_named;
use sim_runtime::time::{Duration, Instant, sleep};
use sim_runtime::{NodeId, assert_sometimes_greater_than};

use crate::Node;
use crate::message::{Mailbox, Message, Role};
use crate::terms::Command;

/// The client on the node `me`.
///
/// # Cancel safety
/// Not cancel safe: dropping the future stops the client. Its pending command may still be chosen.
pub async fn run(me: Node) -> io::Result<()> {
    let mailbox = Mailbox::of(Role::Client, me.id).await?;
    let (servers, mut chance) = (me.processes(), rng_named("client", 0));
    let attempt = Duration::from_millis(me.parameters().attempt_ms);
    let mut server = *chance.pick(&servers);
    for number in me.operations() {
        let command = Command { client: me.id.0, number };
        tracing::info!(value = %command, "requested");
        let mut tries = 1;
        while !is_done(&mailbox, server, command, attempt).await? {
            server = *chance.pick(&servers);
            tries += 1;
        }
        assert_sometimes_greater_than!(tries, 5, "tries of a request");
        tracing::info!(value = %command, "acknowledged");
        sleep(Duration::from_micros(chance.below(me.parameters().think_us + 1))).await;
    }
    Ok(())
}

/// Sends a request once and waits for the reply.
async fn is_done(mailbox: &Mailbox, server: NodeId, command: Command, attempt: Duration) -> io::Result<bool> {
    mailbox.send(Role::Proposer, &[server], &Message::Request(command))?;
    let give_up = Instant::now() + attempt;
    while let Some((message, _)) = mailbox.receive_until(give_up).await? {
        if message == Message::Done(command) {
            return Ok(true);
        }
    }
    Ok(false)
}
