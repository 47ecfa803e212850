//! Keeps an executable with the features of tests from serving.
//!
//! Cargo unifies features among the packages of one command. `cargo build -p raft-kv` has neither `guard` nor `mutants`, but
//! `cargo build --workspace` has both, and writes the same file. A compile error would also stop `cargo test --workspace`.

use raft_async::Planted;
use raft_async::mutant::Mutant;
use sim_io::runtime::ambient::GuardSupport;

use crate::error::Error;

/// Fails if the executable replaces functions of libc or contains planted defects.
pub(crate) fn refuse() -> Result<(), Error> {
    let has_guard = GuardSupport::here().is_active();
    let has_mutants = Planted::one(Mutant::Canary).has(Mutant::Canary);
    if !has_guard && !has_mutants {
        return Ok(());
    }
    Err(Error::Usage(
        "this executable is a test build: cargo compiled it together with packages that enable `guard` or `mutants`\n\
         help: build it alone, with `cargo build --release -p raft-kv`"
            .to_owned(),
    ))
}
