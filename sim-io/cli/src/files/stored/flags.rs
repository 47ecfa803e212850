//! Reads the flags and commands that releases have stored, and that no executable accepts any more.

/// The name of the simulation of a storage engine. Up to release 3337ca0a, `raft-sim` had it too.
pub(crate) const ENGINE: &str = "engine";

/// The words with which `raft-sim` began the flags of an engine.
const ENGINE_OF_RAFT_SIM: [&str; 3] = ["--protocol", "engine", "--driver"];

/// The values of `raft-sim --without`. They only changed what a seed draws, and a timeline has the result of that.
const FEATURES_OF_RAFT: [&str; 13] = [
    "pursuit",
    "aims",
    "proportion",
    "short-timeouts",
    "three-servers",
    "small-appends",
    "small-segments",
    "stalls",
    "power-loss",
    "delayed-apply",
    "load",
    "schedules",
    "bad-disks",
];

/// The flags that run a timeline of `simulation` which was stored with `flags`.
pub(crate) fn flags_of_timeline(simulation: &str, flags: &[String]) -> Vec<String> {
    let mut flags = flags_of_result(simulation, flags);
    let is_feature = |pair: &[String]| pair[0] == "--without" && FEATURES_OF_RAFT.contains(&&*pair[1]);
    while simulation == "raft"
        && let Some(place) = flags.windows(2).position(is_feature)
    {
        flags.drain(place..place + 2);
    }
    flags
}

/// The same for a result. It keeps `--without`, since its seeds would be other runs without that.
pub(crate) fn flags_of_result(simulation: &str, flags: &[String]) -> Vec<String> {
    let is_of_raft_sim =
        simulation == ENGINE && flags.first_chunk::<3>().is_some_and(|first| *first == ENGINE_OF_RAFT_SIM);
    flags[if is_of_raft_sim { 2 } else { 0 }..].to_vec()
}

/// Turns a command of `raft-sim` that replays a run of an engine into that of `faultrun`.
pub(crate) fn replay_with_faultrun(command: &mut String) {
    if let Some((_, run)) = command.split_once(" replay ") {
        *command = format!("faultrun replay {}", run.replacen(" --protocol engine", "", 1));
    }
}
