//! Clients that promise nothing after a call that is cancelled or has failed.

use std::fmt::Debug;

use sim_calls::{Object, Pipe};

/// A client that is discarded after such a call.
pub struct Session<T> {
    client: Option<T>,
    may_fail: bool,
}

impl<T> Session<T> {
    pub fn new(client: T) -> Self {
        Self { client: Some(client), may_fail: true }
    }

    /// Makes another client of this one, as a handshake does.
    pub async fn open<U, E: Debug>(self, open: impl AsyncFnOnce(T) -> Result<U, E>) -> Session<U> {
        let Self { client, may_fail } = self;
        Session { client: Some(open(client.unwrap()).await.unwrap()), may_fail }
    }

    /// Returns `None` if the client is already discarded.
    pub async fn call<R, E: Debug>(
        &mut self,
        call: impl AsyncFnOnce(&mut T) -> Result<R, E>,
    ) -> Option<Result<R, E>> {
        let mut client = self.client.take()?;
        let result = call(&mut client).await;
        if result.is_ok() {
            self.client = Some(client);
        }
        Some(self.judge(result))
    }

    /// Makes a call that consumes the client.
    pub async fn end<R, E: Debug>(
        mut self,
        call: impl AsyncFnOnce(T) -> Result<R, E>,
    ) -> Option<Result<R, E>> {
        let result = call(self.client.take()?).await;
        Some(self.judge(result))
    }

    fn judge<R, E: Debug>(&self, result: Result<R, E>) -> Result<R, E> {
        if self.may_fail { result } else { Ok(result.expect("an error on an intact pipe")) }
    }
}

/// Returns a pipe to a task that runs `peer`. In some sequences the pipe cannot break, and then no call may fail.
pub fn connect<F>(object: &mut Object, peer: impl FnOnce(Pipe) -> F) -> Session<Pipe>
where
    F: Future<Output: Send> + Send + 'static,
{
    let (near, far) = object.pipe("near", "peer");
    tokio::spawn(peer(far));
    let may_fail = object.choose("pipe can break", [true, false]);
    Session { client: Some(if may_fail { near } else { near.unbreakable() }), may_fail }
}
