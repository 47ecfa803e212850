//! Socket addresses as the bytes that programs pass and receive.

use std::ffi::c_int;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::rc::Rc;

use super::unix::SocketNames;
use crate::abi::{Errno, Result, require};

/// Identifies a file of the machine.
pub(super) type FileId = u64;

/// The file system as the caller sees it, for the names of Unix sockets.
pub(crate) trait SocketFiles {
    /// Fails with EADDRINUSE if the name exists.
    fn create(&self, path: &Path) -> Result<FileId>;
    fn find(&self, path: &Path) -> Result<FileId>;
    /// The table of all machines, if `file` is in a volume.
    fn shared_names(&self, file: FileId) -> Option<Rc<SocketNames>>;
}

/// An address that a program has passed.
pub(crate) struct Address<'a> {
    pub(crate) bytes: Vec<u8>,
    pub(crate) files: &'a dyn SocketFiles,
}

/// The field of a structure at `offset`, or EINVAL.
pub(super) fn field<const N: usize>(bytes: &[u8], offset: usize) -> Result<[u8; N]> {
    bytes.get(offset..).and_then(<[u8]>::first_chunk).copied().ok_or(Errno(libc::EINVAL))
}

/// The `int` at `offset`, or EINVAL.
pub(crate) fn int_at(bytes: &[u8], offset: usize) -> Result<c_int> {
    field(bytes, offset).map(c_int::from_ne_bytes)
}

/// A structure that consists of `int`s.
pub(super) fn ints(values: &[c_int]) -> Vec<u8> {
    values.iter().flat_map(|value| value.to_ne_bytes()).collect()
}

/// An address of `family`.
pub(super) fn with_family(family: c_int, rest: &[u8]) -> Vec<u8> {
    [&(family as u16).to_ne_bytes(), rest].concat()
}

impl Address<'_> {
    pub(super) fn family(&self) -> Result<c_int> {
        field(&self.bytes, 0).map(|bytes| u16::from_ne_bytes(bytes).into())
    }

    /// Reads a `sockaddr_in` or `sockaddr_in6`. A mapped address becomes an IPv4 address.
    pub(super) fn internet(&self, is_v6: bool) -> Result<SocketAddr> {
        let (family, ip) = if is_v6 {
            (libc::AF_INET6, IpAddr::from(field::<16>(&self.bytes, 8)?))
        } else {
            require(self.bytes.len() >= size_of::<libc::sockaddr_in>(), libc::EINVAL)?;
            (libc::AF_INET, IpAddr::from(field::<4>(&self.bytes, 4)?))
        };
        // Linux binds a zeroed `sockaddr_in`.
        let is_zeroed = !is_v6 && self.family()? == libc::AF_UNSPEC && ip.is_unspecified();
        require(self.family()? == family || is_zeroed, libc::EAFNOSUPPORT)?;
        Ok(SocketAddr::new(ip.to_canonical(), u16::from_be_bytes(field(&self.bytes, 2)?)))
    }
}

/// The bytes of `ip`, mapped if it is an IPv4 address and `is_v6`.
pub(super) fn octets(ip: IpAddr, is_v6: bool) -> Vec<u8> {
    match ip {
        IpAddr::V4(ip) if is_v6 => ip.to_ipv6_mapped().octets().to_vec(),
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    }
}

/// A `sockaddr_in` or `sockaddr_in6`.
pub(super) fn encode(address: SocketAddr, is_v6: bool) -> Vec<u8> {
    let (port, ip) = (address.port().to_be_bytes(), octets(address.ip(), is_v6));
    if is_v6 {
        with_family(libc::AF_INET6, &[&port[..], &[0; 4], &ip, &[0; 4]].concat())
    } else {
        with_family(libc::AF_INET, &[&port[..], &ip, &[0; 8]].concat())
    }
}
