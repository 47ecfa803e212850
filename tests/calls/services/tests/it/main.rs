//! Each test passes if its search reports the faults that it names, or none. `--nocapture` shows their stories.

#[path = "../../../finds.rs"]
mod finds;
#[path = "../mocks/mod.rs"]
mod mocks;

mod byte_streams;

mod bb8;
mod mobc;
mod hyper;
mod yamux;
mod tokio_yamux;
mod xtra;
mod ultra_batch;
mod remoc;
mod jsonrpsee;
mod redis;

use finds::finds;
