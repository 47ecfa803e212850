//! `check_determinism` blames a line of the program, whatever the cause and wherever it takes effect.
#![cfg(all(target_os = "linux", target_env = "gnu"))]

mod causes;

use futures::AsyncReadExt;
use sim_io::net::{TcpListener, UdpSocket};
use sim_io::simulation::{Node, Outcome, Simulation};
use sim_runner::determinism::{Cause, CauseKind, Checked};
use sim_runtime::NodeId;
use sim_runtime::schedule::Schedule;

/// Takes what the clients send.
async fn server(me: Node) {
    let (datagrams, streams) = (UdpSocket::bind(me.address(7)).await, TcpListener::bind(me.address(8)).await);
    let (datagrams, streams) = (datagrams.expect("a free port"), streams.expect("a free port"));
    sim_runtime::spawn(async move { while datagrams.recv_from(&mut [0; 1_024]).await.is_ok() {} });
    while let Ok((mut stream, _)) = streams.accept().await {
        // A client that is gone has said all.
        let _ = stream.read_to_end(&mut Vec::new()).await;
    }
}

fn check<F>(client: impl Fn(NodeId) -> F + Send + Sync + 'static) -> Checked
where
    F: Future<Output: Outcome> + 'static,
{
    Simulation::new("blame").processes(1, server).workloads(1, move |me| client(me.id)).check_determinism([1])
}

/// The lines of `causes.rs` that may be blamed for a program.
fn blamed_lines(program: &str) -> Vec<String> {
    let (mut function, mut blamed) = ("", Vec::new());
    for (number, line) in include_str!("causes.rs").lines().enumerate() {
        if let Some(signature) = line.strip_prefix("pub async fn ") {
            function = signature.split('(').next().unwrap_or_default();
        }
        let Some((_, programs)) = line.split_once("// blamed") else { continue };
        if programs.is_empty() && function == program || programs.contains(program) {
            blamed.push(format!("tests/tests/blame/causes.rs:{}", number + 1));
        }
    }
    blamed
}

#[track_caller]
fn assert_blamed(program: &str, kind: CauseKind, checked: &Checked) {
    println!("{checked}");
    let Some(first) = checked.divergences.first() else { panic!("nothing was found: {checked}") };
    let Cause { kind: found, place, .. } = &first.cause;
    let blamed = blamed_lines(program);
    assert!(*found == kind && blamed.contains(place), "{found:?} in {place}, not in {blamed:?}");
}

/// The order of wakes decides nothing where the seed orders the tasks.
#[test]
fn hash_map_of_senders() {
    let simulation = Simulation::new("blame").workloads(1, |me| causes::hash_map_of_senders(me.id));
    let checked = simulation.configure(|config| config.schedule = Schedule::Fifo).check_determinism([1]);
    assert_blamed("hash_map_of_senders", CauseKind::HashOrder, &checked);
}

macro_rules! causes {
    ($($cause:ident: $kind:ident;)*) => {
        $(
            #[test]
            fn $cause() {
                assert_blamed(stringify!($cause), CauseKind::$kind, &check(causes::$cause));
            }
        )*
    };
}

causes! {
    hash_map_to_datagrams: HashOrder;
    hash_set_to_stream: HashOrder;
    hash_map_to_file: HashOrder;
    hash_map_to_event: HashOrder;
    second_hash_map: HashOrder;
    hash_as_value: HashOrder;
    instant_in_module: MonotonicClock;
    system_time: WallClock;
    jitter: Entropy;
    own_generator: Entropy;
    map_by_address: AddressOrder;
    address_as_id: Address;
    static_counter: SurvivingState;
    static_counter_beside_file: SurvivingState;
    static_backoff: SurvivingState;
    global_list: SurvivingState;
    variable_that_is_set: Environment;
    variable_that_is_not_set: Environment;
    variable_in_static: Environment;
    one_variable_of_several: Environment;
    all_variables: Environment;
    processors: Processors;
    process_id: ProcessId;
    thread_id: SurvivingState;
    thread_that_computes: Thread;
    thread_that_wakes: Thread;
    select: Select;
    real_file: File;
    working_directory: Folder;
}

/// Nothing of the program runs when its result is noted: the map is blamed.
#[test]
fn returned_error() {
    assert_blamed("returned_error", CauseKind::HashOrder, &check(causes::returned_error));
}

/// Nothing of the program runs, and no host call was made: the task is named, and the line that gave it to the simulation.
#[test]
fn returned_count() {
    let checked = check(causes::returned_count);
    let cause = &checked.divergences[0].cause;
    let is_named =
        cause.place.starts_with("task main of n2 (incarnation 1), spawned at tests/tests/blame/main.rs:");
    assert!(is_named && cause.kind == CauseKind::SurvivingState, "{checked}");
}
