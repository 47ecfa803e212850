//! Gets an account through the forms of a site, as its first user would.
//!
//! | module | contents |
//! |---|---|
//! | `roles` | tells a login, a sign-up and an installer apart |
//! | `pages` | finds the pages that have them |
//! | `entries` | the values for one of their forms |
//! | `walk` | submits one form after the other, and records the steps |
//! | `proof` | whether a session is logged in |
//! | `search` | the order of the attempts |
//!
//! Invariant: a password is the client's own, or comes from the project's files. None is guessed.

pub(crate) mod roles;
mod pages;
mod entries;
mod walk;
mod proof;
pub(super) mod search;
