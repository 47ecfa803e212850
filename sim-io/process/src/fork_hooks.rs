//! Libraries whose statics a node process must not inherit as they are. For `sim-tokio`.

use std::ffi::c_int;

/// Looks after the statics of one library. It is registered with `inventory`.
pub struct ForkHooks {
    /// In the simulation, before each fork. Returns the descriptors of a pair of sockets that a static holds. The node gets a pair of
    /// its own under these numbers.
    pub before_fork: fn() -> Option<[c_int; 2]>,
    /// In the node, before its main function.
    pub after_fork: fn(),
}

inventory::collect!(ForkHooks);
