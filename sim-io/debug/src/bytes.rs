//! Little-endian numbers and strings in bytes that may be damaged. Each function returns `None` outside the bytes.

pub(crate) fn from(bytes: &[u8], at: u64) -> Option<&[u8]> {
    bytes.get(usize::try_from(at).ok()?..)
}

pub(crate) fn u32_at(bytes: &[u8], at: u64) -> Option<u64> {
    Some(u32::from_le_bytes(*from(bytes, at)?.first_chunk()?).into())
}

pub(crate) fn u64_at(bytes: &[u8], at: u64) -> Option<u64> {
    Some(u64::from_le_bytes(*from(bytes, at)?.first_chunk()?))
}

/// The bytes before the next zero.
pub(crate) fn string_at(bytes: &[u8], at: u64) -> Option<&[u8]> {
    Some(std::ffi::CStr::from_bytes_until_nul(from(bytes, at)?).ok()?.to_bytes())
}

pub(crate) fn text_at(bytes: &[u8], at: u64) -> Option<String> {
    Some(String::from_utf8_lossy(string_at(bytes, at)?).into_owned())
}
