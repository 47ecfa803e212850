//! A store of notes in Python, in several correct styles and with many defects. A cell is a whole campaign with no settings.
//!
//! The whole matrix runs against a fake server, in the tests of `faultrun-http`. This server shares no code with that one, and runs
//! under the real command, so it shows whether the fake one and its harness give true verdicts.
//!
//! `styles.txt` and `defects.txt` list the names, and `store.py` and `server.py` say what they mean.

use test_needs::needs;

use super::{PASSWORD, assert_lacks};
use crate::project::{Ended, Project};

const OPERATIONS: [&str; 6] = ["create", "read", "list", "update", "delete", "page"];
const FIELDS: [&str; 4] = ["title", "text", "price", "city"];
const NO_DEFECT: &str = "none";

/// A defect that strikes now and then may escape the first seeds.
const SEEDS_OF_DEFECT: u64 = 8;
/// The third seed sends two requests at once.
const SEEDS_OF_STYLE: u64 = 3;

#[derive(Copy, Clone, PartialEq, Eq)]
enum When {
    Restart,
    Upgrade,
    Always,
    /// The plain style is upgraded to another.
    Restyle,
    /// After a restart. An edit then removes the check.
    Unchecked,
}

struct Cell<'a> {
    style: &'a str,
    defect: &'a str,
    when: When,
}

fn rows(table: &str) -> impl Iterator<Item = &str> {
    table.lines().filter(|line| !line.starts_with('#'))
}

/// Each operation, field and replica is damaged, always or sometimes. The named defects follow.
fn defects() -> Vec<String> {
    let mut all = Vec::from_iter(OPERATIONS.map(|operation| format!("{operation}-fails")));
    all.extend(["create", "update", "delete"].map(|write| format!("{write}-ignored")));
    all.extend(["read", "list"].map(|view| format!("{view}-misses")));
    for damage in ["erases", "garbles"] {
        all.extend(FIELDS.map(|field| format!("{damage}-{field}")));
    }
    for replica in [1, 2] {
        all.extend(
            ["misses", "write-fails", "undoes-updates"].map(|damage| format!("replica-{replica}-{damage}")),
        );
    }

    all.extend(all.clone().into_iter().map(|defect| defect + "-sometimes"));
    all.extend(rows(include_str!("defects.txt")).map(str::to_owned));
    all
}

impl<'a> Cell<'a> {
    fn named(name: &'a str) -> Self {
        let [style, defect, when] = Vec::from_iter(name.split('/')).try_into().expect(name);
        // The server would take an unknown name for the plain style, or for no defect.
        assert!(rows(include_str!("styles.txt")).any(|known| known == style), "{name}");
        assert!(defect == NO_DEFECT || defects().iter().any(|known| known == defect), "{name}");

        let when = match when {
            "restart" => When::Restart,
            "upgrade" => When::Upgrade,
            "always" => When::Always,
            "restyle" => When::Restyle,
            _ => panic!("{name}"),
        };
        Self { style, defect, when }
    }

    fn is_correct(&self) -> bool {
        self.defect == NO_DEFECT
    }

    fn usual_seeds(&self) -> u64 {
        match self.when {
            When::Restyle => 1,
            _ if self.is_correct() => SEEDS_OF_STYLE,
            _ => SEEDS_OF_DEFECT,
        }
    }

    fn run(&self, seeds: u64) -> Ended {
        let Self { style, defect, when } = self;
        let own = match when {
            When::Always => format!("{style} {defect} always"),
            _ => format!("{style} {defect} later"),
        };
        let versions = match when {
            When::Restart | When::Always | When::Unchecked => format!("--set 'OLD={own}'"),
            When::Upgrade => format!("-f upgrade.yaml --set 'OLD={style} none later' --set 'NEW={own}'"),
            When::Restyle => format!("-f upgrade.yaml --set 'OLD=plain none later' --set 'NEW={own}'"),
        };
        let replicas = if defect.starts_with("replica") { 2 } else { 1 };

        let flags = format!("-f cluster.yaml {versions} --set REPLICAS={replicas}");
        let project = project();
        if *when == When::Unchecked {
            return check_without_document(project, &flags, seeds);
        }

        let campaign =
            |seeds: u64| project.run(&format!("campaign --jobs 1 --fail-fast {flags} --seeds {seeds}"));

        // A campaign begins with its seed of pairs, which costs most and has no restart. If seed 1 fails, so does the whole campaign.
        let needs_restart = *when == When::Restart && !self.is_correct();
        let first_seed = needs_restart.then(|| campaign(1));
        first_seed.filter(|ended| ended.status == 1).unwrap_or_else(|| campaign(seeds))
    }
}

fn check_without_document(project: Project, flags: &str, seeds: u64) -> Ended {
    let campaign =
        |seeds| project.run(&format!("campaign --jobs 1 --fail-fast --corpus found {flags} --seeds {seeds}"));
    let found = Some(campaign(1)).filter(|ended| ended.status == 1).unwrap_or_else(|| campaign(seeds));
    if found.status != 1 {
        return found;
    }

    let saved = project.path("found").read_dir().unwrap().next().unwrap().unwrap().file_name();
    let project = project.with("server.py", &include_str!("server.py").replace("/openapi.json", "/hidden"));
    project.run(&format!("replay found/{} --nearby 2 --jobs 1", saved.display()))
}

pub(super) fn project() -> Project {
    Project::new(include_str!("cluster.yaml"))
        .with("upgrade.yaml", include_str!("upgrade.yaml"))
        .with("server.py", include_str!("server.py"))
        .with("store.py", include_str!("store.py"))
        .with("document.py", include_str!("document.py"))
        .with("forms.py", include_str!("forms.py"))
}

/// Runs the cell with this name, as in `gzip/loses-all/restart`.
fn run(name: &str) -> Ended {
    let cell = Cell::named(name);
    cell.run(cell.usual_seeds())
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_the_second_replica_is_read_with_the_account_in_the_environment_which_is_masked() {
    let ended = run("admin-account/replica-2-misses/restart");
    assert_lacks(
        &ended.expect(1, &["a created item is lost at web-2:8000", "Authorization: ***"]),
        &[PASSWORD],
    );
}

#[needs(python3)]
#[test]
#[ignore = "the long suite `styles`"]
fn long_the_witnessed_cells_have_their_statuses() {
    for row in rows(include_str!("../../../../http/tests/it/matrix/witnessed.txt")) {
        let (name, expected) = row.split_once(' ').unwrap();
        let Ended { status, stdout, stderr } = run(name);
        assert_eq!(status.to_string(), expected, "{name}:\n{stdout}{stderr}");
    }
}

/// The edit switches the document off, and leaves the defect.
#[needs(python3)]
#[test]
#[ignore = "the long suite `styles`"]
fn no_fix_passes_by_removing_the_check() {
    for defect in defects().iter().filter(|it| !it.ends_with("-sometimes") && *it != "page-fails") {
        let cell = Cell { style: "plain", defect, when: When::Unchecked };
        let Ended { status, stdout, stderr } = cell.run(SEEDS_OF_DEFECT);
        assert!(matches!(status, 1 | 3), "{defect} exits with {status}:\n{stdout}{stderr}");
    }
}
