//! Builds copies of published tests, once with `#[tokio::test]` and once with `#[sim_tokio::test]` in its place.
//!
//! The files are modules of one executable, so that the simulator is linked once.

use std::path::Path;
use std::{fs, io};

use crate::published::{Binary, Package, write};

/// Builds the tests of `crates` in the files whose names begin with one of `topics`. Returns the native executable and the swapped one.
///
/// # Errors
/// When cargo fails, with what it says.
pub fn build(crates: &[&str], topics: &[&str]) -> io::Result<[Binary; 2]> {
    let package = Package::create("swapped")?;

    let mut tables = "\n[dependencies.sim-tokio]\npath = \"../../../../sim-io/tokio\"\n".to_owned();
    for (name, attribute) in [("native", "tokio::test"), ("swapped", "sim_tokio::test")] {
        let folder = package.folder.join(name);
        let mut main = String::new();
        for of_crate in crates {
            let sources = package.sources(of_crate)?;
            copy(sources, &folder.join(of_crate), attribute)?;

            let prefix = if crates.len() > 1 { of_crate.replace('-', "_") + "_" } else { String::new() };
            for (module, file) in package.files(of_crate, topics)? {
                let copied = Path::new(of_crate).join(file.strip_prefix(sources).map_err(io::Error::other)?);
                main += &format!("#[path = {copied:?}] mod {prefix}{module};\n");
            }
        }
        write(&folder.join("main.rs"), &main)?;
        tables += &format!("\n[[test]]\nname = {name:?}\npath = \"{name}/main.rs\"\n");
    }

    package.build(&tables)?.try_into().map_err(|_| io::Error::other("expected two executables"))
}

/// Copies the Rust files of a folder and its subfolders, with `attribute` on their async tests.
fn copy(from: &Path, to: &Path, attribute: &str) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (file, copied) = (entry.path(), to.join(entry.file_name()));
        if file.is_dir() {
            copy(&file, &copied, attribute)?;
        } else if file.extension().is_some_and(|extension| extension == "rs") {
            let source = fs::read_to_string(file)?
                .replace("#[tokio::test", &format!("#[{attribute}"))
                .replace("use tokio::test as", &format!("use {attribute} as"))
                // A plain test would run outside the simulation, and count as a success.
                .replace("#[test]", "#[cfg(any())]")
                // The simulator links serde_json, whose `PartialEq<Value> for u32` makes this type ambiguous.
                .replace("assert_eq!(items, vec![])", "assert_eq!(items, Vec::<u32>::new())")
                // The root of its crate is a module here.
                .replace("use crate::support;", "use super::support;");
            write(&copied, &source)?;
        }
    }
    Ok(())
}
