//! The files of one server of a Raft cluster, as those of a storage engine.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use raft_async::mutant::Mutant;
use raft_async::types::{Key, Op, OpReply, ServerId, SessionId, Value};
use raft_async::{Client, ClientConfig, Config, Halt, Kv, Planted, Sessions, run};
use sim_engines::{Session, Workload, engine_in_simulation};
use sim_io::net::addr_of;
use sim_io::simulation::Simulation;
use sim_runtime::Handle;
use sim_runtime::rng::rng_named;
use sim_runtime::sync::{Either, race};
use test_needs::quick;

const LONG: Duration = Duration::from_secs(60);
const KEYS: u64 = 5;

/// The store has numbers: `k3` becomes 3, and `2-17` becomes 2000017.
const START: u64 = 1_000_000;

fn key_of(text: &str) -> Key {
    Key(text.trim_start_matches('k').parse().expect("a key is `k` and a number"))
}

fn number_of(value: &str) -> u64 {
    let (start, number) = value.split_once('-').expect("a value has two numbers");
    let [start, number] = [start, number].map(|text| text.parse::<u64>().expect("it is a number"));
    start * START + number
}

/// A cluster of one server, and a client that executes the commands.
async fn drive(session: Session, planted: Planted) -> Result<(), Halt> {
    let server = ServerId(1);
    let servers = BTreeMap::from([(server, addr_of(Handle::current().owner().node, 7000))]);
    let config = Config {
        election_timeout_min_ms: 2,
        election_timeout_max_ms: 4,
        heartbeat_ms: 1,
        vote_retransmit_ms: 1,
        snapshot_interval: Some(10),
        planted,
        ..Config::new(server, servers.clone())
    };
    let server = run(config, Sessions::new(Kv::default(), planted));
    match race(server, execute(session, servers)).await {
        Either::Left(halt) => Err(halt),
        Either::Right(never) => match never {},
    }
}

async fn execute(mut session: Session, servers: BTreeMap<ServerId, SocketAddr>) -> ! {
    let client = ClientConfig {
        retry_pause_ms: 1,
        ..ClientConfig::new(SessionId(rng_named("session", 0).below(u64::MAX)), servers)
    };
    let client = Client::open_session(client, LONG).await.expect("the server answers");
    let call = async |op| client.call(op, LONG).await.expect("the server answers");
    loop {
        let line = session.read_line().await;
        let (number, command) = line.split_once(' ').expect("a command has a number");
        match command.split(' ').collect::<Vec<_>>()[..] {
            ["put", _, key, value] => drop(call(Op::Put { key: key_of(key), value: number_of(value) }).await),
            ["delete", _, key] => drop(call(Op::Delete { key: key_of(key) }).await),
            _ => {
                for number in 0..KEYS {
                    let read = call(Op::Get { key: Key(number) }).await;
                    if let OpReply::Value(Some(Value::Register(value))) = read {
                        session.print_line(format!("k{number} {}-{}", value / START, value % START));
                    }
                }
            }
        }
        session.print_line(format!("{number} ok"));
    }
}

fn raft(planted: Planted) -> Simulation<Workload> {
    engine_in_simulation(move |session| drive(session, planted)).draw(|_, config| {
        config.parameters = Workload { keys: KEYS, keys_per_write: 1, longest_value: 1, synced_percent: 100 };
        config.faults.heal_at_ms = 200;
    })
}

#[quick(seeds = 60)]
#[sim_io::test(seeds = 300)]
fn a_server_keeps_what_it_has_acknowledged() -> Simulation<Workload> {
    raft(Planted::NONE)
}

#[sim_io::test(seeds = 300)]
#[should_panic(expected = "refusing to start")]
fn a_server_that_appends_behind_a_torn_record_is_found() -> Simulation<Workload> {
    raft(Planted::one(Mutant::WalNoTailTrim))
}
