//! The tests of the HTTP client that need no real server.

#[allow(dead_code)]
mod harness;

mod campaigns;
mod layers;
mod verdicts;
