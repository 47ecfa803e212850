//! How to start this program again: the beginning of each command that reproduces something.
//!
//! ```text
//!   TARGET/PROFILE/NAME ──────────► cargo run [--release] [-p PACKAGE] --bin NAME --
//!   TARGET/PROFILE/examples/NAME ─► cargo run [--release] --example NAME --
//!   anything else ────────────────► as it was started
//! ```
//!
//! `cargo run` works only inside the project. Outside it, an executable that Cargo has not started is named as it was started.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use sim_runtime::shell;

use crate::seed_or_file::SeedOrFile;

static IS_NAMED_AS_STARTED: AtomicBool = AtomicBool::new(false);

/// For the runner of another project's tests, where `cargo run` would not find this program.
pub fn name_as_started() {
    IS_NAMED_AS_STARTED.store(true, Ordering::Relaxed);
}

/// The command that runs this program with `arguments` and then `flags`.
pub fn command_line(arguments: &[&str], flags: &[String]) -> String {
    let executable = std::env::current_exe().ok().filter(|_| !IS_NAMED_AS_STARTED.load(Ordering::Relaxed));
    let start = executable.as_deref().filter(|executable| is_in_project(executable)).and_then(with_cargo);
    let start = start.unwrap_or_else(|| shell::word(&std::env::args().next().unwrap_or_default()));
    let flags = flags.iter().map(String::as_str);
    arguments.iter().copied().chain(flags).fold(start, |line, argument| line + " " + &shell::word(argument))
}

/// The command that reproduces `seed`.
pub(crate) fn reproduce(seed: u64, flags: &[String]) -> String {
    command_line(&["replay", &seed.to_string()], flags)
}

/// The command that reproduces the run of a timeline file.
pub fn reproduce_file(file: &Path) -> String {
    command_line(&["replay", &file.display().to_string()], &[])
}

/// The command that applies `subcommand` to a run. For a file, the `flags` change those in it.
pub(crate) fn command_for(subcommand: &str, run: &SeedOrFile, flags: &[String]) -> String {
    let run = match run {
        SeedOrFile::Seed(seed) => seed.to_string(),
        SeedOrFile::File(path) => path.display().to_string(),
    };
    command_line(&[subcommand, &run], flags)
}

/// Whether Cargo has started this process, or the working directory is in the project that contains `executable`.
fn is_in_project(executable: &Path) -> bool {
    let here = std::env::current_dir().unwrap_or_default();
    let is_shared = |folder: &Path| here.starts_with(folder) && folder.join("Cargo.toml").exists();
    std::env::var_os("CARGO").is_some() || executable.ancestors().any(is_shared)
}

fn with_cargo(executable: &Path) -> Option<String> {
    let name = executable.file_stem()?.to_str()?;
    let folder = executable.parent()?;
    let is_example = folder.ends_with("examples");
    let build = if is_example { folder.parent()? } else { folder };
    // Cargo locks the folder of each profile, and keeps tests in subfolders. `CACHEDIR.TAG` is no sign: a target folder lacks it if
    // something else has created it, such as a mounted volume.
    if !build.join(".cargo-lock").exists() || !is_of_cargo(executable) {
        return None;
    }
    let profile = match build.file_name()?.to_str()? {
        "debug" => String::new(),
        "release" => " --release".to_owned(),
        other => format!(" --profile {other}"),
    };
    let kind = if is_example { "example" } else { "bin" };
    let package =
        package_of(name).map(|package| format!(" -p {}", shell::word(&package))).unwrap_or_default();
    Some(format!("cargo run{profile}{package} --{kind} {} --", shell::word(name)))
}

/// The package for which Cargo has started this process, if it has the executable `name` under another name than its own. Without the
/// package, Cargo would enable the features of the whole workspace, and so compile everything again.
fn package_of(name: &str) -> Option<String> {
    let package = std::env::var_os("CARGO_PKG_NAME")?.into_string().ok()?;
    let manifest = Path::new(&std::env::var_os("CARGO_MANIFEST_DIR")?).join("Cargo.toml");
    let has_executable = std::fs::read_to_string(manifest).ok()?.contains(&format!("name = \"{name}\""));
    (has_executable && package != name).then_some(package)
}

/// Whether Cargo has put an executable where it is: it links NAME to a file in `build`, and `cargo build` lists its sources in
/// NAME.d. A copy has neither.
fn is_of_cargo(executable: &Path) -> bool {
    #[cfg(unix)]
    let is_linked = executable.metadata().is_ok_and(|file| std::os::unix::fs::MetadataExt::nlink(&file) > 1);
    #[cfg(not(unix))]
    let is_linked = false;
    is_linked || executable.with_extension("d").exists()
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "the folder is a real one")]
mod tests {
    use super::*;

    #[test]
    fn executables_of_cargo_are_run_with_cargo() {
        let target = std::env::temp_dir().join(format!("target-{}", std::process::id()));
        for profile in ["release", "debug", "campaign"] {
            std::fs::create_dir_all(target.join(profile).join("examples")).expect("a folder");
            std::fs::write(target.join(profile).join(".cargo-lock"), "").expect("written");
        }
        for file in ["release/service.d", "debug/examples/lock.d", "campaign/service.d"] {
            std::fs::write(target.join(file), "").expect("written");
        }
        let started = |path: &str| with_cargo(&target.join(path));
        assert_eq!(started("release/service"), Some("cargo run --release --bin service --".into()));
        assert_eq!(started("debug/examples/lock"), Some("cargo run --example lock --".into()));
        assert_eq!(started("campaign/service"), Some("cargo run --profile campaign --bin service --".into()));
        assert_eq!(started("debug/build/lock/0123/out/test-0123"), None);
        assert_eq!(started("release/copy"), None);
        std::fs::remove_dir_all(&target).expect("removed");
    }

    #[test]
    fn words_survive_a_shell() {
        assert_eq!(shell::word("a/b-1.json"), "a/b-1.json");
        assert_eq!(shell::word("it's"), r"'it'\''s'");
        assert_eq!(shell::word(""), "''");
    }
}
