//! The Redis of this machine as a node: an executable that knows nothing of the simulator.
#![expect(clippy::disallowed_methods, reason = "the client uses std as programs do")]

use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::thread;
use std::time::Duration;

use sim_io::simulation::Simulation;
use sim_io::{FaultKind, PlanConfig};
use sim_process::{Container, Process, exec, process};
use sim_runner::scenario::Scenario;
use test_needs::needs;
use test_support::quick_or_full;

const PATIENCE: Duration = Duration::from_millis(500);

/// Sends a command and returns the answer: `None` for a value that is not there.
fn ask(command: &str) -> io::Result<Option<String>> {
    let mut stream = TcpStream::connect_timeout(&"10.0.0.1:6379".parse().expect("an address"), PATIENCE)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(format!("{command}\r\n").as_bytes())?;
    let (mut stream, mut line) = (BufReader::new(stream), String::new());
    stream.read_line(&mut line)?;
    match line.trim_end().split_at_checked(1) {
        Some(("+", answer)) => Ok(Some(answer.to_owned())),
        Some(("$", "-1")) => Ok(None),
        Some(("$", len)) => {
            let mut value = vec![0; len.parse().map_err(io::Error::other)?];
            stream.read_exact(&mut value)?;
            String::from_utf8(value).map(Some).map_err(io::Error::other)
        }
        _ => Err(io::Error::new(ErrorKind::InvalidData, line)),
    }
}

fn ask_until_answered(command: &str) -> Option<String> {
    loop {
        match ask(command) {
            Ok(answer) => return answer,
            Err(error) => {
                tracing::info!(command, %error, "tries again");
                thread::sleep(PATIENCE / 10);
            }
        }
    }
}

/// Stores values for as long as there are faults, and looks whether they are still there.
fn client(name: u16) {
    const VALUES: u32 = 60;
    for value in 0..VALUES {
        ask_until_answered(&format!("SET {name}-{value} {value}"));
        thread::sleep(PATIENCE / 5);
    }
    for value in 0..VALUES {
        let found = ask_until_answered(&format!("GET {name}-{value}"));
        assert_eq!(found, Some(value.to_string()), "an acknowledged value");
    }
}

/// A Redis that stores each value before it acknowledges it.
fn redis() -> Process {
    let options = "--protected-mode no --appendonly yes --appendfsync always --save";
    exec(
        Command::new("redis-server")
            .args(options.split(' '))
            .arg("")
            .env("PATH", "/usr/local/bin:/usr/bin:/bin"),
    )
}

fn cache(faults: PlanConfig) -> Simulation {
    Simulation::new("redis")
        .processes(1, |_| redis())
        .workloads(2, |me| process(move || client(me.id.0)))
        .faults(faults)
}

#[needs(redis)]
#[sim_io::test]
fn acknowledged_values_survive_kills() {
    let mut faults = PlanConfig::all();
    faults.kinds.remove(&FaultKind::PowerOff);
    let simulation = cache(faults);
    for seed in 1..=quick_or_full(3, 40) {
        assert_eq!(simulation.run_seed(seed).findings.first(), None, "seed {seed}");
    }
    let [first, again] = [(); 2].map(|()| simulation.run_seed(1).digest());
    assert_eq!(first, again, "the digests of two runs of a seed");
}

/// Redis 7 makes a folder for its log and does not sync the one that this is in, so that a power loss may leave nothing of the log.
/// If the folder is there and synced before Redis starts, acknowledged values stay.
#[needs(redis)]
#[sim_io::test]
#[should_panic(expected = "an acknowledged value")]
fn a_power_loss_can_take_acknowledged_values() -> Simulation {
    cache(PlanConfig::all())
}

/// Here the folder comes with the image, so no power loss takes it.
#[needs(redis)]
#[cfg(supported)]
#[sim_io::test]
fn a_redis_from_an_image_keeps_acknowledged_values() {
    let mut draft = crate::images::Draft::new();
    draft.add_programs(&["/usr/bin/redis-server"]);
    for folder in ["/data", "/data/appendonlydir"] {
        draft.tree.folder(folder, sim_images::Metadata::new(0o777)).unwrap();
    }
    let (image, _cache) =
        draft.finish(&serde_json::json!({"Entrypoint": ["redis-server"], "WorkingDir": "/data"}));
    let redis = Container::new(&image)
        .command("--protected-mode no --appendonly yes --appendfsync always".split(' '));
    let simulation = Simulation::new("redis")
        .processes(1, move |_| redis.run())
        .workloads(1, |me| process(move || client(me.id.0)))
        .faults(PlanConfig::all());
    for seed in 1..=quick_or_full(2, 40) {
        assert_eq!(simulation.run_seed(seed).findings.first(), None, "seed {seed}");
    }
}
