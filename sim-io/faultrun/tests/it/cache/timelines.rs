//! The images and the processor in timeline files.

use serde_json::{Value, json};

use super::User;
use super::sample::Sample;

/// The verdict of a run does not matter here, so the file in the image is no program.
const CLUSTER: &str = "services: {a: {image: 'app:1', command: /bin/sleep 9}}\n\
    x-faultrun: {client: /bin/true, faults: none}";

fn app(version: &str) -> Sample {
    Sample::of(&[&format!("bin/sleep={version}")]).setting("config", json!({ "Env": ["TOKEN=hunter2"] }))
}

fn user() -> User {
    let user = User::new().with("cluster.yaml", CLUSTER);
    user.with("old.tar", app("old").saved(&["app:1"])).with("new.tar", app("new").saved(&["app:1"]))
}

fn plan(user: &User) -> Value {
    serde_json::from_str(&user.run("replay 1 --plan").stdout).unwrap()
}

fn replay(user: &User, timeline: &Value) -> String {
    std::fs::write(user.0.path("timeline.json"), timeline.to_string()).unwrap();
    let ended = user.run("replay timeline.json");
    ended.stdout + &ended.stderr
}

#[test]
fn a_replay_names_another_image_or_processor() {
    let (user, [old, new]) = (user(), ["old", "new"].map(|version| app(version).digest()));
    user.run("load old.tar").expect(0, &[]);
    let mut timeline = plan(&user);
    assert_eq!(timeline["inputs"]["image app:1"], old.to_string());
    assert!(!timeline.to_string().contains("hunter2"));
    let same = replay(&user, &timeline);
    assert!(!same.contains("has changed") && !same.contains("processor"), "{same}");

    user.run("load new.tar").expect(0, &[]);
    timeline["processor"]["features"] =
        json!(format!("{} zz", timeline["processor"]["features"].as_str().unwrap()));
    let other = replay(&user, &timeline);
    assert!(other.contains(&format!("note: image app:1 has changed (was {old}, is {new})")), "{other}");
    assert!(other.contains("note: recorded on the processor ") && other.contains(", without zz:"), "{other}");

    user.run("prune --all").expect(0, &[]);
    user.run("replay timeline.json").expect(2, &["`app:1` is not in the cache", "faultrun pull"]);
}

#[test]
fn a_timeline_without_the_image_keeps_the_program_of_the_host() {
    let user = user();
    let timeline = plan(&user);
    user.run("load old.tar").expect(0, &[]);
    let replayed = replay(&user, &timeline);
    assert!(
        replayed.contains("the timeline was recorded so") && !replayed.contains("new input"),
        "{replayed}"
    );
}

#[test]
fn a_replay_uses_an_image_with_another_name() {
    let user = user().with("cluster.yaml", CLUSTER.replace("app:1", "app:${TAG:-1}"));
    let user = user.with("fixed.tar", app("new").saved(&["app:2"]));
    user.run("load old.tar").expect(0, &[]);
    let timeline = plan(&user);
    let user = user.with("timeline.json", timeline.to_string());
    user.run("replay timeline.json --set TAG=2").expect(2, &["`app:2` is not in the cache", "pull --set"]);
    user.run("load fixed.tar").expect(0, &[]);
    let by_flag = user.run("replay timeline.json --set TAG=2");
    let by_edit = replay(&user.with("cluster.yaml", CLUSTER.replace("app:1", "app:2")), &timeline);
    for text in [by_flag.stdout + &by_flag.stderr, by_edit] {
        assert!(
            text.contains("image app:2 takes the place of image app:1") && !text.contains("warning"),
            "{text}"
        );
    }
}
