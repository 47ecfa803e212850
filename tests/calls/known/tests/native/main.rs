//! Each fault on plain tokio, without `sim-calls`.

mod plain;
mod tasks;
