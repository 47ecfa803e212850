//! Checks the structure of this crate. The tests of `faultrun` check its behaviour.

mod layers;
