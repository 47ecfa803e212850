//! Races that are judged by rows, against `site.py` on real databases. The script `cost` measures large ones.

use serde_json::json;
use test_needs::needs;

use super::{PASSWORD, assert_lacks};
use crate::project::Project;
use crate::services_with_images::add_image;

const DUPLICATE: &str = "table `teams`: a row is duplicated";
const HELD: &str = "; concurrent requests (";

fn site(cluster: &str, style: &str) -> Project {
    Project::new(&cluster.replace("${STYLE}", style))
        .with("site.py", include_str!("site.py"))
        .with("sqlite.sql", include_str!("sqlite.sql"))
        .with("postgres.sql", include_str!("postgres.sql"))
        .with("mysql.sql", include_str!("mysql.sql"))
}

fn sqlite(style: &str) -> Project {
    site(include_str!("sqlite.yaml"), style)
}

/// In an image that lacks the command `sqlite3`, and has Python under the name `python`.
fn in_image(python: &str) -> Project {
    let project = sqlite("awkward")
        .edited("command: python3", &format!("image: base\n    command: /usr/bin/{python}"))
        .edited(
            "volumes: [",
            &format!("volumes: ['/usr/bin/python3:/usr/bin/{python}:ro', '/usr/lib:/usr/lib:ro', "),
        );
    add_image(&project, "base", &json!({}));
    project
}

/// For the style `awkward`, which exits after a wrong restore.
fn assert_restores(project: &Project) {
    project.run("replay 3").expect(0, &[HELD]);
}

fn assert_judges(cluster: &str) {
    let project = site(cluster, "racy");
    let ended = project.run("shrink 3").expect(1, &[DUPLICATE, "insert into teams"]);
    assert_lacks(&ended, &[PASSWORD, "faultrun_log"]);

    let project = project.edited("racy", "locked");
    project.run("replay 3").expect(0, &[HELD]);
    assert_restores(&project.edited("locked", "awkward"));
}

#[needs(python3)]
#[test]
fn a_race_is_found_in_sqlite_unless_the_site_has_a_lock() {
    sqlite("racy").run("replay 3").expect(1, &[DUPLICATE]);
    sqlite("locked").run("replay 3").expect(0, &[HELD]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_awkward_rows_of_sqlite_are_restored_exactly() {
    assert_restores(&sqlite("awkward"));
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_the_python_of_an_image_opens_its_database() {
    assert_restores(&in_image("python3"));
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_database_that_cannot_be_read_or_restored_is_a_gap() {
    sqlite("bulk rows=6000").run("replay 3").expect(3, &["more than 5000 rows have changed"]);
    sqlite("racy tables=300").run("campaign --seeds 1..2").expect(0, &["it has more than 250 tables"]);

    let project = sqlite("racy").edited("command: ", "environment: {PATH: /nowhere}\n    command: /usr/bin/");
    project.run("campaign --seeds 1..2").expect(0, &["no program can open /data/shop"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_lock_fixes_a_duplicate_and_the_removal_of_the_check_does_not() {
    let project = sqlite("racy");
    project.run("campaign --jobs 1 --fail-fast").expect(1, &["FAIL  seed 3: ", DUPLICATE, "curl "]);
    project.run("shrink 3").expect(1, &[DUPLICATE, "second request"]);

    let check = "replay shrunk-3.json --nearby";
    project.run(check).expect(1, &[DUPLICATE]);
    let project = project.edited("racy", "unchecked");
    project.run(check).expect(3, &[]);
    project.edited("unchecked", "locked").run(check).expect(0, &[]);
}

#[needs(python3, postgres)]
#[test]
#[ignore = "slow"]
fn slow_the_rows_of_postgres_are_judged_and_restored() {
    assert_judges(include_str!("postgres.yaml"));
}

#[test]
#[ignore = "needs mariadb-server: `.ci/long sql`"]
fn long_the_rows_of_mariadb_are_judged_and_restored() {
    assert_judges(include_str!("mysql.yaml"));
}

#[test]
#[ignore = "needs mariadb-server: `.ci/long sql`"]
fn long_an_open_read_in_mariadb_hides_no_race() {
    let grant = "grant all on shop.* to app;";
    let project = site(include_str!("mysql.yaml"), "racy reads=1")
        .edited(grant, &format!("{grant}\n      grant process on *.* to app;"));
    project.run("replay 3").expect(1, &[DUPLICATE]);

    // The site exits without its connection.
    let project = project.edited("racy reads=1", "locked reads=2");
    project.run("replay 3").expect(3, &["faultrun has closed its connection"]);
}

#[test]
#[ignore = "needs sqlite3: `.ci/long sql`"]
fn long_this_machine_opens_the_database_of_an_image_without_a_client() {
    assert_restores(&in_image("server"));
}
