//! Finds the requests that change the rows of a database, and sends them again and again from the same rows.
//!
//! | module | contents |
//! |---|---|
//! | `effect` | what some requests have done to the rows |
//! | `write` | a request that changes rows |
//! | `bench` | a server with its database |
//!
//! Not here: the pairs of these writes, and their verdict (`pairs::rows`).

pub(crate) mod effect;
pub(crate) mod write;
pub(crate) mod bench;
