//! The tests of the HTTP client that need no real server.

mod harness;

mod bodies;
mod campaigns;
mod discovery;
mod layers;
mod queries;
mod verdicts;
mod learning;
mod matrix;
