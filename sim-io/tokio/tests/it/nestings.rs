//! Each `LocalSet` has its own order, wherever it runs.

use std::cell::RefCell;
use std::rc::Rc;

use futures::executor::block_on;
use tokio::task::{LocalSet, spawn_local, unconstrained};

/// The order of three tasks of a new `LocalSet`, which each call `within`. The budget of the caller cannot stop them.
async fn order_of_local_set(within: fn()) -> Vec<u8> {
    let log = Rc::new(RefCell::new(Vec::new()));
    let step = |number| {
        let log = log.clone();
        spawn_local(async move {
            within();
            log.borrow_mut().push(number);
        })
    };
    let tasks = async {
        for task in [1, 2, 3].map(step) {
            task.await.unwrap();
        }
    };
    unconstrained(LocalSet::new().run_until(tasks)).await;
    log.take()
}

fn blocking() {
    assert_eq!(block_on(order_of_local_set(|| {})).len(), 3);
}

#[sim_tokio::test]
async fn a_local_set_ends_although_the_main_future_blocks_for_it() {
    let other = tokio::spawn(async {});
    blocking();
    other.await.unwrap();
}

#[sim_tokio::test]
async fn a_local_set_ends_although_a_task_blocks_for_it() {
    for task in [(); 2].map(|()| tokio::spawn(async { blocking() })) {
        task.await.unwrap();
    }
}

#[sim_tokio::test]
async fn local_sets_end_within_and_beside_each_other() {
    let (first, second) = tokio::join!(order_of_local_set(blocking), order_of_local_set(blocking));
    assert_eq!(first.len() + second.len(), 6);
}

#[sim_tokio::test]
#[should_panic(expected = "another order")]
async fn a_local_set_within_a_task_is_ordered() {
    let order = tokio::spawn(async { block_on(order_of_local_set(|| {})) }).await.unwrap();
    assert!(order == [1, 2, 3], "another order");
}
