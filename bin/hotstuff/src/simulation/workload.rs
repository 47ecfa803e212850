//! The commands of a client: reads and writes of two registers, until one has begun after the faults.

use std::io;

use sim_io::checks::Operations;
use sim_io::checks::linearizability::models::kv::{Input, Kv, Output, Value};
use sim_io::runtime::rng_named;
use sim_io::runtime::trace::emit;
use sim_io::time::{Duration, timeout};
use sim_io::{Node, Phase};

use crate::block::{Command, digest};
use crate::client::Client;
use crate::records::Requested;

pub async fn run<P>(me: &Node<P>, client: &Client, think_ms: u16) -> io::Result<()> {
    let history = me.shared::<Operations<Kv>>();
    for number in me.operations() {
        let (mut stream, is_last) = (rng_named("command", number), me.phase() > Phase::Faults);
        let write = stream.chance(500_000).then(|| number * 100 + u64::from(me.workload()));
        let command = Command { client: me.id, number, key: stream.below(2) as u8, write };
        emit(Requested { digest: digest(&command) });
        let input = write.map_or(Input::Get, |value| Input::Put(Value::Register(value)));
        let operation = history.begin(format!("k{}", command.key), input);
        let result = client.submit(command).await?;
        operation.returned(if write.is_some() {
            Output::Written
        } else {
            Output::Value(result.map(Value::Register))
        });
        if is_last {
            break;
        }
        // The end of the faults ends the wait.
        let _ =
            timeout(Duration::from_millis(stream.range(0, think_ms.into())), me.until(Phase::Recovery)).await;
    }
    Ok(())
}
