//! Guide for users.
//!
//! | chapter | for |
//! |---|---|
//! | [Your service](your_service) | tests of a tokio service, or of any Linux program |
//! | [Your own protocol](your_protocol) | tests of a program that is written for `sim-io` |
//! | [Your own faults](your_faults) | faults that only your program knows |
//! | [Byzantine faults](byzantine_faults) | tests of a protocol whose nodes may lie |
//! | [Sweep](sweep) | every single fault at every moment of one run |
//! | [Reading a failure](reading_a_failure) | the way from a failed test to the cause |
//! | [In CI](in_ci) | tests on each commit, and longer searches |
//! | [How it works](how_it_works) | what happens in a run, and what a result means |
//! | [Fault model](fault_model) | the effects of faults on messages and files |
//! | [In production](production) | a program that is written for `sim-io`, on the real operating system |
//! | [Upgrading](upgrading) | programs and files of earlier releases |
//!
//! The text is in `sim-io/docs`. Its links lead to files. The links before each text replace them here: of two definitions of a
//! link, the first counts.

#[doc = include_str!("../docs/upgrading.md")]
pub mod upgrading {}

/// [Your own protocol]: your_protocol
/// [Reading a failure]: reading_a_failure
/// [Fault model]: fault_model
/// [Sweep]: sweep
///
#[doc = include_str!("../docs/your_service.md")]
pub mod your_service {}

/// [Your service]: your_service
/// [Reading a failure]: reading_a_failure
/// [Fault model]: fault_model
/// [Sweep]: sweep
///
#[doc = include_str!("../docs/your_protocol.md")]
pub mod your_protocol {}

#[doc = include_str!("../docs/your_faults.md")]
pub mod your_faults {}

/// [custom fault]: your_faults
///
#[doc = include_str!("../docs/byzantine_faults.md")]
pub mod byzantine_faults {}

/// [commands]: ../../../sim_cli/index.html
/// [In CI]: in_ci
///
#[doc = include_str!("../docs/reading_a_failure.md")]
pub mod reading_a_failure {}

/// [commands]: ../../../sim_cli/index.html
/// [How it works]: how_it_works
///
#[doc = include_str!("../docs/in_ci.md")]
pub mod in_ci {}

/// [Your service]: your_service
/// [Fault model]: fault_model
///
#[doc = include_str!("../docs/how_it_works.md")]
pub mod how_it_works {}

#[doc = include_str!("../docs/production.md")]
pub mod production {}

#[doc = include_str!("../docs/fault_model.md")]
pub mod fault_model {}

#[doc = include_str!("../docs/sweep.md")]
pub mod sweep {}
