//! Each test passes if its search reports the faults that it names, or none. `--nocapture` shows their stories.

#[path = "../mocks/mod.rs"]
mod mocks;

mod session;
mod streams;

mod proxies;
mod mail;
mod stores;
mod requests;
mod mqtt;
mod websockets;
mod multiplexers;
mod archives;
mod codecs;
