//! The files that gdb can read: the list of mappings in `/proc`, and the mapped files, for a gdb without `set sysroot`.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use gdbstub::target::ext::host_io::{
    HostIo, HostIoClose, HostIoCloseOps, HostIoErrno, HostIoError, HostIoOpen, HostIoOpenFlags,
    HostIoOpenMode, HostIoOpenOps, HostIoPread, HostIoPreadOps, HostIoResult,
};
use sim_process::inspect::{Mapping, ProcessView};
use sim_runtime::words::escaped;

use super::target::{Debuggee, copy, supports};
use crate::sysroot;

fn contents(process: &ProcessView, path: &Path) -> Option<Vec<u8>> {
    if path.starts_with("/proc") && path.ends_with("maps") {
        return Some(process.mappings().iter().map(line_of_maps).collect::<String>().into_bytes());
    }
    let files = sysroot::files(process);
    fs::read(files.get(path).or_else(|| files.get(&path.canonicalize().ok()?))?).ok()
}

fn line_of_maps(it: &Mapping) -> String {
    let rights = [(it.is_readable, "r"), (it.is_writable, "w"), (it.is_executable, "x")];
    let rights = rights.map(|(has, letter)| if has { letter } else { "-" }).concat();
    let sharing = if it.is_shared { 's' } else { 'p' };
    let name = it.path.as_ref().map(|path| path.display().to_string()).or(it.label.clone());
    let name = escaped(&name.unwrap_or_default());
    format!("{:x}-{:x} {rights}{sharing} {:08x} 00:00 0 {name}\n", it.range.start, it.range.end, it.offset)
}

impl HostIo for Debuggee {
    supports! {
        support_open: HostIoOpenOps<'_, Self>,
        support_pread: HostIoPreadOps<'_, Self>,
        support_close: HostIoCloseOps<'_, Self>,
    }
}

impl HostIoOpen for Debuggee {
    fn open(&mut self, name: &[u8], flags: HostIoOpenFlags, _: HostIoOpenMode) -> HostIoResult<u32, Self> {
        if !flags.is_empty() {
            return Err(HostIoError::Errno(HostIoErrno::EROFS));
        }
        let path = PathBuf::from(OsStr::from_bytes(name));
        let bytes = self.traveller.look(move |process| contents(process, &path)).flatten();
        let number = self.open_files.last_key_value().map_or(1, |(last, _)| last + 1);
        self.open_files.insert(number, bytes.ok_or(HostIoError::Errno(HostIoErrno::ENOENT))?);
        Ok(number)
    }
}

impl HostIoPread for Debuggee {
    fn pread(&mut self, number: u32, most: usize, offset: u64, into: &mut [u8]) -> HostIoResult<usize, Self> {
        let bytes = self.open_files.get(&number).ok_or(HostIoError::Errno(HostIoErrno::EBADF))?;
        Ok(copy(bytes, offset, most, into))
    }
}

impl HostIoClose for Debuggee {
    fn close(&mut self, number: u32) -> HostIoResult<(), Self> {
        self.open_files.remove(&number).map(drop).ok_or(HostIoError::Errno(HostIoErrno::EBADF))
    }
}
