//! Runs a test in a process of its own that the kernel confines, with a new temporary folder.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::{env, fmt};

use sim_runner::refused::print_for_test;
use sim_runner::testing::{self, Test};
use sim_runner::{alone, should_panic, variables};
use tempfile::TempDir;

use super::{BuildFolders, folders};
use crate::native::confinement::{self, FOLDER_VARIABLE};

/// Calls `code` in that process.
pub(super) fn run(test: &Test, build_folders: BuildFolders, code: impl FnOnce()) {
    if testing::valid(variables::is_unconfined()) {
        return alone::run(&test.path(), || {
            print_for_test(
                &test.path(),
                "warning: code outside the nodes can change the real machine: `SIM_UNCONFINED=1` asks for that",
            );
            code();
        });
    }

    // The parent removes it, however the process ends.
    let mut of_parent = None;
    let variables = || variables_for(of_parent.insert(new_folder()).path());
    alone::run_with(&test.path(), variables, || {
        // Under a debugger, there is no parent.
        let _own = env::var_os(FOLDER_VARIABLE).is_none().then(enter_new_folder);
        begin(build_folders);
        code();
    });
}

fn begin(build_folders: BuildFolders) {
    let folder = PathBuf::from(env::var_os(FOLDER_VARIABLE).expect("it was set with the folder"));
    if let Err(lack) = confinement::begin(&folder, &folders::of_build(build_folders)) {
        refuse(format_args!(
            "this machine cannot keep the test from changing real files: {lack}\n  \
             help: to run the test without that protection, set `SIM_UNCONFINED=1`"
        ));
    }

    // The crate `sim-calls` adds its own failures there.
    if let Some(summary) = env::var_os("SIM_SUMMARY").filter(|file| !file.is_empty()) {
        confinement::allow_path(summary.as_ref());
    }
}

fn new_folder() -> TempDir {
    let mut builder = tempfile::Builder::new();
    builder.prefix("sim-test-");
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));

    let parent = env::temp_dir();
    parent.canonicalize().and_then(|parent| builder.tempdir_in(parent)).unwrap_or_else(|error| {
        refuse(format_args!(
            "cannot create a temporary folder in {}: {error}\n  help: set `TMPDIR` to a folder that you can write",
            parent.display()
        ))
    })
}

fn variables_for(folder: &Path) -> Vec<(OsString, OsString)> {
    Vec::from_iter([FOLDER_VARIABLE, "TMPDIR"].map(|name| (name.into(), folder.into())))
}

fn enter_new_folder() -> TempDir {
    let folder = new_folder();
    for (name, value) in variables_for(folder.path()) {
        #[allow(unsafe_code, reason = "a test finds its folder in a variable")]
        // SAFETY: this process has only one test, which has not begun.
        unsafe {
            env::set_var(name, value);
        }
    }
    folder
}

fn refuse(reason: fmt::Arguments<'_>) -> ! {
    should_panic::reject();
    testing::end_without_verdict(format!("not a pass: {reason}"))
}
