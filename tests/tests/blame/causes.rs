//! Nondeterministic programs, as users write them by mistake. The line that `check_determinism` blames ends in
//! `// blamed`; outside the program, in `// blamed in PROGRAM`.
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::disallowed_macros,
    reason = "they are wrong"
)]

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{BuildHasher, DefaultHasher, Hash, Hasher, RandomState};
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{LazyLock, Mutex};
use std::time::Duration;

use futures::channel::oneshot;
use futures::{AsyncWriteExt, FutureExt};
use rand::RngExt;
use sim_io::fs::File;
use sim_io::net::{TcpStream, UdpSocket, addr_of};
use sim_runtime::NodeId;
use sim_runtime::time::sleep;

const SERVER: NodeId = NodeId(1);

async fn send(bytes: &[u8]) {
    let socket = UdpSocket::bind("0.0.0.0:0".parse::<std::net::SocketAddr>().expect("an address")).await;
    let sent = socket.expect("a free port").send_to(bytes, addr_of(SERVER, 7)).await; // blamed in static_counter, hash_as_value
    sent.expect("it is sent");
}

pub async fn hash_map_to_datagrams(_: NodeId) {
    let socket = UdpSocket::bind(addr_of(NodeId(2), 9)).await.expect("a free port");
    let votes: HashMap<u8, &str> = (0..8).map(|voter| (voter, "yes")).collect();
    for voter in votes.keys() {
        socket.send_to(&[*voter], addr_of(SERVER, 7)).await.expect("it is sent"); // blamed
    }
}

pub async fn hash_set_to_stream(_: NodeId) {
    let mut stream = TcpStream::connect(addr_of(SERVER, 8)).await.expect("the server listens");
    let members: HashSet<u8> = (0..8).collect();
    let frame: Vec<u8> = members.into_iter().collect();
    stream.write_all(&frame).await.expect("the server reads"); // blamed
}

pub async fn hash_map_to_file(_: NodeId) {
    let index: HashMap<String, u8> = (0..8).map(|n| (format!("key {n}"), n)).collect();
    let text: Vec<&str> = index.keys().map(String::as_str).collect();
    let mut file = File::create("/index").await.expect("there is room");
    file.write_all(text.join(",").as_bytes()).await.expect("there is room"); // blamed
}

pub async fn hash_map_to_event(_: NodeId) {
    let sessions: HashMap<u64, u64> = (0..8).map(|n| (n, n * n)).collect();
    for (session, size) in &sessions {
        tracing::info!(session, size, "session"); // blamed
    }
}

/// The first map of the run is only asked.
pub async fn second_hash_map(_: NodeId) {
    let limits: HashMap<&str, u64> = [("sessions", 8)].into();
    let sessions: HashSet<u64> = (0..limits["sessions"]).collect();
    let oldest = sessions.iter().next();
    tracing::info!(oldest, "is closed"); // blamed
}

pub async fn hash_map_of_senders(_: NodeId) {
    let (senders, receivers): (HashMap<u8, _>, Vec<_>) = (0..8_u8)
        .map(|n| {
            let (sender, receiver) = oneshot::channel::<()>();
            ((n, sender), receiver)
        })
        .unzip();
    let waiting = receivers.into_iter().map(|receiver| {
        sim_runtime::spawn(async move {
            let _ = receiver.await;
            sleep(Duration::from_millis(1)).await;
        })
    });
    let waiting: Vec<_> = waiting.collect();
    sleep(Duration::from_millis(1)).await;
    for (_, sender) in senders {
        sender.send(()).expect("it waits"); // blamed
    }
    futures::future::join_all(waiting).await;
}

pub async fn hash_as_value(_: NodeId) {
    let shard = RandomState::new().hash_one("key") % 1_000;
    send(&shard.to_le_bytes()).await;
}

mod metrics {
    use std::time::Instant;

    pub struct Stopwatch(Instant);

    impl Stopwatch {
        pub fn start() -> Self {
            Self(Instant::now())
        }

        pub fn micros(&self) -> u128 {
            self.0.elapsed().as_micros() // blamed in instant_in_module
        }
    }
}

pub async fn instant_in_module(_: NodeId) {
    let watch = metrics::Stopwatch::start();
    for _ in 0..20 {
        send(&watch.micros().to_le_bytes()).await;
    }
}

fn timestamp() -> u64 {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH); // blamed in system_time
    since.expect("after 1970").as_secs()
}

pub async fn system_time(_: NodeId) {
    send(&timestamp().to_le_bytes()).await;
}

pub async fn jitter(_: NodeId) {
    let wait = rand::rng().random_range(1..1_000_000); // blamed
    sleep(Duration::from_nanos(wait)).await;
}

pub async fn own_generator(_: NodeId) {
    let mut generator: rand::rngs::SmallRng = rand::make_rng(); // blamed
    send(&generator.random::<u64>().to_le_bytes()).await;
}

pub async fn map_by_address(_: NodeId) {
    let sessions: Vec<Rc<u8>> = (0..20).map(Rc::new).collect();
    let by_address: BTreeMap<usize, &Rc<u8>> = sessions.iter().map(|s| (Rc::as_ptr(s).addr(), s)).collect();
    for session in by_address.values() {
        tracing::info!(id = ***session, "is served"); // blamed
    }
}

pub async fn address_as_id(_: NodeId) {
    let session = Box::new(7_u8);
    tracing::info!("session {:p} opens", session); // blamed
}

pub async fn static_counter(_: NodeId) {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    let id = NEXT.fetch_add(1, Ordering::Relaxed);
    send(&id.to_le_bytes()).await;
}

/// The file reads the same in each run.
pub async fn static_counter_beside_file(_: NodeId) {
    static CALLS: AtomicU64 = AtomicU64::new(1);
    let manifest = std::fs::read_to_string("/proc/version").unwrap_or_default();
    let calls = CALLS.fetch_add(1, Ordering::Relaxed);
    tracing::info!(calls, len = manifest.len(), "called"); // blamed
}

pub async fn static_backoff(_: NodeId) {
    static TRIES: AtomicU64 = AtomicU64::new(1);
    let tries = TRIES.fetch_add(1, Ordering::Relaxed);
    sleep(Duration::from_micros(100 * tries)).await; // blamed
}

pub async fn global_list(_: NodeId) {
    static SEEN: Mutex<Vec<u64>> = Mutex::new(Vec::new());
    let len = {
        let mut seen = SEEN.lock().expect("nobody panics");
        seen.push(1);
        seen.len()
    };
    if len % 2 == 0 {
        tracing::info!("every other time"); // blamed
    }
    sleep(Duration::from_millis(1)).await; // blamed
}

pub async fn variable_that_is_set(_: NodeId) {
    let home = std::env::var("HOME").unwrap_or_default(); // blamed
    tracing::info!(home, "starts");
}

pub async fn variable_that_is_not_set(_: NodeId) {
    let batch = std::env::var("LOCKD_BATCH").ok().and_then(|text| text.parse().ok()).unwrap_or(8_u64); // blamed
    send(&batch.to_le_bytes()).await;
}

/// Read once in a process: only its first run asks.
pub async fn variable_in_static(_: NodeId) {
    static VERBOSE: LazyLock<bool> = LazyLock::new(|| std::env::var_os("LOCKD_VERBOSE").is_some()); // blamed
    if *VERBOSE {
        tracing::info!("verbose");
    }
}

pub async fn one_variable_of_several(_: NodeId) {
    let get = |name: &str| std::env::var(name).ok();
    let _ = (get("LOCKD_A"), get("LOCKD_B"));
    let port = std::env::var("LOCKD_PORT").ok(); // blamed
    let _ = (get("LOCKD_C"), get("LOCKD_D"));
    tracing::info!(?port, "listens");
}

pub async fn all_variables(_: NodeId) {
    let configured = std::env::vars().filter(|(name, _)| name.starts_with("CARGO_")).count();
    tracing::info!(configured, "starts"); // blamed
}

pub async fn processors(_: NodeId) {
    let workers = std::thread::available_parallelism().map_or(1, usize::from); // blamed
    for worker in 0..workers {
        sim_runtime::spawn(async move { tracing::info!(worker, "works") });
    }
    sleep(Duration::from_millis(1)).await;
}

pub async fn process_id(_: NodeId) {
    send(&std::process::id().to_le_bytes()).await; // blamed
}

pub async fn thread_id(_: NodeId) {
    let mut hasher = DefaultHasher::new();
    std::thread::current().id().hash(&mut hasher);
    tracing::info!(id = hasher.finish(), "runs"); // blamed
}

pub async fn thread_that_computes(_: NodeId) {
    let (sender, mut receiver) = oneshot::channel();
    let work = move || {
        std::thread::sleep(Duration::from_millis(10));
        sender.send(())
    };
    std::thread::spawn(work); // blamed
    while receiver.try_recv() == Ok(None) {
        sleep(Duration::from_millis(1)).await;
    }
}

pub async fn thread_that_wakes(_: NodeId) {
    let (sender, mut receiver) = oneshot::channel();
    std::thread::spawn(move || sender.send(())); // blamed
    while futures::poll!(&mut receiver).is_pending() {
        sleep(Duration::from_micros(1)).await;
    }
}

pub async fn select(_: NodeId) {
    for turn in 0..32_u8 {
        let (mut left, mut right) = (std::future::ready(()).fuse(), std::future::ready(()).fuse());
        futures::select! {
            () = left => tracing::info!(turn, "left"), // blamed
            () = right => tracing::info!(turn, "right"), // blamed
        }
    }
}

pub async fn real_file(_: NodeId) {
    let ticks = std::fs::read_to_string("/proc/thread-self/schedstat").expect("Linux has it"); // blamed
    send(ticks.as_bytes()).await;
}

pub async fn working_directory(_: NodeId) {
    let folder = std::env::current_dir().expect("there is one"); // blamed
    send(folder.as_os_str().as_encoded_bytes()).await;
}

pub async fn returned_error(_: NodeId) -> Result<(), String> {
    let members: HashSet<u8> = (0..8).collect(); // blamed
    Err(format!("no leader among {members:?}"))
}

pub async fn returned_count(_: NodeId) -> Result<(), u64> {
    static CALLS: AtomicU64 = AtomicU64::new(1);
    Err(CALLS.fetch_add(1, Ordering::Relaxed))
}
