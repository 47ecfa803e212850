//! The second try of bugs that were set aside, written after their causes were read.

use tokio::time::sleep;

use super::{MS, finish};
use crate::cancellable;

/// A receiver that has left does not keep a message from one that waits.
#[crate::test]
async fn loole_drop() {
    let (sender, receiver) = loole_drop::unbounded();
    let patient = tokio::spawn(receiver.recv_async());
    let impatient = tokio::spawn(cancellable(receiver.recv_async()));
    sleep(5 * MS).await;

    let waiting = if impatient.is_finished() { 1 } else { 2 };
    for _ in 0..waiting {
        sender.send(()).unwrap();
    }

    finish("receiver", patient).await.unwrap().unwrap();
}
