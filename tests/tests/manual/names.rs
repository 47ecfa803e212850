//! The paths that the manual of 3337ca0a shows. A program that uses them must keep compiling, so this file changes only with a step in
//! `CHANGELOG.md`. Methods and fields are used by the tests of the manual's programs.

#![expect(unused_imports, reason = "the imports are the test")]

use sim_io::byzantine::{
    Adversary, Behaviour, Forger, Key, Leaders, Lie, Signer, Socket, Traitors, Transcript,
};
use sim_io::checks::histories::write::{edn, json};
use sim_io::checks::histories::{Model, Options};
use sim_io::checks::linearizability::models::kv::{Input, Kv, Output, Value};
use sim_io::checks::{
    Invocation, Linearizable, OPERATIONS_OK, Operations, ReportedOperation, acknowledged_stays, at_most_once,
    broken_connections, exclusive, history, linearizable, never_decreases, never_twice, recorded_history,
    returns_within, unique,
};
use sim_io::fs::{DiskConfig, Disks, File, FileId, limit_open_files, sync_dir, write};
use sim_io::nemesis::{Aim, PlannedCustomFault, PlannedFault, Target, When};
use sim_io::net::{Net, NetConfig, Tcp, TcpConfig, TcpListener, TcpStream, UdpSocket};
use sim_io::probe::{Moment, PREMISE_BROKEN, Role, next, point};
use sim_io::runner::determinism::Settings;
use sim_io::runner::{campaign, shrink, target};
use sim_io::runtime::ambient::{GuardSupport, Policy};
use sim_io::runtime::node::{id, incarnation, shutdown_requested};
use sim_io::runtime::{Handle, World, schedule, task};
use sim_io::script::{cut_one_way, heal, hold, kill, partition, pause, power_off, release, restart};
use sim_io::simulation::{Draws, Obligation, Probe, Probes, Run, SimulationConfig, SimulationTimeline};
use sim_io::story::Story;
use sim_io::sweep::{Sweep, SweepFinding, SweepReport};
use sim_io::time::{Duration, Elapsed, Instant, sleep, timeout, wall_now};
use sim_io::{
    Category, Cursor, CustomFault, FaultKind, FaultName, Findings, Incident, Invariant, Node, NodeId, Phase,
    PlanConfig, Scenario, Simulation, View, assert_always, assert_sometimes, cancellable, check_determinism,
    rng, select, spawn, sync, yield_now,
};
