//! Tests of the checkers, the readers and the writers.

mod common;
mod applications;
mod brute_force;
mod exports;
mod files;
mod promises;
mod registers;
mod replicas;
mod scenes;
mod stores;
