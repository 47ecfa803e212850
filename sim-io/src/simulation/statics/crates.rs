//! Tells the statics of the user's crates from those of std, of libraries and of the simulator, by their symbols.
//!
//! A library is a package with a `source` in `Cargo.lock`. Without that file, all crates but std's and ours count as the user's.

use std::ffi::CStr;
use std::path::PathBuf;
use std::{env, fs};

use sim_binary::{SymbolTable, without_arguments};
use sim_ordered::OrderedSet;

const STD: [&str; 7] = ["std", "core", "alloc", "test", "std_detect", "panic_unwind", "__rustc"];

const SIMULATOR: [&str; 16] = [
    "sim_binary",
    "sim_calls",
    "sim_cli",
    "sim_debug",
    "sim_diagnosis",
    "sim_engines",
    "sim_guard",
    "sim_hooks",
    "sim_images",
    "sim_io",
    "sim_process",
    "sim_runner",
    "sim_runtime",
    "sim_tasks",
    "sim_tokio",
    "sim_world",
];

pub(super) struct UserCrates {
    libraries: OrderedSet<String>,
    /// The crate of the test as symbols have it, with its hash. A test is often named after a library.
    of_test: Option<Vec<u8>>,
}

impl UserCrates {
    pub(super) fn find(symbols: &SymbolTable) -> Self {
        let package = env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
        let executable = env::current_exe().ok();
        let starts = [package, executable.clone(), env::current_dir().ok()].into_iter().flatten();
        let lock_above =
            |start: PathBuf| start.ancestors().find_map(|it| fs::read_to_string(it.join("Cargo.lock")).ok());
        let lock = starts.filter_map(lock_above).next().unwrap_or_default();

        let libraries = libraries_in(&lock);
        let file_name = executable.as_ref().and_then(|it| it.file_name()?.to_str());
        let name = file_name.and_then(|name| name.split('-').next()).filter(|name| libraries.contains(*name));
        Self { of_test: name.and_then(|name| crate_with_main(symbols, name)), libraries }
    }

    /// The path of a static, as in `shop::ids::NEXT`, if it is one of the user's.
    pub(super) fn path_of(&self, symbol: &CStr) -> Option<String> {
        let plain = without_arguments(symbol);
        let parts = parts_of(plain.to_str().ok()?)?;
        let name = *parts.first()?;

        let has = |part: &Vec<u8>| symbol.to_bytes().windows(part.len()).any(|it| it == part);
        let is_library = self.libraries.contains(name) && !self.of_test.as_ref().is_some_and(has);
        (!is_library && !STD.contains(&name) && !SIMULATOR.contains(&name)).then(|| parts.join("::"))
    }
}

fn libraries_in(lock: &str) -> OrderedSet<String> {
    let name_of = |package: &str| {
        let name = package.lines().find_map(|line| line.strip_prefix("name = "))?;
        Some(name.trim_matches('"').replace('-', "_"))
    };
    let (libraries, own): (Vec<_>, Vec<_>) =
        lock.split("[[package]]").partition(|it| it.contains("\nsource = "));

    let mut names = OrderedSet::from_iter(libraries.into_iter().filter_map(name_of));
    own.into_iter().filter_map(name_of).for_each(|name| _ = names.remove(&name));
    names
}

fn crate_with_main(symbols: &SymbolTable, name: &str) -> Option<Vec<u8>> {
    let end = format!("_{}{name}4main", name.len());
    symbols.iter().find_map(|symbol| {
        let path = symbols.name(&symbol).to_bytes().strip_prefix(b"_RNvC")?;
        path.ends_with(end.as_bytes()).then(|| path[..path.len() - "4main".len()].to_vec())
    })
}

/// The named parts of a result of `without_arguments`, without its hash.
fn parts_of(symbol: &str) -> Option<Vec<&str>> {
    let mut rest = symbol.strip_prefix("_ZN")?;
    let mut parts = Vec::new();
    while !rest.starts_with('E') {
        let (len, after) = rest.split_at(rest.find(|letter: char| !letter.is_ascii_digit())?);
        let (part, after) = after.split_at_checked(len.parse().ok()?)?;
        parts.push(part);
        rest = after;
    }
    parts.pop();
    parts.retain(|part| !part.contains("closure$"));
    Some(parts)
}

#[cfg(test)]
mod tests {
    use std::ffi::CString;

    use super::*;

    const LOCK: &str = "version = 4\n\n[[package]]\nname = \"my-pool\"\nsource = \"registry+x\"\n\n[[package]]\nname = \"shop\"\n";

    #[test]
    fn only_the_statics_of_the_users_crates_have_a_path() {
        let crates = UserCrates { libraries: libraries_in(LOCK), of_test: Some(b"s2b_7my_pool".to_vec()) };
        for (symbol, path) in [
            (c"_RNvNCNvCs1a_4shop3ids04NEXT", Some("shop::ids::NEXT")),
            (c"_RNvCs2b_7my_pool4SEEN", Some("my_pool::SEEN")),
            (c"_RNvCs3c_7my_pool4IDLE", None),
            (c"_RNvNtCs4d_3std2io6STDOUT", None),
            (c"_RNvCs5e_6sim_io4HOOK", None),
            (c"completed.0", None),
        ] {
            assert_eq!(crates.path_of(symbol).as_deref(), path);
        }
    }

    #[test]
    fn damaged_symbols_and_files_give_no_longer_names() {
        let symbol = b"_ZN4shop3ids4NEXT17h0123456789abcdefE";
        for (at, byte) in (0..symbol.len()).flat_map(|at| b"09E_$\xc3".map(|byte| (at, byte))) {
            let crates = UserCrates { libraries: libraries_in(&LOCK[at..LOCK.len() - at]), of_test: None };
            assert!(crates.libraries.iter().all(|name| "my_pool".starts_with(name)));

            let mut damaged = symbol.to_vec();
            damaged[at] = byte;
            for len in [at, symbol.len()] {
                let path = crates.path_of(&CString::new(&damaged[..len]).unwrap());
                assert!(path.is_none_or(|path| path.len() < 2 * symbol.len()));
            }
        }
    }
}
