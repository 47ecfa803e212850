//! The registers of a frame, by their numbers in DWARF, and the ways to find its caller without a table.

pub(crate) use layout::{FRAME_POINTER, INSTRUCTION, RETURN_ADDRESS, STACK_POINTER};

/// Reads a word of the process.
pub(crate) type ReadWord<'a> = &'a dyn Fn(u64) -> Option<u64>;

#[cfg(not(target_arch = "aarch64"))]
mod layout {
    pub(crate) const FRAME_POINTER: usize = 6;
    pub(crate) const STACK_POINTER: usize = 7;
    pub(crate) const INSTRUCTION: usize = 16;
    pub(crate) const RETURN_ADDRESS: usize = INSTRUCTION;
    /// The place of each register in `user_regs_struct`, and in `mcontext_t`.
    pub(super) const IN_THREAD: [u8; 17] = [10, 12, 11, 5, 13, 14, 4, 19, 9, 8, 7, 6, 3, 2, 1, 0, 16];
    pub(super) const IN_CONTEXT: [u8; 17] = [13, 12, 14, 11, 9, 8, 10, 15, 0, 1, 2, 3, 4, 5, 6, 7, 16];
    /// From the stack pointer after the return of a signal handler to those registers.
    pub(super) const CONTEXT_OFFSET: u64 = 40;
    /// The first bytes of the call `rt_sigreturn`, with `rax` and with `eax`.
    pub(super) const SIGNAL_RETURNS: &[&[u8]] = &[b"\x48\xc7\xc0\x0f\0\0\0\x0f", b"\xb8\x0f\0\0\0\x0f\x05"];
}

#[cfg(target_arch = "aarch64")]
mod layout {
    pub(crate) const FRAME_POINTER: usize = 29;
    pub(crate) const RETURN_ADDRESS: usize = 30;
    pub(crate) const STACK_POINTER: usize = 31;
    pub(crate) const INSTRUCTION: usize = 32;
    pub(super) const IN_THREAD: [u8; 33] = [
        0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27,
        28, 29, 30, 31, 32,
    ];
    pub(super) const IN_CONTEXT: [u8; 33] = IN_THREAD;
    pub(super) const CONTEXT_OFFSET: u64 = 312;
    pub(super) const SIGNAL_RETURNS: &[&[u8]] = &[b"\x68\x11\x80\xd2\x01\0\0\xd4"];
}

/// `None` for a register whose value is lost.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Registers(pub(crate) [Option<u64>; INSTRUCTION + 1]);

impl Registers {
    pub(crate) fn of_thread(words: &sim_process::inspect::Registers) -> Self {
        Self(layout::IN_THREAD.map(|place| Some(words[usize::from(place)])))
    }

    pub(crate) fn get(&self, number: usize) -> Option<u64> {
        *self.0.get(number)?
    }

    /// The registers after a return to `address`.
    pub(crate) fn returned(&self, address: u64, stack: u64) -> Self {
        // AArch64 signs return addresses in the upper bits.
        let address = if cfg!(target_arch = "aarch64") { address & ((1 << 48) - 1) } else { address };
        let mut caller = self.clone();
        (caller.0[INSTRUCTION], caller.0[STACK_POINTER]) = (Some(address), Some(stack));
        caller
    }

    /// If the next instructions end a signal handler, the registers that the signal has interrupted.
    ///
    /// The instructions are examined, since musl and Go have no unwind table for them.
    pub(crate) fn before_signal(&self, read: ReadWord) -> Option<Self> {
        let code = read(self.get(INSTRUCTION)?)?.to_le_bytes();
        layout::SIGNAL_RETURNS.iter().find(|known| code.starts_with(known))?;
        let context = self.get(STACK_POINTER)?.wrapping_add(layout::CONTEXT_OFFSET);
        Some(Self(layout::IN_CONTEXT.map(|place| read(context.wrapping_add(8 * u64::from(place))))))
    }

    /// The caller, if the function has not changed the stack yet.
    pub(crate) fn caller_at_entry(&self, read: ReadWord) -> Option<Self> {
        let stack = self.get(STACK_POINTER)?;
        Some(if cfg!(target_arch = "aarch64") {
            self.returned(self.get(RETURN_ADDRESS)?, stack)
        } else {
            self.returned(read(stack)?, stack.checked_add(8)?)
        })
    }

    /// The caller, if the function keeps a frame pointer.
    pub(crate) fn caller_by_frame_pointer(&self, read: ReadWord) -> Option<Self> {
        let frame = self.get(FRAME_POINTER).filter(|frame| Some(*frame) >= self.get(STACK_POINTER))?;
        let mut caller = self.returned(read(frame.checked_add(8)?)?, frame.checked_add(16)?);
        caller.0[FRAME_POINTER] = read(frame);
        Some(caller)
    }
}
