//! The queries that `gdbstub` does not know: thread-local variables and `$_siginfo`.
//!
//! It sends an empty reply to them, and their answers are appended to that.

use gdbstub::common::Tid;
use sim_process::inspect::Ending;

use super::registers::FS_BASE;
use super::target::Debuggee;
use super::thread_locals;
use crate::replay::Reason;

const SIGTRAP: i32 = 5;
const SIGINFO_BYTES: usize = 128;

#[derive(PartialEq, Eq, Debug)]
enum Query {
    Features,
    Select(Option<Tid>),
    ThreadLocal { thread: Tid, offset: u64, link_map: u64 },
    SignalInfo { offset: usize, len: usize },
}

impl Query {
    fn parse(packet: &[u8]) -> Option<Self> {
        let number = |digits: &str| u64::from_str_radix(digits, 16).ok();
        let thread = |id: &str| Tid::new(number(id.rsplit('.').next()?)? as usize);
        let text = str::from_utf8(packet).ok()?;
        let (command, arguments) = text.rsplit_once(':').unwrap_or((text, ""));
        Some(match (command, &arguments.split(',').collect::<Vec<_>>()[..]) {
            ("qSupported", _) => Self::Features,
            ("qGetTLSAddr", [id, offset, link_map]) => Self::ThreadLocal {
                thread: thread(id)?,
                offset: number(offset)?,
                link_map: number(link_map)?,
            },
            ("qXfer:siginfo:read:", [offset, len]) => {
                Self::SignalInfo { offset: number(offset)? as usize, len: number(len)? as usize }
            }
            _ => Self::Select(thread(text.strip_prefix("Hg")?)),
        })
    }
}

/// Follows the bytes that gdb sends.
#[derive(Default)]
pub(super) struct Queries {
    /// Since the start of a packet.
    packet: Option<Vec<u8>>,
    /// The thread that gdb has chosen since the last stop.
    pub(super) selected: Option<Tid>,
}

impl Queries {
    /// At the end of a query, returns the bytes to append to its reply.
    pub(super) fn receive(&mut self, byte: u8, debuggee: &Debuggee) -> Option<Vec<u8>> {
        match byte {
            b'$' => self.packet = Some(Vec::new()),
            b'#' => {
                let query = Query::parse(&self.packet.take()?)?;
                return Some(self.answer(query, debuggee).unwrap_or_else(|| b"E01".into()));
            }
            _ => self.packet.as_mut()?.push(byte),
        }
        None
    }

    fn answer(&mut self, query: Query, debuggee: &Debuggee) -> Option<Vec<u8>> {
        match query {
            Query::Features => Some(b";qXfer:siginfo:read+".into()),
            Query::Select(thread) => {
                self.selected = thread;
                Some(Vec::new())
            }
            Query::ThreadLocal { thread, offset, link_map } => {
                let pointer = debuggee.of_thread(thread, |thread| Some(thread.registers()?[FS_BASE]))?;
                let block = debuggee
                    .traveller
                    .look(move |process| thread_locals::block(process, pointer, link_map))??;
                Some(format!("{:x}", block.wrapping_add(offset)).into())
            }
            Query::SignalInfo { offset, len } => {
                let info = self.signal_info(debuggee)?;
                let mark = if offset.saturating_add(len) < info.len() { b'm' } else { b'l' };
                Some([mark].into_iter().chain(info.into_iter().skip(offset).take(len)).collect())
            }
        }
    }

    /// A stop without a signal of the program has only a number.
    fn signal_info(&self, debuggee: &Debuggee) -> Option<Vec<u8>> {
        let current = *debuggee.threads().first()?;
        let thread = self.selected.unwrap_or(current);
        let signal = match debuggee.traveller.stop.reason {
            Reason::Ended(Ending::Crash { signal, .. } | Ending::Killed(signal))
                if thread == current && debuggee.traveller.has_caused_stop() =>
            {
                signal
            }
            _ => SIGTRAP,
        };
        let known = debuggee.of_thread(thread, move |thread| thread.signal_info(signal));
        let mut info = known.unwrap_or_else(|| signal.to_le_bytes().into());
        info.resize(SIGINFO_BYTES, 0);
        Some(info)
    }
}

/// Appends `addition` to the packet with which `output` ends, and corrects its checksum. Does nothing without such a packet.
pub(super) fn append(output: &mut Vec<u8>, addition: &mut Vec<u8>) {
    let [before @ .., b'#', _, _] = &output[..] else { return };
    output.truncate(before.len());
    for byte in addition.drain(..) {
        match byte {
            b'#' | b'$' | b'*' | b'}' => output.extend([b'}', byte ^ 0x20]),
            _ => output.push(byte),
        }
    }
    let body = output.iter().rev().take_while(|byte| **byte != b'$');
    let sum = body.fold(0_u8, |sum, byte| sum.wrapping_add(*byte));
    output.extend(format!("#{sum:02x}").bytes());
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::hash_bytes;

    use super::*;

    #[test]
    fn an_addition_is_escaped_and_counted() {
        let mut output = b"+$#00".to_vec();
        append(&mut output, &mut b"l#".to_vec());
        assert_eq!(output, b"+$l}\x03#ec");
    }

    #[test]
    fn a_damaged_query_is_not_taken_for_the_intact_one() {
        for intact in [&b"qGetTLSAddr:3e8,10,7ff0"[..], b"qXfer:siginfo:read::1,80", b"Hg3e8"] {
            for seed in 0..1_000 {
                let mut packet = intact.to_vec();
                packet[hash_bytes(seed, &[0]) as usize % intact.len()] = hash_bytes(seed, &[1]) as u8;
                assert!(
                    packet.eq_ignore_ascii_case(intact) || Query::parse(&packet) != Query::parse(intact),
                    "{packet:?}"
                );
            }
        }
    }
}
