//! The program `$ANTITHESIS_STOP_FAULTS SECONDS`, which asks for a quiet period.
//!
//! Not here: ending and leaving out the faults of the plan (`sim_io::nemesis`).

use std::ffi::OsString;
use std::time::Duration;

use sim_io::nemesis::quiet;
use sim_io::time::sleep;
use sim_runtime::{Handle, Owner};

use super::devices;
use super::engine::Engine;

pub(super) const VARIABLE: &str = "ANTITHESIS_STOP_FAULTS";
pub(super) const PATH: &str = "/.stop_faults";

/// No run lasts so long.
const LONGEST: Duration = Duration::from_secs(365 * 24 * 3_600);

pub(super) fn run(arguments: &[OsString]) -> Result<(), String> {
    let length = length(arguments).ok_or_else(|| {
        format!("error: invalid arguments {arguments:?} of ${VARIABLE}: expected a number of seconds")
    })?;
    let Some(services) = Engine::current().services() else { return Ok(()) };
    tracing::info!("asks for {length:?} without faults");
    let world = Handle::current();
    let until_ns = world.now_ns() + length.as_nanos() as u64;
    quiet().extend_to(until_ns);
    devices::ease(&services);
    drop(world.spawn_on(Owner::HOST, "end of a quiet period", until_ns, async move {
        sleep(length).await;
        if services.ready_ns().is_some() && services.healed_ns().is_none() {
            devices::use_drawn(&services);
        }
    }));
    Ok(())
}

fn length(arguments: &[OsString]) -> Option<Duration> {
    let [seconds] = arguments else { return None };
    Some(Duration::try_from_secs_f64(seconds.to_str()?.parse().ok()?).ok()?.min(LONGEST))
}
