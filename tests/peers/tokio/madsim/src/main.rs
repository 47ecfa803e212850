//! The workloads on madsim's sockets, tasks and timers, which `madsim-tokio` exports in place of tokio's. It needs `--cfg madsim`.
//!
//! The network has madsim's defaults. Its clock jumps to the next event, so longer latencies cost it nothing.

mod stream;

use std::time::Duration;

use madsim::net::{TcpListener, TcpStream};
use madsim::runtime::Runtime;
use madsim::{Config, task, time};
use workload::{Executor, Workload};

use stream::QuietStream;

struct Madsim;

impl Executor for Madsim {
    fn spawn(task: impl Future<Output = ()> + Send + 'static) {
        task::spawn(task);
    }

    fn sleep(duration: Duration) -> impl Future<Output = ()> + Send {
        time::sleep(duration)
    }
}

async fn server(workload: Workload) {
    let listener = TcpListener::bind("0.0.0.0:7").await.expect("the port is free");
    loop {
        let (stream, _) = listener.accept().await.expect("the node lives");
        task::spawn(workload.serve(QuietStream::new(stream)));
    }
}

async fn client(workload: Workload) {
    // The server must listen first.
    time::sleep(Duration::from_millis(10)).await;

    let stream = TcpStream::connect("10.0.0.1:7").await.expect("the server listens");
    workload.ask::<Madsim>(QuietStream::new(stream)).await;
}

fn main() {
    workload::main(|seed, workload| {
        let runtime = Runtime::with_seed_and_config(seed, Config::default());
        let node = |number: u16| runtime.create_node().ip([10, 0, 0, number as u8].into()).build();

        node(1).spawn(server(workload));
        let clients: Vec<_> =
            (0..workload.clients()).map(|number| node(2 + number).spawn(client(workload))).collect();

        runtime.block_on(async {
            for client in clients {
                client.await.expect("the client ends");
            }
        });
    });
}
