//! A replicated lock service over TCP: one primary, which stores its state on a majority, leases, and fencing tokens. The
//! correct service passes, and each planted mistake is found:
//!
//!     cargo run --release --example lock_service -- campaign --mistake reply-before-replication

use std::io;
use std::process::ExitCode;
use std::rc::Rc;
use std::time::Duration;

use clap::{Args, ValueEnum};
use futures::StreamExt;
use futures::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use futures::stream::FuturesUnordered;
use serde::{Deserialize, Serialize};
use sim_io::fs::{self, File};
use sim_io::net::{TcpListener, TcpStream, addr_of};
use sim_io::sync::Mutex;
use sim_io::time::{Instant, sleep, sleep_until, timeout};
use sim_io::{Node, NodeId, PlanConfig, Simulation, checks, select, spawn};

const LEASE: Duration = Duration::from_millis(1000);
/// The server waits longer than the client believes: clocks differ.
const MARGIN: Duration = Duration::from_millis(250);
const PATIENCE: Duration = Duration::from_millis(300);

/// Mistakes that can be planted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Mistake {
    /// The correct service
    None,
    /// The server grants a lock as soon as the client's lease ends
    NoLeaseMargin,
    /// The server answers before its state is on disk
    ReplyBeforeFsync,
    /// The server answers before its state is on a majority
    ReplyBeforeReplication,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct State {
    epoch: u64,
    seq: u64,
    token: u64,
    holder: Option<u16>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Disk {
    promised: u64,
    state: State,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Request {
    Acquire { client: u16 },
    Renew { client: u16, token: u64 },
    Release { client: u16, token: u64 },
    Promote { epoch: u64 },
    Store { state: State },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Reply {
    Granted { token: u64 },
    Done,
    Busy,
    Lost,
    NotPrimary,
    Promised { state: State },
    Stored,
    Refused { promised: u64 },
}

const PORT: u16 = 7000;

async fn call(to: NodeId, request: &Request) -> io::Result<Reply> {
    let exchange = async {
        let mut stream = TcpStream::connect(addr_of(to, PORT)).await?;
        let mut line = serde_json::to_string(request)?;
        line.push('\n');
        stream.write_all(line.as_bytes()).await?;
        let mut answer = String::new();
        BufReader::new(&mut stream).read_line(&mut answer).await?;
        Ok(serde_json::from_str(&answer)?)
    };
    timeout(PATIENCE, exchange).await.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?
}

struct Primary {
    state: State,
    lease_until: Instant,
}

struct Server {
    me: Node,
    mistake: Mistake,
    disk: Mutex<Disk>,
    primary: Mutex<Option<Primary>>,
    heard: Mutex<Instant>,
}

impl Server {
    async fn save(&self, disk: &Disk) -> io::Result<()> {
        let mut file = File::create("/lock.tmp").await?;
        file.write_all(&serde_json::to_vec(disk)?).await?;
        if self.mistake != Mistake::ReplyBeforeFsync {
            file.sync_all().await?;
        }
        fs::rename("/lock.tmp", "/lock.json").await?;
        if self.mistake != Mistake::ReplyBeforeFsync {
            fs::sync_dir("/").await?;
        }
        Ok(())
    }

    async fn promote(&self, epoch: u64) -> io::Result<Reply> {
        let mut disk = self.disk.lock().await;
        if epoch <= disk.promised {
            return Ok(Reply::Refused { promised: disk.promised });
        }
        disk.promised = epoch;
        self.save(&disk).await?;
        *self.heard.lock().await = Instant::now();
        Ok(Reply::Promised { state: disk.state.clone() })
    }

    async fn store(&self, state: State) -> io::Result<Reply> {
        let mut disk = self.disk.lock().await;
        if state.epoch < disk.promised {
            return Ok(Reply::Refused { promised: disk.promised });
        }
        disk.promised = state.epoch;
        if (state.epoch, state.seq) > (disk.state.epoch, disk.state.seq) {
            disk.state = state;
            self.save(&disk).await?;
        }
        *self.heard.lock().await = Instant::now();
        Ok(Reply::Stored)
    }

    /// Sends to all, itself included; true when a majority took it.
    async fn replicate(&self, state: &State) -> bool {
        let peers = self.me.processes();
        let majority = peers.len() / 2 + 1;
        let mut answers = FuturesUnordered::new();
        for peer in peers {
            let request = Request::Store { state: state.clone() };
            answers.push(async move {
                if peer == self.me.id { self.store(state.clone()).await } else { call(peer, &request).await }
            });
        }
        let mut stored = 0;
        while let Some(answer) = answers.next().await {
            stored += usize::from(matches!(answer, Ok(Reply::Stored)));
            if stored >= majority {
                return true;
            }
        }
        false
    }

    async fn serve_client(&self, request: Request) -> Reply {
        let mut primary = self.primary.lock().await;
        let Some(leading) = primary.as_mut() else { return Reply::NotPrimary };
        let mut next = leading.state.clone();
        next.seq += 1;
        let reply = match request {
            Request::Acquire { client } => {
                let free = next.holder.is_none_or(|holder| holder == client);
                if !free && Instant::now() < leading.lease_until {
                    return Reply::Busy;
                }
                next.token += 1;
                next.holder = Some(client);
                Reply::Granted { token: next.token }
            }
            Request::Renew { client, token } if next.holder == Some(client) && next.token == token => {
                Reply::Granted { token }
            }
            Request::Release { client, token } if next.holder == Some(client) && next.token == token => {
                next.holder = None;
                Reply::Done
            }
            _ => return Reply::Lost,
        };
        if self.mistake != Mistake::ReplyBeforeReplication && !self.replicate(&next).await {
            *primary = None;
            return Reply::NotPrimary;
        }
        let margin = if self.mistake == Mistake::NoLeaseMargin { Duration::ZERO } else { MARGIN };
        leading.state = next;
        leading.lease_until = Instant::now() + LEASE + margin;
        reply
    }

    async fn answer(&self, request: Request) -> io::Result<Reply> {
        match request {
            Request::Promote { epoch } => self.promote(epoch).await,
            Request::Store { state } => self.store(state).await,
            other => Ok(self.serve_client(other).await),
        }
    }

    async fn connection(self: Rc<Self>, stream: TcpStream) -> io::Result<()> {
        let (reader, mut writer) = stream.into_split();
        let mut lines = BufReader::new(reader).lines();
        while let Some(line) = lines.next().await {
            let mut reply = serde_json::to_string(&self.answer(serde_json::from_str(&line?)?).await?)?;
            reply.push('\n');
            writer.write_all(reply.as_bytes()).await?;
        }
        Ok(())
    }

    async fn take_over(&self) -> io::Result<()> {
        let peers = self.me.processes();
        let n = peers.len() as u64;
        let promised = self.disk.lock().await.promised;
        let epoch = (promised / n + 1) * n + u64::from(self.me.id.0);
        let mut best = State::default();
        let mut votes = 0;
        for peer in &peers {
            let answer = if *peer == self.me.id {
                self.promote(epoch).await
            } else {
                call(*peer, &Request::Promote { epoch }).await
            };
            if let Ok(Reply::Promised { state }) = answer {
                votes += 1;
                if (state.epoch, state.seq) > (best.epoch, best.seq) {
                    best = state;
                }
            }
        }
        if votes <= peers.len() / 2 {
            return Ok(());
        }
        best.epoch = epoch;
        best.seq += 1;
        if self.replicate(&best).await {
            tracing::info!(epoch, token = best.token, "is primary");
            let lease_until = Instant::now() + LEASE + MARGIN;
            *self.primary.lock().await = Some(Primary { state: best, lease_until });
        }
        Ok(())
    }

    /// The primary tells the others that it lives; the others take over when it does not.
    async fn watch(self: Rc<Self>) -> io::Result<()> {
        loop {
            sleep(Duration::from_millis(150)).await;
            let mut primary = self.primary.lock().await;
            if let Some(leading) = primary.as_mut() {
                let state = leading.state.clone();
                if !self.replicate(&state).await {
                    *primary = None;
                }
                continue;
            }
            drop(primary);
            let silence = Duration::from_millis(800 + 350 * u64::from(self.me.id.0));
            if self.heard.lock().await.elapsed() > silence {
                self.take_over().await?;
            }
        }
    }
}

async fn server(me: Node, mistake: Mistake) -> io::Result<()> {
    let disk = match fs::read("/lock.json").await {
        Ok(bytes) => serde_json::from_slice(&bytes)?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => Disk::default(),
        Err(error) => return Err(error),
    };
    let server = Rc::new(Server {
        me,
        mistake,
        disk: Mutex::new(disk),
        primary: Mutex::new(None),
        heard: Mutex::new(Instant::now()),
    });
    spawn(server.clone().watch());
    let listener = TcpListener::bind(server.me.address(PORT)).await?;
    loop {
        let (stream, _) = listener.accept().await?;
        spawn(server.clone().connection(stream));
    }
}

/// Takes the lock ten times, and works for a while with it each time.
async fn client(me: Node, mistake: Mistake) -> io::Result<()> {
    let servers = me.processes();
    let client = me.id.0;
    // The mistake: the lease begins with the arrival of the answer, not with the request.
    let until_of =
        |asked| if mistake == Mistake::NoLeaseMargin { Instant::now() + LEASE } else { asked + LEASE };
    let mut at = 0;
    for _ in 0..10 {
        let (token, mut until) = loop {
            let asked = Instant::now();
            match call(servers[at], &Request::Acquire { client }).await {
                Ok(Reply::Granted { token }) => break (token, until_of(asked)),
                Ok(Reply::Busy) => {}
                _ => at = (at + 1) % servers.len(),
            }
            sleep(Duration::from_millis(15)).await;
        };
        tracing::info!(token, "holds the lock");
        for _ in 0..8 {
            let renewed = async {
                sleep(Duration::from_millis(20)).await;
                let asked = Instant::now();
                (asked, call(servers[at], &Request::Renew { client, token }).await)
            };
            select! {
                _ = sleep_until(until) => break,
                (asked, answer) = renewed => match answer {
                    Ok(Reply::Granted { .. }) => until = until_of(asked),
                    Ok(Reply::Lost) => break,
                    _ => {}
                },
            }
        }
        tracing::info!(token, "lets go of the lock");
        let _ = call(servers[at], &Request::Release { client, token }).await;
    }
    Ok(())
}

fn lock_service(mistake: Mistake) -> Simulation {
    Simulation::new("lock service")
        .processes(3, move |me| server(me, mistake))
        .workloads(3, move |me| client(me, mistake))
        .invariant(|| checks::unique("holds the lock", "token"))
        .invariant(|| checks::never_decreases("holds the lock", "token"))
        .invariant(|| checks::exclusive("holds the lock", "lets go of the lock"))
        .faults(PlanConfig::all())
        .duration(Duration::from_secs(3))
        .swarm(&[3])
}

/// Flags of the service.
#[derive(Args, Clone, Copy, Debug)]
struct Flags {
    /// Plant this mistake.
    #[arg(long, value_enum, default_value_t = Mistake::None)]
    mistake: Mistake,
}

fn main() -> ExitCode {
    sim_cli::run_with_flags(|flags: &Flags| lock_service(flags.mistake))
}

#[cfg(test)]
mod tests {
    use test_needs::quick;

    use super::*;

    #[quick(seeds = 30)]
    #[sim_io::test(seeds = 300)]
    fn the_correct_service_passes_under_all_faults() -> Simulation {
        lock_service(Mistake::None)
    }

    /// The client has to be slow, or its clock, which more frequent faults would hide.
    #[sim_io::test(seeds = 1000)]
    #[should_panic(expected = "exclusive")]
    fn a_lease_without_margin_is_found() -> Simulation {
        use sim_io::FaultKind::{CutLink, Drift, Isolate, Partition, SlowLinks};
        let faults = PlanConfig::only(&[CutLink, Drift, Isolate, Partition, SlowLinks]);
        lock_service(Mistake::NoLeaseMargin).faults(faults)
    }

    #[sim_io::test(seeds = 1000)]
    #[should_panic(expected = "reproduce")]
    fn an_answer_before_the_state_is_on_disk_is_found() -> Simulation {
        lock_service(Mistake::ReplyBeforeFsync)
    }

    #[sim_io::test(seeds = 1000)]
    #[should_panic(expected = "holds the lock")]
    fn an_answer_before_the_state_is_on_a_majority_is_found() -> Simulation {
        lock_service(Mistake::ReplyBeforeReplication)
    }
}
