//! Each oracle gets a scene that violates its property, and a similar one that does not.
//!
//! A scene violates exactly one property, and nothing is reported if its oracle is disabled. So every oracle is needed, and
//! none depends on another.

mod fake_disks;
mod script;
#[macro_use]
mod scenes;
mod safety;
mod state;
mod clients;
mod decisions;
mod disks;
mod snapshots;
mod premises;
mod judge;
