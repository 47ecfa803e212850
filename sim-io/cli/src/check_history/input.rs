//! Reads a history from a file or from standard input: its size, compression, encoding and format.
//!
//! Only the contents decide, never the name of the file.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use flate2::read::MultiGzDecoder;
use histories::read;
use linearizability::read::{Format, Malformed, text};
use sim_io::checks::histories::Event;

use super::CheckHistoryArgs;
use crate::files::input::decode;
use crate::status::Error;

/// The tools that a file comes from. Their conventions differ.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// Jepsen or Knossos, whose registers may start at 0.
    Edn,
    /// The log of a test of etcd.
    Log,
    Other,
}

pub fn is_stdin(path: &Path) -> bool {
    path == Path::new("-")
}

pub fn name(path: &Path) -> String {
    if is_stdin(path) { "standard input".to_owned() } else { path.display().to_string() }
}

pub fn read(path: &Path, args: &CheckHistoryArgs) -> Result<(Vec<Event>, Source), Error> {
    let bytes = bytes(path, args.max_size).map_err(|error| Error::Read(name(path).into(), error))?;
    // The readers would report a stray character, or skip all lines.
    if let [0, ..] | [_, 0, ..] = bytes[..] {
        let expected = "expected text in UTF-8, or in UTF-16 with a byte order mark";
        return Err(Error::new(format!("{}:1: {expected}", name(path))));
    }

    let parse = |text: &str| {
        let format = args.format.unwrap_or_else(|| Format::guess(text));
        let source = match format {
            Format::Edn => Source::Edn,
            Format::JepsenLog if text.contains("jepsen.util") => Source::Log,
            _ => Source::Other,
        };
        Ok((read::events(text, format)?, source))
    };
    let parsed = match unicode(&bytes) {
        Some(text) => {
            drop(bytes);
            parse(&text)
        }
        None => match latin_1(&bytes).and_then(|text| parse(&text).ok()) {
            Some(parsed) => Ok(parsed),
            None => text(bytes).and_then(|text| parse(&text)),
        },
    };
    parsed.map_err(|Malformed { line, what }| Error::new(format!("{}:{line}: {what}", name(path))))
}

#[expect(clippy::disallowed_methods, reason = "histories are real files")]
fn bytes(path: &Path, limit_mib: u32) -> io::Result<Vec<u8>> {
    let limit = u64::from(limit_mib) << 20;
    let too_large = |when: &str| {
        io::Error::other(format!(
            "it is larger than {limit_mib} MiB{when}; use --max-size to raise the limit"
        ))
    };
    let read = |from: &mut dyn Read, when: &str| {
        let mut bytes = Vec::new();
        if from.take(limit + 1).read_to_end(&mut bytes)? as u64 > limit {
            Err(too_large(when))
        } else {
            Ok(bytes)
        }
    };
    let bytes = if is_stdin(path) {
        read(&mut io::stdin().lock(), "")?
    } else {
        let mut file = File::open(path)?;
        if file.metadata()?.len() > limit {
            return Err(too_large(""));
        }
        read(&mut file, "")?
    };
    let archive = match bytes[..] {
        [0x1f, 0x8b, ..] => {
            let damaged = |error: io::Error| match error.kind() {
                io::ErrorKind::Other => error,
                _ => io::Error::other(format!("damaged gzip data: {error}")),
            };
            return read(&mut MultiGzDecoder::new(&bytes[..]), " after decompression").map_err(damaged);
        }
        [b'P', b'K', 3, 4, ..] => "zip",
        [0x28, 0xb5, 0x2f, 0xfd, ..] => "zstd",
        [0xfd, b'7', b'z', b'X', b'Z', ..] => "xz",
        [b'B', b'Z', b'h', ..] => "bzip2",
        _ => return Ok(bytes),
    };
    Err(io::Error::other(format!("expected text or gzip, found {archive}: unpack it first")))
}

/// The text in UTF-8 or UTF-16, with any line ends.
fn unicode(bytes: &[u8]) -> Option<String> {
    let text = decode(bytes)?;
    Some(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text })
}

/// The text of a file in an encoding with one byte for each character. Whichever that is, different values stay
/// different. A file that also has characters in UTF-8 is damaged instead.
fn latin_1(bytes: &[u8]) -> Option<String> {
    let is_plausible = bytes.utf8_chunks().all(|chunk| chunk.valid().is_ascii());
    is_plausible.then(|| bytes.iter().copied().map(char::from).collect())
}
