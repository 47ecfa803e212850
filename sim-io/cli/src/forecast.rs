//! What a program tells a campaign before the first seed.

/// What a program knows of its campaign before the first seed.
#[derive(Default)]
pub struct Forecast {
    /// The name of the user's project, where the simulation is a general one.
    pub project: Option<String>,
    /// What is tested: `web, worker, db (ready after 4.1 s)`.
    pub parts: Option<String>,
    /// Lines that the user should read before the first seed.
    pub warnings: Vec<String>,
    /// Further lines, for `--verbose`.
    pub details: Vec<String>,
    /// Roughly, on this machine.
    pub time_of_seed: Option<std::time::Duration>,
    /// A campaign that stops at a failure by default first runs so many seeds, since an unimportant failure could hide a grave one.
    pub first_lap: u64,
    /// Cheap seeds that often find something. A campaign begins with those that it has. The first needs no further preparation.
    pub first_seeds: Vec<u64>,
    /// Says afterwards where the time has gone, for `--verbose`.
    pub account: Option<Box<dyn FnOnce() -> Vec<String>>>,
}
