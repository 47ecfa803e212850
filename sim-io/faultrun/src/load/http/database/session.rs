//! The client program of a database, as one process on a host that reads statements from its standard input.
//!
//! Invariants: its output is not part of the host's log; an answer belongs to the last call, since a program that misses its time
//! is killed. A session that is dropped closes the input, so that the program leaves its server in the usual way.

use std::cell::{Cell, RefCell};
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use sim_io::select;
use sim_io::sync::Notify;
use sim_io::time::timeout;
use sim_process::Stdin;
use sim_runtime::check::Why;
use sim_runtime::{Handle, Owner, secrets};

use super::value::{Values, parse_line};
use crate::model::cluster::{Hook, Host};
use crate::services::{Services, launch};

/// Longer than any wait for a lock that our statements allow.
const TIME_LIMIT: Duration = Duration::from_secs(60);
/// The last line of each answer.
const END: &[u8] = b"end\n";

/// How a client is given its statements.
#[derive(Copy, Clone)]
pub(super) struct Syntax {
    pub(super) separator: &'static str,
    /// Follows the last statement of a call, and prints [`END`] even after an error.
    pub(super) ending: &'static str,
}

pub(super) struct Client {
    pub(super) product: &'static str,
    pub(super) syntax: Syntax,
    pub(super) program: Hook,
    /// Paths on the host, with the real files that they show.
    pub(super) mounts: Vec<(&'static str, PathBuf)>,
}

#[derive(Default)]
struct Pipes {
    input: RefCell<Option<Stdin>>,
    output: RefCell<Vec<u8>>,
    errors: RefCell<Vec<u8>>,
    has_ended: Cell<bool>,
    is_missing: Cell<bool>,
    changed: Notify,
    kill: Notify,
}

pub(super) struct Session {
    /// As in `PostgreSQL at db`.
    pub(super) title: String,
    syntax: Syntax,
    pipes: Rc<Pipes>,
}

/// The number of sessions in a run so far.
#[derive(Default)]
struct Started(Cell<u64>);

impl Session {
    pub(super) fn start(services: &Services, host: &Host, client: Client) -> Self {
        let Client { product, syntax, program, mounts } = client;
        let world = Handle::current();
        let owner = Owner { node: host.node, incarnation: world.incarnation(host.node) };
        let pipes = Rc::<Pipes>::default();
        let session = Self { title: format!("{product} at {}", host.name), syntax, pipes: pipes.clone() };

        let started = services.run.shared::<Started>();
        let number = started.0.replace(started.0.get() + 1);
        let cluster = services.cluster.clone();
        drop(world.spawn_on(owner, "database client", number, async move {
            let of_output = pipes.clone();
            let of_errors = pipes.clone();
            let process = launch::hook(&cluster, cluster.host(owner.node).expect("it is a host"), &program)
                .on_stderr(move |bytes| of_errors.errors.borrow_mut().extend(bytes))
                .on_stdout(move |bytes| {
                    of_output.output.borrow_mut().extend(bytes);
                    of_output.changed.notify_waiters();
                });
            let mut process = mounts.into_iter().fold(process, |it, (path, real)| it.reads_at(path, real));
            pipes.input.replace(Some(process.piped_stdin()));
            pipes.changed.notify_waiters();

            select! {
                result = process => pipes.is_missing.set(result.is_err_and(|error| error.status().is_none())),
                () = pipes.kill.notified() => {},
            }
            pipes.has_ended.set(true);
            pipes.changed.notify_waiters();
        }));
        session
    }

    /// Whether a call has failed because the host lacks the program.
    pub(super) fn is_missing(&self) -> bool {
        self.pipes.is_missing.get()
    }

    pub(super) async fn query(&self, statement: &str) -> Result<Vec<Values>, Why> {
        self.run(&[statement.to_owned()]).await
    }

    /// Returns the rows of the one query among `statements`. After an error, the later ones may or may not have run.
    pub(super) async fn run(&self, statements: &[String]) -> Result<Vec<Values>, Why> {
        let rows: Option<_> = self.output_of(statements).await?.lines().map(parse_line).collect();
        rows.ok_or_else(|| self.unreadable())
    }

    /// The same, as the client has printed them.
    pub(super) async fn output_of(&self, statements: &[String]) -> Result<String, Why> {
        let pipes = &self.pipes;
        let script = statements.join(self.syntax.separator) + self.syntax.ending;
        let exchange = async {
            self.until(|| pipes.input.borrow().is_some()).await;
            pipes.input.borrow().iter().for_each(|input| input.write(script.as_bytes()));
            self.until(|| pipes.output.borrow().ends_with(END)).await;
        };
        if timeout(TIME_LIMIT, exchange).await.is_err() {
            pipes.has_ended.set(true);
            pipes.kill.notify_waiters();
            return Err(self.error(&format!("no answer within {TIME_LIMIT:?}")));
        }

        let output = pipes.output.take();
        let errors = String::from_utf8_lossy_owned(pipes.errors.take());
        // Clients also print warnings there, and the statement that has failed.
        let is_error =
            |line: &&str| line.split([' ', ':']).take(4).any(|it| it.eq_ignore_ascii_case("error"));
        if let Some(error) = errors.lines().find(is_error) {
            return Err(self.error(error));
        }
        let Some(lines) = output.strip_suffix(END) else {
            return Err(self.error(errors.lines().last().unwrap_or("its client program has ended")));
        };

        Ok(String::from_utf8_lossy(lines).into_owned())
    }

    async fn until(&self, holds: impl Fn() -> bool) {
        while !holds() && !self.pipes.has_ended.get() {
            self.pipes.changed.notified().await;
        }
    }

    pub(super) fn error(&self, text: &str) -> Why {
        const MAX_CHARACTERS: usize = 240;
        let text = String::from_iter(secrets::current().masked(text).chars().take(MAX_CHARACTERS));
        format!("{}: {text}", self.title).into()
    }

    pub(super) fn unreadable(&self) -> Why {
        self.error("the output of its client program has an unexpected form")
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.pipes.input.take();
    }
}
