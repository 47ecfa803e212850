//! Embedded databases and a log, declared from their documentation. The tests named `real_..` confirm a fault with real files.

mod canopydb;
mod commitlog;
mod nebari;
mod persy;
mod rustlite;
mod rusty_leveldb;

const KEYS: [&str; 3] = ["a", "b", "c"];
