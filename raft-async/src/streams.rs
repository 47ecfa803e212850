//! Frames over connections, with reconnecting.
//!
//! ```text
//!   transmit ──► Outbox ──task "connection to"──► TcpStream ─ ─ ► TcpStream ──task "connection from"──► Arrivals
//!                  └── no connection: connect first, again after a pause                                  │
//!                                                                                  poll_receive ◄─────────┘
//! ```
//!
//! A connection is opened when there is something to send. Between servers, each uses its own connection for one
//! direction. A client gets its reply on the connection of the request. When a connection breaks, buffered data is
//! lost. Data that the peer's kernel has already received still arrives, at the same time as data of the next
//! connection. So messages can be reordered, as with datagrams.
//!
//! A connection whose data stays unacknowledged ends after a few timeouts, because TCP's backoff could keep it silent for minutes
//! after a partition. At its limit of connections, a server closes the one that has been idle for the longest time.
//!
//! Invariants: a frame is sent completely, in order and once, or the connection ends; malformed frames end it, too; a
//! slow reader fills the sender's outbox, which then drops frames; all tasks end with the [`Streams`].
//! Not here: the contents of frames (`wire.rs`).

use crate::mutant::Mutant;
use crate::planted::Planted;
use crate::trace::inputs::Backlog;
use crate::trace::{CONNECTION_LOST, MALFORMED_FRAME};
use crate::wire::{self, FRAME_HEADER_BYTES, MAX_FRAME_BYTES, TYPICAL_FRAME_BYTES};
use futures::io::{AsyncReadExt, AsyncWriteExt};
use sim_io::net::{TcpListener, TcpStream};
use sim_runtime::sync::{Either, Mutex, Notify, race};
use sim_runtime::time::sleep;
use sim_runtime::{JoinHandle, task};
use std::cell::{Cell, RefCell};
use std::cmp::Ordering;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::{SocketAddr, SocketAddrV4};
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

/// Capacity of the outbox of a connection.
const OUTBOX_BYTES: usize = 4 * MAX_FRAME_BYTES;

/// With more unsent bytes than this, a connection reports a [`Backlog`]: they take many round trips through a small window.
const BACKLOG_BYTES: usize = MAX_FRAME_BYTES / 4;

/// Maximum number of received frames in the queue, for all connections together. Then reading pauses.
const ARRIVALS: usize = 1_024;

/// Pause after a failure to accept a connection.
const ACCEPT_PAUSE: Duration = Duration::from_millis(20);

/// A connection ends when its data is not acknowledged for so many connect timeouts, but not before Linux has sent it again three
/// times.
const SILENT_TIMEOUTS: u32 = 4;
const SHORTEST_SILENCE: Duration = Duration::from_secs(2);

/// Limits for the number and size of buffers that are kept for reuse.
const KEPT_BUFFERS: usize = 16;
const KEPT_BYTES: usize = 4_096;

/// Room for a frame with at most one entry.
const SHORT_FRAME_BYTES: usize = 120;

/// Frames that wait to be sent on one connection.
#[derive(Debug, Default)]
struct Outbox {
    bytes: RefCell<Vec<u8>>,
    filled: Notify,
    /// The bytes that were taken last, until the writer asks for more.
    taken: Cell<usize>,
    /// When the connection was accepted or last had a frame, by [`Arrivals::tick`].
    used_at: Cell<u64>,
    has_received: Cell<bool>,
}

impl Outbox {
    fn push(&self, frame: &[u8]) {
        let mut bytes = self.bytes.borrow_mut();
        if bytes.len() + frame.len() <= OUTBOX_BYTES {
            if bytes.capacity() == 0 {
                bytes.reserve(TYPICAL_FRAME_BYTES);
            }
            bytes.extend_from_slice(frame);
            drop(bytes);
            self.filled.notify_one();
        }
    }

    fn unsent(&self) -> usize {
        self.taken.get() + self.bytes.borrow().len()
    }

    /// Waits for data, and swaps it with the buffer `empty`.
    async fn take(&self, empty: &mut Vec<u8>) {
        loop {
            std::mem::swap(&mut *self.bytes.borrow_mut(), empty);
            self.taken.set(empty.len());
            if !empty.is_empty() {
                return;
            }
            self.filled.notified().await;
        }
    }
}

/// Received frames with their senders.
#[derive(Debug, Default)]
struct Arrivals {
    frames: RefCell<VecDeque<(Vec<u8>, SocketAddr)>>,
    /// Buffers for reuse.
    spent: RefCell<Vec<Vec<u8>>>,
    waiting: RefCell<Vec<Waker>>,
    room: Notify,
    ticks: Cell<u64>,
    planted: Planted,
    /// [`Mutant::ConnectUnderLock`]: all connections share it.
    peers: Option<Mutex<()>>,
}

impl Arrivals {
    /// A number that is higher at each call.
    fn tick(&self) -> u64 {
        self.ticks.replace(self.ticks.get() + 1)
    }

    /// Takes the contents of `frame`, and leaves an empty buffer.
    async fn push(&self, frame: &mut Vec<u8>, from: SocketAddr) {
        while self.frames.borrow().len() >= ARRIVALS {
            self.room.notified().await;
        }
        let spent = self.spent.borrow_mut().pop().unwrap_or_default();
        self.frames.borrow_mut().push_back((std::mem::replace(frame, spent), from));
        let mut waiting = self.waiting.take();
        waiting.drain(..).for_each(Waker::wake);
        if self.waiting.borrow().is_empty() {
            self.waiting.replace(waiting);
        }
    }

    fn poll_next(&self, cx: &mut Context<'_>, frame: &mut Vec<u8>) -> Poll<SocketAddr> {
        let next = self.frames.borrow_mut().pop_front();
        match next {
            Some((arrived, from)) => {
                let spent = std::mem::replace(frame, arrived);
                let mut buffers = self.spent.borrow_mut();
                if buffers.len() < KEPT_BUFFERS && spent.capacity() <= KEPT_BYTES {
                    buffers.push(spent);
                }
                self.room.notify_one();
                Poll::Ready(from)
            }
            None => {
                let mut waiting = self.waiting.borrow_mut();
                if !waiting.iter().any(|known| known.will_wake(cx.waker())) {
                    waiting.push(cx.waker().clone());
                }
                Poll::Pending
            }
        }
    }
}

/// A connection, established or in progress.
#[derive(Debug)]
struct Connection {
    outbox: Rc<Outbox>,
    task: JoinHandle<()>,
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The address of a peer, in the order of `SocketAddr`, whose comparison is a call of 24 instructions.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
struct Peer(SocketAddr);

impl Ord for Peer {
    #[inline(always)]
    fn cmp(&self, other: &Self) -> Ordering {
        let number = |at: &SocketAddrV4| u64::from(at.ip().to_bits()) << 16 | u64::from(at.port());

        match (&self.0, &other.0) {
            (SocketAddr::V4(one), SocketAddr::V4(other)) => number(one).cmp(&number(other)),
            (one, other) => one.cmp(other),
        }
    }
}

impl PartialOrd for Peer {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

type Connections = Rc<RefCell<BTreeMap<Peer, Connection>>>;

/// All connections of a server or a client.
#[derive(Debug)]
pub(crate) struct Streams {
    /// Peers to connect to when there is data to send.
    servers: Vec<SocketAddr>,
    connect_timeout: Duration,
    outgoing: Connections,
    incoming: Connections,
    arrivals: Rc<Arrivals>,
    acceptor: Option<JoinHandle<()>>,
}

impl Streams {
    /// Without a listener. After a failed attempt, the next one follows after an eighth of `connect_timeout`.
    pub(crate) fn new(servers: &[SocketAddr], connect_timeout: Duration) -> Self {
        Self {
            servers: servers.to_vec(),
            connect_timeout,
            outgoing: Rc::default(),
            incoming: Rc::default(),
            arrivals: Rc::default(),
            acceptor: None,
        }
    }

    /// Accepts connections at `own`, and keeps at most `most` of them.
    pub(crate) async fn listen(
        own: SocketAddr,
        servers: &[SocketAddr],
        connect_timeout: Duration,
        most: usize,
        planted: Planted,
    ) -> io::Result<Self> {
        let mut streams = Self::new(servers, connect_timeout);
        let peers = if planted.has(Mutant::ConnectUnderLock) { Some(Mutex::new(())) } else { None };
        streams.arrivals = Rc::new(Arrivals { planted, peers, ..Arrivals::default() });
        let listener = TcpListener::bind(own).await?;
        let (incoming, arrivals) = (streams.incoming.clone(), streams.arrivals.clone());
        streams.acceptor =
            Some(task("acceptor").spawn(accept(listener, connect_timeout, most, incoming, arrivals)));
        Ok(streams)
    }

    #[inline(never)]
    pub(crate) fn transmit(&self, frame: &[u8], to: SocketAddr) {
        if let Some(connection) = self.incoming.borrow().get(&Peer(to)) {
            let bytes = connection.outbox.unsent() + frame.len();
            if bytes > BACKLOG_BYTES {
                sim_runtime::trace::emit(Backlog { bytes: bytes as u64 });
            }
            return connection.outbox.push(frame);
        }
        if let Some(connection) = self.outgoing.borrow().get(&Peer(to)) {
            return connection.outbox.push(frame);
        }

        // Otherwise the connection of a client has ended. It will retry on a new one.
        if self.servers.contains(&to) {
            self.connect(to).push(frame);
        }
    }

    /// Starts the task of the connection to a server.
    #[cold]
    fn connect(&self, to: SocketAddr) -> Rc<Outbox> {
        let outbox = Rc::new(Outbox::default());
        let key = u64::from(to.port()) << 32 | u64::from(ip_bits(to));
        let connecting = keep_connected(to, self.connect_timeout, outbox.clone(), self.arrivals.clone());
        let task = task("connection to").key(key).spawn(connecting);

        self.outgoing.borrow_mut().insert(Peer(to), Connection { outbox: outbox.clone(), task });
        outbox
    }

    pub(crate) fn poll_receive(&self, cx: &mut Context<'_>, frame: &mut Vec<u8>) -> Poll<SocketAddr> {
        self.arrivals.poll_next(cx, frame)
    }
}

impl Drop for Streams {
    /// The tasks hold references to the lists that own them, so the cycle is broken here.
    fn drop(&mut self) {
        if let Some(acceptor) = &self.acceptor {
            acceptor.abort();
        }
        drop((self.outgoing.take(), self.incoming.take()));
    }
}

fn ip_bits(at: SocketAddr) -> u32 {
    match at {
        SocketAddr::V4(at) => at.ip().to_bits(),
        SocketAddr::V6(_) => 0,
    }
}

/// Accepts connections for ever.
async fn accept(
    listener: TcpListener,
    connect_timeout: Duration,
    most: usize,
    incoming: Connections,
    arrivals: Rc<Arrivals>,
) {
    loop {
        // A real listener fails for a while, for example when the process has too many open files.
        let Ok((stream, from)) = listener.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        if let Some(mut idle) = take_surplus(&incoming, most) {
            idle.task.abort();
            // Its stream is closed when the task has ended.
            let _ = (&mut idle.task).await;
        }
        let outbox = Rc::new(Outbox { used_at: Cell::new(arrivals.tick()), ..Outbox::default() });
        let exchanging = {
            let (incoming, arrivals, outbox) = (incoming.clone(), arrivals.clone(), outbox.clone());
            async move {
                exchange(&stream, from, connect_timeout, &outbox, &arrivals).await;
                remove(&incoming, from, &outbox);
            }
        };
        let key = u64::from(from.port()) << 32 | u64::from(ip_bits(from));
        let task = task("connection from").key(key).spawn(exchanging);
        let before = incoming.borrow_mut().insert(Peer(from), Connection { outbox, task });
        drop(before);
    }
}

/// The connection that makes room for a new one. Those without a frame go first if they are the majority, so that many of them do
/// not displace servers and clients. Otherwise a new connection could be closed before its first frame.
fn take_surplus(connections: &Connections, most: usize) -> Option<Connection> {
    let mut connections = connections.borrow_mut();
    if connections.len() < most {
        return None;
    }
    let spares_used =
        connections.values().filter(|known| !known.outbox.has_received.get()).count() > most / 2;
    let rank = |outbox: &Outbox| (spares_used && outbox.has_received.get(), outbox.used_at.get());
    let (&peer, _) = connections.iter().min_by_key(|(_, known)| rank(&known.outbox))?;
    connections.remove(&peer)
}

/// Removes a connection that has ended, unless the peer has opened a new one from the same port.
fn remove(connections: &Connections, peer: SocketAddr, outbox: &Rc<Outbox>) {
    let removed = {
        let mut connections = connections.borrow_mut();
        let is_same = connections.get(&Peer(peer)).is_some_and(|known| Rc::ptr_eq(&known.outbox, outbox));
        if is_same { connections.remove(&Peer(peer)) } else { None }
    };
    drop(removed);
}

/// Connects whenever there is something to send, for ever.
async fn keep_connected(
    to: SocketAddr,
    connect_timeout: Duration,
    outbox: Rc<Outbox>,
    arrivals: Rc<Arrivals>,
) {
    loop {
        if outbox.bytes.borrow().is_empty() {
            outbox.filled.notified().await;
            continue;
        }
        let connected = match &arrivals.peers {
            Some(peers) => Box::pin(connect_under_lock(to, connect_timeout, peers)).await,
            None => TcpStream::connect_timeout(to, connect_timeout).await,
        };
        match connected {
            Ok(stream) => exchange(&stream, to, connect_timeout, &outbox, &arrivals).await,
            // The senders will have sent newer frames before the peer listens.
            Err(_) => outbox.bytes.borrow_mut().clear(),
        }
        sleep(connect_timeout / 8).await;
    }
}

/// Sends and receives frames until the connection ends.
async fn exchange(
    stream: &TcpStream,
    peer: SocketAddr,
    connect_timeout: Duration,
    outbox: &Outbox,
    arrivals: &Arrivals,
) {
    // Where the system has no such option, the connection works without it.
    let _ =
        stream.set_user_timeout(Some(connect_timeout.saturating_mul(SILENT_TIMEOUTS).max(SHORTEST_SILENCE)));
    let ended = if arrivals.planted.has(Mutant::HalfReadFrame) {
        Box::pin(read_until_sending(stream, peer, outbox, arrivals)).await
    } else if let Some(peers) = &arrivals.peers {
        let writing = write_after_lock(stream, outbox, peers);
        let (Either::Left(ended) | Either::Right(ended)) =
            Box::pin(race(read(stream, peer, outbox, arrivals), writing)).await;
        ended
    } else {
        let (Either::Left(ended) | Either::Right(ended)) =
            race(read(stream, peer, outbox, arrivals), write(stream, outbox)).await;
        ended
    };
    if let (Err(error), Ok(local)) = (ended, stream.local_addr()) {
        report(error.kind(), local, peer);
    }
}

#[cold]
fn report(error: io::ErrorKind, local: SocketAddr, peer: SocketAddr) {
    match error {
        io::ErrorKind::InvalidData => tracing::warn!(%local, %peer, "{MALFORMED_FRAME}"),
        _ => tracing::debug!(%local, %peer, ?error, "{CONNECTION_LOST}"),
    }
}

/// [`Mutant::HalfReadFrame`]: one loop reads and writes.
async fn read_until_sending(
    mut stream: &TcpStream,
    from: SocketAddr,
    outbox: &Outbox,
    arrivals: &Arrivals,
) -> io::Result<()> {
    let mut bytes = Vec::new();
    loop {
        match race(outbox.take(&mut bytes), read(stream, from, outbox, arrivals)).await {
            Either::Left(()) => stream.write_all(&bytes).await?,
            Either::Right(ended) => return ended,
        }
        bytes.clear();
    }
}

/// [`Mutant::ConnectUnderLock`]: no connection sends meanwhile.
async fn connect_under_lock(to: SocketAddr, limit: Duration, peers: &Mutex<()>) -> io::Result<TcpStream> {
    let _peers = peers.lock().await;
    TcpStream::connect_timeout(to, limit).await
}

/// [`Mutant::ConnectUnderLock`]: takes the lock before each write, as if to look the stream up.
async fn write_after_lock(mut stream: &TcpStream, outbox: &Outbox, peers: &Mutex<()>) -> io::Result<()> {
    let mut bytes = Vec::new();
    loop {
        outbox.take(&mut bytes).await;
        drop(peers.lock().await);
        stream.write_all(&bytes).await?;
        bytes.clear();
    }
}

async fn write(mut stream: &TcpStream, outbox: &Outbox) -> io::Result<()> {
    let mut bytes = Vec::new();
    loop {
        outbox.take(&mut bytes).await;
        stream.write_all(&bytes).await?;
        bytes.clear();
    }
}

async fn read(
    mut stream: &TcpStream,
    from: SocketAddr,
    outbox: &Outbox,
    arrivals: &Arrivals,
) -> io::Result<()> {
    let mut frame = Vec::new();
    loop {
        let mut header = [0; FRAME_HEADER_BYTES];
        stream.read_exact(&mut header).await?;
        let body = wire::body_bytes(header).map_err(|crate::codec::Malformed| io::ErrorKind::InvalidData)?;
        frame.clear();
        // A new buffer would grow twice otherwise, and again for a longer frame.
        frame.reserve(SHORT_FRAME_BYTES.max(FRAME_HEADER_BYTES + body));
        frame.extend_from_slice(&header);
        frame.resize(FRAME_HEADER_BYTES + body, 0);
        stream.read_exact(&mut frame[FRAME_HEADER_BYTES..]).await?;
        outbox.used_at.set(arrivals.tick());
        outbox.has_received.set(true);
        arrivals.push(&mut frame, from).await;
    }
}
