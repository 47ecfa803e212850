//! What `replay --trace` and `shrink` say of clients, damaged files and exits, and what that costs.

use serde_json::{Value, json};

use crate::project::Project;

/// The explanation in one line.
fn explanation(project: &Project, command: &str) -> String {
    let text = project.run(command).expect(1, &[]).stdout;
    println!("{text}");
    text.replace(['│', '┆'], "").split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn assert_says(text: &str, parts: &[&str]) {
    parts.iter().for_each(|part| assert!(text.contains(part), "no `{part}` in:\n{text}"));
}

/// Adds `timeline.json`: `seed` with only these faults of the first host, each at its time in milliseconds.
fn with_faults(project: Project, seed: u64, faults: &[(u64, &str)]) -> Project {
    let mut timeline: Value =
        serde_json::from_str(&project.run(&format!("replay {seed} --plan")).stdout).unwrap();
    let fault = |((at_ms, kind), id): (&(u64, &str), u64)| json!({"id": id, "when": {"at": {"at_ns": at_ms * 1_000_000}}, "what": {*kind: {"target": {"nodes": [1]}}}, "lasts_us": 80_000});
    timeline["plan"]["faults"] = faults.iter().zip(1..).map(fault).collect();
    timeline.as_object_mut().unwrap().remove("custom_faults");
    project.with("timeline.json", &timeline.to_string())
}

#[test]
fn a_client_and_an_operation_have_one_name_everywhere() {
    // All keys share one register. The first write has an unknown outcome, after which Jepsen's form has a new process.
    let answer = r#"case $line in
        *read*) ok $last ;;
        *write*) [ $seen ] || { seen=1; echo '{"type":"info"}'; continue; }; last=${line##*'"value":'}; last=${last%%[!0-9]*}; ok ;;
        *) fail ;;
    esac"#;
    let project = Project::scripted("workload: register, operations: 30", answer);
    let text = explanation(&project, "replay 1 --trace --export out");
    assert_says(&text, &[" by client-1)", " to this key.", ") wrote 10"]);
    let read = text.split_once("read#").unwrap().1.split(',').next().unwrap();
    let diagram = text.split_once("time ms").unwrap().1;
    let row = diagram.split_once(&format!("#{read} ")).unwrap().1;
    assert!(
        row.split_once("client-1 ").unwrap().1.starts_with("read ") && !text.contains("process 1"),
        "{text}"
    );
    let history = project.read("out/history.edn");
    assert!(
        history.contains(":process 2") && history.lines().all(|line| line.contains(r#":client "client-1""#)),
        "{history}"
    );
}

#[test]
fn a_read_that_finds_nothing_is_told_with_the_last_write() {
    // It forgets everything at the 40th request.
    let answer = r#"key=${line##*'"key":'}; key=${key%%[!0-9]*}; value=${line##*'"value":'}
    case $((count += 1))$line in
        4?*read*) ok ;;
        *read*) eval ok '$'k$key ;;
        *write*) eval k$key=${value%%[!0-9]*}; ok ;;
        *) fail ;;
    esac"#;
    let project = Project::scripted("workload: register, operations: 50", answer)
        .edited("sh client.sh", "'sh client.sh {server}'");
    assert_says(
        &explanation(&project, "replay 1 --trace"),
        &["The last write that was acknowledged before that read is write 10", " by client-1 at idle-1"],
    );
}

#[test]
fn the_file_that_a_power_loss_emptied_is_named() {
    let server = "cd /data; [ -e version ] || { : >version; sync version .; echo 1.5 >version; }
        read -r number <version || { echo 'cannot start' >&2; exit 1; }; sleep 1000";
    let cluster = "services:\n  s: {command: sh /cluster/server.sh, working_dir: /data}\nx-faultrun: {client: sleep 5, duration: 4s}";
    let project = || Project::new(cluster).with("server.sh", server);
    let mut projects = (1..10).map(|seed| with_faults(project(), seed, &[(3_000, "power_off")]));
    let failing = projects
        .find(|project| project.run("replay timeline.json").status == 1)
        .expect("a seed loses the data");
    assert_says(
        &explanation(&failing, "replay timeline.json --trace"),
        &[
            "The power loss left /data/version empty, in place of 4 bytes",
            "s-1 read that file after its restart",
            "and then failed",
        ],
    );
}

#[test]
#[ignore = "slow"]
fn slow_a_costly_run_with_many_faults_is_not_repeated_and_a_shrunk_one_shows_them_all() {
    // It exits when it has been restarted `$1` times, so it needs that many kills.
    let server = "cd /data; echo >>starts; [ $(wc -l <starts) -le $1 ] || exit 3; sleep 1000";
    let project = |starts: u64, client: &str| {
        let cluster = format!(
            "services:\n  s: {{command: sh /cluster/server.sh {starts}, working_dir: /data}}\nx-faultrun: {{client: sh client.sh, duration: 4s}}"
        );
        let kills: Vec<_> = (0..starts).map(|nth| (3_000 + 100 * nth, "kill")).collect();
        with_faults(Project::new(&cluster).with("server.sh", server).with("client.sh", client), 1, &kills)
    };
    let busy = "i=0; while [ $((i += 1)) -lt 2000 ]; do echo >/tmp/f; done; sleep 5";
    let [cheap, costly] =
        ["sleep 5", busy].map(|client| explanation(&project(5, client), "replay timeline.json --trace"));
    assert_eq!(cheap.matches("without it, the run passes").count(), 5, "{cheap}");
    assert!(
        costly.contains("5 faults took effect before the failure") && !costly.contains("without it"),
        "{costly}"
    );

    let shrunk = explanation(&project(10, "sleep 5"), "shrink timeline.json --time 1ms --jobs 1");
    assert!(shrunk.matches("s-1 killed").count() == 10 && !shrunk.contains("shrink the run"), "{shrunk}");
}

#[test]
fn an_exit_is_shown_with_its_status_and_a_host_that_stays_down_is_named() {
    let cluster = "
services:
  s: {command: sleep 1000}
  again: {command: sh -c 'sleep 2.7; exit 7', restart: always}
x-faultrun: {client: sh -c 'seq 50; sleep 1.04; exit 1', duration: 4s}";
    let project = with_faults(Project::new(cluster), 1, &[(2_500, "pause"), (3_000, "kill")]);
    assert_says(
        &explanation(&project, "replay timeline.json --trace"),
        &[
            "again-1 exits by itself, and is restarted status=exit status 7",
            "s-1 went down at 3000.000 ms",
            "had not been started again at the failure",
        ],
    );
}
