//! The parts of Byzantine faults that handle each message. `sim_io::byzantine` exports them, and decides who lies.
//!
//! | module | contents |
//! |---|---|
//! | `behaviour` | [`Behaviour`]: names, parameters and descriptions |
//! | `adversary` | [`Adversary`]: the traitors of a run and their active behaviours |
//! | `socket` | [`Socket`]: applies behaviours to messages |
//! | `forger` | [`Forger`]: the protocol's part |
//! | `signature` | [`Signer`], and the simulated [`Key`] |

mod behaviour;
mod adversary;
mod socket;
mod forger;
mod signature;

pub use adversary::Adversary;
pub use behaviour::{Action, Behaviour, Group, UnknownBehaviour, nodes};
pub use forger::{Forger, Lie, Transcript};
pub use signature::{Key, Signature, Signer};
pub use socket::{Socket, Sockets};
