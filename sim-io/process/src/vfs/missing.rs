//! Files of `/proc` that Linux has and a node lacks. A program that looks for one gets ENOENT, which is reported as a refusal.
//!
//! The names are listed here, because a run must not depend on the real kernel's.

use std::ffi::OsStr;
use std::path::Path;

use crate::objects::refuse_with;

const OF_MACHINE: &str = "buddyinfo cmdline crypto devices interrupts iomem kallsyms modules partitions pressure \
                          schedstat slabinfo softirqs sysvipc timer_list zoneinfo";
const OF_PROCESS: &str = "children map_files mem mountstats ns numa_maps pagemap personality sched schedstat \
                          stack syscall wchan";

/// `folder` has no entry `name`.
pub(super) fn report(folder: &Path, name: &OsStr) {
    let (Some(below), Some(name)) =
        (folder.to_str().and_then(|path| path.strip_prefix("/proc")), name.to_str())
    else {
        return;
    };
    let is_in = |names: &str| names.split(' ').any(|known| known == name);
    let shown = match below.split('/').collect::<Vec<_>>()[..] {
        [""] if is_in(OF_MACHINE) => "",
        ["", "net" | "sys", ..] => below,
        ["", _] | ["", _, "task", _] if is_in(OF_PROCESS) => "/PID",
        _ => return,
    };
    // Libraries look for it to learn whether the kernel is in FIPS mode, and many kernels lack it.
    if (shown, name) != ("/sys", "crypto") {
        refuse_with(libc::ENOENT, format!("/proc{shown}/{name}"));
    }
}
