//! Ends the build early, and with advice, on a system where `sim-process` cannot run node processes.
#![allow(clippy::disallowed_methods, reason = "cargo tells build scripts by variables")]

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if let Ok(needs) = std::env::var("DEP_SIM_PROCESS_NEEDS") {
        println!("cargo::error=faultrun needs {needs}");
    }
}
