//! The owner of a file, and who may use it.
//!
//! A file without an owner belongs to whoever asks. That holds for everything that a test gives to a node, such as initial files,
//! since a test cannot know which user a server changes to. A file gets an owner from its image, its creator or `chown`.

use std::ffi::c_int;
use std::os::unix::ffi::OsStrExt;

use sim_world::fs::inodes::FileOwner;

use super::node::{Generated, Location, Node};
use crate::abi::{Capability, Credentials, Errno, ROOT, Result, SetIds, require};

/// The owner of the files that a thread creates.
pub(crate) fn owner_for(caller: &Credentials) -> FileOwner {
    FileOwner { user: caller.user.files, group: caller.group.files }
}

/// Whether the class of `mode` that applies to the caller has the permissions `R_OK`, `W_OK` and `X_OK` in `wanted`.
pub(crate) fn mode_grants(mode: u32, owner: FileOwner, caller: &Credentials, wanted: c_int) -> bool {
    let granted = match () {
        () if owner.user == caller.user.files => mode >> 6,
        () if caller.is_in_group(owner.group) => mode >> 3,
        () => mode,
    };
    wanted as u32 & 0o7 & !granted == 0
}

/// Whether the caller may give a file of `group` the set-group-ID bit.
pub(crate) fn may_set_group_id(caller: &Credentials, group: u32) -> bool {
    caller.is_in_group(group) || caller.can(Capability::FSETID)
}

impl Location {
    pub(crate) fn owner(&self) -> Option<FileOwner> {
        const SYSTEM: Option<FileOwner> = Some(FileOwner { user: ROOT, group: ROOT });
        match &self.node {
            Node::Stored(inode) => inode.metadata(|_, extras| extras.owner),
            Node::Open(_) | Node::Generated(Generated::Ancestor) => None,
            Node::Real(file) => SYSTEM.filter(|_| file.mode & 0o077 != 0),
            Node::Generated(_) => match self.path.as_os_str().as_bytes().strip_prefix(b"/proc/") {
                Some([b'0'..=b'9', ..]) => None,
                _ => SYSTEM,
            },
        }
    }

    pub(crate) fn owner_as_seen_by(&self, caller: &Credentials) -> FileOwner {
        self.owner().unwrap_or_else(|| owner_for(caller))
    }

    /// Whether the caller has the rights of its owner.
    pub(crate) fn is_owned_by(&self, caller: &Credentials) -> bool {
        caller.can(Capability::FOWNER) || self.owner_as_seen_by(caller).user == caller.user.files
    }

    /// Checks the permissions `R_OK`, `W_OK` and `X_OK` in `wanted`.
    pub(crate) fn permit(&self, caller: &Credentials, wanted: c_int) -> Result<()> {
        let (mode, writes) = (self.mode(), wanted & libc::W_OK != 0);
        // A write to a pipe or socket does not change its file system.
        let is_channel =
            self.stored().is_some() && matches!(mode & libc::S_IFMT, libc::S_IFIFO | libc::S_IFSOCK);
        require(!(writes && self.is_read_only() && !is_channel), libc::EROFS)?;
        if !mode_grants(mode, self.owner_as_seen_by(caller), caller, wanted) {
            let may_execute = mode & libc::S_IFMT == libc::S_IFDIR || mode & 0o111 != 0;
            let overrides = caller.can(Capability::DAC_OVERRIDE) && (may_execute || wanted & libc::X_OK == 0);
            require(overrides, libc::EACCES)?;
        }
        // Only root gets here. A container has `/proc/sys` and `/sys` read-only, too.
        match self.node {
            Node::Generated(Generated::Text(_) | Generated::Folder) if writes => Err(Errno(libc::EROFS)),
            _ => Ok(()),
        }
    }

    /// In a sticky folder, only the owner of the folder or the entry may remove or replace a name.
    pub(crate) fn permit_removal(&self, caller: &Credentials, entry: &Self) -> Result<()> {
        let is_sticky = self.mode() & libc::S_ISVTX != 0;
        require(!is_sticky || self.is_owned_by(caller) || entry.is_owned_by(caller), libc::EPERM)
    }

    /// The owner and the mode of a new entry of this folder. A set-group-ID folder passes on its group, and to folders that bit.
    pub(crate) fn new_entry(&self, caller: &Credentials, mode: u32) -> (FileOwner, u32) {
        if self.mode() & libc::S_ISGID == 0 {
            return (owner_for(caller), mode);
        }
        let group = self.owner_as_seen_by(caller).group;
        let mode = match () {
            () if mode & libc::S_IFMT == libc::S_IFDIR => mode | libc::S_ISGID,
            () if mode & libc::S_IXGRP == 0 || may_set_group_id(caller, group) => mode,
            () => mode & !libc::S_ISGID,
        };
        (FileOwner { group, ..owner_for(caller) }, mode)
    }

    /// The ids that a thread gets when it executes this file.
    pub(crate) fn set_ids(&self) -> SetIds {
        let (mode, owner) = (self.mode(), self.owner());
        let with = |bits| owner.filter(|_| mode & bits == bits);
        SetIds {
            user: with(libc::S_ISUID).map(|owner| owner.user),
            group: with(libc::S_ISGID | libc::S_IXGRP).map(|owner| owner.group),
        }
    }
}
