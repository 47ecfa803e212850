//! Devices: simulated networks and disks.
//!
//! ```text
//!   device ──DeviceApi::at──► timer ──its time has come──► Device::fire
//! ```
//!
//! The executor calls a device directly, without a task. It also tells every device of nodes that start and stop.
//!
//! Invariants: a world has one instance of a device, created at first use; the runtime never calls a device from within
//! another call of that device.

use std::any::{Any, TypeId};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::task::Waker;

use serde::{Deserialize, Serialize};

use crate::condition::{Condition, ConditionKey, Sample};
use crate::details::Passage;
use crate::handle::Handle;
use crate::node::{NodeId, Owner};
use crate::timer::{TimerAction, TimerKey};
use crate::trace::{Down, Payload};

/// Which device: the index of its place in the world. sim-io uses 0 to 3, 8, 10 to 12 and 14, and sim-process 9 and 13; programs can use 4 to 7.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct DeviceId(pub u8);

/// How many devices a world has room for.
pub(crate) const DEVICES: usize = 15;

/// Counters of events by name. A counter of 0 is kept: "enabled, 0 occurrences".
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Coverage(BTreeMap<String, u64>);

impl Coverage {
    /// Adds `n` to the counter `name`.
    pub fn add(&mut self, name: &str, n: u64) {
        match self.0.get_mut(name) {
            Some(count) => *count += n,
            None => {
                self.0.insert(name.to_owned(), n);
            }
        }
    }

    /// The counter `name`, 0 when it was never touched.
    pub fn get(&self, name: &str) -> u64 {
        self.0.get(name).copied().unwrap_or(0)
    }

    /// All counters by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, u64)> {
        self.0.iter().map(|(name, count)| (name.as_str(), *count))
    }

    /// Adds the counters of another run.
    pub fn merge(&mut self, other: &Self) {
        other.iter().for_each(|(name, count)| self.add(name, count));
    }
}

/// Something that lives beside the tasks and acts in virtual time.
pub trait Device: Any + Sized {
    /// Its place in the world.
    const ID: DeviceId;

    /// A fresh one for a fresh world.
    fn new(world: &Handle) -> Self;

    /// The moment that was asked for with `token` has come.
    fn fire(&self, world: &Handle, token: u64);

    /// A node was booted.
    fn node_up(&self, world: &Handle, node: NodeId) {
        let _ = (world, node);
    }

    /// A node went down; its tasks are gone already.
    fn node_down(&self, world: &Handle, node: NodeId, how: Down, fault: u64) {
        let _ = (world, node, how, fault);
    }

    /// A machine stands still from now on, or goes on. One that goes down meanwhile is not said to go on.
    fn node_frozen(&self, world: &Handle, node: NodeId, frozen: bool) {
        let _ = (world, node, frozen);
    }

    /// Adds what happened to the run's coverage.
    fn coverage(&self, into: &mut Coverage) {
        let _ = into;
    }

    /// Lines and notes about its pending work, for the report of a stuck run. Each passage begins on a new line.
    fn describe(&self) -> Vec<Passage> {
        Vec::new()
    }

    /// Lets go of everything that could hold a task or a handle; the world ends.
    fn clear(&self) {}
}

/// What devices need of a running world, beside the methods of [`Handle`].
pub trait DeviceApi {
    /// Calls [`Device::fire`] with `token` at `deadline_ns` (now, when that is past).
    fn at(&self, deadline_ns: u64, device: DeviceId, token: u64) -> TimerKey;

    /// Cancels a timer. Returns false if it has fired or was cancelled before.
    fn cancel(&self, key: TimerKey) -> bool;

    /// Whether an incarnation is alive. A device asks before it acts for one.
    fn is_live(&self, owner: Owner) -> bool;

    /// Appends a record on behalf of `owner`.
    fn emit_for<P: Payload>(&self, owner: Owner, payload: P);

    /// Wakes the task or future of `waker`.
    fn wake(&self, waker: Waker);

    /// Notes that the current task waits for `reason`, for the report of a stuck run. `waker` ends the wait.
    fn note_wait(&self, waker: &Waker, reason: &'static str);

    /// Reads a condition at `key` now.
    fn sample(&self, condition: Condition, key: u64) -> Sample;

    /// Reads a condition at `key` in the bucket of `at_ns`.
    fn sample_at(&self, condition: Condition, key: u64, at_ns: u64) -> Sample;

    /// Reads a condition at `key` that does not change with time.
    fn sample_fixed(&self, condition: Condition, key: u64) -> Sample;

    /// Prepares reads of a condition at `key` by [`DeviceApi::sample_key`].
    fn condition_key(&self, condition: Condition, key: u64) -> ConditionKey;

    /// Reads a condition in the bucket number `bucket`, which contains `at_ns`.
    fn sample_key(&self, row: ConditionKey, bucket: u64, at_ns: u64) -> Sample;
}

impl DeviceApi for Handle {
    fn at(&self, deadline_ns: u64, device: DeviceId, token: u64) -> TimerKey {
        let deadline_ns = deadline_ns.max(self.now_ns());
        self.core.executor.borrow_mut().timers.insert(deadline_ns, TimerAction::CallDevice(device, token))
    }

    #[inline(never)]
    fn cancel(&self, key: TimerKey) -> bool {
        let action = self.core.executor.borrow_mut().timers.cancel(key);
        action.is_some()
    }

    #[inline]
    fn is_live(&self, owner: Owner) -> bool {
        self.core.alive.get() == owner.bits() || self.core.executor.borrow().is_live(owner)
    }

    #[inline]
    fn emit_for<P: Payload>(&self, owner: Owner, payload: P) {
        self.push_record(owner, None, payload);
    }

    #[inline]
    fn wake(&self, waker: Waker) {
        self.core.nested_waits.forget(&waker);
        waker.wake();
    }

    #[inline]
    fn note_wait(&self, waker: &Waker, reason: &'static str) {
        self.core.note_wait(waker, reason);
    }

    #[inline]
    fn sample(&self, condition: Condition, key: u64) -> Sample {
        self.core.conditions.read(condition, key, self.now_ns())
    }

    #[inline]
    fn sample_at(&self, condition: Condition, key: u64, at_ns: u64) -> Sample {
        self.core.conditions.read(condition, key, at_ns)
    }

    #[inline]
    fn sample_fixed(&self, condition: Condition, key: u64) -> Sample {
        self.core.conditions.read_fixed(condition, key, self.now_ns())
    }

    fn condition_key(&self, condition: Condition, key: u64) -> ConditionKey {
        self.core.conditions.key(condition, key)
    }

    #[inline]
    fn sample_key(&self, row: ConditionKey, bucket: u64, at_ns: u64) -> Sample {
        self.core.conditions.read_key(row, bucket, at_ns)
    }
}

/// The object-safe side of [`Device`].
pub(crate) trait AnyDevice: Any {
    fn fire(&self, world: &Handle, token: u64);
    fn node_up(&self, world: &Handle, node: NodeId);
    fn node_down(&self, world: &Handle, node: NodeId, how: Down, fault: u64);
    fn node_frozen(&self, world: &Handle, node: NodeId, frozen: bool);
    fn coverage(&self, into: &mut Coverage);
    fn describe(&self) -> Vec<Passage>;
    fn clear(&self);
}

impl<D: Device> AnyDevice for D {
    fn fire(&self, world: &Handle, token: u64) {
        Device::fire(self, world, token);
    }
    fn node_up(&self, world: &Handle, node: NodeId) {
        Device::node_up(self, world, node);
    }
    fn node_down(&self, world: &Handle, node: NodeId, how: Down, fault: u64) {
        Device::node_down(self, world, node, how, fault);
    }
    fn node_frozen(&self, world: &Handle, node: NodeId, frozen: bool) {
        Device::node_frozen(self, world, node, frozen);
    }
    fn coverage(&self, into: &mut Coverage) {
        Device::coverage(self, into);
    }
    fn describe(&self) -> Vec<Passage> {
        Device::describe(self)
    }
    fn clear(&self) {
        Device::clear(self);
    }
}

impl Handle {
    /// The world's device of type `D`, created at first use.
    ///
    /// # Panics
    /// If another type of device has the same id, and in a program that runs for real.
    pub fn device<D: Device>(&self) -> Rc<D> {
        let slot = &self.core.devices[usize::from(D::ID.0)];
        let (_, device) = slot.get_or_init(|| {
            self.assert_simulated(std::any::type_name::<D>());
            (TypeId::of::<D>(), Rc::new(D::new(self)))
        });
        let device: Rc<dyn Any> = device.clone();
        device.downcast().expect("a device id belongs to one type")
    }

    pub(crate) fn devices(&self) -> impl Iterator<Item = &Rc<dyn AnyDevice>> {
        self.core.devices.iter().filter_map(|slot| slot.get().map(|(_, device)| device))
    }

    #[inline]
    pub(crate) fn fire_device(&self, id: DeviceId, token: u64) {
        if let Some((_, device)) = self.core.devices[usize::from(id.0)].get() {
            device.fire(self, token);
        }
    }
}
