//! Where Cargo puts the executables of tests.
//!
//! ```text
//!   TARGET/PROFILE/build/PACKAGE/HASH/out/NAME-HASH
//!   TARGET/PROFILE/deps/NAME-HASH                      older releases, with which a tested project may be built
//! ```

use std::path::Path;

/// `PROFILE/build` or `PROFILE/deps`, if `executable` is there. It also has the debug information of all crates.
pub fn folder_of_tests(executable: &Path) -> Option<&Path> {
    let folder = executable.parent()?;
    if folder.ends_with("deps") {
        return Some(folder);
    }
    unit_of(folder, "out")?.ancestors().nth(2)
}

/// `PROFILE/build/PACKAGE/HASH`, if `folder` is its subfolder `name`.
pub fn unit_of<'a>(folder: &'a Path, name: &str) -> Option<&'a Path> {
    let unit = folder.parent().filter(|_| folder.ends_with(name))?;
    let hash = unit.file_name()?.as_encoded_bytes();
    let is_hash = hash.len() == 16 && hash.iter().all(u8::is_ascii_hexdigit);
    (is_hash && unit.ancestors().nth(2)?.ends_with("build")).then_some(unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_are_recognised_in_both_layouts() {
        let folder = |path: &'static str| folder_of_tests(Path::new(path)).and_then(Path::to_str);
        assert_eq!(folder("debug/build/pool/0123456789abcdef/out/it-0123456789abcdef"), Some("debug/build"));
        assert_eq!(folder("debug/deps/it-0123456789abcdef"), Some("debug/deps"));
        for other in ["debug/pool", "debug/examples/lock", "build/pool/linux/out/server", "out/server"] {
            assert_eq!(folder(other), None, "{other}");
        }
    }

    #[test]
    fn this_cargo_has_a_known_layout() {
        assert!(folder_of_tests(&std::env::current_exe().expect("it has a name")).is_some());
    }
}
