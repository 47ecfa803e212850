//! The body of a test with the surroundings that it has under `#[tokio::test]`, and a record of what it does in this process's runs.

use std::collections::BTreeSet;
use std::future::{pending, poll_fn};
use std::io::{self, Write};
use std::panic::{AssertUnwindSafe, Location, catch_unwind};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::{env, thread};

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use serde::{Deserialize, Serialize};
use sim_io::runtime::event::share_events;
use sim_io::runtime::guest;
use sim_io::runtime::words::panic_message;
use sim_process::test_environment::{Attempts, TestEnvironment};
use sim_runner::should_panic;
use tokio::task::LocalSet;
use tracing::Span;

use super::{Settings, folders, searches};
use crate::native;

/// Makes the future of a test, whose output is its error.
pub(super) type Main = Arc<dyn Fn() -> LocalBoxFuture<'static, Option<String>> + Send + Sync>;

/// With `flavor = "local"`, every task can call `spawn_local`, as in tokio's `LocalRuntime`. Our oldest tokio has no stable one.
pub(super) fn future_of(main: &Main, settings: &Settings) -> LocalBoxFuture<'static, Option<String>> {
    let main = main();
    if !settings.flavor.is_some_and(|flavor| flavor.is_local) {
        return main;
    }
    Box::pin(async {
        let tasks = LocalSet::new();
        let _entered = tasks.enter();
        tasks.run_until(main).await
    })
}

pub(super) struct Body {
    main: Main,
    pub(super) settings: Settings,
    /// The line of the test.
    pub(super) place: &'static Location<'static>,
    pub(super) environment: Arc<TestEnvironment>,
    /// An attribute below ours, such as `#[traced_test]`, enters its span on the thread of the test.
    span: Span,
    /// The text that `#[should_panic]` expects, or an empty one.
    expected_panic: &'static str,
    record: Mutex<Record>,
}

/// A fork sends it to the test. Its paths are only shown, and need not be exact.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Record {
    lacks_server: bool,
    lacking_files: Vec<PathBuf>,
    copied_files: BTreeSet<PathBuf>,
    searches: searches::Lines,
}

impl Record {
    /// Adds that of a later run.
    pub(super) fn add(&mut self, other: Self) {
        self.lacks_server |= other.lacks_server;
        self.copied_files.extend(other.copied_files);
        self.searches.extend(other.searches);
        if !other.lacking_files.is_empty() {
            self.lacking_files = other.lacking_files;
        }
    }
}

impl Body {
    /// On the thread of the test.
    pub(super) fn new(main: Main, settings: Settings, place: &'static Location<'static>) -> Arc<Self> {
        share_events();

        let working_folder = env::current_dir().unwrap_or_else(|_| settings.package_folder.into());
        let environment = TestEnvironment {
            folders: folders::of_test(&settings, &working_folder),
            working_folder,
            executables: folders::of_test_executables(),
            thread_name: thread::current().name().unwrap_or("main").to_owned(),
        };
        Arc::new(Self {
            main,
            settings,
            place,
            environment: Arc::new(environment),
            span: Span::current(),
            expected_panic: should_panic::expected().unwrap_or_default(),
            record: Mutex::default(),
        })
    }

    /// Runs it within a runtime, and tells its run how it has ended. Returns only if it has passed.
    pub(super) async fn in_node(self: Arc<Self>) {
        // The span stays entered while other tasks run, as it does around tokio's `block_on`.
        let _entered = self.span.enter();
        let mut main = future_of(&self.main, &self.settings);

        let poll = |cx: &mut Context<'_>| {
            let poll = native::poll_body(cx, |cx| catch_unwind(AssertUnwindSafe(|| main.poll_unpin(cx))));
            poll.map_or_else(|panic| Poll::Ready(Err(panic)), |poll| poll.map(Ok))
        };
        let result = poll_fn(poll).await;

        // An unfinished line would otherwise appear in the next run.
        let _ = io::stdout().flush();
        match result {
            Ok(None) => return guest::note_pass(),
            Ok(Some(error)) => guest::end_with_error(&error),
            Err(panic) => self.end_with_panic(panic_message(&*panic)),
        }
        pending().await
    }

    /// A panic is reported as such only if it has the expected text.
    fn end_with_panic(&self, message: &str) {
        let expected = self.expected_panic;
        if message.contains(expected) {
            guest::end_with_panic(message);
        } else {
            guest::end_with_error(&format!("the panic {message:?}: expected {expected:?}"));
        }
    }

    /// After each run in a node.
    pub(super) fn note_attempts(&self, attempts: Attempts) {
        let as_text = |path: PathBuf| PathBuf::from(&*path.to_string_lossy());
        self.record().add(Record {
            lacks_server: attempts.lacks_server,
            lacking_files: attempts.lacking_files.into_iter().map(as_text).collect(),
            copied_files: attempts.copied_files.into_iter().map(as_text).collect(),
            searches: searches::Lines::new(),
        });
    }

    /// After a run of `seed`, whose searches have left these `lines`.
    pub(super) fn note_searches(&self, seed: u64, lines: String) {
        if !lines.is_empty() {
            self.record().searches.insert(seed, lines);
        }
    }

    /// Those since the previous call. Each fork sends the whole record back, so they must not stay there.
    pub(super) fn take_searches(&self) -> searches::Lines {
        std::mem::take(&mut self.record().searches)
    }

    /// Whether any run has found no server or host name that the real machine may have.
    pub(super) fn lacks_server(&self) -> bool {
        self.record().lacks_server
    }

    /// The real files that the latest such run has looked for in vain.
    pub(super) fn lacking_files(&self) -> Vec<PathBuf> {
        self.record().lacking_files.clone()
    }

    /// The real files outside its folders whose copies any run has used. A folder is left out if a file in it is listed.
    pub(super) fn copied_files(&self) -> Vec<PathBuf> {
        let mut files = Vec::from_iter(self.record().copied_files.iter().rev().cloned());
        files.dedup_by(|outer, inner| inner.starts_with(outer));
        files.reverse();
        files
    }

    pub(super) fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
