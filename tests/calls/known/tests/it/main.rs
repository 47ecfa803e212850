//! Each test passes if its search reports the faults that it names. `--nocapture` shows their stories.

#[path = "../../../finds.rs"]
mod finds;

mod channels;
mod locks;
mod http2;
mod actors;
mod manual;

use finds::finds;
