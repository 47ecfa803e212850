//! A device of Modbus TCP, in which each register has its own address as its value.

use std::io;

use super::{Io, read_bytes, send};

const READ_HOLDING_REGISTERS: u8 = 3;

pub async fn device(mut io: impl Io) -> io::Result<()> {
    loop {
        let header = read_bytes(&mut io, 7).await?;
        let request = read_bytes(&mut io, usize::from(header[5]) - 1).await?;
        let reply = match request[..] {
            [READ_HOLDING_REGISTERS, 0, first, 0, count] => {
                let values = (first..first + count).flat_map(|address| [0, address]);
                [READ_HOLDING_REGISTERS, 2 * count].into_iter().chain(values).collect()
            }
            // The reply to a write repeats the beginning of its request.
            _ => request[..5].to_vec(),
        };
        send(&mut io, [&header[..5], &[reply.len() as u8 + 1, header[6]], &reply].concat()).await?;
    }
}
