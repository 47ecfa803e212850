//! Programs that only the user's `PATH` has: those of version managers and of Python's virtual environments.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use crate::project::Project;

fn install(home: &Project, name: &str, script: &str) {
    let file = home.path(name);
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    fs::write(&file, format!("#!/bin/sh\n{script}\n")).unwrap();
    fs::set_permissions(file, Permissions::from_mode(0o755)).unwrap();
}

/// What `tool` prints in a node, with only this folder of `home` on the user's `PATH`.
fn output_of_tool(project: &Project, home: &Project, folder: &str) -> String {
    let mut faultrun = Command::new(env!("CARGO_BIN_EXE_faultrun"));
    faultrun.args(["exec", "--", "tool"]).env("PATH", home.path(folder)).current_dir(project.path("."));
    let output = faultrun.output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn a_shim_stands_for_the_version_that_the_project_selects() {
    let (home, project) = (Project::empty(), Project::empty().with(".python-version", "3.12\n"));
    let root = home.path(".pyenv").display().to_string();
    install(&home, ".pyenv/shims/tool", &format!("exec {root}/bin/pyenv exec tool"));
    install(&home, ".pyenv/bin/pyenv", &format!("read v <.python-version; echo {root}/versions/$v/bin/$2"));
    install(&home, ".pyenv/versions/3.12/bin/tool", "echo 3.12");
    assert_eq!(output_of_tool(&project, &home, ".pyenv/shims"), "3.12\n");
}

#[test]
fn a_virtual_environment_of_copies_can_read_its_base() {
    let home = Project::empty();
    let base = home.path("base").display().to_string();
    install(&home, "base/lib/library", "echo library");
    install(&home, "venv/bin/tool", &format!(". {base}/lib/library"));
    let home = home.with("venv/pyvenv.cfg", &format!("home = {base}/bin\n"));
    assert_eq!(output_of_tool(&Project::empty(), &home, "venv/bin"), "library\n");
}
