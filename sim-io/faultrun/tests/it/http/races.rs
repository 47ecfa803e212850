//! Races of real threads in `races.py`: their reports, their shrinking, and the checks of their fixes.

use test_needs::needs;

use super::assert_lacks;
use crate::project::Project;

const DUPLICATE: &str = "POST /orders twice for one item: the item is duplicated";
const FAILED_READ: &str = "GET /orders/{id} and DELETE /orders/{id}: the read gets status 500";
const PAID_TWICE: &str = "POST /orders/{id}/pay twice: the action takes effect twice";

/// `keys` are further keys of `x-faultrun`.
fn orders(arguments: &str, keys: &str) -> Project {
    let cluster = format!(
        "
services:
  web: {{command: python3 -IS /cluster/races.py {arguments}, volumes: ['data:/data']}}
volumes: {{data: {{}}}}
x-faultrun: {{faults: [none], duration: 2s, recovery_timeout: 70s, operations: 20, {keys}}}"
    );
    Project::new(&cluster).with("races.py", include_str!("races.py"))
}

/// The orders are declared, with only a create, a read and this `action`.
fn with_action(arguments: &str, action: &str) -> Project {
    let create = "{post: /orders, json: {name: '{marker}'}}";
    orders(
        arguments,
        &format!("http: {{data: [{{create: {create}, read: '/orders/{{id}}', actions: ['{action}']}}]}}"),
    )
}

#[needs(python3)]
#[test]
fn a_campaign_begins_with_the_pairs_and_an_exit_keeps_the_races_before_it() {
    let first = format!("FAIL  seed 3: {DUPLICATE}");
    let exit = "a server exited: during PATCH /orders/";
    orders("read update duplicates exits", "")
        .run("campaign --jobs 1 --fail-fast")
        .expect(1, &[&first, "1 of 1 run failed", "no fault is needed", "curl -X POST", exit]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_the_report_of_an_exit_begins_with_its_request_its_error_and_its_frame() {
    let project = orders("read update exits", "").edited("[none]", "[kill]");
    let ended =
        project.run("campaign --seeds 3..4").expect(1, &[" pairs", "with status 200: curl -X DELETE"]);
    assert_lacks(&ended, &["restart", "is not what you test", "1b}"]);

    let report = Vec::from_iter(ended.stdout.lines().skip_while(|line| !line.starts_with("FAIL")));
    let first =
        ["a server exited", "during PATCH /orders/", "LookupError: no order", ", in fail", "curl -X PATCH"];
    assert!((first.len()..=20).contains(&report.len()), "{}", ended.stdout);
    assert!(report.iter().zip(first).all(|(line, part)| line.contains(part)), "{}", ended.stdout);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_an_exit_names_the_race_that_was_being_confirmed() {
    orders("duplicates exits-after-twins", "")
        .run("replay 3")
        .expect(1, &["a server exited", "not yet confirmed", DUPLICATE]);
}

#[test]
fn an_action_must_name_its_item() {
    with_action("", "/orders/pay").run("replay 3").expect(2, &["expected a write to one item"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_the_search_around_a_whole_seed_tries_the_pair_that_has_failed() {
    let project = orders("duplicates", "");
    project.run("campaign --seeds 3..4 --corpus found").expect(1, &[DUPLICATE]);
    let found = project.path("found").read_dir().unwrap().next().unwrap().unwrap().path();

    let project = project.edited(" duplicates", "");
    project
        .run(&format!("replay {} --nearby", found.display()))
        .expect(0, &["0 of 10 fail", "not found in 120 attempts"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_shrinking_a_lost_count_is_no_pass() {
    with_action("loses-likes", "/orders/{id}/like")
        .run("shrink 3")
        .expect(3, &["like twice: both succeed, but `likes` is 1"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_known_race_hides_no_other_and_the_later_seeds_run() {
    let known = format!("known: ['{DUPLICATE}']");
    orders("duplicates", &known).run("campaign --seeds 3").expect(0, &["KNOWN", "data of /orders"]);
    orders("read duplicates read-fails", &known)
        .run("campaign --seeds 3 --jobs 1 --fail-fast")
        .expect(1, &[FAILED_READ]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_shrinking_leaves_one_pair_and_shows_its_requests_side_by_side() {
    let project = orders("read duplicates read-fails", "");
    let ended = project.run("shrink 3 --html race.html");
    let ended = ended.expect(
        1,
        &[DUPLICATE, "in 2 runs", "│ first request ", "│ second request", "│ write to /data/journal"],
    );
    assert_eq!(ended.stdout.matches("│ answers 201 ").count(), 2, "{}", ended.stdout);

    let page = std::fs::read_to_string(project.path("race.html")).unwrap();
    assert!(page.contains("<td>write to /data/journal</td>") && page.contains("curl -X POST"));
    assert_lacks(&project.run("replay shrunk-3.json").expect(1, &[DUPLICATE]), &[FAILED_READ]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_later_seed_holds_threads_during_its_pairs() {
    let project = orders("", "").edited("[none]", "[kill, hold_threads]");
    project.run("replay 8 --plan").expect(0, &["\"pairs\"", "hold_threads"]);

    let ended = project.run("replay 8").expect(0, &["concurrent requests", " pairs"]);
    assert_lacks(&ended, &["does not work in series"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_found_race_is_shrunk_in_one_run_and_its_fix_is_judged_by_attempts() {
    let mut project = orders("read update duplicates exits", "");
    project.run("campaign --seeds 3..4").expect(1, &[DUPLICATE]);
    project.run("shrink 3").expect(1, &[DUPLICATE, "one pair of requests in 1 run"]);

    let mut defects = "duplicates exits";
    for (edited, status, says) in [
        ("duplicates checks-again", 1, "the recorded failure still occurs"),
        ("duplicates unique-index", 1, "a write gets status 500"),
        ("refuses-creates", 3, "only 0 of 120 attempts"),
        ("", 0, "in 95 % of checks\nnearby timelines: 0 of 10 fail\nnot found in 240 attempts"),
    ] {
        project = project.edited(defects, edited);
        project.run("replay shrunk-3.json --nearby").expect(status, &[says]);
        defects = edited;
    }
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_race_in_a_large_document_is_found_and_shrunk_before_the_further_collections_are_learned() {
    const LEARNING: &str = "trying the further collections";
    let project = orders("read large duplicates", "");

    let found = project.run("campaign --jobs 1 --fail-fast").expect(1, &["FAIL  seed 14", "is duplicated"]);
    assert_lacks(&found, &[LEARNING, "data of /orders-d"]);
    assert_lacks(&project.run("shrink 14").expect(1, &["shrunk-14.json"]), &[LEARNING]);
    assert_lacks(&project.run("replay shrunk-14.json").expect(1, &["is duplicated"]), &[LEARNING]);

    // Both workers wait for the one pilot run.
    let later =
        project.run("campaign --seeds 2 --jobs 2 --verbose").expect(0, &[LEARNING, "data of /orders-d"]);
    assert_eq!(later.stderr.matches(LEARNING).count(), 1);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_declared_action_is_not_fixed_by_removing_its_guard() {
    let project = with_action("pays-twice", "/orders/{id}/pay");
    project.run("shrink 3").expect(1, &[PAID_TWICE]);

    // The outcomes in series precede the first attempt. `old.json` has the form of release 89ce7dbb.
    let mut saved: serde_json::Value = serde_json::from_str(&project.read("shrunk-3.json")).unwrap();
    saved["config"]["parameters"]["pairs"]["tries"] = 1.into();
    let project = project.with("bug.json", &saved.to_string());
    saved["config"]["parameters"]["pairs"].as_object_mut().unwrap().remove("failed").unwrap();
    let mut project = project.with("old.json", &crate::fixes::without_broken_check(&saved.to_string()));

    for (old, new, status, says) in [
        ("pays-twice", "no-guard", 3, "succeeds twice even one after the other"),
        ("no-guard", "", 0, "not found"),
    ] {
        project = project.edited(old, new);
        for file in ["bug.json", "old.json"] {
            project.run(&format!("replay {file} --nearby 1")).expect(status, &[says]);
        }
    }
}
