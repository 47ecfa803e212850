//! The types that a declaration uses. A handle must be `Send`, and also `Sync` if it has an operation on `&T`.

use std::fmt::Debug;
use std::ops::{Deref, DerefMut};
use std::sync::LazyLock;

use calls::ThreadOperations;

static WITHOUT: LazyLock<Vec<String>> = LazyLock::new(|| crate::list("WITHOUT"));

/// A `Mutex` would do, but its operations would take switches away from those of the object.
struct Handle<T>(T);

// SAFETY: only `op` shares a `&T` between threads, and it requires `T: Sync`. Checks run one at a time, after the parallel steps.
unsafe impl<T: Send> Sync for Handle<T> {}

#[repr(transparent)]
pub struct Object(calls::Object);

impl Object {
    pub(crate) fn of(object: &mut calls::Object) -> &mut Self {
        // SAFETY: `Self` is transparent.
        unsafe { &mut *(&raw mut *object).cast() }
    }

    pub fn handle<T: Send + 'static>(&mut self, name: &'static str, value: T) -> Operations<'_, T> {
        Operations { declared: self.0.handle(name, Handle(value)).on_threads(), kind: name, has_last: false }
    }

    pub fn kind<T: Send + 'static>(&mut self, name: &'static str) -> Operations<'_, T> {
        Operations { declared: self.0.kind(name).on_threads(), kind: name, has_last: false }
    }
}

impl Deref for Object {
    type Target = calls::Object;

    fn deref(&self) -> &calls::Object {
        &self.0
    }
}

impl DerefMut for Object {
    fn deref_mut(&mut self) -> &mut calls::Object {
        &mut self.0
    }
}

pub struct Call(calls::Call);

impl Call {
    pub fn keep<T: Send + 'static>(&self, name: &'static str, value: T) {
        self.0.keep(name, Handle(value));
    }
}

impl Deref for Call {
    type Target = calls::Call;

    fn deref(&self) -> &calls::Call {
        &self.0
    }
}

pub struct Operations<'a, T> {
    declared: ThreadOperations<'a, Handle<T>>,
    kind: &'static str,
    /// The latest operation was not left out.
    has_last: bool,
}

impl<T: Send + 'static> Operations<'_, T> {
    #[track_caller]
    pub fn op<R: Debug>(
        mut self,
        name: &'static str,
        operation: impl AsyncFn(&T, Call) -> R + Send + Sync + 'static,
    ) -> Self
    where
        T: Sync,
    {
        if self.admit(name) {
            self.declared = self.declared.op(name, async move |it, call| operation(&it.0, Call(call)).await);
        }
        self
    }

    #[track_caller]
    pub fn op_mut<R: Debug>(
        mut self,
        name: &'static str,
        operation: impl AsyncFn(&mut T, Call) -> R + Send + Sync + 'static,
    ) -> Self {
        if self.admit(name) {
            self.declared =
                self.declared.op_mut(name, async move |it, call| operation(&mut it.0, Call(call)).await);
        }
        self
    }

    #[track_caller]
    pub fn op_once<R: Debug>(
        mut self,
        name: &'static str,
        operation: impl AsyncFn(T, Call) -> R + Send + Sync + 'static,
    ) -> Self {
        if self.admit(name) {
            self.declared =
                self.declared.op_once(name, async move |it, call| operation(it.0, Call(call)).await);
        }
        self
    }

    #[track_caller]
    pub fn cloned(self) -> Self
    where
        T: Clone + Sync,
    {
        let kind = self.kind;
        self.op("clone", async move |handle, call| call.keep(kind, handle.clone()))
    }

    pub fn must_end(mut self) -> Self {
        if self.has_last {
            self.declared = self.declared.must_end();
        }
        self
    }

    #[track_caller]
    pub fn check(
        mut self,
        name: &'static str,
        holds: impl AsyncFn(&T) -> bool + Send + Sync + 'static,
    ) -> Self {
        if self.admit(name) {
            self.declared = self.declared.check(name, async move |it| holds(&it.0).await);
        }
        self
    }

    fn admit(&mut self, name: &str) -> bool {
        let is_named = |entry: &String| entry == name || entry.split_once('.') == Some((self.kind, name));
        self.has_last = !WITHOUT.iter().any(is_named);
        self.has_last
    }
}
