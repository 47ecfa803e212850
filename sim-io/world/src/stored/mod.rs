//! The form of faults in files.
//!
//! Files have fewer variants than a [`Plan`](crate::plan::Plan), and hold the others in encoded form:
//!
//! | in a plan | in a file | module |
//! |---|---|---|
//! | `Trigger::Call` | a window named `io: write#2 PATH` | `when` |
//! | `Trigger::Class` | a window named `io: new class#7` | `when` |
//! | `Trigger::Premise` | the point `premise broken` | `when` |
//! | `Action::GracefulStop` | a kill with the id of a deploy | `action` |
//! | `Action::AtMoment` | a custom fault with a reserved name, such as `moment: slow sync` | `action` |
//! | `Action::Probing` | the custom fault `probing` | `action` |
//! | `Action::Custom` in a timeline file | an element of `custom_faults` | `planned` |
//! | `Action::Custom` in any other JSON | `{"custom": ..}` in place of a built-in fault | `action` |
//! | `Action::Custom` in a timeline that a program has serialised with version 0.1 | an override whose name is JSON | `overrides` |
//!
//! [`When`], [`PlannedFault`] and [`PlannedCustomFault`] have the fields of a timeline file. Tests also build faults with them.
//!
//! Invariants: no other module knows an encoding; an entry that is written and read is unchanged.
//! A new fault is a custom fault, and needs no further encoding.

mod when;
mod action;
mod planned;
mod overrides;
#[cfg(test)]
mod tests;

pub use overrides::{is_fault, move_faults_to_plan};
pub use planned::{PlannedCustomFault, PlannedFault};
pub use when::When;
