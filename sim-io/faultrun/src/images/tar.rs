//! Reads the headers of a tar stream: V7, ustar, GNU and PAX.
//!
//! The crate `tar` does not fit layers. It splits PAX records at line breaks, which binary attributes contain, and then
//! misses the owner behind them. It also refuses empty numeric fields, and reads extended headers of any size.

use std::io::{self, ErrorKind, Read};
use std::time::Duration;

use sim_images::{Kind, Metadata};

const BLOCK_BYTES: usize = 512;
/// The limit of Go's reader, which container engines use.
const MAX_EXTENSION_BYTES: u64 = 1 << 20;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Type {
    Inode(Kind),
    HardLink,
}

#[derive(Debug)]
pub(super) struct Header {
    pub(super) path: Vec<u8>,
    pub(super) member: Type,
    /// The target of a hard or symbolic link.
    pub(super) target: Vec<u8>,
    /// The number of bytes that follow the header, without their padding.
    pub(super) size: u64,
    pub(super) metadata: Metadata,
    pub(super) device: (u32, u32),
}

/// Keys and values that replace fields of the next header.
type Records = Vec<(Vec<u8>, Vec<u8>)>;

/// Reads the header at the position of `stream`, with its extensions. `None` is the end of the archive.
pub(super) fn read_header(stream: &mut dyn Read) -> io::Result<Option<Header>> {
    let (mut records, mut extension_bytes) = (Records::new(), 0);
    loop {
        let block = read_up_to(stream, BLOCK_BYTES as u64)?;
        // Some builders leave out the blocks of zeros at the end.
        if block.iter().all(|&byte| byte == 0) {
            return if records.is_empty() { Ok(None) } else { Err(truncated()) };
        }
        if !is_header(&block) {
            return Err(invalid("expected a tar header"));
        }
        let flag = block[156];
        if !matches!(flag, b'x' | b'g' | b'L' | b'K') {
            return header(&block, records).map(Some);
        }
        let size = number(&block[124..136])?;
        extension_bytes = size.saturating_add(extension_bytes + BLOCK_BYTES as u64);
        if extension_bytes > MAX_EXTENSION_BYTES {
            return Err(invalid("the extended tar headers of an entry exceed 1 MiB"));
        }
        let data = read_up_to(stream, size + padding(size))?;
        let data = data.get(..size as usize).ok_or_else(truncated)?;
        match flag {
            b'x' => records.extend(pax_records(data).ok_or_else(|| invalid("invalid PAX header"))?),
            b'L' => records.push((b"path".to_vec(), text(data).to_vec())),
            b'K' => records.push((b"linkpath".to_vec(), text(data).to_vec())),
            // Container engines ignore global records.
            _ => {}
        }
    }
}

/// The number of bytes between data of this size and the next header.
pub(super) fn padding(size: u64) -> u64 {
    size.wrapping_neg() % BLOCK_BYTES as u64
}

/// Whether `bytes` start with a block that has the right checksum.
pub(super) fn is_header(bytes: &[u8]) -> bool {
    let Some(block) = bytes.get(..BLOCK_BYTES) else { return false };
    let summed = || block[..148].iter().chain(b"        ").chain(&block[156..]);
    number(&block[148..156]).is_ok_and(|stated| {
        // Old programs add signed bytes.
        stated == summed().map(|&byte| u64::from(byte)).sum::<u64>()
            || stated as i64 == summed().map(|&byte| i64::from(byte as i8)).sum::<i64>()
    })
}

pub(super) fn truncated() -> io::Error {
    io::Error::new(ErrorKind::UnexpectedEof, "the tar archive is truncated")
}

pub(super) fn read_up_to(stream: &mut dyn Read, bytes: u64) -> io::Result<Vec<u8>> {
    let mut read = Vec::with_capacity(BLOCK_BYTES);
    stream.take(bytes).read_to_end(&mut read)?;
    Ok(read)
}

fn header(block: &[u8], records: Records) -> io::Result<Header> {
    let mut path = text(&block[..100]).to_vec();
    if let (b"ustar\0", prefix @ [_, ..]) = (&block[257..263], text(&block[345..500])) {
        path = [prefix, b"/", &path].concat();
    }
    let (mut target, mut size) = (text(&block[157..257]).to_vec(), number(&block[124..136])?);
    let (mut uid, mut gid) = (number(&block[108..116])?, number(&block[116..124])?);
    // A time before 1970 becomes 1970.
    let mut modified = Duration::from_secs(number(&block[136..148]).unwrap_or(0));
    let (mut xattrs, mut is_sparse) = (Records::new(), block[156] == b'S');
    for (key, value) in records {
        if let Some(name) = key.strip_prefix(b"SCHILY.xattr.") {
            xattrs.retain(|(earlier, _)| earlier != name);
            xattrs.push((name.to_vec(), value));
            continue;
        }
        match &key[..] {
            _ if value.is_empty() => {}
            b"path" => path = value,
            b"linkpath" => target = value,
            b"size" => size = decimal(&value)?,
            b"uid" => uid = decimal(&value)?,
            b"gid" => gid = decimal(&value)?,
            b"mtime" => modified = pax_time(&value).unwrap_or_default(),
            _ => is_sparse |= key.starts_with(b"GNU.sparse."),
        }
    }

    let unsupported = |what| invalid(&format!("`{}` {what}", path.escape_ascii()));
    let member = match block[156] {
        _ if is_sparse => return Err(unsupported("is stored as a sparse file, which is not supported")),
        0 | b'0' if path.ends_with(b"/") => Type::Inode(Kind::Folder),
        0 | b'0' | b'7' => Type::Inode(Kind::File),
        b'1' => Type::HardLink,
        b'2' => Type::Inode(Kind::Symlink),
        b'3' => Type::Inode(Kind::CharDevice),
        b'4' => Type::Inode(Kind::BlockDevice),
        b'5' => Type::Inode(Kind::Folder),
        b'6' => Type::Inode(Kind::Fifo),
        _ => return Err(unsupported("has an unknown file type")),
    };
    let id = |id: u64| u32::try_from(id).map_err(|_| unsupported("has an owner or device above 32 bits"));
    let device = match member {
        Type::Inode(Kind::CharDevice | Kind::BlockDevice) => {
            (id(number(&block[329..337])?)?, id(number(&block[337..345])?)?)
        }
        _ => (0, 0),
    };
    let mode = (number(&block[100..108])? & 0o7777) as u32;
    let metadata = Metadata { mode, uid: id(uid)?, gid: id(gid)?, modified, xattrs };
    // Only files have data, whatever the field says.
    let size = if member == Type::Inode(Kind::File) { size } else { 0 };
    Ok(Header { path, member, target, size, metadata, device })
}

/// Each record is `LENGTH KEY=VALUE\n`, where the length counts the whole record.
fn pax_records(mut data: &[u8]) -> Option<Records> {
    let mut records = Records::new();
    while !data.is_empty() {
        let space = data.iter().position(|&byte| byte == b' ')?;
        let (record, rest) = data.split_at_checked(decimal(&data[..space]).ok()?.try_into().ok()?)?;
        let record = record.get(space + 1..)?.strip_suffix(b"\n")?;
        let equals = record.iter().position(|&byte| byte == b'=')?;
        records.push((record[..equals].to_vec(), record[equals + 1..].to_vec()));
        data = rest;
    }
    Some(records)
}

fn pax_time(value: &[u8]) -> Option<Duration> {
    let value = str::from_utf8(value).ok()?;
    let (seconds, fraction) = value.split_once('.').unwrap_or((value, ""));
    Some(Duration::new(seconds.parse().ok()?, format!("{fraction:0<9.9}").parse().ok()?))
}

fn text(field: &[u8]) -> &[u8] {
    field.split(|&byte| byte == 0).next().unwrap_or_default()
}

/// Octal digits, or the byte 0x80 and a big-endian number.
fn number(field: &[u8]) -> io::Result<u64> {
    let append = |base: u64, number: u64, digit: u8| {
        (u64::from(digit) < base).then_some(number.checked_mul(base)?.checked_add(digit.into())?)
    };
    let number = match field {
        [0x80, digits @ ..] => digits.iter().try_fold(0, |number, &digit| append(256, number, digit)),
        _ => text(field)
            .trim_ascii()
            .iter()
            .try_fold(0, |number, digit| append(8, number, digit.wrapping_sub(b'0'))),
    };
    number.ok_or_else(|| invalid("invalid number in a tar header"))
}

fn decimal(value: &[u8]) -> io::Result<u64> {
    let number = str::from_utf8(value).ok().and_then(|text| text.parse().ok());
    number.ok_or_else(|| invalid("invalid number in a PAX header"))
}

fn invalid(message: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, message)
}
