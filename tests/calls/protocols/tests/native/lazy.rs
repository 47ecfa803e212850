//! A stream of multistream-select whose protocol is not yet confirmed.

use std::time::Duration;

use futures_util::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use multistream_select::{Negotiated, Version, dialer_select_proto};
use tokio::io::{copy, duplex, empty, sink};
use tokio::time::sleep;
use tokio_util::compat::TokioAsyncReadCompatExt;

use crate::hangs;

async fn dial<T: AsyncRead + AsyncWrite + Unpin>(io: T) -> Negotiated<T> {
    dialer_select_proto(io, ["/echo"], Version::V1Lazy).await.unwrap().1
}

#[tokio::test]
#[should_panic = "Negotiated: Invalid state"]
async fn close_panics_after_a_failed_read() {
    let mut stream = dial(empty().compat()).await;
    assert!(stream.read(&mut [0]).await.is_err());
    _ = stream.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_read_takes_the_wake_up_of_a_write() {
    for reads in [false, true] {
        let (near, mut far) = duplex(4);
        let (mut reader, mut writer) = dial(near.compat()).await.split();
        let write = tokio::spawn(async move { writer.write_all(b"data").await });
        sleep(Duration::from_millis(1)).await;
        if reads {
            tokio::spawn(async move { reader.read(&mut [0]).await });
        }
        sleep(Duration::from_millis(1)).await;

        tokio::spawn(async move { copy(&mut far, &mut sink()).await });
        assert_eq!(hangs(write).await, reads);
    }
}
