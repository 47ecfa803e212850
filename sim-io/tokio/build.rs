//! Sets `cfg(nodes)` where `sim-process` can run nodes. Elsewhere, `NEEDS` says what is missing. `cfg(optimised)` says that atomic
//! loads have no functions.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(nodes, optimised)");
    if std::env::var_os("OPT_LEVEL").is_some_and(|level| level != "0") {
        println!("cargo::rustc-cfg=optimised");
    }
    match std::env::var_os("DEP_SIM_PROCESS_NEEDS") {
        None => println!("cargo::rustc-cfg=nodes"),
        Some(needs) => {
            // Advice follows the first sentence.
            let needs = needs.to_string_lossy();
            println!("cargo::rustc-env=NEEDS={}", needs.split(". ").next().unwrap_or_default());
        }
    }
}
