//! No file has a secret of the command or of its environment.

use serde_json::Value;

use super::{assert_repeats, shell, timeline};
use crate::project::Project;

const SECRET: &str = "Blue-Horse7";
const TEST: &str = "faultrun test --seeds 1 --jobs 1 --json all.json --junit all.xml";

/// Its test prints all that it is given.
fn printing() -> Project {
    Project::empty().with(
        "check",
        "echo 1..1; echo not ok 1 - connects; echo \"# $* $PYTEST_ADDOPTS $UV_INDEX_URL $CONN\"; false",
    )
}

#[track_caller]
fn assert_no_file_has_it(project: &Project) {
    let found = shell(project, "grep -rl Horse .");
    assert_eq!((found.status, &*found.stdout), (1, ""));
}

#[test]
fn a_replay_asks_for_the_secret_of_its_command() {
    for command in ["sh check --password X", "sh -c 'sh check pg://ann:X@db'", "sh check --token=X"] {
        let project = printing();
        let found = shell(&project, &format!("{TEST} -- {}", command.replace('X', SECRET)));
        let found = found.expect(1, &["***"]);
        let file = timeline(&found);

        shell(&project, &format!("faultrun replay {file}")).expect(2, &["export FAULTRUN_SECRET_1=VALUE"]);
        shell(&project, &format!("faultrun replay {file} --plan")).expect(0, &[]);
        let exported = format!("export FAULTRUN_SECRET_1={SECRET};");
        assert_repeats(&project, &exported, file);
        shell(&project, &format!("{exported} faultrun replay {file} --html page.html --json run.json"))
            .expect(1, &[]);
        assert_no_file_has_it(&project);
    }
}

#[test]
fn only_harmless_variables_are_stored() {
    let project = printing().with("needs", "test -z \"$CONN$PIN\" || sh check");
    let variables = format!(
        "PYTEST_ADDOPTS='--db-password {SECRET}' UV_INDEX_URL=https://{SECRET}@host/ CONN=Red-Horse8 PIN=q7z"
    );
    let found = shell(&project, &format!("{variables} RUST_LOG=warn {TEST} sh needs")).expect(1, &["***"]);
    assert_no_file_has_it(&project);

    let stored = project.read(timeline(&found));
    assert!(stored.contains("warn") && !stored.contains("q7z"), "{stored}");
    assert_repeats(&project, &variables, timeline(&found));
}

#[test]
fn a_short_or_common_password_is_not_stored_as_one() {
    let check =
        "echo 1..1; echo not ok 1 - admin connects; echo \"# pg://ann:$DB_PASS@db, DB_PASS=$DB_PASS\"; false";
    for password in ["q7z", "admin"] {
        let project = Project::empty().with("check", check);
        shell(&project, &format!("DB_PASS={password} {TEST} sh check")).expect(1, &["admin connects", "***"]);
        let found = shell(&project, &format!("grep -rlE '(ann:|PASS=){password}' ."));
        assert_eq!((found.status, &*found.stdout), (1, ""));
    }
}

#[test]
fn flags_are_stored_without_their_secrets() {
    let project = printing();
    let campaign = format!(
        "faultrun campaign --seeds 1 --corpus found --json all.json --command 'sh check --token {SECRET}'"
    );
    shell(&project, &campaign).expect(1, &[]);

    // An earlier release has stored the value itself.
    let found = shell(&project, "faultrun test --seeds 1 sh check --password ''").expect(1, &[]);
    let mut old: Value = serde_json::from_str(&project.read(timeline(&found))).unwrap();
    assert_eq!(old["arguments"][0], "--command");
    old["arguments"][1] = format!("sh check --password {SECRET}").into();
    let project = project.with("old.json", &old.to_string());
    let shrink = format!("faultrun shrink old.json --time 1ms --json small.json --set API_KEY=key-{SECRET}");
    shell(
        &project,
        &format!("API_KEY=key-{SECRET} {shrink} --out new.json; test -f new.json && rm old.json"),
    )
    .expect(0, &[]);
    assert_no_file_has_it(&project);
}
