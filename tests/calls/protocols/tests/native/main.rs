#[path = "../mocks/mod.rs"]
mod mocks;
