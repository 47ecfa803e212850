//! Tells the parsers of a program's flags that a timeline is only read, so that they start nothing for a stranger's file.

use std::cell::Cell;

thread_local! {
    // Flags are parsed by functions of clap's and of users, which take no context.
    static IS_ONLY_READING: Cell<bool> = const { Cell::new(false) };
}

/// Whether the command reads a timeline that it will not run. Its simulation then needs no build.
pub fn is_only_reading() -> bool {
    IS_ONLY_READING.get()
}

/// Calls `read`, in which no program can start.
pub(crate) fn only_reading<T>(read: impl FnOnce() -> T) -> T {
    let before = IS_ONLY_READING.replace(true);
    let result = read();
    IS_ONLY_READING.set(before);
    result
}
