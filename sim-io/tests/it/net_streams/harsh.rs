//! The faults `short_writes` and `short_reads`: what they do, and the limits that keep correct programs working.

use futures::{FutureExt, join};
use sim_world::net::LinkFault;

use super::*;

const ALWAYS: u32 = 1_000_000;
const SHORT_WRITES: LinkFault = LinkFault::ShortWrites { per_million: ALWAYS };
const SHORT_READS: LinkFault = LinkFault::ShortReads { per_million: ALWAYS };

fn begin(stage: &Stage, faults: &[LinkFault]) {
    for (id, fault) in (1..).zip(faults) {
        stage.net.begin_fault(id, NodeId::HOST, SERVER, *fault);
        stage.net.begin_fault(id, SERVER, NodeId::HOST, *fault);
    }
}

/// The count of a write that does not wait; 0 if it is refused.
fn try_write(stream: &mut TcpStream, count: usize) -> usize {
    stream.write(&pattern(count)).now_or_never().map_or(0, |written| written.expect("the stream is open"))
}

/// Linux always takes the first 4 KiB. After a short count, its buffer is full until an acknowledgement arrives.
#[test]
fn only_a_write_behind_unacknowledged_bytes_is_refused() {
    let report = play_calm(async |stage| {
        let (mut client, mut server) = stage.pair().await;
        begin(&stage, &[SHORT_WRITES]);
        for round in 1..=40 {
            let size = round * 200;
            let first = try_write(&mut client, size);
            assert!(first == size || first >= 4_096, "{first} of {size}");

            let second = try_write(&mut client, 14);
            assert!(first == size || second == 0);
            let third = try_write(&mut client, 14);
            assert!(second == 14 || third == 0);

            read(&mut server, first + second + third).await;
            sleep(ms(50)).await;
        }
    });
    for name in ["writes refused in a burst", "writes cut short in a burst"] {
        assert!(report.coverage.get(name) >= 5, "{name}");
    }
}

#[test]
fn a_message_arrives_in_pieces_and_soon() {
    play_calm(async |stage| {
        let (mut client, mut server) = stage.pair().await;
        begin(&stage, &[SHORT_READS]);
        for size in (2..50).chain([1_000, 30_000]) {
            let began = Instant::now();
            write(&mut client, &pattern(size)).await;

            let mut bytes = vec![0; size];
            let first = server.read(&mut bytes).await.expect("the stream is open");
            assert!(first < size, "{size}");
            server.read_exact(&mut bytes[first..]).await.expect("the rest comes");
            assert!(bytes == pattern(size) && began.elapsed() <= ms(6), "{size}");
            sleep(ms(10)).await;
        }
    });
}

/// The virtual time and the segments that it takes to send `count` writes of `size` bytes.
fn cost(faults: &'static [LinkFault], count: usize, size: usize) -> (Duration, u64) {
    let took = Rc::new(RefCell::new(Duration::ZERO));
    let noted = took.clone();
    let report = play_calm(async move |stage| {
        let (mut client, mut server) = stage.pair().await;
        begin(&stage, faults);
        let (began, bytes) = (Instant::now(), pattern(count * size));
        let send = async {
            for piece in bytes.chunks(size) {
                write(&mut client, piece).await;
                sleep(Duration::from_micros(100)).await;
            }
        };
        let ((), received) = join!(send, read(&mut server, bytes.len()));
        assert!(received == bytes);
        noted.replace(began.elapsed());
    });
    (took.take(), report.coverage.get("flights delivered"))
}

#[test]
fn transfers_keep_much_of_their_throughput() {
    for (count, size) in [(2_000, 10), (200, 10_000), (2, 1_000_000)] {
        let (calm, harsh) = (cost(&[], count, size), cost(&[SHORT_WRITES, SHORT_READS], count, size));
        assert!(harsh.0 <= calm.0 * 5 / 2 && harsh.1 <= 8 * calm.1, "{size}: {calm:?}, {harsh:?}");
    }
}

/// Both buffers have room, so Linux lets this program go on.
#[test]
fn both_ends_can_write_more_than_a_window_before_they_read() {
    play_calm(async |stage| {
        let (mut client, mut server) = stage.pair().await;
        begin(&stage, &[SHORT_WRITES, SHORT_READS]);
        let bytes = pattern(120_000);
        for piece in bytes.chunks(1_000) {
            write(&mut client, piece).await;
            write(&mut server, piece).await;
            sleep(ms(2)).await;
        }
        assert!(
            read(&mut client, bytes.len()).await == bytes && read(&mut server, bytes.len()).await == bytes
        );
    });
}
