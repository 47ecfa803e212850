//! The operations of a kind of handle.
#![allow(
    clippy::await_holding_refcell_ref,
    reason = "the borrow of a slot stands for the call's borrow of its handle"
)]

use std::fmt::Debug;
use std::marker::PhantomData;
use std::panic::Location;
use std::pin::{Pin, pin};
use std::rc::Rc;

use super::call::Call;
use super::object::Object;
use super::shared::{Slot, check_name};
use super::thread_operations::StartOnThread;
use crate::alarm::Alarm;
use crate::counts::Calls;
use crate::panics::result_of;

pub(crate) const CLONE: &str = "clone";

pub(super) const HAS_TYPE: &str = "a kind has one type, and a call starts only on a handle that is there";

/// Its output is the `Debug` text of the result.
pub(crate) type CallFuture = Pin<Box<dyn Future<Output = String>>>;

/// How a call uses its handle.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Access {
    Shared,
    Exclusive,
    Consuming,
}

#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Role {
    MayWait,
    MustEnd,
    /// No step calls it.
    Check,
}

pub(crate) struct Operation {
    /// Its index in [`super::shared::Shared::kinds`].
    pub(crate) kind: usize,
    pub(crate) kind_name: &'static str,
    pub(crate) name: &'static str,
    pub(crate) place: &'static Location<'static>,
    pub(crate) access: Access,
    pub(crate) role: Role,
    pub(crate) may_be_cancelled: bool,
    pub(crate) flushes: bool,
    pub(crate) receives: bool,
    pub(crate) start: Box<dyn Fn(Slot, Call) -> CallFuture>,
    pub(crate) start_on_thread: Option<StartOnThread>,
    pub(crate) calls: Calls,
}

/// Adds operations to the handles of one kind, whose type is `T`.
///
/// An operation is an async closure, also if it never waits. Stories show its `name`, its line and its result.
pub struct Operations<'a, T> {
    pub(super) object: &'a mut Object,
    pub(super) kind: usize,
    pub(super) kind_name: &'static str,
    handle_type: PhantomData<fn(T)>,
}

impl<'a, T: 'static> Operations<'a, T> {
    pub(super) fn new(object: &'a mut Object, kind: usize, kind_name: &'static str) -> Self {
        Self { object, kind, kind_name, handle_type: PhantomData }
    }

    /// Adds an operation on `&T`. Several such calls can be open on one handle.
    #[track_caller]
    pub fn op<R: Debug>(self, name: &'static str, operation: impl AsyncFn(&T, Call) -> R + 'static) -> Self {
        let operation = Rc::new(operation);
        let start = move |slot: Slot, call| -> CallFuture {
            let operation = operation.clone();
            Box::pin(async move {
                let value = slot.borrow();
                let handle = value.as_ref().and_then(|value| value.downcast_ref()).expect(HAS_TYPE);
                result_of(pin!(async { format!("{:?}", operation(handle, call).await) })).await
            })
        };
        self.add(name, Access::Shared, Box::new(start))
    }

    /// Adds an operation on `&mut T`. While such a call is open, its handle has no other.
    #[track_caller]
    pub fn op_mut<R: Debug>(
        self,
        name: &'static str,
        operation: impl AsyncFn(&mut T, Call) -> R + 'static,
    ) -> Self {
        let operation = Rc::new(operation);
        let start = move |slot: Slot, call| -> CallFuture {
            let operation = operation.clone();
            Box::pin(async move {
                let mut value = slot.borrow_mut();
                let handle = value.as_mut().and_then(|value| value.downcast_mut()).expect(HAS_TYPE);
                result_of(pin!(async { format!("{:?}", operation(handle, call).await) })).await
            })
        };
        self.add(name, Access::Exclusive, Box::new(start))
    }

    /// Adds an operation that consumes its handle.
    #[track_caller]
    pub fn op_once<R: Debug>(
        self,
        name: &'static str,
        operation: impl AsyncFn(T, Call) -> R + 'static,
    ) -> Self {
        let operation = Rc::new(operation);
        let start = move |slot: Slot, call| -> CallFuture {
            let operation = operation.clone();
            let handle = slot.take().and_then(|value| value.downcast().ok()).expect(HAS_TYPE);
            Box::pin(async move {
                result_of(pin!(async { format!("{:?}", operation(*handle, call).await) })).await
            })
        };
        self.add(name, Access::Consuming, Box::new(start))
    }

    /// Adds the operation `clone`, which makes another handle of this kind.
    #[track_caller]
    pub fn cloned(self) -> Self
    where
        T: Clone,
    {
        let kind_name = self.kind_name;
        self.op(CLONE, async move |handle, call| call.keep(kind_name, handle.clone()))
    }

    /// Says that each call of the operation before this ends, once all guards are released and the object is at rest.
    ///
    /// That holds for `lock` or for a request to an actor, but not for `recv`, which may wait for a message that nobody sends.
    pub fn must_end(self) -> Self {
        self.mark_last("must_end", |last| last.role = Role::MustEnd)
    }

    /// Keeps steps and oracles from cancelling a call of the operation before this, such as `read_exact`. The end still drops it.
    pub fn not_cancel_safe(self) -> Self {
        self.mark_last("not_cancel_safe", |last| last.may_be_cancelled = false)
    }

    /// Says that a success of the operation before this flushes the messages of its call, and those that its handle has sent before.
    ///
    /// In a kind with such an operation, only flushed messages [must arrive](Object::require_delivery). In others, all that are sent must.
    pub fn flushes(self) -> Self {
        self.mark_last("flushes", |last| last.flushes = true)
    }

    /// Says that the operation before this receives messages. The [oracle of delivery](Object::require_delivery) calls it for those
    /// that are missing. Mark all such operations, or none: the oracle then knows only those that have received one in the sequence.
    pub fn receives(self) -> Self {
        self.mark_last("receives", |last| last.receives = true)
    }

    fn mark_last(self, method: &str, mark: fn(&mut Operation)) -> Self {
        match self.object.operations.last_mut() {
            Some(last) if last.kind == self.kind && last.role != Role::Check && last.name != CLONE => {
                mark(last)
            }
            _ => Alarm::invalid(format!(
                "`{method}` follows no operation of `{}` that can wait",
                self.kind_name
            ))
            .raise(),
        }
        self
    }

    /// Adds a check, which must return `true` for each handle of this kind, once all guards are released and the object is at rest.
    ///
    /// Calls that wait for ever are still open then. A handle that such a call uses with `&mut T` is not checked.
    #[track_caller]
    pub fn check(self, name: &'static str, holds: impl AsyncFn(&T) -> bool + 'static) -> Self {
        self.op(name, async move |handle, _| holds(handle).await).last_as_check()
    }

    pub(super) fn last_as_check(self) -> Self {
        self.object.operations.last_mut().expect("it was just added").role = Role::Check;
        self
    }

    #[track_caller]
    fn add(self, name: &'static str, access: Access, start: Box<dyn Fn(Slot, Call) -> CallFuture>) -> Self {
        let Self { kind, kind_name, .. } = self;
        let place = Location::caller();
        let calls = Calls::default();
        self.object.add(Operation {
            kind,
            kind_name,
            name,
            place,
            access,
            role: Role::MayWait,
            may_be_cancelled: true,
            flushes: false,
            receives: false,
            start,
            start_on_thread: None,
            calls,
        });
        self
    }
}

impl Object {
    fn add(&mut self, new: Operation) {
        if self.shared.checks_names {
            check_name(new.name, "(/");
            if self.operations.iter().any(|old| old.kind == new.kind && old.name == new.name) {
                Alarm::invalid(format!(
                    "`{}` has two operations with the name `{}`",
                    new.kind_name, new.name
                ))
                .raise();
            }
        }
        self.operations.push(new);
    }
}
