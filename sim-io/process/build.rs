//! Sets `cfg(supported)` where nodes can run, and otherwise `NEEDS`, which says what is missing. The build
//! scripts of dependent crates get that as `DEP_SIM_PROCESS_NEEDS`.
#![allow(clippy::disallowed_methods, reason = "cargo tells build scripts by variables")]

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(supported)");
    let is = |name: &str, value: &str| env::var(name).is_ok_and(|found| found == value);
    let has_glibc = is("CARGO_CFG_TARGET_OS", "linux") && is("CARGO_CFG_TARGET_ENV", "gnu");
    let is_static = env::var("CARGO_CFG_TARGET_FEATURE").is_ok_and(|found| found.contains("crt-static"));
    let needs = if !has_glibc {
        "Linux with glibc. On macOS and Alpine, use a virtual machine or a container, as in: \
         docker run --rm -it --security-opt seccomp=unconfined -v $PWD:/work -w /work rust"
    } else if !is("CARGO_CFG_TARGET_ARCH", "x86_64") && !is("CARGO_CFG_TARGET_ARCH", "aarch64") {
        "an x86-64 or AArch64 processor"
    } else if is_static {
        // Its clocks would be real: it reads them without a system call.
        "glibc as a shared library: build without `crt-static`"
    } else if env::var_os("CARGO_CFG_SANITIZE").is_some() {
        "a build without sanitizers, which replace the same functions of libc"
    } else {
        println!("cargo::rustc-cfg=supported");
        return;
    };
    println!("cargo::rustc-env=NEEDS={needs}");
    println!("cargo::metadata=needs={needs}");
}
