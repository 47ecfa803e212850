//! The tests of the HTTP client that need no real server.

mod harness;
mod cells;

mod accounts;
mod amounts;
mod app;
mod bodies;
mod campaigns;
mod discovery;
mod errors;
mod evidence;
mod forms;
mod layers;
mod operations;
mod queries;
mod races;
mod verdicts;
mod learning;
mod matrix;
mod sites;
