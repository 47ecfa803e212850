//! What a user writes, and the same without its types.

use std::any::Any;
use std::fmt::{self, Debug};
use std::hash::Hash;
use std::marker::PhantomData;
use std::panic::Location;
use std::path::Path;
use std::sync::Arc;

use futures::future::LocalBoxFuture;
use sim_calls::Call;
use sim_calls::parts::{StoreSearch, check_operation};
use sim_io::fs::DiskConfig;
use sim_runner::testing;

use super::Result;
use super::contents::{Contents, Item};
use super::program::Notes;
use super::raft::Driver;
use super::tester::Tester;

/// What a call survives once it has returned, together with all calls before it.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub enum Survives {
    /// Any crash may lose it, as one loses a write to a buffer.
    Nothing,
    /// The end of the process, as a write to a file does.
    Kill,
    /// Also a power loss, as a synced write does.
    PowerLoss,
}

/// The crash test of a store of the type `S`. See [the module](super) for an example.
#[must_use = "a test does nothing until `run` is called"]
pub struct Store<S> {
    pub(super) declaration: Declaration,
    search: StoreSearch,
    store_type: PhantomData<fn(S)>,
}

/// A store within its node.
pub(super) struct Opened {
    pub(super) store: Box<dyn Any>,
    /// Only the operations of a Raft's log use these two.
    pub(super) driver: Driver,
    pub(super) notes: Notes,
}

pub(super) const HAS_TYPE: &str = "`open` has made a store of this type";

type Open = dyn Fn(&'static Path) -> LocalBoxFuture<'static, Result<Box<dyn Any>>> + Send + Sync;
type Read = dyn for<'a> Fn(&'a mut Opened) -> LocalBoxFuture<'a, Result<Contents>> + Send + Sync;
type Start = dyn for<'a> Fn(&'a mut Opened, Call) -> LocalBoxFuture<'a, Result> + Send + Sync;
type Close = dyn Fn(Box<dyn Any>) -> LocalBoxFuture<'static, Result> + Send + Sync;

pub(super) struct Operation {
    pub(super) name: &'static str,
    /// `None` for one of ours.
    pub(super) place: Option<&'static Location<'static>>,
    pub(super) survives: Survives,
    pub(super) is_atomic: bool,
    /// How often seeds call it, in relation to the others.
    pub(super) weight: usize,
    pub(super) start: Box<Start>,
}

pub(super) struct Declaration {
    pub(super) open: Box<Open>,
    pub(super) read: Box<Read>,
    pub(super) operations: Vec<Operation>,
    pub(super) close: Option<(Survives, Box<Close>)>,
    /// For the log of a Raft, which a model judges.
    pub(super) first_index: Option<u64>,
    pub(super) disk: DiskConfig,
    pub(super) has_disk_errors: bool,
}

impl Declaration {
    pub(super) fn operation(&self, name: &str) -> Option<&Operation> {
        self.operations.iter().find(|operation| operation.name == name)
    }

    pub(super) fn promise_of_close(&self) -> Survives {
        self.close.as_ref().map_or(Survives::Nothing, |close| close.0)
    }

    /// A store that promises nothing about a power loss need not even open after one.
    pub(super) fn strongest_promise(&self) -> Survives {
        self.operations.iter().map(|operation| operation.survives).fold(self.promise_of_close(), Ord::max)
    }

    fn check(&self) -> Result<(), String> {
        for (index, Operation { name, .. }) in self.operations.iter().enumerate() {
            check_operation(name).map_err(|alarm| alarm.evidence)?;
            if self.operations[..index].iter().any(|earlier| earlier.name == *name) {
                return Err(format!("the store has two operations with the name `{name}`"));
            }
        }
        if self.operations.is_empty() {
            return Err("the store has no operation: expected at least one `.op(..)`".to_owned());
        }
        Ok(())
    }
}

impl<S: 'static> Store<S> {
    /// Declares a store.
    ///
    /// `open` creates it in an empty folder, and recovers it from that folder after a crash. `contents` reads all its items, such as
    /// records or pairs of key and value. They must follow from the calls alone: sort them, and leave out times and random ids.
    #[track_caller]
    pub fn new<T: Hash + Debug>(
        open: impl AsyncFn(&Path) -> Result<S> + Send + Sync + 'static,
        contents: impl AsyncFn(&mut S) -> Result<Vec<T>> + Send + Sync + 'static,
    ) -> Self {
        let contents = Arc::new(contents);
        Self::with_read(
            open,
            Box::new(move |opened| {
                let contents = contents.clone();
                Box::pin(async move {
                    let items = contents(opened.store.downcast_mut().expect(HAS_TYPE)).await?;
                    Ok(Contents::Items(items.iter().map(Item::of).collect()))
                })
            }),
        )
    }

    #[track_caller]
    pub(super) fn with_read(
        open: impl AsyncFn(&Path) -> Result<S> + Send + Sync + 'static,
        read: Box<Read>,
    ) -> Self {
        let open = Arc::new(open);
        let declaration = Declaration {
            open: Box::new(move |folder| {
                let open = open.clone();
                Box::pin(async move { Ok(Box::new(open(folder).await?) as Box<dyn Any>) })
            }),
            read,
            operations: Vec::new(),
            close: None,
            first_index: None,
            disk: DiskConfig { journalled: true, ..DiskConfig::default() },
            has_disk_errors: false,
        };
        let search =
            StoreSearch { known: Vec::new(), stories: Vec::new(), seeds: None, place: Location::caller() };
        Self { declaration, search, store_type: PhantomData }
    }

    /// Adds an operation, whose arguments come from [`Call::bytes`], [`Call::text`] and [`Call::choose`]. An error fails the test.
    ///
    /// Seeds call the first operation most often, so let it be one that adds an item.
    #[track_caller]
    pub fn op<R>(
        mut self,
        name: &'static str,
        survives: Survives,
        operation: impl AsyncFn(&mut S, Call) -> Result<R> + Send + Sync + 'static,
    ) -> Self {
        let operation = Arc::new(operation);
        let operations = &mut self.declaration.operations;
        operations.push(Operation {
            name,
            place: Some(Location::caller()),
            survives,
            is_atomic: true,
            weight: if operations.is_empty() { 3 } else { 2 },
            start: Box::new(move |opened, call| {
                let operation = operation.clone();
                Box::pin(async move {
                    operation(opened.store.downcast_mut().expect(HAS_TYPE), call).await.map(drop)
                })
            }),
        });
        self
    }

    /// Says that a crash may leave the operation before this half done, as with a checkpoint that removes several files.
    ///
    /// The store must then still have each item that it has both before and after the call, and no item that it has at neither time.
    /// After a recovery, such a call may also remove more or fewer items than without the crash, unless it only adds items then.
    ///
    /// # Panics
    /// If no operation comes before it.
    #[track_caller]
    pub fn not_atomic(mut self) -> Self {
        self.declaration.operations.last_mut().expect("`not_atomic` must follow an `op`").is_atomic = false;
        self
    }

    /// Sets how the store is closed, and what all calls survive afterwards. By default it is dropped, which promises nothing.
    pub fn close<R>(
        mut self,
        survives: Survives,
        close: impl AsyncFn(S) -> Result<R> + Send + Sync + 'static,
    ) -> Self {
        let close = Arc::new(close);
        let start = move |store: Box<dyn Any>| -> LocalBoxFuture<'static, Result> {
            let close = close.clone();
            Box::pin(async move { close(*store.downcast().expect(HAS_TYPE)).await.map(drop) })
        };
        self.declaration.close = Some((survives, Box::new(start)));
        self
    }

    /// Uses a disk that promises only what POSIX does, in place of one like ext4. A new name then needs a sync of its folder.
    pub fn posix(mut self) -> Self {
        self.declaration.disk.journalled = false;
        self
    }

    /// Also lets single writes and syncs fail with `EIO`. A call that then fails promises nothing, and its store is opened again.
    pub fn failing_disk(mut self) -> Self {
        self.declaration.has_disk_errors = true;
        self
    }

    /// Runs this number of seeds. By default, seeds are run until they have done a fixed amount of work.
    pub fn seeds(mut self, count: u64) -> Self {
        self.search.seeds = Some(count);
        self
    }

    /// Accepts the failures whose kind or rule contains `pattern`. The test then only warns of them, and searches for others.
    pub fn known_failure(mut self, pattern: &str) -> Self {
        self.search.known.push(pattern.to_owned());
        self
    }

    /// Runs the steps of `story`, as a report has printed them, in place of generated ones. It fails also for a known failure.
    ///
    /// Each crash is tried at all points of the step before it. Each call adds one story.
    pub fn replay(mut self, story: &str) -> Self {
        self.search.stories.push(story.to_owned());
        self
    }

    /// Runs the test, and prints which crash points it has tried.
    ///
    /// If the store turns out to need a process, the test function starts again from its beginning.
    ///
    /// # Panics
    /// With the report, if the store fails or cannot be judged. Also outside a `fn` with [`#[sim_tokio::test]`](macro@crate::test).
    pub fn run(self) {
        testing::valid(self.declaration.check());
        let mut tester = Tester::new(Arc::new(self.declaration), &self.search);
        self.search.run(&mut tester, Tester::finish);
    }
}

impl<S> Debug for Store<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("search", &self.search).finish_non_exhaustive()
    }
}
