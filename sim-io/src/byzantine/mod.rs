//! Byzantine faults: processes that lie. See [the guide](crate::guide).
//!
//! ```text
//!   Traitors ──a CustomFault for each Behaviour──► timeline ──► Adversary ──► Socket ──► Forger of the protocol
//!                                                                   └──► twins, old disks
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `traitors` | [`Traitors`]: how many processes lie, and the faults that make them |
//! | `leaders` | [`Leaders`]: a schedule of leaders for each seed |
//! | `machines` | twins and old disks |
//!
//! The parts that handle each message are in `sim_world::byzantine`.
//!
//! Invariant: a process is honest until its first behaviour begins, and a traitor for the rest of the run.

mod traitors;
mod leaders;
mod machines;

pub use leaders::Leaders;
pub use sim_world::byzantine::{
    Adversary, Behaviour, Forger, Key, Lie, Signature, Signer, Socket, Transcript, UnknownBehaviour,
};
pub use traitors::{Traitors, tolerated};
