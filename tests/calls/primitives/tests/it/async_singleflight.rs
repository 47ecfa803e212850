use std::sync::Arc;

use async_singleflight::{Group, UnaryGroup};
use sim_calls::{Call, Object, Search, Token};
use tokio::sync::Mutex;

use crate::jobs::job;

/// Locked while a computation runs.
type Flight = Arc<Mutex<()>>;

/// The crate wants a future that is `Send`, which `Call::hold` is not.
fn compute(flight: &Flight, call: &Call) -> impl Future<Output = Token> + Send + use<> {
    let flight = flight.clone();
    let job = job(call);
    async move {
        let _running = flight.try_lock().expect("only one computation is in flight");
        job.await
    }
}

fn try_compute(flight: &Flight, call: &Call) -> impl Future<Output = Result<Token, ()>> + Send + use<> {
    let succeeds = call.choose([true, false]);
    let computation = compute(flight, call);
    async move { Some(computation.await).filter(|_| succeeds).ok_or(()) }
}

#[test]
fn group() {
    let declaration = async |object: &mut Object| {
        object
            .handle("group", (Group::<u8, Token, ()>::new(), Flight::default()))
            .op("work", async |(group, flight), call| group.work(&0, try_compute(flight, &call)).await)
            .must_end()
            .op("work_no_retry", async |(group, flight), call| {
                group.work_no_retry(&0, try_compute(flight, &call)).await.ok()
            })
            .must_end()
            .op("purge_stale", async |(group, _), _| group.purge_stale().await)
            .must_end();
    };
    Search::new(declaration).run();
}

#[test]
fn unary_group() {
    let declaration = async |object: &mut Object| {
        object
            .handle("group", (UnaryGroup::<u8, Token>::new(), Flight::default()))
            .op("work", async |(group, flight), call| group.work(&0, compute(flight, &call)).await)
            .must_end()
            .op("work_no_retry", async |(group, flight), call| {
                group.work_no_retry(&0, compute(flight, &call)).await
            })
            .must_end()
            .op("purge_stale", async |(group, _), _| group.purge_stale().await)
            .must_end();
    };
    Search::new(declaration).run();
}
