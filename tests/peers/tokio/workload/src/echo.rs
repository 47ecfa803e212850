//! Round trips of eight bytes.
//!
//! Each write is flushed, because madsim sends nothing until then. In the other simulators a flush does nothing.

use std::io;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::Stream;

pub async fn serve(mut stream: impl Stream) -> io::Result<()> {
    let mut bytes = [0; 8];
    while stream.read_exact(&mut bytes).await.is_ok() {
        stream.write_all(&bytes).await?;
        stream.flush().await?;
    }
    Ok(())
}

pub async fn ask(mut stream: impl Stream, round_trips: u64) -> io::Result<()> {
    for number in 0..round_trips {
        stream.write_u64(number).await?;
        stream.flush().await?;
        assert_eq!(stream.read_u64().await?, number);
    }
    Ok(())
}
