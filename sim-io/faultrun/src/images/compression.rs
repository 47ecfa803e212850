//! Decompresses a stream according to its first bytes. Media types are not reliable, and `docker save` has none.
//!
//! The loops that take the time are in non-generic functions of the libraries, so they are optimised although this crate
//! is not.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use flate2::bufread::MultiGzDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

use super::tar;

pub(super) const BUFFER_BYTES: usize = 1 << 17;

/// The tar archive in `stream`.
pub(super) fn decompressed<'a>(stream: &'a mut dyn Read) -> io::Result<Box<dyn Read + 'a>> {
    let start = tar::read_up_to(stream, 512)?;
    let whole = BufReader::with_capacity(BUFFER_BYTES, Cursor::new(start.clone()).chain(stream));
    let unsupported =
        |name| io::Error::other(format!("{name} is not supported: expected gzip, zstd or no compression"));
    Ok(match start[..] {
        // A header starts with a name, which can be any bytes.
        _ if tar::is_header(&start) => Box::new(whole),
        [0x1f, 0x8b, ..] => Box::new(MultiGzDecoder::new(whole)),
        [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => {
            Box::new(Zstd { source: Box::new(whole), frame: FrameDecoder::new() })
        }
        [b'B', b'Z', b'h', ..] => return Err(unsupported("bzip2")),
        [0xfd, b'7', b'z', b'X', b'Z', ..] => return Err(unsupported("xz")),
        _ => Box::new(whole),
    })
}

/// All frames of a stream. The library's reader stops after one, and `zstd:chunked` has one for each file.
struct Zstd<'a> {
    source: Box<dyn BufRead + 'a>,
    frame: FrameDecoder,
}

impl Zstd<'_> {
    fn start_frame(&mut self) -> io::Result<()> {
        match self.frame.reset(&mut self.source) {
            Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                length, ..
            })) => io::copy(&mut (&mut self.source).take(length.into()), &mut io::sink()).map(drop),
            started => started.map_err(invalid_zstd),
        }
    }
}

impl Read for Zstd<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.frame.can_collect() == 0 {
            if !self.frame.is_finished() {
                let one_block = BlockDecodingStrategy::UptoBlocks(1);
                self.frame.decode_blocks(&mut self.source, one_block).map_err(invalid_zstd)?;
            } else if self.source.fill_buf()?.is_empty() {
                return Ok(0);
            } else {
                self.start_frame()?;
            }
        }
        self.frame.read(buffer)
    }
}

fn invalid_zstd(error: FrameDecoderError) -> io::Error {
    io::Error::other(format!("cannot decompress zstd: {error}"))
}
