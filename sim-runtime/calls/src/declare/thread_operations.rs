//! The operations of a kind of handle that threads can share.
//!
//! Only handles and the closures of operations pass between threads. A future stays on the thread that has made it, so it needs no bound.
#![allow(
    clippy::await_holding_lock,
    reason = "the lock of a slot stands for the call's borrow of its handle"
)]

use std::any::Any;
use std::fmt::Debug;
use std::pin::{Pin, pin};
use std::sync::{Arc, RwLock};

use super::call::Call;
use super::operations::{CLONE, HAS_TYPE, Operations};
use crate::panics::result_of;

/// The value of a handle under `multi_thread`. Nobody waits for its lock: a step that cannot have it is not possible.
pub(crate) type ThreadSlot = Arc<RwLock<Option<Box<dyn Any + Send + Sync>>>>;

/// Moves the value of a handle into a new slot. It knows the type of its kind.
pub(crate) type Share = fn(Box<dyn Any>) -> ThreadSlot;

/// Its output is the `Debug` text of the result, or at its first poll `None` if the handle is gone or in use.
pub(crate) type ThreadFuture = Pin<Box<dyn Future<Output = Option<String>>>>;

pub(crate) type StartOnThread = Arc<dyn Fn(ThreadSlot, Call) -> ThreadFuture + Send + Sync>;

/// The same as [`Operations`], for calls that can overlap on threads. It comes from [`Operations::on_threads`].
pub struct ThreadOperations<'a, T>(Operations<'a, T>);

impl<'a, T: Send + Sync + 'static> Operations<'a, T> {
    /// Lets other threads use the handles of this kind, and run the operations that follow.
    ///
    /// Under `#[sim_tokio::test(flavor = "multi_thread")]`, each kind needs this before its operations. Their calls then overlap, which
    /// finds races within a poll. In any other test, it changes nothing.
    ///
    /// ```
    /// # use sim_calls::Object;
    /// async fn channel(object: &mut Object) {
    ///     let (tx, rx) = tokio::sync::mpsc::channel(1);
    ///     object.handle("tx", tx).on_threads().cloned().op("send", async |tx, call| tx.send(call.token()).await);
    ///     object.handle("rx", rx).on_threads().op_mut("recv", async |rx, _| rx.recv().await);
    /// }
    /// ```
    ///
    /// The handles and the closures must be `Send` and `Sync`. Futures, guards and results need not be.
    ///
    /// ```compile_fail,E0277
    /// # fn declare(object: &mut sim_calls::Object) {
    /// let calls = std::rc::Rc::new(std::cell::Cell::new(0));
    /// object.handle("it", ()).on_threads().op("count", async move |(), _| calls.set(calls.get() + 1));
    /// # }
    /// ```
    pub fn on_threads(self) -> ThreadOperations<'a, T> {
        let share: Share = |value| Arc::new(RwLock::new(Some(value.downcast::<T>().expect(HAS_TYPE))));
        self.object.shared.kinds.borrow_mut()[self.kind].description.share = Some(share);
        ThreadOperations(self)
    }
}

impl<'a, T: Send + Sync + 'static> ThreadOperations<'a, T> {
    /// See [`Operations::op`].
    #[track_caller]
    pub fn op<R: Debug>(
        self,
        name: &'static str,
        operation: impl AsyncFn(&T, Call) -> R + Send + Sync + 'static,
    ) -> Self {
        let operation = Arc::new(operation);
        let start = start_shared(operation.clone());
        Self::with_start(self.0.op(name, async move |handle, call| operation(handle, call).await), start)
    }

    /// See [`Operations::op_mut`].
    #[track_caller]
    pub fn op_mut<R: Debug>(
        self,
        name: &'static str,
        operation: impl AsyncFn(&mut T, Call) -> R + Send + Sync + 'static,
    ) -> Self {
        let operation = Arc::new(operation);
        let of_threads = operation.clone();
        let start = Arc::new(move |slot: ThreadSlot, call| -> ThreadFuture {
            let operation = of_threads.clone();
            Box::pin(async move {
                let mut value = slot.try_write().ok()?;
                let handle = value.as_mut()?.downcast_mut().expect(HAS_TYPE);
                Some(result_of(pin!(async { format!("{:?}", operation(handle, call).await) })).await)
            })
        });
        Self::with_start(self.0.op_mut(name, async move |handle, call| operation(handle, call).await), start)
    }

    /// See [`Operations::op_once`].
    #[track_caller]
    pub fn op_once<R: Debug>(
        self,
        name: &'static str,
        operation: impl AsyncFn(T, Call) -> R + Send + Sync + 'static,
    ) -> Self {
        let operation = Arc::new(operation);
        let of_threads = operation.clone();
        let start = Arc::new(move |slot: ThreadSlot, call| -> ThreadFuture {
            let operation = of_threads.clone();
            Box::pin(async move {
                let handle = slot.try_write().ok()?.take()?.downcast().expect(HAS_TYPE);
                Some(result_of(pin!(async { format!("{:?}", operation(*handle, call).await) })).await)
            })
        });
        Self::with_start(self.0.op_once(name, async move |handle, call| operation(handle, call).await), start)
    }

    /// See [`Operations::cloned`].
    #[track_caller]
    pub fn cloned(self) -> Self
    where
        T: Clone,
    {
        let kind_name = self.0.kind_name;
        self.op(CLONE, async move |handle, call| call.keep(kind_name, handle.clone()))
    }

    /// See [`Operations::must_end`].
    pub fn must_end(self) -> Self {
        Self(self.0.must_end())
    }

    /// See [`Operations::not_cancel_safe`].
    pub fn not_cancel_safe(self) -> Self {
        Self(self.0.not_cancel_safe())
    }

    /// See [`Operations::flushes`].
    pub fn flushes(self) -> Self {
        Self(self.0.flushes())
    }

    /// See [`Operations::receives`].
    pub fn receives(self) -> Self {
        Self(self.0.receives())
    }

    /// See [`Operations::check`].
    #[track_caller]
    pub fn check(self, name: &'static str, holds: impl AsyncFn(&T) -> bool + Send + Sync + 'static) -> Self {
        Self(self.op(name, async move |handle, _| holds(handle).await).0.last_as_check())
    }

    /// `start` belongs to the last of the `operations`.
    fn with_start(operations: Operations<'a, T>, start: StartOnThread) -> Self {
        operations.object.operations.last_mut().expect("it was just added").start_on_thread = Some(start);
        Self(operations)
    }
}

fn start_shared<T: 'static, R: Debug>(
    operation: Arc<impl AsyncFn(&T, Call) -> R + Send + Sync + 'static>,
) -> StartOnThread {
    Arc::new(move |slot, call| {
        let operation = operation.clone();
        Box::pin(async move {
            let value = slot.try_read().ok()?;
            let handle = value.as_ref()?.downcast_ref().expect(HAS_TYPE);
            Some(result_of(pin!(async { format!("{:?}", operation(handle, call).await) })).await)
        })
    })
}
