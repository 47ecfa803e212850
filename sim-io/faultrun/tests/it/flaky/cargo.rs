//! cargo's settings count under `faultrun test`, and none of them lets a test run on the real machine.
//!
//! The project is the folder `unit`, so the folder around it is outside the project and the home folder.

use std::fs;

use super::shell;
use crate::project::{Ended, Project};

const MANIFEST: &str = "package = { name = 'unit', edition = '2024' }\nlib.doctest = false\nworkspace = {}";
const TEST: &str = r#"#[test] fn prepared() {
    std::fs::write("precious", "changed").unwrap();
    std::fs::write(concat!(env!("CARGO_TARGET_TMPDIR"), "/written"), "").unwrap();
    assert_eq!(std::env::var("PREPARED").as_deref(), Ok("a b"));
}"#;

/// The machine has only one `std`, so a wrapper builds for the host under the name of musl.
const SETUP: &str = r#"set -e; mkdir -p .cargo tools unit/src unit/tests unit/.cargo; touch unit/precious unit/src/lib.rs
    printf '#!/bin/sh\nPREPARED="a b" exec "$@"\n' >tools/prepare
    printf '#!/bin/bash\nexec "${@/%%-linux-musl/-linux-gnu}"\n' >tools/as-host
    chmod +x tools/*"#;
const HOST: &str =
    if cfg!(target_arch = "x86_64") { "x86_64-unknown-linux-gnu" } else { "aarch64-unknown-linux-gnu" };

fn project() -> Project {
    let project = Project::empty();
    shell(&project, SETUP).expect(0, &[]);
    project.with("unit/Cargo.toml", MANIFEST).with("unit/tests/it.rs", TEST)
}

/// Runs `line` in the project, with the `settings` in a file above it.
#[track_caller]
fn search(project: &Project, settings: &str, line: &str) -> Ended {
    let other = HOST.replace("gnu", "musl");
    let settings = format!("build.rustc-wrapper = 'tools/as-host'\n{settings}");
    fs::write(project.path(".cargo/config.toml"), settings.replace("HOST", HOST).replace("OTHER", &other))
        .unwrap();

    let line = line.replace("SEARCH", "faultrun test --jobs 1 --seeds 1 --").replace("OTHER", &other);
    let ended = shell(project, &format!("cd unit; {line}"));
    assert_eq!(project.read("unit/precious"), "", "a test has run on the real machine: {ended:?}");
    ended
}

#[test]
fn another_target_has_its_runner_and_its_build_folder_inside_the_simulation() {
    let settings = "build.target = 'OTHER'\nbuild.build-dir = '{workspace-root}/../builds'\n\
                    target.OTHER.runner = ['tools/prepare']";
    search(&project(), settings, "SEARCH cargo test --test it").expect(0, &["1 test"]);
}

#[test]
fn a_cargo_that_keeps_its_own_runner_is_refused() {
    let project = project();
    let wrapper = "#!/bin/bash\nunset ${!CARGO_TARGET_*}\nPATH=${PATH#*:} exec cargo \"$@\"";
    fs::write(project.path("tools/cargo"), wrapper).unwrap();

    let line = "chmod +x ../tools/cargo; PATH=$PWD/../tools:$PATH SEARCH cargo test --test it";
    search(&project, "", line).expect(2, &["might start it outside the simulation"]);
}

#[test]
#[ignore = "slow"]
fn slow_each_form_of_a_target_and_of_a_runner_counts() {
    let project = project();
    let variable =
        format!("CARGO_TARGET_{}_RUNNER=$PWD/../tools/prepare", HOST.to_uppercase().replace('-', "_"));
    let of_all = "target.'cfg(unix)'.runner = 'tools/prepare'";
    let of_both = "build.target = ['HOST', 'OTHER']\ntarget.HOST.runner = 'tools/prepare'\n\
                   target.OTHER.runner = ['env', 'PREPARED=a b']";

    for (settings, line) in [
        (of_all, "SEARCH cargo test -q --color always"),
        (of_all, "CARGO_BUILD_TARGET=OTHER SEARCH cargo test --all-targets"),
        (of_all, "CARGO_BUILD_TARGET_DIR=../outside SEARCH cargo test prepared"),
        (of_all, "SEARCH cargo test --test it --target OTHER"),
        (of_both, "SEARCH cargo test"),
        ("target.HOST.runner = ['false']", &format!("{variable} SEARCH cargo test")),
        ("target.HOST.runner = 'faultrun test --'\nenv.PREPARED = 'a b'", "SEARCH cargo test"),
        (
            "target.HOST.runner = 'faultrun test --seeds 1 --'\nenv.PREPARED = 'a b'\n\
             build.build-dir = '{workspace-root}/../builds'",
            "cargo test --test it",
        ),
    ] {
        search(&project, settings, line).expect(0, &["no failure"]);
    }
    search(&project, "", "SEARCH cargo test").expect(1, &["`prepared` fails"]);

    let documented = "//! ```\n//! std::fs::write(\"precious\", \"changed\").unwrap();\n//! assert!(std::env::var(\"PREPARED\").is_ok());\n//! ```";
    let project = project
        .with("unit/Cargo.toml", &MANIFEST.replace("false", "true"))
        .with("unit/src/lib.rs", documented);
    let project = project.with("unit/tests/it.rs", "");
    for settings in [of_all, "target.HOST.runner = 'faultrun test --'\nenv.PREPARED = 'a b'"] {
        search(&project, settings, "SEARCH cargo test").expect(0, &["no failure"]);
    }
}

#[test]
#[ignore = "needs cargo-nextest"]
fn nextest_has_the_settings_of_cargo_and_an_alias_starts_no_real_test() {
    let project = project();
    let settings =
        "build.target = 'OTHER'\nbuild.target-dir = 'builds'\ntarget.OTHER.runner = 'tools/prepare'";
    search(&project, settings, "SEARCH cargo nextest run").expect(0, &["1 test"]);
    search(&project, "alias.nextest = 'test -- prepared --'", "SEARCH cargo nextest run");
}
