//! The users and groups of a thread, and the rules of credentials(7) for changing them.
//!
//! Invariant: they are virtual. The real process keeps the user of the test.
//! Not here: the permissions of files (`objects::fs`).

use super::capability::{Capabilities, Capability};
use super::errno::{Result, require};
use super::ids::{GROUP, NO_ID, Pid, ROOT, USER};

/// The four users of a thread, or its four groups.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct Ids {
    pub(crate) real: u32,
    pub(crate) effective: u32,
    pub(crate) saved: u32,
    /// The one for access to files.
    pub(crate) files: u32,
}

/// A call that changes users, or its counterpart for groups. [`NO_ID`] leaves an id as it is.
#[derive(Copy, Clone, Debug)]
pub(crate) enum IdChange {
    /// `setuid`.
    One(u32),
    /// `setreuid`.
    Two(u32, u32),
    /// `setresuid`.
    Three(u32, u32, u32),
    /// `setfsuid`.
    Files(u32),
}

impl Ids {
    const fn all(id: u32) -> Self {
        Self { real: id, effective: id, saved: id, files: id }
    }

    /// Whether `id` is the real, effective or saved one.
    pub(crate) fn has(self, id: u32) -> bool {
        [self.real, self.effective, self.saved].contains(&id)
    }

    fn changed(self, change: IdChange, is_privileged: bool) -> Result<Self> {
        let Self { real, effective, saved, files } = self;
        let pick = |new: u32, old: u32, allowed: &[u32]| match new {
            NO_ID => Ok(old),
            _ => require(is_privileged || allowed.contains(&new), libc::EPERM).map(|()| new),
        };
        let any = |new, old| pick(new, old, &[real, effective, saved]);
        let new = match change {
            IdChange::One(id) => {
                require(id != NO_ID, libc::EINVAL)?;
                let effective = pick(id, effective, &[real, saved])?;
                if is_privileged { Self::all(id) } else { Self { effective, ..self } }
            }
            IdChange::Two(first, second) => {
                let (new_real, effective) = (pick(first, real, &[real, effective])?, any(second, effective)?);
                let saves = first != NO_ID || ![NO_ID, real].contains(&second);
                Self { real: new_real, effective, saved: if saves { effective } else { saved }, files }
            }
            IdChange::Three(first, second, third) => {
                let (real, effective, saved) =
                    (any(first, real)?, any(second, effective)?, any(third, saved)?);
                let new = Self { real, effective, saved, files };
                if new == self && second == NO_ID {
                    return Ok(self);
                }
                new
            }
            IdChange::Files(id) => return Ok(Self { files: any(id, files).unwrap_or(files), ..self }),
        };
        Ok(Self { files: new.effective, ..new })
    }
}

/// A process with a user and a group, as a socket reports it.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct Ucred {
    pub(crate) process: Pid,
    pub(crate) user: u32,
    pub(crate) group: u32,
}

/// The user of a set-user-ID program, and the group of a set-group-ID program.
#[derive(Copy, Clone, Debug)]
pub(crate) struct SetIds {
    pub(crate) user: Option<u32>,
    pub(crate) group: Option<u32>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Credentials {
    pub(crate) user: Ids,
    pub(crate) group: Ids,
    /// The supplementary groups, sorted.
    pub(crate) groups: Vec<u32>,
    pub(crate) capabilities: Capabilities,
    pub(crate) no_new_privileges: bool,
}

impl Default for Credentials {
    /// Those of a program for which the test names no user.
    fn default() -> Self {
        let capabilities = Capabilities::new(Capability::empty(), Capability::OF_KERNEL);
        Self { capabilities, ..Self::in_container(USER, GROUP, vec![GROUP]) }
    }
}

impl Credentials {
    /// Those with which a container engine starts a program.
    pub(crate) const fn in_container(user: u32, group: u32, groups: Vec<u32>) -> Self {
        let held = if user == ROOT { Capability::OF_CONTAINER } else { Capability::empty() };
        let capabilities = Capabilities::new(held, Capability::OF_CONTAINER);
        Self { user: Ids::all(user), group: Ids::all(group), groups, capabilities, no_new_privileges: false }
    }

    pub(crate) fn can(&self, capability: Capability) -> bool {
        self.capabilities.effective.contains(capability)
    }

    pub(crate) fn is_in_group(&self, group: u32) -> bool {
        self.group.files == group || self.groups.contains(&group)
    }

    pub(crate) fn change_groups(&mut self, change: IdChange) -> Result<()> {
        self.group = self.group.changed(change, self.can(Capability::SETGID))?;
        Ok(())
    }

    /// Capabilities come and go with the user root.
    pub(crate) fn change_users(&mut self, change: IdChange) -> Result<()> {
        let (old, new) = (self.user, self.user.changed(change, self.can(Capability::SETUID))?);
        self.user = new;
        let sets = &mut self.capabilities;
        if sets.has_secure_bit(libc::SECBIT_NO_SETUID_FIXUP) {
            return Ok(());
        }
        if old.has(ROOT) && !new.has(ROOT) {
            sets.ambient = Capability::empty();
            if !sets.has_secure_bit(libc::SECBIT_KEEP_CAPS) {
                (sets.permitted, sets.effective) = (Capability::empty(), Capability::empty());
            }
        }
        let (before, after, affected) = match change {
            IdChange::Files(_) => (old.files, new.files, Capability::FOR_FILES),
            _ => (old.effective, new.effective, Capability::OF_KERNEL),
        };
        if (before == ROOT) != (after == ROOT) {
            sets.effective.set(sets.permitted & affected, after == ROOT);
        }
        Ok(())
    }

    /// Whether the effective user or group is not the real one. A new program then distrusts its environment.
    pub(crate) fn is_elevated(&self) -> bool {
        self.user.effective != self.user.real || self.group.effective != self.group.real
    }

    /// The credentials after an `execve`.
    pub(crate) fn executed(&self, program: SetIds) -> Self {
        let mut new = self.clone();
        if !self.no_new_privileges {
            new.user.effective = program.user.unwrap_or(self.user.effective);
            new.group.effective = program.group.unwrap_or(self.group.effective);
        }
        let (old, is_elevated) = (self.capabilities, new.is_elevated());
        let is_root = |user| user == ROOT && !old.has_secure_bit(libc::SECBIT_NOROOT);
        let is_effective = is_root(new.user.effective);
        let mut granted = if is_effective || is_root(new.user.real) {
            old.bounding | old.inheritable
        } else {
            Capability::empty()
        };
        if self.no_new_privileges && (is_elevated || !old.permitted.contains(granted)) {
            (new.user.effective, new.group.effective) = (new.user.real, new.group.real);
            granted &= old.permitted;
        }
        for ids in [&mut new.user, &mut new.group] {
            (ids.saved, ids.files) = (ids.effective, ids.effective);
        }
        let ambient = if is_elevated { Capability::empty() } else { old.ambient };
        new.capabilities = Capabilities {
            effective: if is_effective { granted | ambient } else { ambient },
            permitted: granted | ambient,
            ambient,
            secure_bits: old.secure_bits & !libc::SECBIT_KEEP_CAPS,
            ..old
        };
        new
    }

    /// The credentials with which `access` checks a path.
    pub(crate) fn as_real_user(&self) -> Self {
        let mut real = self.clone();
        (real.user.files, real.group.files) = (self.user.real, self.group.real);
        let sets = &mut real.capabilities;
        if !sets.has_secure_bit(libc::SECBIT_NO_SETUID_FIXUP) {
            sets.effective = if self.user.real == ROOT { sets.permitted } else { Capability::empty() };
        }
        real
    }

    pub(crate) fn may_signal(&self, target: &Self) -> bool {
        let is_target = |user| user == target.user.real || user == target.user.saved;
        self.can(Capability::KILL) || is_target(self.user.real) || is_target(self.user.effective)
    }

    /// Whether it may change the priority of `target`.
    pub(crate) fn may_schedule(&self, target: &Self) -> bool {
        [target.user.real, target.user.effective].contains(&self.user.effective)
            && self.capabilities.permitted.contains(target.capabilities.permitted)
    }

    /// Whether it may use the limits and descriptors of another process.
    pub(crate) fn may_inspect(&self, target: &Self) -> bool {
        let is_only = |ids: Ids, id| [ids.real, ids.effective, ids.saved] == [id; 3];
        is_only(target.user, self.user.real) && is_only(target.group, self.group.real)
    }
}
