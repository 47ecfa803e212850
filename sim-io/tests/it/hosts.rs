//! What a program sees of the simulated machine on every host. `tests/ports/windows` runs these tests under wine.
#![expect(clippy::disallowed_types, reason = "the order of a `HashSet` is tested")]

use std::collections::HashSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use sim_io::net::TcpStream;
use sim_io::simulation::Simulation;
use sim_io::{fs, time};
use sim_runner::determinism::{CauseKind, Perturbation};
use sim_runner::isolation::isolated;
use sim_runtime::{Options, Owner, World};

/// The result of `body` on a node, and the digest of its run.
fn run<T: Send + 'static>(seed: u64, body: impl AsyncFnOnce() -> T + Send + 'static) -> (T, u64) {
    isolated(|_| {
        let mut world = World::new(seed, Options::default());
        let handle = world.handle();
        let node = handle.add_node("n1", std::future::pending::<()>);
        handle.boot(node);

        let task = handle.spawn_on(Owner { node, incarnation: 1 }, "body", 0, async { body().await });
        let result = world.run(task).expect("the run ends").expect("the body ends");
        (result, world.report().digest())
    })
}

#[sim_io::test(seeds = 2)]
async fn a_second_folder_exists() {
    fs::create_dir("/a").await.unwrap();
    let error = fs::create_dir("/a").await.unwrap_err();

    assert_eq!(error.kind(), ErrorKind::AlreadyExists);
    assert_eq!(error.to_string(), "File exists (os error 17)");
}

#[sim_io::test(seeds = 2)]
async fn a_closed_port_refuses() {
    assert_eq!(TcpStream::connect("127.0.0.1:81").await.err().unwrap().kind(), ErrorKind::ConnectionRefused);
}

#[test]
fn a_joined_path_gives_the_run_of_a_path_with_slashes() {
    let run_in = |folder: PathBuf| {
        run(1, async move || {
            fs::create_dir_all(&folder).await.unwrap();
            fs::write(folder.join("file"), "text").await.unwrap();
            fs::sync_dir(&folder).await.unwrap();

            assert_eq!(fs::read_to_string("/a/b/file").await.unwrap(), "text");
            fs::read_dir(&folder).await.unwrap()[0].path().display().to_string()
        })
    };
    let joined = run_in(Path::new("/a").join("b"));

    assert_eq!(joined.0, "/a/b/file");
    assert_eq!(joined, run_in("/a/b".into()));
}

#[test]
#[cfg_attr(target_env = "musl", ignore = "needs the guard")]
fn the_order_of_a_hash_set_depends_on_the_seed_alone() {
    let order = |seed| run(seed, async || Vec::from_iter(HashSet::<u64>::from_iter(1..50))).0;

    assert_eq!(order(1), order(1));
    assert_ne!(order(1), order(2));
}

#[test]
#[cfg_attr(target_env = "musl", ignore = "needs the guard")]
fn the_check_of_determinism_names_a_hash_set() {
    let program = async |_| {
        let set: HashSet<u64> = (1..5_000).collect();
        time::sleep(Duration::from_micros(*set.iter().next().unwrap())).await;
    };
    let checked = Simulation::new("order").workloads(1, program).check_determinism([1]);

    let causes = Vec::from_iter(checked.divergences.iter().map(|it| (it.cause.kind, it.perturbation)));
    assert_eq!(causes, [(CauseKind::HashOrder, Perturbation::HashKeys)], "{checked}");
}
