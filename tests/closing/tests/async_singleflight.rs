//! Callers of async_singleflight are aborted while they share one operation.

mod common;

use std::sync::Arc;

use async_singleflight::DefaultGroup;
use common::{abort_soon, join_unless_aborted, no_hang};
use tokio::{spawn, sync::Mutex, task::yield_now};

async fn call_after(yields: u32, group: Arc<DefaultGroup<u32>>, flight: Arc<Mutex<()>>) {
    for _ in 0..yields {
        yield_now().await;
    }

    let operation = async {
        let _alone = flight.try_lock().expect("two operations in flight");
        yield_now().await;
        yield_now().await;
        Ok(7)
    };
    assert_eq!(group.work("key", operation).await, Ok(7));
}

/// `Group::work`: "only one operation is in-flight at a given moment".
#[tokio::test]
async fn aborted_callers_leave_one_flight_at_a_time() {
    no_hang(async {
        let group = Arc::new(DefaultGroup::new());
        let flight = Arc::new(Mutex::new(()));
        let callers: Vec<_> =
            (0..6).map(|i| spawn(call_after(i / 2, group.clone(), flight.clone()))).collect();

        abort_soon(&callers[0]);
        abort_soon(&callers[1]);

        for caller in callers {
            join_unless_aborted(caller).await;
        }
    })
    .await
}
