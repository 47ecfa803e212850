//! The body of a test with the surroundings that it has under `#[tokio::test]`, and a record of what it does in this process's runs.

use std::collections::BTreeSet;
use std::future::{pending, poll_fn};
use std::io::{self, Write};
use std::panic::{self, AssertUnwindSafe, Location, catch_unwind};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError};
use std::task::{Context, Poll};
use std::{env, thread};

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use serde::{Deserialize, Serialize};
use sim_io::runtime::event::share_events;
use sim_io::runtime::external::end_run_undecided;
use sim_io::runtime::guest;
use sim_io::runtime::verdict::{Failure, UNFIT_MACHINE};
use sim_io::runtime::words::panic_message;
use sim_process::test_environment::{Attempts, TestEnvironment};
use sim_runner::should_panic;
use tokio::runtime::Handle;
use tokio::task::LocalSet;
use tracing::Span;

use super::stage::Conduct;
use super::{Settings, folders};
use crate::native;

/// Makes the future of a test, whose output is its error.
pub(super) type Main = Arc<dyn Fn() -> LocalBoxFuture<'static, Option<String>> + Send + Sync>;

/// Parts of the messages with which tokio panics without a runtime.
pub(super) const WITHOUT_RUNTIME: [&str; 2] = ["the context of a Tokio", "outside the Tokio runtime"];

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
    conduct: Conduct,
    lacking_files: Vec<PathBuf>,
    copied_files: BTreeSet<PathBuf>,
}

impl Record {
    /// Adds that of a later run.
    pub(super) fn add(&mut self, other: Self) {
        let Conduct { uses_runtime, calls_sim_io, attempts_write, lacks_server } = other.conduct;
        self.conduct.uses_runtime |= uses_runtime;
        self.conduct.calls_sim_io |= calls_sim_io;
        self.conduct.attempts_write |= attempts_write;
        self.conduct.lacks_server |= lacks_server;

        self.copied_files.extend(other.copied_files);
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
        let mut main = self.future();
        native::watch_use_of_runtime();

        let poll = |cx: &mut Context<'_>| {
            let poll = native::poll_body(cx, |cx| self.poll(&mut main, cx));
            if Handle::current().metrics().num_alive_tasks() > 0 {
                native::note_use_of_runtime();
            }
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

    /// Runs it as a task of our executor. With `only_folder`, it can write nowhere else.
    pub(super) async fn without_runtime(self: Arc<Self>, only_folder: Option<PathBuf>) -> Option<String> {
        // Each run has a thread of its own, so the test can still write its reports and its code coverage.
        if let Some(Err(lack)) = only_folder.as_deref().map(native::confine) {
            end_run_undecided(UNFIT_MACHINE, format!("a body beside a real server needs {lack}"));
            return pending().await;
        }

        // `tokio::select!` needs no runtime.
        native::seed_this_thread();
        self.watch_for_missing_runtime();

        let _entered = self.span.enter();
        let mut main = self.future();
        poll_fn(|cx| self.poll(&mut main, cx).unwrap_or_else(|panic| panic::resume_unwind(panic))).await
    }

    /// The body may catch such a panic, and take it for the one that it expects.
    fn watch_for_missing_runtime(self: &Arc<Self>) {
        static HOOK: Once = Once::new();
        HOOK.call_once(|| {
            let body = self.clone();
            let of_simulation = panic::take_hook();
            panic::set_hook(Box::new(move |info| {
                if WITHOUT_RUNTIME.iter().any(|words| panic_message(info.payload()).contains(words)) {
                    body.note_use_of_runtime();
                }
                of_simulation(info);
            }));
        });
    }

    fn future(&self) -> LocalBoxFuture<'static, Option<String>> {
        future_of(&self.main, &self.settings)
    }

    fn poll(
        &self,
        main: &mut LocalBoxFuture<'_, Option<String>>,
        cx: &mut Context<'_>,
    ) -> thread::Result<Poll<Option<String>>> {
        let (result, calls_sim_io) =
            guest::needs_world(|| catch_unwind(AssertUnwindSafe(|| main.poll_unpin(cx))));
        if calls_sim_io {
            self.record().conduct.calls_sim_io = true;
        }
        result
    }

    pub(super) fn note_use_of_runtime(&self) {
        self.record().conduct.uses_runtime = true;
    }

    /// After each run in a node.
    pub(super) fn note_attempts(&self, attempts: Attempts) {
        let as_text = |path: PathBuf| PathBuf::from(&*path.to_string_lossy());
        let Attempts { has_written: attempts_write, lacks_server, .. } = attempts;
        self.record().add(Record {
            conduct: Conduct { attempts_write, lacks_server, ..Conduct::default() },
            lacking_files: attempts.lacking_files.into_iter().map(as_text).collect(),
            copied_files: attempts.copied_files.into_iter().map(as_text).collect(),
        });
    }

    /// A node process has its own copy of this record, but there each call of `sim-io` panics.
    pub(super) fn note_failure(&self, failure: &Failure) {
        self.record().conduct.calls_sim_io |= failure.evidence.contains(guest::NO_WORLD);
    }

    pub(super) fn conduct(&self) -> Conduct {
        self.record().conduct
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
