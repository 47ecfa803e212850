//! An actor with two faults: it panics if a worker has given up, and its `take` is not cancel safe.

use sim_calls::{Object, Search, Token};
use tokio::sync::{mpsc, oneshot};

enum Request {
    Put(Token),
    Take(oneshot::Sender<Token>),
    Close,
}

/// Gives each job to the worker that has waited longest.
async fn dispatch(mut requests: mpsc::Receiver<Request>) {
    let mut jobs = Vec::new();
    let mut workers = Vec::new();
    while let Some(request) = requests.recv().await {
        match request {
            Request::Put(job) => jobs.push(job),
            Request::Take(worker) => workers.push(worker),
            Request::Close => return,
        }
        while !jobs.is_empty() && !workers.is_empty() {
            workers.remove(0).send(jobs.remove(0)).expect("the worker waits");
        }
    }
}

async fn dispatcher(object: &mut Object) {
    let (tx, requests) = mpsc::channel(object.choose("mailbox", 1..=3));
    tokio::spawn(dispatch(requests));
    object
        .handle("queue", tx)
        .cloned()
        .op("put", async |queue, call| queue.send(Request::Put(call.token())).await.is_ok())
        .must_end()
        .op("close", async |queue, _| queue.send(Request::Close).await.is_ok())
        .must_end()
        .op("take", async |queue, _| {
            let (worker, job) = oneshot::channel();
            queue.send(Request::Take(worker)).await.ok()?;
            job.await.ok()
        });
}

#[test]
fn both_faults_are_reported() {
    let report = crate::report(Search::new(dispatcher).sequences(200));
    for part in [
        "seed 2: panic: ",
        "the worker waits: token@2",
        "seed 3: token lost: take",
        "rule: the cancellation of call 2 destroys token@1, which no call has received",
        "let tasks and woken calls run",
    ] {
        assert!(report.contains(part), "`{part}` is missing in {report}");
    }
}
