//! Sets `cfg(interposed)` where the functions that replace libc's are compiled: with the feature, on Linux with glibc and
//! on macOS. Where there are others of the same names in the program, it sets `cfg(fixed_libc)`: in a libc that is linked
//! statically, and in sanitizers. With the feature on 64-bit Windows, it sets `cfg(redirected)`.
#![allow(clippy::disallowed_methods, reason = "cargo tells build scripts by variables")]

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(interposed, fixed_libc, redirected)");
    let is = |name: &str, value: &str| std::env::var(name).is_ok_and(|found| found == value);
    let platform = is("CARGO_CFG_TARGET_OS", "macos")
        || is("CARGO_CFG_TARGET_OS", "linux") && is("CARGO_CFG_TARGET_ENV", "gnu");
    let is_static = std::env::var("CARGO_CFG_TARGET_FEATURE").is_ok_and(|found| found.contains("crt-static"));
    let is_on = std::env::var_os("CARGO_FEATURE_INTERPOSE").is_some();
    if is_on && is("CARGO_CFG_TARGET_OS", "windows") && is("CARGO_CFG_TARGET_POINTER_WIDTH", "64") {
        println!("cargo::rustc-cfg=redirected");
    } else if is_static || std::env::var_os("CARGO_CFG_SANITIZE").is_some() {
        println!("cargo::rustc-cfg=fixed_libc");
    } else if platform && is_on {
        println!("cargo::rustc-cfg=interposed");
    }
}
