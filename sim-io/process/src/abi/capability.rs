//! The capabilities of a thread, and the rules of capabilities(7) for changing them.

use std::ffi::c_int;

use super::errno::{Errno, Result, require};

bitflags::bitflags! {
    /// A set of capabilities. Only those that a container can have are named.
    #[derive(Copy, Clone, PartialEq, Eq, Debug)]
    pub(crate) struct Capability: u64 {
        const CHOWN = 1 << 0;
        const DAC_OVERRIDE = 1 << 1;
        const FOWNER = 1 << 3;
        const FSETID = 1 << 4;
        const KILL = 1 << 5;
        const SETGID = 1 << 6;
        const SETUID = 1 << 7;
        const SETPCAP = 1 << 8;
        const NET_BIND_SERVICE = 1 << 10;
        const NET_RAW = 1 << 13;
        const SYS_CHROOT = 1 << 18;
        const MKNOD = 1 << 27;
        const AUDIT_WRITE = 1 << 29;
        const SETFCAP = 1 << 31;
    }
}

impl Capability {
    /// Docker's default set.
    pub(crate) const OF_CONTAINER: Self = Self::all();
    /// All that the kernel knows.
    pub(crate) const OF_KERNEL: Self = Self::from_bits_retain((1 << 41) - 1);
    /// Those that follow the file-system user.
    pub(super) const FOR_FILES: Self =
        Self::CHOWN.union(Self::DAC_OVERRIDE).union(Self::FOWNER).union(Self::FSETID).union(Self::MKNOD);

    pub(crate) fn numbered(number: u64) -> Result<Self> {
        let bit = u32::try_from(number).ok().and_then(|number| 1_u64.checked_shl(number));
        bit.map(Self::from_bits_retain)
            .filter(|one| Self::OF_KERNEL.contains(*one))
            .ok_or(Errno(libc::EINVAL))
    }
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct Capabilities {
    pub(crate) effective: Capability,
    pub(crate) permitted: Capability,
    pub(crate) inheritable: Capability,
    pub(crate) ambient: Capability,
    pub(crate) bounding: Capability,
    /// `SECBIT_*`.
    pub(crate) secure_bits: c_int,
}

impl Capabilities {
    pub(super) const fn new(held: Capability, bounding: Capability) -> Self {
        let none = Capability::empty();
        Self { effective: held, permitted: held, inheritable: none, ambient: none, bounding, secure_bits: 0 }
    }

    pub(crate) fn has_secure_bit(&self, bit: c_int) -> bool {
        self.secure_bits & bit != 0
    }

    fn may_administer(&self) -> bool {
        self.effective.contains(Capability::SETPCAP)
    }

    /// `capset`.
    pub(crate) fn set(&mut self, [effective, permitted, inheritable]: [Capability; 3]) -> Result<()> {
        let available = if self.may_administer() { self.bounding } else { self.bounding & self.permitted };
        require((self.inheritable | available).contains(inheritable), libc::EPERM)?;
        require(self.permitted.contains(permitted) && permitted.contains(effective), libc::EPERM)?;
        let ambient = self.ambient & permitted & inheritable;
        *self = Self { effective, permitted, inheritable, ambient, ..*self };
        Ok(())
    }

    /// `PR_CAPBSET_DROP`.
    pub(crate) fn drop_from_bounding(&mut self, number: u64) -> Result<()> {
        require(self.may_administer(), libc::EPERM)?;
        Capability::numbered(number).map(|dropped| self.bounding.remove(dropped))
    }

    /// `PR_CAP_AMBIENT_RAISE`.
    pub(crate) fn raise_ambient(&mut self, raised: Capability) -> Result<()> {
        let is_forbidden = self.has_secure_bit(libc::SECBIT_NO_CAP_AMBIENT_RAISE);
        require((self.permitted & self.inheritable).contains(raised) && !is_forbidden, libc::EPERM)?;
        self.ambient |= raised;
        Ok(())
    }

    /// `PR_SET_SECUREBITS`. Each of the four settings is followed by the bit that locks it.
    pub(crate) fn set_secure_bits(&mut self, bits: u64) -> Result<()> {
        const LOCKS: c_int = 0xaa;
        let bits = c_int::from(u8::try_from(bits).map_err(|_| Errno(libc::EPERM))?);
        let locks = self.secure_bits & LOCKS;
        require(self.may_administer() && (self.secure_bits ^ bits) & (locks | locks >> 1) == 0, libc::EPERM)?;
        self.secure_bits = bits;
        Ok(())
    }

    /// `PR_SET_KEEPCAPS`.
    pub(crate) fn set_keeps(&mut self, keeps: bool) -> Result<()> {
        require(!self.has_secure_bit(libc::SECBIT_KEEP_CAPS_LOCKED), libc::EPERM)?;
        self.secure_bits &= !libc::SECBIT_KEEP_CAPS;
        self.secure_bits |= if keeps { libc::SECBIT_KEEP_CAPS } else { 0 };
        Ok(())
    }
}
