//! The command `faultrun`, as a user runs it.
#![expect(clippy::disallowed_methods, reason = "cluster files are real")]

mod project;

mod after_faults;
mod application_faults;
mod applications;
mod assertions;
mod cache;
mod calls;
mod child_crashes;
mod clientless;
mod commands;
mod debug;
mod explanations;
mod exports;
mod compose_files;
mod containers;
mod fixes;
mod known;
mod layers;
mod logs;
mod scaffold;
mod manual;
mod help;
mod http;
mod matrix;
mod networks;
mod own_settings;
mod files;
mod real_machine;
mod templates;
mod terminal;
mod programs;
mod released;
mod reports;
mod released_digests;
mod rounds;
mod saved_runs;
mod schedule;
mod secrets;
mod services;
mod services_with_images;
mod slow_starts;
mod verdicts;
mod waiting_loops;
mod workloads;
