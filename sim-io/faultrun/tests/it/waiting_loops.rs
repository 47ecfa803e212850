//! Servers that wait in a loop without a system call.

#[cfg(target_arch = "x86_64")]
use serde_json::Value;

use crate::project::Project;

/// The server counts until a timer rings, and then fails with that count.
fn counting(alarm: &str) -> Project {
    let source = format!(
        "#include <signal.h>\n#include <stdio.h>\n#include <unistd.h>\nvolatile int rang;\nvoid ring(int _) {{ rang = 1; }}\n\
         int main() {{ long n = 0; sleep(5); signal(SIGALRM, ring); {alarm}; while (!rang) n++; printf(\"counted %ld\\n\", n); return 3; }}"
    );
    let cluster = "services:\n  db: {command: /cluster/db}\nx-faultrun: {client: sleep 30, faults: none, duration: 10s}";
    let project = Project::new(cluster).with("db.c", &source);
    crate::debug::compile(&project, "cc -g -o db db.c");
    project
}

#[cfg(target_arch = "x86_64")]
#[test]
#[ignore = "slow"]
fn slow_a_loop_is_found_once_and_is_stored_in_the_timeline() {
    let project = counting("ualarm(1000, 0)");
    let campaign = |jobs| {
        let line = format!("campaign --seeds 3 --hung-after-s 1 --jobs {jobs} --corpus found{jobs} --json -");
        serde_json::from_str::<Value>(&project.run(&line).expect(1, &["starts again"]).stdout).unwrap()
    };
    let (alone, together) = (campaign(1), campaign(2));
    assert_eq!(alone["digest"].as_str().unwrap(), together["digest"]);
    let evidence = alone["failures"][0]["evidence"].as_str().unwrap();
    let count = evidence.lines().find(|line| line.contains("counted ")).expect(evidence).trim();
    let file = std::fs::read_dir(project.path("found1")).unwrap().next().unwrap().unwrap().file_name();
    for command in ["replay", "logs"] {
        let ended = project.run(&format!("{command} found1/{}", file.display())).expect(1, &["counted "]);
        assert!(!ended.stderr.contains("starts again"), "{}", ended.stderr);
    }

    // Another file with that seed does not profit from the loops of the first.
    let mut timeline: Value =
        serde_json::from_str(&project.read(&format!("found1/{}", file.display()))).unwrap();
    timeline.as_object_mut().unwrap().remove("waiting_loops").unwrap();
    std::fs::write(project.path("found1/without.json"), timeline.to_string()).unwrap();
    let seed = &alone["failures"][0]["seed"];
    let ended =
        project.run("campaign --seeds 100..101 --hung-after-s 1 --jobs 1 --corpus found1").expect(1, &[]);
    assert!(ended.stderr.contains(&format!("seed {seed} starts again")), "{}", ended.stderr);

    project.run(&format!("replay {seed} --hung-after-s 1 --trace")).expect(1, &[count]);
}

#[test]
#[ignore = "slow"]
fn slow_a_loop_that_nothing_ends_in_time_is_hung() {
    counting("alarm(100)").run("replay 1 --hung-after-s 1").expect(1, &["hung", "db.c:6"]);
}

#[test]
#[ignore = "slow"]
fn slow_the_seeds_of_a_campaign_follow_the_variable_for_hangs() {
    let project = counting("alarm(100)");
    let mut command = project.command("campaign --seeds 1 --jobs 1");
    let output = command.env("SIM_HUNG_AFTER", "1").output().unwrap();

    let report = String::from_utf8_lossy(&output.stdout);
    assert!(report.contains("for 1 s of real time"), "{report}");
}
