//! Notes that an operating system keeps of each file beside its bytes.
//!
//! The disk stores them, and looks at none. A power loss leaves them as they are.

use std::time::Duration;

/// Permissions and times of a file or folder. Times count from 1970; all are 0 until somebody sets them.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub struct Attributes {
    /// The lower twelve bits of `st_mode`.
    pub mode: u32,
    /// When it was created.
    pub created: Duration,
    /// When it was read last.
    pub accessed: Duration,
    /// When it was written last.
    pub modified: Duration,
}
