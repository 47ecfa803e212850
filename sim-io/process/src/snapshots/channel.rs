//! The messages between a worker and its snapshot, each a line of JSON.

use std::io::{self, BufRead, BufReader, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::time_shares::Share;

/// How often a run shows that it makes progress.
pub(super) const PULSE: Duration = Duration::from_millis(100);
/// A pulse is this byte, which JSON never has. So its thread needs no lock, which a fork could inherit.
pub(super) const PULSE_BYTE: u8 = 0;

#[derive(Serialize, Deserialize)]
pub(super) enum Message {
    Request(String),
    Pulse,
    Announcement {
        key: String,
        line: String,
    },
    Result {
        text: Option<String>,
        shares: Vec<Share>,
    },
    /// All processes of the run are gone. The snapshot waits for another request, or ends.
    Ended {
        goes_on: bool,
    },
    Trouble(String),
}

pub(super) fn send(mut stream: &UnixStream, message: &Message) -> io::Result<()> {
    stream.write_all((serde_json::to_string(message)? + "\n").as_bytes())
}

pub(super) struct Channel {
    reader: BufReader<UnixStream>,
    /// The part of a line that has come before a timeout.
    line: Vec<u8>,
}

impl Channel {
    pub(super) fn new(stream: UnixStream) -> Self {
        Self { reader: BufReader::new(stream), line: Vec::new() }
    }

    pub(super) fn send(&self, message: &Message) -> io::Result<()> {
        send(self.reader.get_ref(), message)
    }

    pub(super) fn receive(&mut self) -> io::Result<Message> {
        // A signal interrupts a read with a timeout even if other calls are restarted.
        while self.reader.fill_buf().map(|_| false).or_else(is_interrupted)? {}
        if self.reader.buffer().first() == Some(&PULSE_BYTE) {
            self.reader.consume(1);
            return Ok(Message::Pulse);
        }
        self.reader.read_until(b'\n', &mut self.line)?;
        self.line.retain(|byte| *byte != PULSE_BYTE);
        Ok(serde_json::from_slice(&std::mem::take(&mut self.line))?)
    }

    /// Later forks have inherited the descriptor, so it is not enough to drop it.
    pub(super) fn close(&self) {
        _ = self.reader.get_ref().shutdown(Shutdown::Both);
    }
}

fn is_interrupted(error: io::Error) -> io::Result<bool> {
    if error.kind() == io::ErrorKind::Interrupted { Ok(true) } else { Err(error) }
}
