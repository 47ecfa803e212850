//! `--nocapture` shows the story of each fault.

#[path = "../../../finds.rs"]
mod finds;

mod correct;
mod into_sink;
mod socks;
mod websockets;

use finds::finds;
