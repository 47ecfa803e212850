//! Finds the requests that change the rows of a database, and sends them again and again from the same rows.
//!
//! | module | contents |
//! |---|---|
//! | `effect` | what some requests have done to the rows |
//! | `bookkeeping` | which tables hold the data of a write |
//! | `paths` | the ids in a path |
//! | `offer` | a form with one of its buttons |
//! | `write` | a request that changes rows |
//! | `omissions` | what was not reached |
//! | `look` | whether the user is logged in |
//! | `jobs` | the rows that change after an answer |
//! | `bench` | a server with its database |
//! | `lone_errors` | the requests that get 5xx by themselves |
//! | `frontier` | the order of the pages |
//! | `submission` | the values with which a form works |
//! | `crawl` | tries the forms of each page |
//! | `references` | the ids of the items that a document's operations need |
//! | `operations` | tries those operations |
//! | `explore` | builds the base, and returns its writes |
//!
//! Not here: the pairs of these writes, and their verdict (`pairs::rows`).

pub(crate) mod effect;
pub(crate) mod bookkeeping;
mod paths;
mod offer;
pub(crate) mod write;
pub(crate) mod omissions;
mod look;
mod jobs;
pub(crate) mod bench;
pub(crate) mod lone_errors;
mod frontier;
mod submission;
mod crawl;
mod references;
mod operations;
mod explore;
