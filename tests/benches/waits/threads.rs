//! Tests that `results/waits` times in the package of the tutorial for tokio.

use std::sync::{Arc, Mutex, mpsc};
use std::thread;

#[sim_tokio::test]
async fn workers_add_up_their_jobs() {
    let sum = Arc::new(Mutex::new(0));
    let (done, finished) = mpsc::channel();
    for worker in 0..3 {
        let sum = sum.clone();
        let done = done.clone();
        thread::spawn(move || {
            for job in 0..4 {
                *sum.lock().unwrap() += 4 * worker + job;
            }
            done.send(()).unwrap();
        });
    }

    assert_eq!(finished.iter().take(3).count(), 3);
    assert_eq!(*sum.lock().unwrap(), 66);
}

#[sim_tokio::test]
async fn hangs_beside_a_busy_task() {
    tokio::spawn(async {
        loop {
            tokio::task::yield_now().await;
        }
    });

    let (_sender, receiver) = tokio::sync::oneshot::channel::<()>();
    receiver.await.unwrap();
}
