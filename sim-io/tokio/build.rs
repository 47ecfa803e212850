//! Sets `cfg(task_nodes)` where `sim-process` has them.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(task_nodes)");
    if std::env::var_os("DEP_SIM_PROCESS_TASK_NODES").is_some() {
        println!("cargo::rustc-cfg=task_nodes");
    }
}
