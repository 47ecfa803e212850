//! Each test passes if its search reports the faults that it names, or none. `--nocapture` shows their stories.

#[path = "../../../finds.rs"]
mod finds;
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

use finds::finds;
use sim_calls::{Object, Search};

/// A tenth of the default keeps the suite short. The tests of rare faults ask for more.
fn search(declaration: impl AsyncFn(&mut Object) + Send + Sync + 'static) -> Search {
    Search::new(declaration).sequences(1_000)
}
