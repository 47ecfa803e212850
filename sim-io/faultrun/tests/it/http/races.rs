//! Two requests at once, against the correct styles and the defects of `races.py`.

use test_needs::needs;

use super::assert_lacks;
use crate::project::{Ended, Project};

const STYLES: [&str; 10] = [
    "row-locks",
    "no-unique-key",
    "optimistic",
    "whole-put",
    "upsert",
    "cached-list",
    "rate-limit",
    "counts-reads",
    "rare-gifts",
    "later-job",
];

const DUPLICATE: &str = "POST /orders twice for one item: the item is duplicated";
const LOST_UPDATE: &str = "PATCH /orders/{id} twice: an update is lost";
const RETURNED: &str = "PATCH /orders/{id} and DELETE /orders/{id}: a deleted item is back";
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

fn pairs(project: &Project) -> Ended {
    project.run("replay 3")
}

fn assert_correct(style: &str) {
    let ended = pairs(&orders(style, "")).expect(0, &["concurrent requests", " pairs"]);
    assert_lacks(&ended, &["does not work in series"]);
}

#[needs(python3)]
#[test]
fn a_server_with_locks_passes() {
    assert_correct(STYLES[0]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_each_correct_style_passes() {
    STYLES[1..].iter().for_each(|style| assert_correct(style));
}

#[needs(python3)]
#[test]
fn a_campaign_begins_with_the_pairs_and_lists_each_race_with_wrong_data_first() {
    let project = orders("row-locks read-fails loses-updates duplicates", "");
    let ended = project.run("campaign --jobs 1 --fail-fast");
    let ended =
        ended.expect(1, &["FAIL  seed 3: ", "1 of 1 run failed", "no fault is needed", "curl -X POST"]);

    let places = [DUPLICATE, LOST_UPDATE, RETURNED, FAILED_READ].map(|kind| ended.stdout.find(kind));
    assert!(places[0].is_some() && places.is_sorted(), "{}", ended.stdout);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_each_defect_is_found_in_other_styles() {
    for (arguments, kind) in [
        ("row-locks pays-twice", PAID_TWICE),
        ("later-job books-twice", PAID_TWICE),
        ("optimistic loses-updates", LOST_UPDATE),
        ("cached-list loses-updates", LOST_UPDATE),
        ("rate-limit duplicates", DUPLICATE),
        ("whole-put read-fails", FAILED_READ),
        ("row-locks deadlocks", "the item cannot be read afterwards"),
    ] {
        pairs(&orders(arguments, "")).expect(1, &[kind]);
    }
}

#[needs(python3)]
#[test]
#[ignore = "a long suite"]
fn all_cells_are_right_for_races() {
    let defects = [
        ("duplicates", DUPLICATE),
        ("loses-updates", "no fault is needed"),
        ("read-fails", FAILED_READ),
        ("pays-twice", PAID_TWICE),
    ];
    // Without a unique name, two orders are no duplicates.
    let harmless = [("no-unique-key", "duplicates")];

    for style in STYLES {
        for (defect, kind) in defects.into_iter().filter(|(defect, _)| !harmless.contains(&(style, defect))) {
            pairs(&orders(&format!("{style} {defect}"), "")).expect(1, &[kind]);
        }
    }
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_the_search_around_a_whole_seed_tries_the_pair_that_has_failed() {
    let project = orders("row-locks duplicates", "");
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
fn slow_a_lost_count_is_no_pass() {
    let project = orders("row-locks loses-likes", "");
    for command in ["replay 3", "shrink 3"] {
        project.run(command).expect(3, &["like twice: both succeed, but `likes` is 1"]);
    }
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_an_action_can_be_declared() {
    let http = |action: &str| {
        format!(
            "http: {{data: [{{create: {{post: /orders, json: {{name: '{{marker}}'}}}}, read: '/orders/{{id}}', actions: ['{action}']}}]}}"
        )
    };
    pairs(&orders("row-locks pays-twice", &http("/orders/{id}/pay"))).expect(1, &[PAID_TWICE]);
    pairs(&orders("row-locks", &http("/orders/pay"))).expect(2, &["expected a write to one item"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_known_race_hides_no_other_and_the_later_seeds_run() {
    let known = format!("known: ['{DUPLICATE}']");
    orders("row-locks duplicates", &known).run("campaign --seeds 3").expect(0, &["KNOWN", "data of /orders"]);
    orders("row-locks duplicates read-fails", &known)
        .run("campaign --seeds 3 --jobs 1 --fail-fast")
        .expect(1, &[FAILED_READ]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_shrinking_leaves_one_pair_and_shows_its_requests_side_by_side() {
    let project = orders("row-locks duplicates read-fails", "");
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
    let cluster = std::fs::read_to_string(orders("row-locks", "").path("cluster.yaml")).unwrap();
    let project = Project::new(&cluster.replace("[none]", "[kill, hold_threads]"))
        .with("races.py", include_str!("races.py"));

    project.run("replay 8 --plan").expect(0, &["\"pairs\"", "hold_threads"]);
    project.run("replay 8").expect(0, &[" pairs"]);
}

#[needs(python3)]
#[test]
fn the_report_of_an_exit_begins_with_its_request_its_error_and_its_frame() {
    let project = orders("row-locks exits", "").edited("[none]", "[kill]");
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
fn an_exit_keeps_the_races_before_it() {
    orders("row-locks duplicates exits", "")
        .run("campaign --seeds 3..4")
        .expect(1, &[&format!("FAIL  seed 3: {DUPLICATE}"), "a server exited: during PATCH /orders/"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_found_race_is_shrunk_in_one_run_and_its_fix_is_judged_by_attempts() {
    let mut project = orders("row-locks duplicates exits", "");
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
fn an_exit_names_the_race_that_was_being_confirmed() {
    pairs(&orders("row-locks duplicates exits-after-twins", ""))
        .expect(1, &["a server exited", "not yet confirmed", DUPLICATE]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_double_payment_is_not_fixed_by_a_late_refusal_or_by_hiding_it() {
    let project = orders("row-locks pays-twice", "");
    project.run("shrink 3").expect(1, &[PAID_TWICE]);

    let check = "replay shrunk-3.json --nearby";
    let project = project.edited("pays-twice", "pays-twice refuses-late");
    project.run(check).expect(1, &[PAID_TWICE, "status 409"]);
    let project = project.edited("refuses-late", "refuses-late hides-charge");
    project.run(check).expect(3, &["an effect of the action is lost"]);
    let project = project.edited("pays-twice refuses-late hides-charge", "books-twice");
    project.run(check).expect(3, &["may only hide the effect"]);
    project.edited("books-twice", "").run(check).expect(0, &[]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_race_in_a_large_document_is_found_and_shrunk_before_the_further_collections_are_learned() {
    const LEARNING: &str = "trying the further collections";
    let project = orders("large-document duplicates", "");

    let found = project.run("campaign --jobs 1 --fail-fast").expect(1, &["FAIL  seed 14", "is duplicated"]);
    assert_lacks(&found, &[LEARNING, "data of /orders-d"]);
    assert_lacks(&project.run("shrink 14").expect(1, &["shrunk-14.json"]), &[LEARNING]);
    assert_lacks(&project.run("replay shrunk-14.json").expect(1, &["is duplicated"]), &[LEARNING]);

    // Both workers wait for the one pilot run.
    let later =
        project.run("campaign --seeds 2 --jobs 2 --verbose").expect(0, &[LEARNING, "data of /orders-d"]);
    assert_eq!(later.stderr.matches(LEARNING).count(), 1);
}

/// Saves the race of `defect`, and replays it with each of the `edits`, also in the form of release 89ce7dbb.
fn assert_unfixed_by(defect: &str, known: &str, edits: &[(&str, &str)]) {
    let keys = format!("known: [{known}]");
    let mut arguments = format!("row-locks {defect}");
    let project = orders(&arguments, &keys);
    project.run("shrink 3").expect(1, &[]);

    // The outcomes in series precede the first attempt.
    let mut saved: serde_json::Value = serde_json::from_str(&project.read("shrunk-3.json")).unwrap();
    saved["config"]["parameters"]["pairs"]["tries"] = 1.into();
    let project = project.with("bug.json", &saved.to_string());
    saved["config"]["parameters"]["pairs"].as_object_mut().unwrap().remove("failed").unwrap();
    let mut project = project.with("old.json", &crate::fixes::without_broken_check(&saved.to_string()));

    let wrong = edits.iter().map(|(edit, harm)| (*edit, 3, format!("{harm} even one after the other")));
    for (edit, status, says) in wrong.chain([("row-locks", 0, "not found".to_owned())]) {
        project = project.edited(&arguments, edit);
        for file in ["bug.json", "old.json"] {
            project.run(&format!("replay {file} --nearby 1")).expect(status, &[&says]);
        }
        edit.clone_into(&mut arguments);
    }
}

#[needs(python3)]
#[test]
fn a_double_payment_is_not_fixed_by_removing_its_guard() {
    let edits =
        [("row-locks no-guard", "succeeds twice"), ("row-locks no-guard refuses-late", "takes effect twice")];
    assert_unfixed_by("pays-twice", "", &edits);
}

#[needs(python3)]
#[test]
#[ignore = "a long suite"]
fn all_cells_are_right_for_edits_with_the_same_harm_in_series() {
    assert_unfixed_by("duplicates", "", &[("no-unique-key", "the item is duplicated")]);
    assert_unfixed_by("loses-updates", "", &[("row-locks overwrites", "an update is lost")]);
    assert_unfixed_by(
        "loses-updates",
        &format!("'{LOST_UPDATE}'"),
        &[("row-locks revives", "a deleted item is back")],
    );
}
