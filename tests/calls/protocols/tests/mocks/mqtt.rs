//! A broker of MQTT 5, which sends each published message back.

use std::io;

use tokio::io::AsyncReadExt;

use super::{Io, read_bytes, send};

const CONNECT: u8 = 0x10;
const PUBLISH_AT_MOST_ONCE: u8 = 0x30;
const PUBLISH_AT_LEAST_ONCE: u8 = 0x32;
const PING: u8 = 0xc0;

async fn read_packet(io: &mut impl Io) -> io::Result<(u8, Vec<u8>)> {
    let kind = io.read_u8().await?;
    let mut length = 0;
    for shift in [0, 7, 14] {
        let byte = io.read_u8().await?;
        length |= usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            break;
        }
    }
    Ok((kind, read_bytes(io, length).await?))
}

fn packet(kind: u8, body: &[u8]) -> Vec<u8> {
    let mut packet = vec![kind];
    let mut length = body.len();
    while length >= 0x80 {
        packet.push(length as u8 | 0x80);
        length >>= 7;
    }
    packet.push(length as u8);
    packet.extend(body);
    packet
}

pub async fn broker(mut io: impl Io) -> io::Result<()> {
    loop {
        let (kind, mut body) = read_packet(&mut io).await?;
        let reply = match kind {
            CONNECT => packet(0x20, &[0, 0, 0]),
            PUBLISH_AT_MOST_ONCE => packet(kind, &body),
            PUBLISH_AT_LEAST_ONCE => {
                let topic_end = 2 + usize::from(body[1]);
                let id: Vec<_> = body.drain(topic_end..topic_end + 2).collect();
                [packet(0x40, &id), packet(PUBLISH_AT_MOST_ONCE, &body)].concat()
            }
            PING => packet(0xd0, &[]),
            _ => return Ok(()),
        };
        send(&mut io, reply).await?;
    }
}
