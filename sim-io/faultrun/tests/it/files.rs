//! The files that `prepare` leaves, and the real ones that a command must leave alone.

use std::fs;

use crate::project::{Ended, Project};

const QUIET: &str =
    "services:\n  s: {command: sleep 1d, env_file: empty.env}\nx-faultrun: {client: 'true', faults: none}\n";

#[test]
fn prepare_keeps_modes_times_links_and_pipes() {
    let cluster = "
services:
  s: {command: sh /cluster/check.sh}
x-faultrun:
  client: sleep 5
  faults: [power_off]
  prepare: {s: sh /cluster/prepare.sh}
";
    let project = Project::new(cluster);
    // Unlike the folder of the cluster file, it is hidden from the nodes.
    let hidden = tempfile::tempdir().unwrap();
    let real = hidden.path();
    fs::write(real.join("file"), "").unwrap();
    let prepare = format!(
        "set -e; mkdir -p /data/closed; cd /data; echo text >a; chmod 4444 a; ln a b; touch -d @1000 a
         mkfifo -m 640 pipe; ln -s /data /current; ln -s {} /outside; ln -s nothing dangling; truncate -s 1G sparse
         touch closed/file; chmod 500 closed; rmdir /var/tmp",
        real.display()
    );
    let check = format!(
        r#"set -ex; cd /data
         test "$(stat -c '%a %h %Y' a) $(cat b)" = '4444 2 1000 text'; test a -ef b
         test -p pipe; test "$(stat -c %a pipe closed | xargs) $(stat -c %s sparse)" = '640 500 1073741824'
         test "$(readlink /current /outside dangling | xargs)" = '/data {} nothing'
         test -e /current/closed/file; test ! -e /outside/file; test ! -e /var/tmp
         exec sleep 1d"#,
        real.display()
    );
    let project = project.with("prepare.sh", &prepare).with("check.sh", &check);
    // Nothing goes through a temporary folder, which a killed command would leave behind.
    let output =
        project.command("campaign --seeds 2").env("TMPDIR", project.path("missing")).output().unwrap();
    Ended::from(output).expect(0, &["no failure in 2 runs"]);
}

#[test]
fn no_output_replaces_the_files_of_a_cluster() {
    let project = Project::new(QUIET).with("empty.env", "");
    for line in
        ["campaign --json", "campaign --summary", "replay 1 --html", "sweep 1 --json", "explore --json"]
    {
        for (file, why) in [("cluster.yaml", "it exists"), ("empty.env", "it is an input")] {
            let ended = project.run(&format!("{line} {file}")).expect(2, &[why, "\nhelp: "]);
            assert!(ended.stderr.starts_with("error: "), "no pilot has run: {}", ended.stderr);
        }
    }
    project.run("init new/..").expect(2, &["exists already"]);
    assert_eq!([project.read("cluster.yaml"), project.read("empty.env")], [QUIET, ""]);
}
