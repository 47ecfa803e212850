//! The offsets of fields in the structures of CPython 3.9 to 3.14, from `offsetof` with each version's headers.

use crate::binary::registers::ReadWord;

#[derive(Copy, Clone)]
pub(super) struct Layout {
    pub(super) minor: u64,
    /// The list of interpreters in `_PyRuntime`, and the list of threads in an interpreter.
    pub(super) lists: [u64; 2],
    /// In a thread: the next thread, its `pthread_t`, and its innermost frame.
    pub(super) thread: [u64; 3],
    /// In 3.11 and 3.12, a thread points to a `_PyCFrame`, which has the frame at this offset.
    pub(super) in_c_frame: Option<u64>,
    /// In a frame: its caller, its code, its current instruction, and its first variable.
    pub(super) frame: [u64; 4],
    /// In code: its file, its name, its line table, its first line, and from 3.11 on its instructions.
    pub(super) code: [u64; 5],
}

impl Layout {
    /// `None` for an unknown version, and for a build without the GIL, whose objects have other headers.
    pub(super) fn of(minor: u64, runtime: u64, read: ReadWord) -> Option<Self> {
        const FREE_THREADED: u64 = 16;
        let (lists, thread, in_c_frame, frame, code) = match minor {
            9 => ([32, 8], [8, 176, 24], None, [24, 32, 104, 360], [104, 112, 120, 40, 0]),
            10 => ([32, 8], [8, 176, 24], None, [24, 32, 96, 352], [104, 112, 120, 40, 0]),
            11 => ([40, 16], [8, 152, 56], Some(8), [48, 32, 56, 72], [112, 128, 136, 72, 184]),
            12 => ([40, 72], [8, 136, 56], Some(0), [8, 0, 56, 72], [112, 128, 136, 68, 192]),
            // These are positions in `_Py_DebugOffsets`, with which `_PyRuntime` begins.
            13 => ([40, 72], [168, 192, 184], None, [232, 240, 248, 256], [280, 296, 304, 312, 344]),
            14 => ([40, 72], [192, 216, 208], None, [256, 264, 272, 280], [320, 336, 344, 352, 384]),
            _ => return None,
        };
        let mut layout = Self { minor, lists, thread, in_c_frame, frame, code };
        if minor >= 13 {
            read(runtime.wrapping_add(FREE_THREADED)).filter(|flag| *flag == 0)?;
            let Self { lists, thread, frame, code, .. } = &mut layout;
            for offset in lists.iter_mut().chain(thread).chain(frame).chain(code) {
                *offset = read(runtime.wrapping_add(*offset))?;
            }
        }
        Some(layout)
    }

    /// The size of the header of a string.
    pub(super) fn string_header(&self, is_ascii: bool) -> u64 {
        let (ascii, other) = if self.minor < 12 { (48, 72) } else { (40, 56) };
        if is_ascii { ascii } else { other }
    }
}
