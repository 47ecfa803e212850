//! The usual links and disks of a run.

use sim_io::fs::DiskConfig;
use sim_io::net::NetConfig;

/// One data centre. A seed varies its latencies by a factor of up to four.
pub fn usual_network() -> NetConfig {
    NetConfig { latency_min_us: 300, latency_max_us: 900, loss_per_million: 500, ..NetConfig::default() }
}

/// A seed varies the time of a sync by a factor of up to four.
pub fn usual_disk() -> DiskConfig {
    DiskConfig { fsync_min_us: 400, fsync_max_us: 1_200, ..DiskConfig::default() }
}
