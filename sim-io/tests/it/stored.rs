//! A timeline that a program of release 97254d4 has serialised itself still opens.

use serde_json::{Value, json};
use sim_io::simulation::read_timeline;
use sim_io::{Category, Scenario, Simulation};

const STORED: &str = include_str!("../released/serialised-97254d4.json");

#[test]
fn its_seed_configuration_and_plan_are_kept() {
    let timeline = read_timeline::<()>(STORED).expect("valid");

    let old: Value = serde_json::from_str(&STORED.replace(r#""field""#, r#""shuffled""#)).expect("JSON");
    let new = json!(timeline);
    assert_eq!((&new["seed"], &new["plan"]), (&old["seed"], &old["plan"]));
    for (key, value) in old["config"].as_object().expect("an object") {
        assert!(key == "parameters" || new["config"][key] == *value, "{key}");
    }
    assert_eq!(read_timeline(&new.to_string()).ok().as_ref(), Some(&timeline));

    let sleepers = Simulation::new("sleepers")
        .processes(3, |_| std::future::pending::<()>())
        .workloads(3, |_| sim_io::time::sleep(std::time::Duration::from_secs(4)));
    assert_eq!(sleepers.replay(&timeline).findings.category(), Category::Pass);
}

#[test]
fn its_named_parameters_are_not_dropped() {
    let named = STORED.replace(r#""parameters":{}"#, r#""parameters":{"size":9}"#);
    assert!(read_timeline::<()>(&named).is_err());
    assert_eq!(read_timeline::<Value>(&named).expect("valid").config.parameters["size"], 9);
}
