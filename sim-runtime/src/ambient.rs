//! Simulated answers to host calls: time, random bytes, processors, process id.
//!
//! ```text
//!   HashMap::new, Instant::now, rand ──► libc ──guard──► the run's own streams and virtual clock
//!                                                          └────► a list of the calls, with count and first place
//! ```
//!
//! Third-party code does not ask `sim_runtime` for the time. With the cargo feature `guard`, and where
//! [`GuardSupport::is_active`] holds, it gets the simulation's answers all the same while a task of a world is polled, booted
//! or dropped. Threads, files, sockets and variables have no simulated answer here: they are only named. On Windows, only hash
//! keys and random bytes are answered.
//!
//! | call | in a simulation |
//! |---|---|
//! | `thread::sleep`, `recv_timeout`, `wait_timeout`, `park_timeout` | virtual time moves to the end of the wait |
//! | a loop that reads a clock until it shows a later time | after 10,000 readings in a poll, reading takes time |
//! | `lock`, `recv`, `join` | wait in reality, for other threads |
//! | `exit`, `abort` | the process fails, and names the seed, the node and the line |
//!
//! Nothing else runs while a task blocks, on any node. To end a simulated process, return from its main future.
//!
//! Invariants: random bytes come from streams of the run, so that they enter its draws; answers depend on the run
//! alone. Not here: how calls are intercepted, and which are not (`sim-guard`).

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::sync::Arc;

use rand_core::Rng;
use serde::{Deserialize, Serialize};

#[doc(hidden)]
pub use sim_guard::{ANSWERS_ENTROPY, exempt, real_threads, statics, unwatched};
use sim_guard::{Clock, Variable, Watcher};
pub use sim_guard::{GuardSupport, HostCall};

use crate::handle::Handle;
use crate::node::{NodeId, Owner};
use crate::process_exit;
use crate::rng::{Draws, Stream, hash_bytes, hash_name, mix};
use crate::verdict::Category;
use crate::wait_reasons::describe;
use crate::world::Core;

/// The reaction to a host call of simulated code.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Policy {
    /// Time, random bytes, the number of processors and the process id are the simulation's; the rest is the real
    /// world's.
    #[default]
    Virtualise,
    /// The same, and [`RunReport::host_calls`](crate::verdict::RunReport::host_calls) lists what was used.
    Report,
    /// The same, and the first use is a failure that ends the run when the task that is being polled yields.
    Forbid,
}

/// A host call of a run.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct HostCallUse {
    /// Which.
    pub host_call: HostCall,
    /// The name of the file or variable, if there is one.
    pub what: String,
    /// How often.
    pub count: u64,
    /// On which node first.
    pub node: NodeId,
    /// When first, in global virtual time.
    pub time_ns: u64,
    /// By which task first.
    pub task: String,
    /// From where first. Finding names for it takes its time, and is done when it is printed.
    pub backtrace: Arc<Backtrace>,
}

/// Differences of the host between runs of one timeline that are compared. Numbers are seeds; with 0 nothing differs.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[doc(hidden)]
pub struct HostVariation {
    /// The keys of std's hash maps.
    pub hash_keys: u64,
    /// Other random bytes.
    pub entropy: u64,
    /// The monotonic clock: starts at another time, and moves between readings.
    pub monotonic: u64,
    /// The wall clock, in the same way.
    pub wall: u64,
    /// The number of processors, and the process id.
    pub machine: u64,
    /// Environment variables; without this they are the process's own.
    pub variables: Option<Variables>,
}

/// The opposite of an environment: variables that are set there are missing, all others are `1`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Variables {
    set: BTreeSet<String>,
    /// The only variable that is changed, if it is one.
    only: Option<String>,
}

/// Variables that std reads for itself, and keeps for the rest of the process.
const VARIABLES_OF_STD: [&str; 3] = ["RUST_BACKTRACE", "RUST_LIB_BACKTRACE", "RUST_MIN_STACK"];

impl Variables {
    /// The opposite of the environment of this process.
    pub fn opposite() -> Self {
        let set = env::vars_os().filter_map(|(name, _)| name.into_string().ok()).collect();
        Self { set, only: None }
    }

    /// The same, for one variable only.
    pub fn opposite_of(name: &str) -> Self {
        Self { only: Some(name.to_owned()), ..Self::opposite() }
    }

    fn get(&self, name: &str) -> Option<Variable> {
        if self.only.as_ref().is_some_and(|only| only != name) {
            return None;
        }
        Some(if self.set.contains(name) { Variable::Unset } else { Variable::Set(c"1") })
    }
}

pub(crate) struct Ambient {
    policy: Policy,
    variation: HostVariation,
    /// The run is compared with others of its timeline.
    is_compared: bool,
    uses: RefCell<Vec<HostCallUse>>,
    streams: RefCell<BTreeMap<Owner, Stream>>,
    /// How far the clocks have moved by being read.
    crept_ns: Cell<u64>,
    alarm: Cell<bool>,
}

impl Ambient {
    pub(crate) fn new(policy: Policy, variation: Option<HostVariation>) -> Self {
        let is_compared = variation.is_some();
        // A comparison lists the calls.
        let policy = if is_compared { policy.max(Policy::Report) } else { policy };
        Self {
            policy,
            variation: variation.unwrap_or_default(),
            is_compared,
            uses: RefCell::default(),
            streams: RefCell::default(),
            crept_ns: Cell::new(0),
            alarm: Cell::new(false),
        }
    }

    pub(crate) fn uses(&self) -> Vec<HostCallUse> {
        self.uses.borrow().clone()
    }

    /// Whether a forbidden host call was made.
    #[inline]
    pub(crate) fn has_alarm(&self) -> bool {
        self.alarm.get()
    }

    /// A clock that does not stand between two readings: mostly by less than a microsecond, now and then by
    /// milliseconds.
    fn creep(&self, salt: u64, shift_ns: u64) -> u64 {
        if salt == 0 {
            return 0;
        }
        let crept_ns = self.crept_ns.get();
        let dice = mix(salt, crept_ns);
        let step_ns = if dice.is_multiple_of(4) { dice % 20_000_000 } else { 50 + dice % 1_000 };
        self.crept_ns.set(crept_ns + step_ns);
        shift_ns + crept_ns + step_ns
    }
}

/// What the monotonic clock shows when a node boots: a machine is never 0 ns old, and programs subtract from instants.
const BOOT_NS: u64 = 1_000_000_000_000;

/// Processors of the machine of every node.
const PROCESSORS: usize = 4;

/// By how much clocks of a compared run are ahead: 400 days, 5 hours and a bit.
const SHIFT_NS: u64 = (400 * 24 + 5) * 3_600_000_000_000 + 123_456_789;

static UNVARIED: HostVariation =
    HostVariation { hash_keys: 0, entropy: 0, monotonic: 0, wall: 0, machine: 0, variables: None };

impl Core {
    /// Notes a host call and returns the variation of its answer. Must not fail, whatever is borrowed: the caller
    /// may be anywhere.
    fn note_host_call(&self, host_call: HostCall, what: &[u8]) -> &HostVariation {
        let is_same_in_all_runs =
            self.observer.as_ref().is_some_and(|observer| observer.on_host_call(host_call, what));
        if self.ambient.policy != Policy::Virtualise {
            self.list_host_call(host_call, what);
        }
        if is_same_in_all_runs { &UNVARIED } else { &self.ambient.variation }
    }

    fn list_host_call(&self, host_call: HostCall, what: &[u8]) {
        let Ok(mut uses) = self.ambient.uses.try_borrow_mut() else { return };
        if let Some(known) =
            uses.iter_mut().find(|known| known.host_call == host_call && known.what.as_bytes() == what)
        {
            known.count += 1;
            return;
        }
        let current = self.current.get();
        let task = match (current.task, self.executor.try_borrow().is_ok()) {
            (Some(id), true) => describe(self, id),
            _ => format!("code outside any task, on behalf of {}", current.owner.node),
        };
        uses.push(HostCallUse {
            host_call,
            what: String::from_utf8_lossy(what).into_owned(),
            count: 1,
            node: current.owner.node,
            time_ns: self.now_ns.get(),
            task,
            backtrace: Arc::new(Backtrace::force_capture()),
        });
        self.ambient.alarm.set(self.ambient.policy == Policy::Forbid);
    }

    #[inline]
    pub(crate) fn read_clock_ns(&self, clock: Clock) -> u64 {
        self.note_reading();
        let now_ns = self.now_ns.get();
        let node_clock = self.clock_of_current_node();
        match clock {
            Clock::Monotonic => BOOT_NS.saturating_add(node_clock.local_ns(now_ns)),
            Clock::Wall => node_clock.wall_ns(now_ns),
        }
    }

    fn fill_random(&self, host_call: HostCall, variation: &HostVariation, buffer: &mut [u8]) {
        // Between runs that are compared the bytes may differ, and only what the program makes of them counts.
        let draws = || if self.ambient.is_compared { Draws::default() } else { self.draws.clone() };
        if host_call == HostCall::HashKeys {
            let seed = mix(mix(self.seed, hash_name("ambient hash keys")), variation.hash_keys);
            Stream::new(seed, draws()).fill_bytes(buffer);
            return;
        }
        let owner = self.current.get().owner;
        let fresh = || {
            let key = mix(u64::from(owner.node.0) << 32 | u64::from(owner.incarnation), 0);
            Stream::new(mix(mix(self.seed, hash_name("ambient entropy")), key), draws())
        };
        match self.ambient.streams.try_borrow_mut() {
            Ok(mut streams) => streams.entry(owner).or_insert_with(fresh).fill_bytes(buffer),
            Err(_) => fresh().fill_bytes(buffer),
        }
        if variation.entropy != 0 {
            Stream::new(hash_bytes(variation.entropy, buffer), Draws::default()).fill_bytes(buffer);
        }
    }
}

impl Watcher for Core {
    fn entropy(&self, host_call: HostCall, buffer: &mut [u8]) {
        self.fill_random(host_call, self.note_host_call(host_call, b""), buffer);
    }

    fn clock_ns(&self, clock: Clock) -> u64 {
        let host_call = if clock == Clock::Wall { HostCall::WallClock } else { HostCall::Monotonic };
        let HostVariation { monotonic, wall, .. } = *self.note_host_call(host_call, b"");
        let salt = if clock == Clock::Wall { wall } else { monotonic };
        self.read_clock_ns(clock) + self.ambient.creep(salt, SHIFT_NS)
    }

    fn passed(&self, host_call: HostCall, what: &[u8]) {
        if host_call == HostCall::Thread
            && let Ok(mut starters) = self.blocking.starters_of_threads.try_borrow_mut()
        {
            starters.insert(self.current.get().owner);
        }
        self.note_host_call(host_call, what);
    }

    fn variable(&self, name: &[u8]) -> Option<Variable> {
        let name = str::from_utf8(name).ok().filter(|name| !VARIABLES_OF_STD.contains(name))?;
        self.note_host_call(HostCall::Environment, name.as_bytes()).variables.as_ref()?.get(name)
    }

    fn processors(&self) -> usize {
        match self.note_host_call(HostCall::Processors, b"").machine {
            0 => PROCESSORS,
            // Programs cap the number on either side.
            salt if salt & 2 == 0 => 1,
            _ => 64,
        }
    }

    fn process_id(&self) -> u32 {
        let salt = self.note_host_call(HostCall::ProcessId, b"").machine;
        let Owner { node, incarnation } = self.current.get().owner;
        let dice = mix(u64::from(node.0) << 32 | u64::from(incarnation), salt);
        1_000 + (dice % 30_000) as u32
    }

    fn block(&self, clock: Clock, duration_ns: u64) -> bool {
        self.block_for(clock, duration_ns)
    }

    fn has_threads(&self) -> bool {
        self.blocking.starters_of_threads.try_borrow().is_ok_and(|starters| !starters.is_empty())
    }

    fn ends_process(&self, function: &'static str, is_in_signal_handler: bool) {
        process_exit::end_process(self, function, is_in_signal_handler);
    }
}

#[doc(hidden)]
impl Handle {
    /// Fills `buffer` as the system would with random bytes, for the code that runs now. `host_call` is [`HostCall::HashKeys`] or
    /// [`HostCall::Entropy`]. The bytes depend on the seed alone: checks of determinism do not vary them.
    pub fn fill_with_entropy(&self, host_call: HostCall, buffer: &mut [u8]) {
        // As for calls that are intercepted: what happens here is not the program's.
        sim_guard::unwatched(|| self.core.fill_random(host_call, &UNVARIED, buffer));
    }

    /// A host call was made under [`Policy::Forbid`]: the run ends.
    #[cold]
    pub(crate) fn end_as_forbidden(&self) {
        self.core.ambient.alarm.set(false);
        for used in self.core.ambient.uses() {
            let HostCallUse { host_call, what, task, backtrace, .. } = used;
            let named = if what.is_empty() { String::new() } else { format!(" {what:?}") };
            let evidence =
                format!("{task} made the host call \"{host_call}\"{named}, which is forbidden:\n{backtrace}");
            self.fail(Category::Nondeterministic, "a forbidden host call", host_call.name(), evidence);
        }
        self.core.end();
    }
}
