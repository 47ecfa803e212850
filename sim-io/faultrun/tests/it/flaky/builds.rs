//! A command as typed tests the present code, and builds it once.

use test_needs::needs;

use super::{assert_repeats, shell, timeline};
use crate::project::Project;

const UNIT: &str = "#ifndef STATUS\n#define STATUS 0\n#endif\nint main(void) { return STATUS; }";

fn with_makefile(rules: &str) -> Project {
    Project::empty().with("Makefile", rules).with("unit.c", UNIT)
}

#[test]
fn make_builds_an_edit_once_and_changes_no_real_file() {
    let project = with_makefile("check: unit\n\t./unit\nunit: unit.c\n\tcc -o unit unit.c\n");
    let edit = "make check && touch -d '1 minute ago' unit && sed -i 's/STATUS 0/STATUS 1/' unit.c";
    let found =
        shell(&project, &format!("{edit} && faultrun test --seeds 3 make check")).expect(1, &["3 of 3 runs"]);

    let logs = shell(&project, &format!("faultrun logs {}", timeline(&found))).expect(1, &["./unit"]);
    assert!(!logs.stdout.contains("cc -o"), "{}", logs.stdout);
    shell(&project, "./unit").expect(0, &[]);

    let repair = format!("sed -i 's/STATUS 1/STATUS 0/' unit.c; faultrun replay {}", timeline(&found));
    shell(&project, &repair).expect(3, &[": pass"]);
}

#[test]
fn no_build_is_kept_that_would_change_the_result() {
    // The rule that builds the test also runs it, and its first run passes.
    let project = with_makefile("unit: unit.c\n\tcc -o unit unit.c\n\t./unit\n")
        .with("unit.c", "#include <time.h>\nint main(void) { return time(0) % 3600 > 600; }");
    shell(&project, "faultrun test --seeds 4 make -s").expect(1, &[]);

    let project =
        project.with("unit.c", UNIT).with("script", "set -e; mkdir out; cc -o out/unit unit.c; out/unit");
    shell(&project, "faultrun test --seeds 2 sh script").expect(0, &[]);
}

#[test]
fn a_timeline_keeps_the_variable_that_its_build_needs() {
    let project = with_makefile("check: unit\n\t./unit\n");
    let found = shell(&project, "CFLAGS=-DSTATUS=1 faultrun test --seeds 1 make check").expect(1, &[]);
    assert_repeats(&project, "CFLAGS=-DSTATUS=1", timeline(&found));
}

#[needs(python3)]
#[test]
fn a_replay_names_an_edited_module_although_it_reads_only_its_cache() {
    let project = Project::empty().with("own.py", "raise SystemExit(1)");
    let found = shell(&project, "faultrun test --seeds 1 python3 -Sc 'import own'").expect(1, &[]);
    assert!(!project.path("__pycache__").exists());

    let project = project.with("own.py", "pass");
    shell(&project, &format!("faultrun replay {}", timeline(&found))).expect(3, &["./own.py has changed"]);
}

#[needs(go)]
#[test]
fn go_test_runs_its_tests_despite_a_cached_result() {
    let source = "package a\nimport (\"os\"; \"testing\")\n\
                  func TestReal(t *testing.T) { if os.Getpid() < 1100 && os.Getppid() == 1 { t.Fatal(\"simulated\") } }";
    let project = Project::empty().with("a_test.go", source).with("go.mod", "module a");
    shell(&project, "touch -d '1 minute ago' *; go test ./...; go test ./...").expect(0, &["(cached)"]);

    let found = shell(&project, "faultrun test --seeds 2 go test ./...").expect(1, &["`TestReal` fails"]);
    assert_repeats(&project, "", timeline(&found));
    shell(&project, "faultrun test --seeds 1 go test -run Other ./...").expect(3, &["has run no test"]);

    let replay = format!("faultrun replay {}", project.path(timeline(&found)).display());
    shell(&Project::empty(), &replay).expect(2, &["if you trust that project"]);
    let project = project.with("a_test.go", &source.replace("t.Fatal", "t.Log"));
    shell(&project, &replay).expect(3, &[": pass"]);
    let project = project.with("a_test.go", &source.replace("t.Fatal", "t.Missing"));
    shell(&project, &replay).expect(2, &["`go` cannot build the tests", "t.Missing"]);
}

#[needs(go)]
#[test]
fn the_runner_in_goflags_runs_inside_the_simulation() {
    let source = "package a\nimport (\"os\"; \"testing\")\n\
                  func TestPrepared(t *testing.T) { if os.Remove(\"precious\") != nil || os.Getenv(\"A\") == \"\" { t.Fail() } }";
    let project = Project::empty().with("a_test.go", source).with("go.mod", "module a").with("precious", "");
    // Go 1.19 has no quotes in `GOFLAGS`, so the runner is one word.
    let project = project.with("prepare", "#!/bin/sh\nA=b exec \"$@\"");
    let search = "chmod +x prepare; GOFLAGS=-exec=$PWD/prepare faultrun test --seeds 1 go test";
    shell(&project, search).expect(0, &["1 test"]);
    assert!(project.path("precious").exists());
}

#[test]
#[ignore = "slow"]
fn slow_cargo_test_runs_each_target_and_its_documentation_tests() {
    let library = "/// ```\n/// assert_eq!(unit::two(), 2);\n/// ```\npub fn two() -> u8 { 2 }\n\
                   #[test] fn writes() { std::fs::write(\"written\", env!(\"CARGO_PKG_NAME\")).unwrap() }";
    let manifest = "package = { name = 'unit', edition = '2021' }\nlib.path = 'unit.rs'";
    let project = Project::empty().with("unit.rs", library).with("Cargo.toml", manifest);
    shell(&project, "faultrun test --seeds 3 cargo test").expect(0, &["4 tests", "only seed 1 runs"]);
    assert!(!project.path("written").exists());

    let project = project.with("unit.rs", &library.replace("{ 2 }", "{ 3 }"));
    let found =
        shell(&project, "faultrun test --seeds 2 cargo test").expect(1, &["unit.rs - two (line 1)` fails"]);
    shell(&project, &format!("faultrun replay {} --nearby 2", timeline(&found))).expect(1, &["2 of 2"]);
}
