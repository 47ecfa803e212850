//! The processor time of a seed from an image, beside that of the same programs from this machine.

use std::process::Command;
use std::time::Duration;

use serde_json::json;
use sim_images::Metadata;
use sim_io::Scenario;
use sim_io::simulation::Simulation;
use sim_process::{Container, Process, exec, process};

use super::Draft;

const PROGRAMS: [&str; 3] = ["/bin/sh", "/bin/cat", "/usr/bin/redis-server"];
const ROUNDS: u64 = 30;

/// The time of this process and of its ended children, and the most memory that this process has had.
#[allow(unsafe_code, reason = "getrusage is C's")]
fn usage() -> (Duration, i64) {
    let [own, children] = [libc::RUSAGE_SELF, libc::RUSAGE_CHILDREN].map(|who| {
        // SAFETY: it consists of integers, which the call sets.
        unsafe {
            let mut usage: libc::rusage = std::mem::zeroed();
            libc::getrusage(who, &raw mut usage);
            usage
        }
    });
    let times = [own.ru_utime, own.ru_stime, children.ru_utime, children.ru_stime];
    (
        times.iter().map(|time| Duration::new(time.tv_sec as u64, time.tv_usec as u32 * 1_000)).sum(),
        own.ru_maxrss,
    )
}

/// A server with a client.
fn server(start: impl Fn(&[&str]) -> Process + Send + Sync + 'static) -> Simulation {
    Simulation::new("server")
        .processes(1, move |_| start(&["redis-server", "--protected-mode", "no", "--appendonly", "yes"]))
        .workloads(1, |me| process(move || crate::redis::client(me.id.0)))
}

/// The worst case: nothing but starts of programs.
fn script(start: impl Fn(&[&str]) -> Process + Send + Sync + 'static) -> Simulation {
    let script = "n=0; while [ $n -lt 50 ]; do cat /dev/null; n=$((n + 1)); done";
    Simulation::new("script").workloads(1, move |_| start(&["sh", "-ec", script]))
}

#[sim_io::test]
#[ignore = "a benchmark, for `.ci/long images`"]
fn a_seed_from_an_image_costs_little_more_and_unused_files_nothing() {
    let [(small, _cache), (large, _large_cache)] = [0, 16_384].map(|unused| {
        let mut draft = Draft::new();
        draft.add_programs(&PROGRAMS);
        // Debian's, which the host has too. Without it, the linker searches.
        draft.copy("/etc/ld.so.cache", "/etc/ld.so.cache");
        let contents = draft.cache.store(&mut &vec![1; 64 << 10][..]).unwrap();
        for number in 0..unused {
            draft.tree.stored_file(format!("/usr/bin/{number}"), Metadata::new(0o755), contents).unwrap();
        }
        draft.finish(&json!({"Env": ["PATH=/bin:/usr/bin"]}))
    });
    let on_host = |words: &[&str]| exec(Command::new(words[0]).args(&words[1..]));
    let [in_small, in_large] =
        [small, large].map(|image| move |words: &[&str]| Container::new(&image).exec(words.to_vec()));
    let servers = [server(on_host), server(in_small.clone()), server(in_large.clone())];
    let results = [("server", servers), ("script", [script(on_host), script(in_small), script(in_large)])]
        .map(|(name, simulations)| {
            let mut times = [Duration::ZERO; 3];
            for seed in 0..ROUNDS {
                for (simulation, time) in simulations.iter().zip(&mut times) {
                    let before = usage().0;
                    assert_eq!(simulation.run_seed(seed).findings.first(), None);
                    *time += (usage().0 - before) / ROUNDS as u32;
                }
            }
            let [host, small, large] = times;
            println!("{name}: {host:?} from the host, {small:?} from an image, {large:?} with an unused GiB");
            small * 10 <= host * 12 && large * 10 <= small * 11
        });
    let most_kib = usage().1;
    println!("{most_kib} KiB of memory at most");
    assert!(results == [true; 2] && most_kib < 100 << 10);
}
