//! A FastCGI responder, whose output is its input.

use std::io;

use super::{Io, read_bytes, require, send};

const END_REQUEST: u8 = 3;
const STDIN: u8 = 5;
const STDOUT: u8 = 6;

fn record(kind: u8, id: &[u8], content: &[u8]) -> Vec<u8> {
    let padding = vec![0; content.len().next_multiple_of(8) - content.len()];
    let length = (content.len() as u16).to_be_bytes();
    [&[1, kind], id, &length, &[padding.len() as u8, 0], content, &padding].concat()
}

pub async fn responder(mut io: impl Io) -> io::Result<()> {
    let mut input = Vec::new();
    loop {
        let header = read_bytes(&mut io, 8).await?;
        require(header[0] == 1)?;
        let content = read_bytes(&mut io, u16::from_be_bytes([header[4], header[5]]).into()).await?;
        read_bytes(&mut io, header[6].into()).await?;
        if header[1] != STDIN {
            continue;
        }

        input.extend(&content);
        if content.is_empty() {
            let id = &header[2..4];
            let reply =
                [record(STDOUT, id, &input), record(STDOUT, id, &[]), record(END_REQUEST, id, &[0; 8])];
            send(&mut io, reply.concat()).await?;
            input.clear();
        }
    }
}
