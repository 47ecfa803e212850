//! Round trips of eight bytes over one TCP connection.

use std::time::Instant;
use std::{env, io};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// Answers until the client closes the connection.
pub async fn echo(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    let mut bytes = [0; 8];
    while stream.read_exact(&mut bytes).await.is_ok() {
        stream.write_all(&bytes).await?;
    }
    Ok(())
}

/// Sends the numbers below `round_trips`, and checks each answer.
pub async fn ask(mut stream: impl AsyncRead + AsyncWrite + Unpin, round_trips: u64) -> io::Result<()> {
    for number in 0..round_trips {
        stream.write_u64(number).await?;
        assert_eq!(stream.read_u64().await?, number);
    }
    Ok(())
}

/// Calls `run` with each seed and the number of round trips, and prints the milliseconds of one seed.
pub fn main(run: impl Fn(u64, u64)) {
    let arguments: Vec<u64> = env::args().skip(1).filter_map(|word| word.parse().ok()).collect();
    let [round_trips, seeds] = arguments[..] else { panic!("expected two numbers: ROUND_TRIPS SEEDS") };

    // The first seed also pays for what a simulator does once.
    run(0, round_trips);

    let began = Instant::now();
    for seed in 1..=seeds {
        run(seed, round_trips);
    }
    println!("{}", began.elapsed().as_secs_f64() * 1e3 / seeds as f64);
}
