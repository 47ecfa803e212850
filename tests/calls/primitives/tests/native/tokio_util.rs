use std::time::Duration;

use futures_util::StreamExt;
use tokio_util::time::DelayQueue;

/// Of two entries with one deadline that is 64 ms or more away, `peek` names one and the queue yields the other.
#[tokio::test(start_paused = true)]
async fn delay_queue_yields_another_entry_than_peek_names() {
    let mut queue = DelayQueue::new();
    let first = queue.insert("first", Duration::from_millis(70));
    let second = queue.insert("second", Duration::from_millis(70));
    assert_eq!(queue.peek(), Some(second));
    assert_eq!(queue.next().await.unwrap().key(), first);
}
