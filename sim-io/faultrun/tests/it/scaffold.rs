//! `init` beside a Compose file.

use std::fs;
use std::process::Command;

use test_needs::needs;

use crate::project::Project;

const COMPOSE: &str = r#"
services:
  db: {command: sleep 1d, expose: [5432], ports: ["53:53/udp"]}
  web:
    command: python3 /cluster/web.py
    ports: ["127.0.0.1:80:${PORT:-8000}", {target: 9000, published: 9}]
    depends_on: {db: {condition: service_started}}
  debug: {command: sleep 1d, ports: [1], profiles: [debug]}
"#;

/// A set over HTTP, in memory.
const WEB: &str = r#"
import socket
values, listener = [], socket.create_server(("", 8000))
while True:
    with listener.accept()[0] as client, client.makefile("rb") as lines:
        method, path, _ = lines.readline().split()
        while lines.readline().strip():
            pass
        if method == b"PUT":
            values.append(int(path[1:]))
        client.sendall(f"HTTP/1.0 200 OK\r\n\r\n{values}".encode())
"#;

/// Runs the client as it is written, with only `read` filled in, and with `add` as well. `stub` is the code to replace.
fn fill_in(language: &str, file: &str, stub: &str, [add, read]: [&str; 2]) {
    let project = Project::empty().with("compose.yaml", COMPOSE).with("web.py", WEB);
    let ended =
        project.run(&format!("init --language {language}")).expect(0, &[&format!("FILL IN in {file}")]);
    let build = ended.stdout.lines().find_map(|line| line.strip_prefix("then, beside cluster.yaml: "));
    let section = project.read("cluster.yaml") + "  clients: 1\n  operations: 3\n";
    let project = project.with("cluster.yaml", &section);
    let written = project.read(file);
    let [before, between, after] = written.splitn(3, stub).collect::<Vec<_>>()[..] else {
        panic!("{written}")
    };
    let unfilled = |name| format!("fill in the function {name} in {file}");
    for (add, read, status, message) in [
        (stub, stub, 2, unfilled("read")),
        (stub, read, 1, unfilled("add")),
        (add, read, 0, "no failure".to_owned()),
    ] {
        fs::write(project.path(file), [before, add, between, read, after].concat()).unwrap();
        if let Some(build) = build {
            assert!(
                Command::new("sh")
                    .args(["-c", build])
                    .current_dir(project.path(""))
                    .status()
                    .unwrap()
                    .success()
            );
        }
        project.run("campaign --seeds 1 --faults none").expect(status, &[&message]);
    }
    assert_eq!(project.read("compose.yaml"), COMPOSE);
}

#[needs(python3)]
#[test]
fn a_client_in_python_passes_only_when_it_is_filled_in() {
    let code = [r#"return call("PUT", f"/{request['value']}")"#, r#"return json.loads(call("GET", "/"))"#];
    fill_in("python", "faultrun_client.py", "raise NotFilledIn", code);
}

#[test]
#[ignore = "it needs node and python3"]
fn a_client_in_javascript_passes_only_when_it_is_filled_in() {
    let code =
        [r#"await call("PUT", `/${request.value}`);"#, r#"return JSON.parse(await call("GET", "/"));"#];
    fill_in("javascript", "faultrun_client.mjs", "throw new NotFilledIn();", code);
}

#[test]
#[ignore = "it needs go and python3"]
fn a_client_in_go_passes_only_when_it_is_filled_in() {
    let code = [r#"return call("PUT", "/"+string(request.Value), nil)"#, r#"return call("GET", "/", nil)"#];
    fill_in("go", "faultrun_client/main.go", "return nil, errNotFilledIn", code);
}

#[test]
fn names_ports_and_the_language_come_from_the_project() {
    let project = Project::empty().with("compose.yaml", COMPOSE).with("package.json", "{}");
    project.run("init --workload queue").expect(0, &["wrote cluster.yaml\nwrote faultrun_client.mjs\n"]);
    let (section, client) = (project.read("cluster.yaml"), project.read("faultrun_client.mjs"));
    assert!(section.contains("workload: queue\n  servers: [\"web\"]"), "{section}");
    for part in ["PORT = 8000;", "{\n  \"db\": [5432],\n  \"web\": [8000, 9000],\n}", "function drain("] {
        assert!(client.contains(part), "no `{part}` in:\n{client}");
    }

    let project = Project::empty().with("package.json", "{}");
    fs::create_dir_all(project.path("shop/api")).unwrap();
    let project = project.with("shop/docker-compose.yml", "services: {'1.10': {build: api}}");
    let project = project.with("shop/package.json", "{}").with("shop/api/go.mod", "");
    project.run("init shop --workload set").expect(0, &["faultrun campaign -f shop/cluster.yaml"]);
    assert!(project.read("shop/cluster.yaml").contains(r#"servers: ["1.10"]"#));
    let project = project.with("shop/docker-compose.yml", "services: {'1.10': {command: sleep 1}}");
    project.run("campaign -f shop/cluster.yaml").expect(2, &["help: build it"]);
    let client = project.read("shop/faultrun_client/main.go");
    assert!(client.contains(r#""1.10": {},"#) && client.contains("port = 80 // FILL IN"), "{client}");
}

#[test]
fn no_file_is_replaced_and_examples_stay() {
    let beside = || Project::empty().with("compose.yaml", COMPOSE);
    for name in ["cluster.yaml", "faultrun_client.py"] {
        let project = beside().with(name, "mine");
        project.run("init --workload set").expect(2, &[&format!("{name} exists already\nhelp: ")]);
        assert_eq!((project.read(name).as_str(), project.path("").read_dir().unwrap().count()), ("mine", 2));
    }
    beside().run("init --example store").expect(0, &["wrote server.py"]);
    beside().run("init --example store --language go").expect(2, &["cannot be used with"]);
    beside()
        .with("compose.override.yaml", "x-faultrun: {}")
        .run("init")
        .expect(2, &["has `x-faultrun` already"]);
    Project::empty().run("init --language go").expect(2, &["need a Compose file", "\nhelp: "]);
}
