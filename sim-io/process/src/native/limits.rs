//! Real resource limits. Those of the shell must not show in a node.

use std::sync::Once;

use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit, setrlimit};

use super::tracee::Tracee;

/// It also decides at which addresses Linux maps memory.
pub(crate) const STACK_BYTES: u64 = 8 << 20;

/// The soft limit `wanted`, as far as the real hard limit allows.
fn capped(resource: Resource, wanted: Option<u64>) -> Rlimit {
    let maximum = getrlimit(resource).maximum;
    Rlimit { current: wanted.into_iter().chain(maximum).min(), maximum }
}

fn set_own(resource: Resource, wanted: Option<u64>) {
    // A soft limit below the hard one is always accepted.
    let _ = setrlimit(resource, capped(resource, wanted));
}

/// In a new process. Allocates nothing. Limits on memory stay, because they protect the real machine.
pub(super) fn reset() {
    set_own(Resource::Stack, Some(STACK_BYTES));
    [Resource::Nofile, Resource::Nproc].into_iter().for_each(|resource| set_own(resource, None));
}

/// The simulator holds the real files that its nodes have open.
pub(super) fn raise_own_descriptor_limit() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| set_own(Resource::Nofile, None));
}

/// Applies a soft limit on memory, which Linux manages, to the process of `thread`.
pub(crate) fn apply(thread: &Tracee, resource: u32, soft: u64) {
    let below_own = |resource| (resource, getrlimit(resource).current.map_or(soft, |own| own.min(soft)));
    let (resource, soft) = match resource {
        libc::RLIMIT_STACK => (Resource::Stack, soft),
        libc::RLIMIT_AS => below_own(Resource::As),
        libc::RLIMIT_DATA => below_own(Resource::Data),
        _ => return,
    };
    if thread.tree.group.contains(thread.process) {
        // It fails only for a process that is dead.
        let _ = prlimit(Pid::from_raw(thread.process), resource, capped(resource, Some(soft)));
    }
}
