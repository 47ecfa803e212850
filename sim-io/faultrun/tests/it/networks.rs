//! Which hosts reach each other, at which addresses.

use test_needs::needs;

use crate::project::Project;

/// `serve ADDRESS PORT` tells each peer its address by TCP. `ask HOST PORT ANSWER` exits unless that or the error is the answer.
const PROGRAM: &str = r#"
import socket, sys
mode, host, port, *expected = sys.argv[1:]
if mode == "serve":
    listener = socket.create_server((host, int(port)))
    while True:
        connection, peer = listener.accept()
        connection.sendall(peer[0].encode())
        connection.close()
try:
    answer = socket.create_connection((host, int(port))).recv(99).decode()
except socket.gaierror:
    answer = "unknown"
except OSError:
    answer = "unreachable"
if [answer] != expected:
    sys.exit(f"{host}: {answer}")
"#;

#[needs(python3)]
#[test]
fn hosts_reach_each_other_only_in_their_networks() {
    let cluster = r#"
x-p: &p {entrypoint: [sh, -ec], environment: {P: python3 -IS /cluster/program.py}}
x-after: &after {depends_on: {db: {condition: service_healthy}}}
services:
  db:
    <<: *p
    command: ["$$P serve 0.0.0.0 1"]
    networks: {back: {ipv4_address: 172.20.0.50}}
    healthcheck: {test: "true"}
  sidecar:
    <<: [*p, *after]
    command: ["$$P ask localhost 1 127.0.0.1; $$P serve db 2"]
    network_mode: service:db
  app:
    <<: [*p, *after]
    command: ["$$P ask db 1 172.20.0.2"]
    networks: [default, back]
  web:
    <<: [*p, *after]
    command: ["$$P ask db 1 unknown; $$P ask 172.20.0.50 1 unreachable; test $$(hostname -i) = 10.0.0.4"]
networks: {back: {ipam: {config: [{subnet: 172.20.0.0/24}]}}}
x-faultrun: {client: python3 -IS program.py ask db 2 172.20.0.3, faults: none}
"#;
    Project::new(cluster).with("program.py", PROGRAM).run("replay 1").expect(0, &[]);
}
