//! Services and clients that run from images.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use sim_images::{Cache, Metadata, TreeBuilder};

use crate::project::Project;

const ENTRYPOINT: &str = "#!/bin/sh\nexport ENTERED=yes\nexec \"$@\"\n";

/// Adds an image with this machine's `sh` and `sleep`, the user `db`, and the files `/entrypoint`, `/data/seed` and `/conf/own`.
pub fn add_image(project: &Project, name: &str, config: &Value) {
    add_image_with(project, name, config, &[]);
}

/// The same with further `files`.
pub fn add_image_with(project: &Project, name: &str, config: &Value, files: &[(&str, &str)]) {
    let cache = Cache::open(&project.cache().join("faultrun")).unwrap();
    let mut tree = TreeBuilder::new(&cache);
    let programs = ["/bin/sh", "/bin/sleep"];
    let libraries = String::from_utf8(Command::new("ldd").args(programs).output().unwrap().stdout).unwrap();
    let libraries =
        libraries.split_whitespace().filter(|word| word.starts_with('/') && Path::new(word).is_file());
    for path in libraries.chain(programs).collect::<std::collections::BTreeSet<_>>() {
        tree.file(path, Metadata::new(0o755), &mut File::open(path).unwrap()).unwrap();
    }
    let passwd = "root:x:0:0::/root:/bin/sh\ndb:x:999:999::/data:/bin/sh\n";
    let usual = [("/entrypoint", ENTRYPOINT), ("/etc/passwd", passwd), ("/data/seed", ""), ("/conf/own", "")];
    for (path, text) in usual.iter().chain(files) {
        tree.file(path, Metadata::new(0o755), &mut text.as_bytes()).unwrap();
    }
    cache.add_test_image(name, &tree.finish().unwrap(), config).unwrap();
}

#[test]
fn services_and_clients_run_from_their_images() {
    let cluster = r#"
name: shop
services:
  plain:
    image: base
  own:
    build: .
    command: [sh, -exc, 'test "$$$$ $$ENTERED $$A $$B $${C-unset} $$HOME $$PWD" = "1 yes own-1 {b} unset /data /new"; test -f /data/seed -a -f /conf/file -a ! -e /conf/own; read -r line']
    environment: ["A=own-{index}", C]
    working_dir: /new
    user: db
    stdin_open: true
    volumes: [data:/data, ./conf:/conf]
    post_start: [{command: [sh, -c, 'echo > /data/hooked'], user: root}]
    healthcheck: {test: 'test -f /data/hooked -a -z "$$ENTERED"', interval: 1s}
    depends_on: {plain: {condition: service_healthy}}
x-faultrun:
  image: base
  client: [sh, -c, 'test -f /entrypoint -a -f cluster.yaml -a ! -e /usr/bin/env -a "$$A" = image']
  faults: none
"#;
    let project = Project::new(cluster);
    fs::create_dir(project.path("conf")).unwrap();
    let project = project.with("conf/file", "");
    project.run("replay 1").expect(
        2,
        &["the images `base`, `shop-own` are not in the cache", "`faultrun pull`", "`docker compose build`"],
    );
    let config = json!({
        "Entrypoint": ["/entrypoint"],
        "Cmd": ["sh", "-c", "test $0 != $HOSTNAME && echo > ready && exec sleep 1000", "{host}"],
        "Env": ["A=image", "B={b}", "C=image"],
        "WorkingDir": "/work",
        "Healthcheck": {"Test": ["CMD", "sh", "-c", "test -f /work/ready"], "Interval": 100_000_000},
    });
    ["base", "shop-own"].into_iter().for_each(|name| add_image(&project, name, &config));
    project.run("replay 1").expect(0, &[]);
    let project = project.edited("echo > /data/hooked", "exit 3");
    project.run("replay 1").expect(1, &["`post_start` of own-1 ends with exit status 3"]);
}

#[test]
fn a_read_only_mount_of_an_image_cannot_be_written() {
    let cluster = r#"
services:
  app:
    image: base
    command: [sh, -ec, 'read -r word < /conf/file; echo > /conf/$$word; exec sleep 1000']
    volumes: ["./conf:/conf:${MODE}"]
x-faultrun: {client: 'true', faults: none}
"#;
    let project = Project::new(cluster);
    fs::create_dir(project.path("conf")).unwrap();
    let project = project.with("conf/file", "new\n");
    add_image(&project, "base", &json!({}));
    project.run("replay 1 --set MODE=rw").expect(0, &[]);
    project.run("replay 1 --set MODE=ro").expect(1, &["/conf/new: Read-only file system"]);
}

#[test]
fn a_released_file_warns_until_its_image_is_there() {
    let services =
        "services: {app: {image: base, command: [sh, -c, 'test ! -e /entrypoint && exec sleep 1000']}}";
    let project = Project::new(&format!("{services}\nx-faultrun: {{client: 'true', faults: none}}"));
    const WARNING: &str = "`app` uses programs of this machine in place of its image `base`";
    for line in ["replay 1", "replay 1 --json -", "campaign --seeds 1 --jobs 1 --json -"] {
        let ended =
            project.run(line).expect(0, &[&format!("warning: {WARNING}; `faultrun pull` gets the image")]);
        assert!(ended.stdout.contains(WARNING), "{ended:?}");
    }
    add_image(&project, "base", &json!({}));
    project.run("replay 1").expect(1, &["app-1 cannot start"]);
}

#[test]
fn an_upgrade_sends_the_stop_signal() {
    let cluster = "services:
  app:
    command: [sh, -c, 'trap \"echo > stopped; exit\" QUIT; sleep 1000 & wait']
    stop_signal: SIGQUIT
x-faultrun:
  client: sleep 5
  upgrade: {app: [sh, -c, 'test -f stopped && exit 7; exit 8']}";
    let ended = Project::new(cluster).run("campaign --faults upgrade --jobs 1");
    ended.expect(1, &["exit status 7"]);
}

#[test]
fn a_check_of_determinism_keeps_the_variables_that_define_the_runs() {
    let project = Project::new("services: {app: {image: '${IMAGE:?}', environment: [TZ, TMPDIR, HOME]}}");
    add_image(&project, "app:1", &json!({ "Cmd": ["/bin/sh", "-c", "echo $TZ $TMPDIR $HOME; sleep 1d"] }));

    for subject in ["--faults none", "--command env"] {
        let mut command = project.command(&format!("check-determinism --seeds 1 {subject}"));
        crate::project::Ended::from(command.env("IMAGE", "app:1").output().unwrap()).expect(0, &[]);
    }
}
