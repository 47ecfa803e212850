//! A client: a session in which each operation takes effect at most once. Several operations may be pending.
//!
//! ```text
//!   call ──sequence number──► request to the presumed leader ──► reply with that number ──► call returns
//!          retry, same number ◄── hint at another, timeout ──┘
//! ```
//!
//! "If the client's first choice is not the leader, that server will reject the client's request and supply
//! information about the most recent leader it has heard from. If the leader crashes, client requests will time
//! out; clients then try again with randomly-chosen servers" (§8). Here they try the servers in turn.
//!
//! A client has no task of its own: each waiting call reads replies for all waiting calls.
//!
//! Invariants: a retry carries the number of the first attempt; `ack_below` never passes a call that has not
//! returned.

use crate::connection::{Connection, Reply};
use crate::transport::Transport;
use crate::types::{Op, OpReply, Sequence, ServerId, SessionId};
use crate::wire::{Answer, ClientReply, ClientRequest, Message, SessionAnswer, SessionRequest};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use serde::{Deserialize, Serialize};
use sim_runtime::sync::{Either, race};
use sim_runtime::time::{Instant, sleep_until};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::future::{poll_fn, ready};
use std::io;
use std::net::SocketAddr;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

/// Configuration of a client.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ClientConfig {
    /// Its session. No other client or process may ever use it.
    pub session: SessionId,
    /// The servers of the cluster.
    pub servers: BTreeMap<ServerId, SocketAddr>,
    /// Timeout for the reply of one server. Then the next one is asked.
    pub attempt_timeout_ms: u64,
    /// Pause before the next attempt if no server knows the leader.
    pub retry_pause_ms: u64,
    /// The transport, the same as that of the servers.
    #[serde(rename = "carrier")]
    pub transport: Transport,
}

impl ClientConfig {
    /// The configuration of a session, with default timeouts.
    pub fn new(session: SessionId, servers: BTreeMap<ServerId, SocketAddr>) -> Self {
        Self {
            session,
            servers,
            attempt_timeout_ms: 120,
            retry_pause_ms: 20,
            transport: Transport::default(),
        }
    }
}

/// Why it is not known whether an operation took effect.
#[derive(Copy, Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Unknown {
    /// There was no answer in time. The operation may also take effect later.
    #[error("no answer in time: whether the operation took effect is not known")]
    TimedOut,
    /// The cluster has ended the session, because it was idle. Open another one.
    #[error("the session has ended: whether the operation took effect is not known")]
    SessionEnded,
}

/// A session.
#[derive(Debug)]
pub struct Client {
    config: ClientConfig,
    connection: Connection,
    next: Cell<Sequence>,
    /// Calls that have not returned, in the order of their numbers.
    calls: RefCell<Vec<Outstanding>>,
}

/// State of a pending call that other calls update.
#[derive(Debug)]
struct Outstanding {
    sequence: Sequence,
    /// Replies that other calls have received for it.
    answers: VecDeque<Answer>,
    waker: Option<Waker>,
}

impl Client {
    /// Opens a session from a free port of the caller's node.
    ///
    /// # Errors
    /// When no port can be bound.
    ///
    /// # Panics
    /// When the configuration names no server.
    ///
    /// # Cancel safety
    /// Cancel safe: it never waits.
    pub async fn new(config: ClientConfig) -> io::Result<Self> {
        let connection = Connection::open(&config).await?;
        Ok(Self::with(config, connection))
    }

    /// Asks the cluster for a session. It ends when it is idle for longer than
    /// [`session_timeout_ms`](crate::Config::session_timeout_ms), so that the servers need not remember every client for ever.
    /// The session of the configuration is not used.
    ///
    /// # Errors
    /// [`TimedOut`](io::ErrorKind::TimedOut) after `time_limit`, and when no port can be bound.
    ///
    /// # Panics
    /// When the configuration names no server.
    ///
    /// # Cancel safety
    /// After a dropped call, the cluster may still open a session. Nobody uses it, and it stays until it times out.
    pub async fn open_session(mut config: ClientConfig, time_limit: Duration) -> io::Result<Self> {
        let connection = Connection::open(&config).await?;
        let number = config.session.0;
        let request = || Message::SessionRequest(SessionRequest { number });
        let opened = connection.ask_until_answered(&config, time_limit, request, |message| match message {
            Message::SessionReply(reply) if reply.number == number => Some(match reply.answer {
                SessionAnswer::Opened(session) => Reply::Answer(session),
                SessionAnswer::NotLeader { hint } => Reply::NotLeader { hint },
            }),
            _ => None,
        });
        let opened = opened.await;
        config.session = opened.ok_or(io::ErrorKind::TimedOut)?;
        Ok(Self::with(config, connection))
    }

    fn with(config: ClientConfig, connection: Connection) -> Self {
        Self { config, connection, next: Cell::new(Sequence(1)), calls: RefCell::default() }
    }

    /// The session.
    pub fn session(&self) -> SessionId {
        self.config.session
    }

    /// Executes an operation, with retries for at most `time_limit`. Calls may overlap.
    ///
    /// # Errors
    /// [`Unknown`] after `time_limit`, and if the session has ended. There is no definite failure.
    ///
    /// # Cancel safety
    /// Not cancel safe: as after [`Unknown::TimedOut`], the operation may still take effect, at most once. The client stays usable
    /// and ignores the late reply, but a new call with the same `op` is a second operation.
    pub async fn call(&self, op: Op, time_limit: Duration) -> Result<OpReply, Unknown> {
        Call::begin(self, op).run::<false, _>(time_limit, |_| ready(())).await
    }

    /// [`Client::call`] for a test of the servers. `patience` is called with each server that is asked. The next one is asked only
    /// after the timeout of the attempt, and after the future of `patience` has then ended.
    #[doc(hidden)]
    pub async fn call_patiently<F: Future<Output = ()>>(
        &self,
        op: Op,
        time_limit: Duration,
        patience: impl Fn(ServerId) -> F,
    ) -> Result<OpReply, Unknown> {
        Call::begin(self, op).run::<true, _>(time_limit, patience).await
    }

    /// Reads replies until there is one for the call with that number. Replies to other calls are delivered to them,
    /// and old replies are dropped.
    fn poll_answer(&self, sequence: Sequence, cx: &mut Context<'_>) -> Poll<Answer> {
        if let Some(answer) = self.call_of(sequence, |call| call.answers.pop_front()) {
            return Poll::Ready(answer);
        }
        let found = self.connection.poll_reply(cx, |message| {
            let Message::ClientReply(ClientReply { session, sequence: answered, answer }) = message else {
                return None;
            };
            if session == self.config.session && answered != sequence {
                self.deliver(answered, answer);
                return None;
            }
            (session == self.config.session).then_some(answer)
        });
        if found.is_pending() {
            self.call_of(sequence, |call| {
                let is_known = call.waker.as_ref().is_some_and(|known| known.will_wake(cx.waker()));
                if is_known { None } else { call.waker.replace(cx.waker().clone()) }
            });
        }
        found
    }

    fn deliver(&self, sequence: Sequence, answer: Answer) {
        let waker = self.call_of(sequence, |call| {
            call.answers.push_back(answer);
            call.waker.take()
        });
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Gives access to the pending call with that number.
    fn call_of<T>(&self, sequence: Sequence, lend: impl FnOnce(&mut Outstanding) -> Option<T>) -> Option<T> {
        let mut calls = self.calls.borrow_mut();
        calls.iter_mut().find(|call| call.sequence == sequence).and_then(lend)
    }
}

/// A pending operation.
struct Call<'a> {
    client: &'a Client,
    sequence: Sequence,
    op: Op,
}

impl<'a> Call<'a> {
    fn begin(client: &'a Client, op: Op) -> Self {
        let sequence = client.next.get();
        client.next.set(Sequence(sequence.0 + 1));
        let (answers, waker) = (VecDeque::new(), None);
        client.calls.borrow_mut().push(Outstanding { sequence, answers, waker });
        Self { client, sequence, op }
    }

    async fn run<const IS_PATIENT: bool, F: Future<Output = ()>>(
        self,
        time_limit: Duration,
        patience: impl Fn(ServerId) -> F,
    ) -> Result<OpReply, Unknown> {
        let ClientConfig { attempt_timeout_ms, retry_pause_ms, .. } = self.client.config;
        let mut now = Instant::now();
        let deadline = now + time_limit;
        let mut redirects = 0;

        loop {
            let asked = self.ask();
            let silence = (now + Duration::from_millis(attempt_timeout_ms)).min(deadline);
            let answer = poll_fn(|cx| self.client.poll_answer(self.sequence, cx));
            let longer = patience(self.client.connection.server_at(asked));
            let silence = sleep_until(silence).then(|()| longer);
            let ended = match IS_PATIENT {
                true => race(only_when_woken(answer), silence).await,
                false => race(answer, silence).await,
            };
            match ended {
                Either::Left(Answer::Done(reply)) => return known(reply),
                Either::Left(Answer::NotLeader { hint }) => {
                    let somewhere_new = self.client.connection.follow_hint(asked, hint);
                    redirects += 1;
                    // Without a leader, more requests would not help: wait for the election.
                    if !somewhere_new || redirects > 2 {
                        redirects = 0;
                        let pause = Instant::now() + Duration::from_millis(retry_pause_ms);
                        sleep_until(pause.min(deadline)).await;
                    }
                }
                Either::Right(()) => self.client.connection.leave(asked),
            }
            if let Some(reply) = self.late_reply() {
                return known(reply);
            }

            now = Instant::now();
            if now >= deadline {
                return Err(Unknown::TimedOut);
            }
        }
    }

    /// Sends the request to the presumed leader, and returns its position.
    fn ask(&self) -> usize {
        let client = self.client;
        let ack_below = client.calls.borrow().first().map_or(self.sequence, |call| call.sequence);
        let (session, sequence, op) = (client.config.session, self.sequence, self.op);
        client.connection.ask(&Message::ClientRequest(ClientRequest { session, sequence, ack_below, op }))
    }

    /// The reply, if it arrived during a pause.
    fn late_reply(&self) -> Option<OpReply> {
        let mut cx = Context::from_waker(Waker::noop());
        while let Poll::Ready(answer) = self.client.poll_answer(self.sequence, &mut cx) {
            if let Answer::Done(reply) = answer {
                return Some(reply);
            }
        }
        None
    }
}

/// Gives `future` a waker of its own. Otherwise each timer of the task polls it too, which hides a lost wake-up.
async fn only_when_woken<F: Future>(future: F) -> F::Output {
    FuturesUnordered::from_iter([future]).next().await.expect("the set has a future")
}

/// Only the end of a session makes the cluster forget a pending operation.
fn known(reply: OpReply) -> Result<OpReply, Unknown> {
    if reply == OpReply::Forgotten { Err(Unknown::SessionEnded) } else { Ok(reply) }
}

impl Drop for Call<'_> {
    fn drop(&mut self) {
        self.client.calls.borrow_mut().retain(|call| call.sequence != self.sequence);
    }
}
