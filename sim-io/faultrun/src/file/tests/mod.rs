//! Cluster files and their mistakes.

mod meaning;
mod several_files;
mod images;
mod networks;
mod volumes;
mod limits;
mod random;
mod faults;
mod fuzz;
mod differential;

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use sim_io::{FaultKind, NodeId};
use tempfile::TempDir;

use super::*;
use crate::model::cluster::{Condition, Contents, Restart};

const CLIENT: &str = "x-faultrun:\n  client: sh\n";

/// A temporary folder with the files of a cluster.
struct Folder {
    path: PathBuf,
    /// Of images.
    cache: PathBuf,
    _folder: TempDir,
}

impl Folder {
    fn new(files: &[(&str, &str)]) -> Self {
        let temporary = tempfile::tempdir().unwrap();
        let root = temporary.path().canonicalize().unwrap();
        let folder = Self { path: root.join("My.Project"), cache: root.join("cache"), _folder: temporary };
        files.iter().for_each(|(name, text)| folder.write(name, text.as_bytes()));
        folder
    }

    fn write(&self, name: &str, bytes: &[u8]) {
        let file = self.path.join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, bytes).unwrap();
    }

    fn flags(&self, names: &[&str]) -> ClusterFlags {
        let files: Vec<_> = names.iter().map(|name| self.path.join(name)).collect();
        ClusterFlags::of(&files.iter().map(PathBuf::as_path).collect::<Vec<_>>())
    }

    /// Messages name files without the folder.
    fn read_with(&self, flags: &ClusterFlags) -> std::result::Result<Cluster, String> {
        let short = |text: &String| text.replace(&format!("{}/", self.path.display()), "");
        let process = Environment::from([("LEVEL".into(), "debug".into())]);
        let cluster =
            read(flags, Reading::new(flags.set.iter().cloned().collect(), process, Some(self.cache.clone())))
                .map_err(|error| short(&error))?;
        Ok(Cluster { notes: cluster.notes.iter().map(short).collect(), ..cluster })
    }

    fn read(&self, names: &[&str]) -> std::result::Result<Cluster, String> {
        self.read_with(&self.flags(names))
    }
}

fn cluster(text: &str) -> std::result::Result<Cluster, String> {
    Folder::new(&[("cluster.yaml", text), ("server.py", ""), ("client.py", "")]).read(&["cluster.yaml"])
}

/// Without `PATH`.
fn variables_of(service: &Service) -> Vec<String> {
    let own = service.environment.iter().filter(|(name, _)| *name != "PATH");
    own.map(|(name, value)| format!("{name}={value}")).collect()
}

#[track_caller]
fn assert_noted(cluster: &Cluster, part: &str) {
    assert!(cluster.notes.iter().any(|note| note.contains(part)), "no `{part}` in {:?}", cluster.notes);
}

const COMPOSE: &str = r#"
version: "3.9"
x-common: &common
  image: example/db:1
  restart: on-failure:2
  environment: &variables
    LEVEL:
    PORT: "0080"
    SELF: "{host} {index} {ip} {hosts} {other}"
services:
  db:
    <<: *common
    entrypoint: [sh, -c]
    command: "'echo $$HOME ${LEVEL} ${MISSING:-x}'"
    deploy: {replicas: 2, resources: {limits: {cpus: "1"}}}
    ports: ["80:80"]
    healthcheck: {test: "true", interval: 1m30s, retries: 2, start_period: 5s}
    networks: {back: {aliases: [primary]}}
  web:
    <<: *common
    restart: "no"
    command: sh
    hostname: front
    environment: [A=b=c, LEVEL, UNSET]
    depends_on: {db: {condition: service_healthy}}
    volumes: ["./server.py:/app/s.py:ro", "data:/app", {type: bind, source: ., target: /src/}]
x-faultrun:
  client: sh client.py {server} {servers}
  workload: list-append
  consistency: Read Committed
  faults: [no_power_off, clock]
  date: 2024-02-29
  start_timeout: 2m
"#;

#[test]
fn keys_have_the_meaning_of_compose() {
    let cluster = cluster(COMPOSE).unwrap();
    let [db, web] = &cluster.services[..] else { panic!("two services") };
    assert_eq!(db.command, ["sh", "-c", "echo $HOME debug x"]);
    assert_eq!((&db.environment["LEVEL"][..], &db.environment["PORT"][..]), ("debug", "0080"));
    assert_eq!(cluster.fill(&db.environment["SELF"], NodeId(2)), "db-2 2 10.0.0.2 db-1,db-2 {other}");
    assert_eq!((db.restart, web.restart), (Restart::OnFailure(Some(2)), Restart::Never));
    let health = db.health.as_ref().unwrap();
    assert_eq!((&health.test[2][..], health.retries), ("true", 2));
    assert_eq!([health.interval, health.start_period], [90, 5].map(Duration::from_secs));
    assert_eq!(db.published, [std::ops::RangeInclusive::new(80, 80)]);
    assert_eq!(web.environment.keys().collect::<Vec<_>>(), ["A", "LEVEL", "PATH"]);
    assert_eq!((&web.environment["A"][..], &web.depends_on[..]), ("b=c", &[(0, Condition::Healthy)][..]));
    let volumes: Vec<_> = web
        .volumes
        .iter()
        .map(|volume| (volume.target.to_str().unwrap(), volume.contents != Contents::OfImage))
        .collect();
    assert_eq!(volumes, [("/app", false), ("/app/s.py", true), ("/src", true)]);
    let hosts = cluster.hosts_file(NodeId(4));
    assert!(
        hosts.contains("\n10.0.0.2 db-2 db primary\n10.0.0.3 web-1 web front\n10.0.0.4 client-1\n"),
        "{hosts}"
    );
    assert_eq!(cluster.fill("{server} {servers}", NodeId(5)), "web-1 web-1");
    assert_eq!(cluster.notes[0], "keys without effect: resources");
    assert!(cluster.notes[1].starts_with("$LEVEL comes from the environment"), "{:?}", cluster.notes);
    let kinds = cluster.test.faults.plan().kinds;
    assert_eq!(
        [FaultKind::Kill, FaultKind::PowerOff, FaultKind::Drift].map(|kind| kinds.contains_key(&kind)),
        [true, false, true]
    );
    assert!(cluster.inputs.iter().any(|input| input.ends_with("client.py")), "{:?}", cluster.inputs);
}

#[test]
fn a_mistake_has_its_line_its_cause_and_a_suggestion() {
    for (service, line, cause, help) in [
        ("comand: sh", 3, "unknown key `comand` in `a`", "did you mean `command`?"),
        ("image: redis", 3, "the image `redis` is not in the cache", "faultrun pull"),
        ("command: --port 1", 3, "names no program", "add `image`"),
        ("command: no-such-program", 3, "cannot find the program `no-such-program`", "install it"),
        ("command: server.py", 3, "cannot find the program", "`./server.py`"),
        ("command: ./server.py", 3, "cannot find the program", "chmod +x"),
        ("command: A=1 sh", 3, "cannot find the program", "under `environment`"),
        ("command: (sh a) && sh b", 3, "no shell runs it", "sh -c"),
        ("command: sh 'a", 3, "invalid value of `command`", "close the quote"),
        ("command: [sh, {host}]", 3, "invalid value of `command`: a mapping", "quote it"),
        ("command: sh\n    x-faultrun: {faults: {kill: 1}}", 4, "`faults`: a mapping", "expected a list"),
        ("command: sh\n    command: sh", 4, "duplicate key `command`", "line 3"),
        ("command: sh\n\tuser: a", 4, "invalid YAML", "indent with spaces"),
        ("command: !rest sh", 3, "the tag `!rest`", "remove it"),
        ("command: sh ${A:?name it}", 3, "`A` is required: name it", "--set A="),
        ("command: sh\n    deploy: {replicas: 64}", 4, "invalid value of `replicas`: `64`", "from 0 to 63"),
        ("command: sh\n    restart: allways", 4, "invalid value of `restart`", "did you mean `always`?"),
        ("command: sh\n    working_dir: app", 4, "invalid value of `working_dir`", "begin it with `/`"),
        (
            "command: sh\n    volumes: [{type: bind, source: missing, target: /a, bind: {create_host_path: false}}]",
            4,
            "cannot read missing",
            "folder of the cluster file",
        ),
        ("command: sh\n    volumes: [server.py:/a]", 4, "invalid value of `volumes`", "`./server.py`"),
        ("command: sh\n    tmpfs: /run:size=much", 4, "invalid value of `tmpfs`", "64m"),
        ("command: sh\n    depends_on: [aa]", 4, "unknown service `aa`", "did you mean `a`?"),
        ("command: sh\n    depends_on: [a]", 2, "has a cycle", "remove one"),
        ("command: sh\n    scale: 0", 2, "no service starts", "--profile"),
        ("command: sh\n    pid: service:b", 4, "`pid: service:b` is not supported", "to leave `a` out"),
        ("command: sh\n    use_api_socket: true", 4, "`use_api_socket` is not supported", "replicas: 0"),
        (
            "command: sh\n    volumes: [./engine/docker.sock:/s]",
            4,
            "socket of a container engine",
            "replicas: 0",
        ),
        ("command: sh\n    secrets: [word]", 4, "`word` is not among the `secrets`", "none to choose"),
        ("command: sh\n    env_file: missing.env", 4, "cannot read missing.env", "relative path"),
        ("command: [sh,\n  b: {command: sh}", 5, "invalid YAML", "close all brackets"),
        ("extends: a", 3, "`extends` has a cycle", "remove one"),
        ("extends: {service: a, file: cluster.yaml}", 3, "`extends` has a cycle", "remove one"),
        ("extends: aa", 3, "unknown service `aa`", "did you mean `a`?"),
        (
            "command: sh\n    depends_on: {a: {condition: service_healthy}}",
            4,
            "has no `healthcheck`",
            "add one",
        ),
        ("command: sh\n    healthcheck: {test: [true]}", 4, "invalid value of `test`", "CMD"),
        ("command: sh\n    healthcheck: {test: a, interval: 5}", 4, "invalid value of `interval`", "500ms"),
    ] {
        expect_mistake(&format!("services:\n  a:\n    {service}\n{CLIENT}"), line, cause, help);
    }
    for (key, cause, help) in [
        ("worklaod: set", "unknown key `worklaod`", "did you mean `workload`?"),
        ("workload: sets", "invalid value of `workload`", "did you mean `set`?"),
        ("consistency: eventual", "`consistency` needs a workload", "add `workload`"),
        ("max_latency: 1s", "`max_latency` needs a workload", "add `workload`"),
        ("faults: [kil]", "invalid value of `faults`", "did you mean `kill`?"),
        ("date: 2023-02-29", "invalid value of `date`", "2026-06-01"),
        ("setup: sh a && sh b", "no shell runs it", "sh -c"),
        ("servers: [b]", "unknown service `b`", "`a`"),
        ("operator: {kill: sh}", "invalid name `kill`", "built-in"),
        ("operator: {add: {command: sh, starts: a}}", "invalid value of `starts`", "profiles"),
        ("reads: [/no/such/file]", "invalid value of `reads`", "of this machine"),
    ] {
        expect_mistake(&format!("services:\n  a: {{command: sh}}\n{CLIENT}  {key}\n"), 5, cause, help);
    }
    expect_mistake("", 1, "no `services`", "faultrun init");
    expect_mistake("services:\n  a: {command: sh}\nx-faultrum: {}", 3, "no `x-faultrun`", "`x-faultrum`");
    expect_mistake("include: [cluster.yaml]", 1, "`include` has a cycle", "remove one");
    expect_mistake("services: &a [*a]", 1, "alias", "move");
}

#[track_caller]
fn expect_mistake(text: &str, line: usize, cause: &str, help: &str) {
    let error = cluster(text).expect_err(text);
    let (first, second) = error.split_once("\nhelp: ").expect(&error);
    assert!(
        first.starts_with(&format!("cluster.yaml:{line}: "))
            && first.contains(cause)
            && second.contains(help),
        "{error}"
    );
}

#[test]
fn flags_that_would_have_no_effect_are_errors() {
    let text = format!("services:\n  a:\n    command: sh ${{LEVEL:-1}}\n{CLIENT}");
    let folder = Folder::new(&[("cluster.yaml", &text)]);
    let (flags, error) = (|| folder.flags(&["cluster.yaml"]), |flags| folder.read_with(&flags).unwrap_err());
    assert!(
        error(ClusterFlags { profile: vec!["debug".into()], ..flags() }).contains("unknown profile `debug`")
    );
    assert!(
        error(ClusterFlags { set: vec![("LEVL".into(), "2".into())], ..flags() })
            .contains("names no variable")
    );
    assert!(
        error(ClusterFlags { faults: vec!["partitons".into()], ..flags() })
            .contains("did you mean `partitions`?")
    );
    assert!(error(ClusterFlags { path: vec!["/no/such/folder".into()], ..flags() }).contains("`--path`"));
}

#[test]
fn a_misspelt_placeholder_gets_a_note() {
    let notes =
        cluster(&format!("services:\n  a:\n    command: sh {{hots}} {{hosts}} {{id}} $${{hostz}}\n{CLIENT}"))
            .unwrap()
            .notes;
    assert_eq!(notes, ["line 3: `{hots}` is not replaced; did you mean `{host}`?"]);
}
