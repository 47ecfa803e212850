//! Planted defects that no campaign finds. Exhaustive searches of small models show that they are harmless, and which other
//! rule of the protocol is the reason.

mod acknowledgements;
mod votes;
