//! Tests of the checkers, the readers and the writers.

mod common;
mod brute_force;
mod files;
mod promises;
mod replicas;
mod scenes;
mod stores;
