//! Reads DNS queries and writes their answers, in the format of RFC 1035.
//!
//! Not here: which names exist (`resolver`).

use std::net::Ipv4Addr;

use sim_process::engine::Transport;

const HEADER_BYTES: usize = 12;
const MAX_LABEL_BYTES: usize = 63;
const MAX_NAME_BYTES: usize = 255;
/// The size of an answer that every client takes over UDP.
const DATAGRAM_BYTES: u16 = 512;
/// Docker's.
const TTL_SECONDS: u32 = 600;

// The second word of the header.
const RESPONSE: u16 = 0x8000;
const OPCODE: u16 = 0x7800;
const TRUNCATED: u16 = 0x200;
const RECURSION_DESIRED: u16 = 0x100;
const RECURSION_AVAILABLE: u16 = 0x80;
const FORMAT_ERROR: u16 = 1;
const NO_SUCH_NAME: u16 = 3;
const NOT_IMPLEMENTED: u16 = 4;

// The types of records.
const A: u16 = 1;
const PTR: u16 = 12;
const MX: u16 = 15;
const AAAA: u16 = 28;
const OPT: u8 = 41;

const INTERNET: u16 = 1;
/// A pointer to the name in the question.
const ASKED_NAME: u16 = 0xc000 | HEADER_BYTES as u16;

/// The names and addresses that one client sees.
pub(super) trait Zone {
    /// Empty if the name does not exist.
    fn addresses(&self, name: &str) -> Vec<Ipv4Addr>;

    fn name(&self, address: Ipv4Addr) -> Option<String>;
}

struct Question<'a> {
    /// Without the final dot.
    name: String,
    kind: u16,
    bytes: &'a [u8],
    /// The largest datagram that the client takes.
    datagram_bytes: u16,
}

/// `None` if the message is no query.
pub(super) fn answer(message: &[u8], transport: Transport, zone: &impl Zone) -> Option<Vec<u8>> {
    let (header, body) = message.split_at_checked(HEADER_BYTES)?;
    let [id, asked_flags, questions] = [0, 2, 4].map(|at| u16::from_be_bytes([header[at], header[at + 1]]));
    let mut flags = RESPONSE | RECURSION_AVAILABLE | asked_flags & (OPCODE | RECURSION_DESIRED);
    let question = match Question::read(body) {
        _ if asked_flags & RESPONSE != 0 => return None,
        _ if asked_flags & OPCODE != 0 => return Some(words(&[id, flags | NOT_IMPLEMENTED, 0, 0, 0, 0])),
        Some(question) if questions == 1 => question,
        _ => return Some(words(&[id, flags | FORMAT_ERROR, 0, 0, 0, 0])),
    };
    let limit = if transport == Transport::Udp { question.datagram_bytes } else { u16::MAX };
    let values = question.values(zone);
    if values.is_none() {
        flags |= NO_SUCH_NAME;
    }
    let (mut body, mut count) = (question.bytes.to_vec(), 0);
    for value in values.unwrap_or_default() {
        let head = words(&[ASKED_NAME, question.kind, INTERNET]);
        let record = [head, TTL_SECONDS.to_be_bytes().into(), words(&[value.len() as u16]), value].concat();
        if HEADER_BYTES + body.len() + record.len() > limit.into() {
            flags |= TRUNCATED;
            break;
        }
        body.extend(record);
        count += 1;
    }
    Some([words(&[id, flags, 1, count, 0, 0]), body].concat())
}

impl<'a> Question<'a> {
    /// The first name of a message cannot be compressed.
    fn read(body: &'a [u8]) -> Option<Self> {
        let (mut labels, mut end) = (Vec::new(), 0);
        while let len @ 1.. = usize::from(*body.get(end)?) {
            labels.push(String::from_utf8_lossy(body.get(end + 1..=end + len)?));
            end += 1 + len;
            if len > MAX_LABEL_BYTES || end >= MAX_NAME_BYTES {
                return None;
            }
        }
        // The empty label, the type and the class.
        let (bytes, rest) = body.split_at_checked(end + 5)?;
        let kind = u16::from_be_bytes([bytes[end + 1], bytes[end + 2]]);
        let datagram_bytes = match *rest {
            [0, 0, OPT, high, low, ..] => u16::from_be_bytes([high, low]).max(DATAGRAM_BYTES),
            _ => DATAGRAM_BYTES,
        };
        Some(Self { name: labels.join("."), kind, bytes, datagram_bytes })
    }

    /// The data of each record. `None` where Docker would ask a server outside, which does not know the name.
    fn values(&self, zone: &impl Zone) -> Option<Vec<Vec<u8>>> {
        let addresses = || Some(zone.addresses(&self.name)).filter(|found| !found.is_empty());
        match self.kind {
            A => Some(addresses()?.iter().map(|address| address.octets().into()).collect()),
            AAAA | MX => addresses().map(|_| Vec::new()),
            PTR => {
                let reversed: Ipv4Addr =
                    self.name.to_lowercase().strip_suffix(".in-addr.arpa")?.parse().ok()?;
                Some(vec![encoded(&zone.name(reversed.to_bits().swap_bytes().into())?)?])
            }
            _ => None,
        }
    }
}

fn words(values: &[u16]) -> Vec<u8> {
    values.iter().flat_map(|value| value.to_be_bytes()).collect()
}

/// `None` if DNS cannot express the name.
fn encoded(name: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    for label in name.split('.') {
        bytes.push((1..=MAX_LABEL_BYTES).contains(&label.len()).then_some(label.len() as u8)?);
        bytes.extend(label.bytes());
    }
    bytes.push(0);
    (bytes.len() <= MAX_NAME_BYTES).then_some(bytes)
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    /// `db` has 40 addresses.
    struct FakeZone;

    impl Zone for FakeZone {
        fn addresses(&self, name: &str) -> Vec<Ipv4Addr> {
            (1..=40).filter(|_| name == "db").map(|last| Ipv4Addr::new(10, 0, 0, last)).collect()
        }

        fn name(&self, address: Ipv4Addr) -> Option<String> {
            Some("x".repeat(address.octets()[3].into()))
        }
    }

    /// Offers 4,096 bytes.
    const EDNS: &[u8] = &[0, 0, OPT, 16, 0, 0, 0, 0, 0, 0, 0];

    fn query(name: &str, kind: u16, additional: &[u8]) -> Vec<u8> {
        let header = words(&[7, RECURSION_DESIRED, 1, 0, 0, (!additional.is_empty()).into()]);
        [header, encoded(name).unwrap(), words(&[kind, INTERNET]), additional.into()].concat()
    }

    #[test]
    fn an_answer_has_the_records_that_fit() {
        for (query, transport, flags, records) in [
            (query("db", A, &[]), Transport::Udp, 0x8380, 30),
            (query("db", A, EDNS), Transport::Udp, 0x8180, 40),
            (query("db", A, &[]), Transport::Tcp, 0x8180, 40),
            (query("db", AAAA, &[]), Transport::Udp, 0x8180, 0),
            (query("other", AAAA, &[]), Transport::Udp, 0x8183, 0),
            (query("63.0.0.10.IN-ADDR.arpa", PTR, &[]), Transport::Udp, 0x8180, 1),
            (query("64.0.0.10.in-addr.arpa", PTR, &[]), Transport::Udp, 0x8183, 0),
        ] {
            let answer = answer(&query, transport, &FakeZone).unwrap();
            assert_eq!(answer[..8], words(&[7, flags, 1, records]), "{query:?}");
        }
    }

    #[test]
    fn a_damaged_query_gets_a_valid_answer_or_none() {
        let long = vec!["y".repeat(62); 4].join(".");
        let samples = [query("db", A, EDNS), query("9.0.0.10.in-addr.arpa", PTR, &[]), query(&long, MX, &[])];
        let mut random = Stream::derive(1, "queries");
        for _ in 0..20_000 {
            let mut message = random.pick(&samples).clone();
            for _ in 0..random.range(1, 4) {
                let (at, byte) = (random.below(message.len() as u64) as usize, random.below(256) as u8);
                match random.below(4) {
                    0 => message.truncate(at + 1),
                    1 => message.insert(at, byte),
                    _ => message[at] = byte,
                }
            }
            let Some(reply) = answer(&message, Transport::Udp, &FakeZone) else {
                assert!(message.len() < HEADER_BYTES || message[2] >= 0x80, "{message:?}");
                continue;
            };
            assert_eq!(reply[..2], message[..2]);
            assert_eq!(answer(&reply, Transport::Udp, &FakeZone), None);
            match Question::read(&reply[HEADER_BYTES..]) {
                Some(question) => assert!(message[HEADER_BYTES..].starts_with(question.bytes)),
                None => assert!([FORMAT_ERROR, NOT_IMPLEMENTED].contains(&u16::from(reply[3] & 15))),
            }
        }
    }
}
