//! Trace records of disks, connections and faults, for invariants.
//!
//! The simulated devices emit them, so they are true whatever a program says of itself.

pub use sim_world::records::{
    ConnectionEnded, CrashedFile, CrashedNames, DirSynced, Ended, FaultBegan, FaultEnded, FileResized,
    FileWritten, FsyncDone, FsyncFailed, FsyncStarted, NameChanged,
};
