//! Builds copies of tokio's tests, once with `#[tokio::test]` and once with `#[sim_tokio::test]` in its place.
//!
//! The files are modules of one executable, so that the simulator is linked once.

use std::{fs, io};

use crate::published::{Binary, Package, write};

/// Builds the files whose names begin with one of `topics`. Returns the native executable and the swapped one.
///
/// # Errors
/// When cargo fails, with what it says.
pub fn build(topics: &[&str]) -> io::Result<[Binary; 2]> {
    let package = Package::create("swapped")?;

    let mut tables = "\n[dependencies.sim-tokio]\npath = \"../../../../sim-io/tokio\"\n".to_owned();
    for (name, attribute) in [("native", "tokio::test"), ("swapped", "sim_tokio::test")] {
        copy(&package, topics, name, attribute)?;
        tables += &format!("\n[[test]]\nname = {name:?}\npath = \"{name}/main.rs\"\n");
    }

    package.build(&tables)?.try_into().map_err(|_| io::Error::other("expected two executables"))
}

/// Writes the sources of the executable `name`.
fn copy(package: &Package, topics: &[&str], name: &str, attribute: &str) -> io::Result<()> {
    let folder = package.folder.join(name);
    fs::create_dir_all(&folder)?;

    let support = package.sources.join("support");
    let mut main = String::new();
    for (module, file) in package.files(topics)? {
        let source = fs::read_to_string(file)?
            .replace("#[tokio::test", &format!("#[{attribute}"))
            .replace("use tokio::test as", &format!("use {attribute} as"))
            // A plain test would run outside the simulation, and count as a success.
            .replace("#[test]", "#[cfg(any())]")
            // The simulator links serde_json, whose `PartialEq<Value> for u32` makes this type ambiguous.
            .replace("assert_eq!(items, vec![])", "assert_eq!(items, Vec::<u32>::new())")
            .replace("mod support {", &format!("#[path = {support:?}] mod support {{"));

        write(&folder.join(format!("{module}.rs")), &source)?;
        main += &format!("mod {module};\n");
    }
    write(&folder.join("main.rs"), &main)
}
