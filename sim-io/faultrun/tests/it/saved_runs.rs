//! Saved first starts, and the results of `prepare` and the pilot in the cache.

use std::fs;
use std::os::unix::fs::MetadataExt;

use serde_json::{Value, json};
use sim_images::{Cache, Digest, Metadata, Saved, TreeBuilder};

use crate::project::Project;
use crate::services_with_images::add_image;

/// The server notes the year of its first start. That is not atomic: a later start trusts the folder.
const FIRST_START: &str = r#"
services:
  db:
    command: [sh, -c, 'test -d data || { mkdir data; sync; sleep 5; date +%Y > data/year; sync; }; read year < data/year && echo "made in $$year" && exec /cluster/listen']
x-faultrun: {client: "true", clients: 1, faults: [kill], duration: 10ms, first_start: mixed}
"#;

fn with_listener(project: Project) -> Project {
    const SOURCE: &str = "#include <sys/socket.h>\n#include <unistd.h>\nint main() { listen(socket(AF_INET, SOCK_STREAM, 0), 1); pause(); }";
    let project = project.with("listen.c", SOURCE);
    let mut compiler = std::process::Command::new("cc");
    assert!(
        compiler.args(["listen.c", "-o", "listen"]).current_dir(project.path("")).status().unwrap().success()
    );
    project
}

fn digest(project: &Project, line: &str) -> String {
    let stdout = project.run(line).expect(0, &[]).stdout;
    stdout.split("digest ").nth(1).expect(&stdout)[..16].to_owned()
}

/// The inode of each result. It changes when the result is computed again.
fn saved(project: &Project) -> Vec<u64> {
    let results = fs::read_dir(project.cache().join("faultrun/v1/saved")).unwrap();
    let mut inodes: Vec<_> = results.map(|result| result.unwrap().metadata().unwrap().ino()).collect();
    inodes.sort_unstable();
    inodes
}

#[test]
fn most_seeds_use_a_saved_first_start_and_some_interrupt_it() {
    let project = with_listener(Project::new(FIRST_START));
    let ended =
        project.run("campaign --jobs 1 --fail-fast").expect(1, &["db-1 was killed during its first start"]);
    let plan =
        project.run(&format!("{} --plan", ended.reproduction().replace("--trace", ""))).expect(0, &[]).stdout;
    let timeline: Value = serde_json::from_str(&plan).unwrap();
    assert_eq!(timeline["config"]["parameters"]["first_start"], "interrupted", "{plan}");
    let project = project.with("failure.json", &plan);
    project.run("replay failure.json").expect(1, &["cannot restart"]);

    let project = project.edited("mixed", "saved");
    project.run(ended.reproduction()).expect(0, &[]);
    project.run("replay 1 --trace --all").expect(0, &["made in 2019"]);
    let warm = digest(&project, "replay 1");
    fs::remove_dir_all(project.cache()).unwrap();
    assert_eq!(digest(&project, "replay 1"), warm);
    let project = project.edited("saved", "fresh").edited("\"true\"", "sleep 9");
    project.run("replay 1 --trace --all").expect(0, &["made in 2020"]);
}

#[test]
fn the_first_start_of_images_is_saved_by_default() {
    const CLUSTER: &str = r#"
services:
  db: {image: base, command: [sh, /cluster/start], volumes: ["data:/data"]}
  reader:
    image: base
    user: db
    command: [sh, -ec, 'test -f /data/seed -a -s /data/made -a ! -w /data/made; exec sleep 1000']
    volumes: ["data:/data"]
    depends_on: [db]
x-faultrun: {client: "true", clients: 1, faults: none}
"#;
    const START: &str = r#"
if read -r line < /conf/own; then echo "found $line"; exec /cluster/listen; fi
echo made | { read -r line; echo $line > /data/made; echo $line >> /conf/own; }
exec /cluster/listen"#;
    let project = with_listener(Project::new(CLUSTER).with("start", START));
    add_image(&project, "base", &json!({}));
    let cold = digest(&project, "replay 1");
    let results = saved(&project);
    project.run("replay 1 --trace --all").expect(0, &["found made", &cold]);
    assert_eq!(saved(&project), results);
}

#[test]
fn results_are_kept_until_a_file_that_they_consulted_changes() {
    const CLUSTER: &str = r#"
services:
  app: {command: [sh, -c, 'stat -c "%x %y %z %b" made; cat made; exec sleep 1000']}
x-faultrun:
  client: "true"
  clients: 1
  faults: none
  prepare: {app: [sh, -c, 'cat /cluster/input /cluster/absent > made; truncate -s +1 made']}
"#;
    let project = Project::new(CLUSTER).with("input", "first\n").with("unread", "");
    let cold = digest(&project, "replay 1");
    let results = saved(&project);
    assert_eq!(results.len(), 2);
    let project = project.with("unread", "changed");
    assert_eq!((digest(&project, "replay 1"), saved(&project)), (cold, results));

    let project = project.with("input", "later\n");
    project.run("replay 1 --trace --all").expect(0, &["later"]);
    project.with("absent", "present\n").run("replay 1 --trace --all").expect(0, &["present"]);
}

fn cache_has(project: &Project, text: &str) -> bool {
    let mut grep = std::process::Command::new("grep");
    let status = grep.args(["-rqF", text]).arg(project.cache()).status().unwrap();
    assert!(matches!(status.code(), Some(0 | 1)), "{status}");
    status.success()
}

#[test]
fn the_cache_shows_no_password_of_a_file_of_the_project() {
    const CLUSTER: &str = r#"
services:
  app:
    command: [sh, -c, 'wc -l made; exec sleep 1000']
    environment: {FIRST: Zq7pw-cluster, SECOND: $SECOND}
    env_file: app.env
    secrets: [key]
    volumes: ["./mounted:/mounted"]
secrets: {key: {file: key}}
x-faultrun:
  client: "true"
  clients: 1
  faults: none
  prepare: {app: [sh, -c, 'env | cat - /run/secrets/key /mounted /cluster/read | grep Zq7pw > made']}
"#;
    let project = Project::new(CLUSTER)
        .with(".env", "SECOND=Zq7pw-dot\n")
        .with("app.env", "THIRD=Zq7pw-env\n")
        .with("key", "Zq7pw-secret\n")
        .with("mounted", "Zq7pw-mounted\n")
        .with("read", "Zq7pw-read\n");
    let cold = digest(&project, "replay 1");
    let results = saved(&project);
    assert_eq!(results.len(), 2);
    assert!(cache_has(&project, "`prepare` of") && !cache_has(&project, "Zq7pw"));
    // The key has the contents of the listed inputs.
    for input in ["key", "mounted", "read"] {
        assert!(cache_has(&project, &json!(project.path(input)).to_string()), "{input}");
    }

    project.run("replay 1 --trace --all").expect(0, &["6 made", &cold]);
    assert_eq!(saved(&project), results);
    project.run("images").expect(0, &["saved: `prepare` of"]);
}

#[test]
fn unencrypted_disks_of_an_earlier_release_are_removed_and_images_stay() {
    let project =
        Project::new("services: {app: {image: base, command: sleep 1d}}\nx-faultrun: {faults: none}");
    add_image(&project, "base", &json!({}));

    let cache = Cache::open(&project.cache().join("faultrun")).unwrap();
    let save = |name: &str, contents: &str, data: Value| {
        let mut tree = TreeBuilder::new(&cache);
        tree.file("0", Metadata::new(0o444), &mut contents.as_bytes()).unwrap();
        let saved = Saved { label: name.to_owned(), trees: vec![tree.finish().unwrap()], data };
        cache.save(Digest::of(name.as_bytes()), &saved).unwrap();
    };
    save("first start", "Zq7pw-replaced", json!({ "inputs": [], "result": [] }));
    save("first start", "Zq7pw-current", json!({ "inputs": [], "result": [] }));
    save("unpacked layer", "of a layer", json!(10));
    drop(cache);
    assert!(cache_has(&project, "Zq7pw"));

    project.run("images").expect(0, &["saved: unpacked layer"]);
    assert!(!cache_has(&project, "Zq7pw") && cache_has(&project, "of a layer"));
    assert_eq!(saved(&project).len(), 1);
    project.run("replay 1").expect(0, &[]);
}

#[test]
fn an_installation_that_is_asked_for_and_cannot_be_saved_gives_a_warning() {
    Project::new(
        "services: {a: {command: sleep 1d}}\nx-faultrun: {faults: none, setup: 'true', first_start: saved}",
    )
    .run("replay 1")
    .expect(0, &["warning: `first_start` has no effect: `setup` may leave"]);
}

#[test]
fn the_pilot_run_survives_unrelated_files_and_other_faults() {
    let project = Project::new(
        FIRST_START.replace("mixed", "fresh").replace("\"true\"", "python3 -S client.py").as_str(),
    );
    let mut project = with_listener(project)
        .with("client.py", "import json; open('a.csv')")
        .with("a.csv", "")
        .with("out.log", "");
    project.run("replay 1 --plan").expect(0, &[]);
    fs::create_dir(project.path("shrunk")).unwrap();
    for (file, is_kept) in
        [("out.log", true), ("notes.md", true), ("shrunk/1.json", true), ("b.csv", false), ("1.sql", false)]
    {
        let before = saved(&project);
        project = project.with(file, "new");
        project.run("replay 1 --plan --faults network,long_outage,power_off:db").expect(0, &[]);
        assert_eq!(saved(&project) == before, is_kept, "{file}");
    }
}

#[test]
fn known_failures_keep_all_results_and_settings_of_requests_keep_that_of_prepare() {
    const CLUSTER: &str = "
services: {app: {command: sleep 1d}}
x-faultrun: {faults: none, prepare: {app: touch made}, known: [first]}";

    let project = Project::new(CLUSTER);
    project.run("replay 1 --plan").expect(0, &[]);
    let results = saved(&project);
    assert_eq!(results.len(), 2);

    // The login has no server, so its first start fails, and is not saved.
    let mut project = project;
    for (old, new, status) in
        [("first", "second", 0), ("known:", "http: {login: {basic: 'ann:Zq7pw4Kx9v'}}, known:", 2)]
    {
        project = project.edited(old, new);
        project.run("replay 1 --plan").expect(status, &[]);
        assert_eq!(saved(&project), results, "{new}");
    }
}
