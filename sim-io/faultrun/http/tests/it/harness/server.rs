//! An HTTP server on simulated sockets. Each connection has its own task, so a handler that sleeps can race with another.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use futures::future::LocalBoxFuture;
use futures::{AsyncReadExt, AsyncWriteExt};
use sim_io::net::{TcpListener, TcpStream};

use super::database::FakeDatabase;
use super::message::{Request, Response};

pub(super) const PORT: u16 = 8000;

pub(super) type Handler = Arc<dyn Fn(Process, Request) -> LocalBoxFuture<'static, Response> + Send + Sync>;

/// One boot of one replica. The tasks that it spawns end when it is killed.
#[derive(Clone)]
pub(crate) struct Process {
    /// The first replica has the number 1.
    pub(crate) replica: u16,
    /// Whether a kill or an upgrade has preceded this boot.
    pub(crate) is_restarted: bool,
    pub(crate) is_new_version: bool,
    pub(super) storage: Rc<Values>,
    pub(super) memory: Rc<Values>,
}

impl Process {
    /// The value of type `T` that all replicas share, and that survives restarts.
    pub(crate) fn stored<T: Default + 'static>(&self) -> Rc<RefCell<T>> {
        self.storage.get()
    }

    /// The tables that all replicas share. The client finds them if the campaign has a `database`.
    pub(crate) fn database(&self) -> FakeDatabase {
        FakeDatabase(self.stored())
    }

    /// The value of type `T` that this process loses when it ends.
    pub(crate) fn in_memory<T: Default + 'static>(&self) -> Rc<RefCell<T>> {
        self.memory.get()
    }

    /// Prints an exception.
    pub(crate) fn log_error(&self, line: &str) {
        self.stored::<LastError>()
            .replace(LastError(sim_runtime::Handle::current().now_ns(), line.to_owned()));
    }

    /// Adds so many system calls to the cost that the client sees.
    pub(crate) fn spend(&self, calls: u64) {
        self.storage.get::<SpentCalls>().0.update(|spent| spent + calls);
    }
}

/// The system calls of a run beyond the usual ones of its requests.
#[derive(Default)]
pub(super) struct SpentCalls(pub(super) Cell<u64>);

/// The time and the text of the last exception.
#[derive(Default)]
pub(super) struct LastError(pub(super) u64, pub(super) String);

/// One value of each type.
#[derive(Default)]
pub(super) struct Values(RefCell<Vec<Rc<dyn Any>>>);

impl Values {
    pub(super) fn get<T: Default + 'static>(&self) -> Rc<T> {
        let mut all = self.0.borrow_mut();
        let found = all.iter().find_map(|value| value.clone().downcast().ok());
        found.unwrap_or_else(|| {
            let new = Rc::new(T::default());
            all.push(new.clone());
            new
        })
    }
}

/// Counts its connections in `served`.
pub(super) async fn serve(process: Process, handler: Handler, served: &Cell<u64>) {
    let listener = TcpListener::bind(std::net::SocketAddr::from(([0; 4], PORT))).await.unwrap();
    loop {
        let Ok((stream, _)) = listener.accept().await else { continue };
        served.set(served.get() + 1);
        drop(sim_io::spawn(answer(stream, process.clone(), handler.clone())));
    }
}

async fn answer(mut stream: TcpStream, process: Process, handler: Handler) {
    let mut bytes = Vec::new();
    let mut buffer = vec![0; 4_096];
    let request = loop {
        let Ok(count @ 1..) = stream.read(&mut buffer).await else { return };
        bytes.extend_from_slice(&buffer[..count]);
        if let Some(request) = Request::parse(&bytes) {
            break request;
        }
    };

    let peer = request.peer.clone();
    peer.replace(Some(stream));
    let response = handler(process, request).await;

    let mut stream = peer.take().expect("no handler keeps the connection");
    // The client may have stopped waiting.
    _ = stream.write_all(&response.into_bytes()).await;
}
